/** The key settings of a log, adding partitions, trimming, and the groups of Kafka clients on the command line. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'

const test = suite('cli log administration')

async function start(tools: TestTools) {
  const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
  const run = (line: string) => peer.run(line.split(' '))
  return { run, printed: async (line: string) => (await ok(run(line))).stdout.toString() }
}

test(
  'a log is created with key settings, gets more partitions, and is trimmed only with a confirmation',
  async (tools) => {
    const { run, printed } = await start(tools)
    await printed('log create clicks --key-hash murmur2 --no-key-index')
    assert.match(await printed('log show clicks'), /^key hash +murmur2\nkey index +no$/m)
    await printed('log create clicks')
    assert.match((await run('log create clicks --key-hash crc32')).stderr, 'cannot be changed')

    await printed('log append clicks one two three')
    assert.match(await printed('log set clicks --partitions 2'), /^partitions +2$/m)
    assert.is(JSON.parse(await printed('log show clicks --json')).state.length, 2)
    assert.match((await run('log set clicks --partitions 1')).stderr, 'partitions cannot be removed')

    const first = async () => linesOf((await ok(run('log read clicks --partition 0 --from earliest --count 1'))).stdout)
    assert.match((await run('log trim clicks --before 2 --yes')).stderr, 'choose one with --partition')
    assert.is((await run('log trim clicks --partition 0 --before 2')).code, 2)
    assert.match((await run('log trim clicks --partition 0 --before 4 --yes')).stderr, 'ends at offset 3')
    assert.equal(await first(), ['one'])
    await printed('log trim clicks --partition 0 --before 2 --yes')
    assert.equal(await first(), ['three'])
  },
  { deadlineMs: 120_000 },
)

test(
  'a log is bound to a queue and unbound',
  async (tools) => {
    const { run, printed } = await start(tools)
    await printed('log create orders')
    await printed('log append orders one')
    assert.match((await run('log bind orders')).stderr, 'either --queue or --exchange')
    await printed('log bind orders --queue jobs --from 2020-01-01T00:00:00Z')
    assert.match(await printed('log show orders'), /^bound to +queue jobs, with group binding-/m)
    assert.is(await printed('queue consume jobs --count 1'), 'one\n')
    await printed('log unbind orders --queue jobs')
    assert.not.match(await printed('log show orders'), 'bound to')
  },
  { deadlineMs: 120_000 },
)

test(
  'a group of Kafka clients is created, listed, moved and deleted',
  async (tools) => {
    const { printed } = await start(tools)
    await printed('log create orders')
    await printed('log append orders one two')
    await printed('group create orders kafka:my.group --from earliest')
    assert.match(await printed('group list'), /^orders +kafka:my\.group +log +0 +0\/1 +2 /m)
    await printed('group seek orders kafka:my.group latest')
    assert.match(await printed('group show orders kafka:my.group'), /^lag +0$/m)
    await printed('group delete orders kafka:my.group')
    await printed('group create orders share:workers --from earliest')
    assert.match(await printed('group show orders share:workers'), /^lag +2$/m)
    await printed('group delete orders share:workers')
    assert.is(await printed('group list --json'), '[]\n')
  },
  { deadlineMs: 120_000 },
)

test.run()
