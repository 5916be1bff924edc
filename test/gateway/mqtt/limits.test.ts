/** The limits of MQTT clients, each at its value and just above. */
import { generate } from 'mqtt-packet'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { lower } from '../../cluster/registry/registries.ts'
import { suite } from '../../helper/suite.ts'
import { clusterOf, durable } from './client.ts'

const test = suite('gateway')
const sizeOf = (packet) => generate(packet, { protocolVersion: 5 }).length
const reasonOf = (client, request) => request.catch(async () => (await client.next('disconnect')).reasonCode)
const levels = (count) => Array(count).fill('a').join('/')

/** Each function uses a limit fully, and with `more` as 1 exceeds it. It resolves with the reason code. */
const stories = {
  packet: [
    0x95,
    (client, more) => {
      const payload = Buffer.alloc(limits.mqttPacketBytesMax)
      const overhead = sizeOf({ cmd: 'publish', topic: 'large', qos: 1, messageId: 1, payload }) - payload.length
      return client.publish('large', payload.subarray(overhead - more))
    },
  ],
  topic: [0x90, (client, more) => client.publish('a'.repeat(4_096 + more), '')],
  'levels of a topic': [0x90, (client, more) => client.publish(levels(201 + more), '')],
  filter: [0x8f, (client, more) => client.subscribe('a'.repeat(4_096 + more), { qos: 0 })],
  'levels of a filter': [0x8f, (client, more) => client.subscribe(levels(201 + more), { qos: 0 })],
  alias: [0x94, (client, more) => client.publish('b', '', { properties: { topicAlias: 100 + more } })],
  subscriptions: [
    0x97,
    async (client, more) => {
      const subscriptions = Array.from({ length: 20_000 + more }, (_, at) => ({ topic: `t/${at}`, qos: 0 }))
      client.send({ cmd: 'subscribe', messageId: 1, subscriptions })
      return Math.max(...(await client.next('suback')).granted)
    },
  ],
  'unreleased messages': [
    0x93,
    async (client, more) => {
      for (let messageId = 2; messageId <= 1_000 + more; messageId++)
        client.send({ cmd: 'publish', topic: 'c', payload: '', qos: 2, messageId })
      client.send({ cmd: 'publish', topic: 'c', payload: '', qos: 2, messageId: 1 })
      for (;;) if ((await client.next('pubrec')).messageId === 1) return 0
    },
  ],
}

test(
  'a request may reach each limit, and is refused above it',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 1)
    for (const [name, [refusal, story]] of Object.entries(stories))
      for (const more of [0, 1]) {
        const client = await connect(0)
        assert.is(await reasonOf(client, story(client, more)), more && refusal, `${name}, ${more} above`)
        client.close()
      }
  },
  { deadlineMs: 60_000 },
)

test('a client id may have 2 KiB, and a client and a namespace their most subscriptions and sessions', async ({
  use,
}) => {
  lower(use, { sessionsMax: 2, mqttSharesMax: 2 })
  const { connect } = await clusterOf(use, 1)
  const clients = []
  for (const id of ['a'.repeat(2_049), 'a'.repeat(2_048), 'second', 'third'])
    clients.push(await connect(0, durable(id)))
  assert.equal(
    clients.map(({ connack }) => connack.reasonCode),
    [0x85, 0, 0, 0x97],
  )
  const granted = []
  for (const group of 'abc') granted.push(await clients[1].subscribe(`$share/${group}/jobs`))
  assert.equal(granted, [1, 1, 0x97])
})

test('an MQTT 3 client gets 100 messages without acknowledging, and an MQTT 5 client 1,000', async ({ use }) => {
  const { connect, peers } = await clusterOf(use, 1)
  const clients = [await connect(0, { protocolVersion: 4 }), await connect(0)]
  for (const client of clients) await client.subscribe('news')
  await Promise.all(Array.from({ length: 1_001 }, (_, at) => peers[0].subjects().publish('news', at)))
  for (const client of clients) await client.unsubscribe('unused')
  assert.equal(
    clients.map(({ inbox }) => inbox.length),
    [100, 1_000],
  )
})

test.run()
