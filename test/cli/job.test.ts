/** Jobs and flows on the command line. */
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'a flow fails, is retried and completes in a namespace, with commands alone',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const { data, client } = await here.up('peer')
    const run = (...args) => here.run([...args, '--data', data, '--namespace', 'shop'])
    const shown = async (...args) => String((await ok(run(...args))).stdout)
    const flow = { queue: 'sums', value: 1, jobId: 'sum', children: [{ queue: 'parts', value: 2, jobId: 'part' }] }
    await client.namespaces.create('shop')
    await shown('queue', 'create', 'sums', '--keep-results', '1h')
    await shown('queue', 'create', 'parts', '--max-receives', '1')
    await shown('queue', 'commit', '--job', JSON.stringify(flow))
    assert.match(await shown('job', 'show', 'sums', 'sum'), 'waiting-children')
    await shown('queue', 'consume', 'parts', '--exec', 'exit 3', '--count', '1')
    assert.match((await run('job', 'wait', 'sums', 'sum')).stderr, 'child 0 has failed: exit 3')
    await shown('job', 'retry', 'sums', 'sum')
    await shown('job', 'retry', 'parts', 'part')
    for (const queue of ['parts', 'sums']) await shown('queue', 'consume', queue, '--exec', 'true', '--count', '1')
    assert.is(await shown('job', 'wait', 'sums', 'sum'), 'null\n')
    assert.is((await run('job', 'cancel', 'sums', 'sum')).code, 1)
  },
  { deadlineMs: 120_000 },
)

test.run()
