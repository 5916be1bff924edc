/** Python's `standardwebhooks` verifies the requests of a push. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { startCluster } from '../../../node/testing.ts'
import { suite } from '../../helper/suite.ts'
import { answering, endpointOf } from '../../messaging/push/endpoint.ts'
import { works } from '../sqs/program.ts'

const test = suite('client')

const name = 'standardwebhooks accepts each attempt of a development cluster, and no altered request'
if (!(await works('python3', '-c', 'import standardwebhooks')))
  test.skip(name, 'python3 with standardwebhooks is not here')
else
  test(name, async ({ use }) => {
    const cluster = use(await startCluster({ serve: [] }))
    const endpoint = await endpointOf(use, (response, count) => answering(count === 1 ? 503 : 200)(response))
    const queue = cluster.members[0].peer.queue('orders')
    await queue.configure({ backoffMs: 10 })
    const { secret } = await queue.push(endpoint.url)
    await queue.send({ tea: 'grün 🍇' })
    const [first, second] = [await endpoint.request(1), await endpoint.request(2)]
    const other = `whsec_${btoa('k'.repeat(64))}`
    await queue.push(endpoint.url, { secret: other })
    await queue.send(2)
    const third = await endpoint.request(3)
    const cases = [
      [secret, first],
      [secret, second],
      [other, third],
      [other, first],
      [secret, { ...first, text: '1' }],
    ]
    const verdicts = execFileSync('python3', [join(import.meta.dirname, 'verify.py')], { input: JSON.stringify(cases) })
    assert.equal(JSON.parse(verdicts), [true, true, true, false, false])
  })

test.run()
