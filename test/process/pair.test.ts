/** Two real peers on one machine, with the defaults. The operating system tells a dead partner from a paused one. */
import { Kafka, logLevel } from 'kafkajs'
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('process')
const slow = { deadlineMs: 180_000 }

async function pairOf(tools, args = []) {
  const all = new Neighbourhood(tools)
  const pair = await Promise.all(['a', 'b'].map((name) => all.up(name, args)))
  for (const peer of pair) await ok(peer.run(['wait', '--peers', '2']))
  await pair[0].client.log('ledger').create()
  return { all, pair }
}

async function valuesIn({ client }) {
  const { offset } = await client.log('ledger').append('end')
  const values = []
  for await (const record of client.log('ledger').read({ from: 'earliest' })) {
    if (record.offset === offset) break
    values.push(record.value)
  }
  return values
}

test(
  'either peer can be killed, and the other goes on with everything',
  async (tools) => {
    const { all, pair } = await pairOf(tools)
    const write = ({ client }, value) =>
      Promise.all([client.log('ledger').append(value), client.queue('jobs').send(value)])
    await write(pair[0], 1)
    await pair[0].kill()
    await write(pair[1], 2)
    const back = await all.up('a')
    await ok(back.run(['wait', '--peers', '2']))
    await write(back, 3)
    await pair[1].stop()
    assert.equal(await valuesIn(back), [1, 2, 3])
    assert.equal((await back.client.queue('jobs').browse()).map(({ value }) => value).sort(), [1, 2, 3])
  },
  slow,
)

test(
  "a leader whose partner is paused confirms no Kafka record, so that the partner alone has all after the leader's loss",
  async (tools) => {
    const { all, pair } = await pairOf(tools, ['--serve', 'kafka=127.0.0.1:0'])
    const [{ leader: id }] = (await pair[0].client.log('ledger').status()).state
    const [leader, other] = pair[0].id === id ? pair : pair.toReversed()
    const { endpoint } = (await leader.status()).serves.find(({ protocol }) => protocol === 'kafka')
    const options = { brokers: [endpoint.replace(/.*\//, '')], logLevel: logLevel.NOTHING, retry: { retries: 0 } }
    const producer = new Kafka(options).producer()
    tools.use(() => producer.disconnect())
    await producer.connect()
    const send = (value) => producer.send({ topic: 'ledger', acks: -1, timeout: 10_000, messages: [{ value }] })
    await send('1')
    process.kill(other.pid, 'SIGSTOP')
    assert.instance(await send('2').catch((error) => error), Error)
    await Promise.all([leader.kill(), other.kill()])
    const survivor = await all.up(other.name)
    await ok(survivor.run(['peer', 'delete', leader.id, '--force']))
    assert.is((await valuesIn(survivor))[0], 1)
  },
  slow,
)

test.run()
