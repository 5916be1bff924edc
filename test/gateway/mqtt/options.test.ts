/** Each flag and property of MQTT has its effect, or is refused. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { connectOptions, messageOptions, subscribeOptions } from '../../../node/gateway/mqtt/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { createQueue } from '../../helper/queue.ts'
import { suite } from '../../helper/suite.ts'
import { clusterOf, durable } from './client.ts'

const test = suite('gateway')
const prepare = ({ use }) => clusterOf(use, 1)

/** `received` returns the messages that have arrived before a mark, which another client publishes. */
const probe =
  (observe) =>
  async (given, { connect, name, peers: [peer] }) => {
    const other = await connect(0)
    const received = async (client) => {
      await other.publish(`${name}/mark`, '', { qos: 0 })
      const before = []
      for (let got = await client.next('publish'); got.topic !== `${name}/mark`; got = await client.next('publish'))
        before.push(got)
      return before
    }
    const subscriber = async (fields, options) => {
      const client = await connect(0, fields)
      await client.subscribe(`${name}/#`, options)
      return client
    }
    return observe({ given, name, peer, other, received, subscriber, connect: (fields) => connect(0, fields) })
  }

const isResumed = (fieldsOf) =>
  probe(async ({ given, name, connect }) => {
    await (await connect({ clientId: name, ...fieldsOf(given) })).disconnect()
    return (await connect({ clientId: name, clean: false, ...fieldsOf(given) })).connack.sessionPresent
  })
const countWith = (fieldsOf, optionsOf, publish) =>
  probe(async ({ given, name, other, subscriber, received }) => {
    const client = await subscriber(fieldsOf(given), optionsOf(given))
    await publish({ client, other, name })
    return (await received(client)).length
  })
const none = () => ({})
const ownMessage = ({ client, name }) => client.publish(name, 'own')

testEffects(test, connectOptions, prepare, {
  clean: [true, isResumed((given) => ({ properties: { sessionExpiryInterval: 60 }, ...given })), false, true],
  sessionExpiryInterval: [60, isResumed((properties) => ({ properties })), true, false],
  keepalive: [
    1,
    probe(async ({ given, connect }) => {
      const [client, silent] = [await connect(given), await connect({ keepalive: 2 })]
      await silent.closed()
      return client.isClosed
    }),
    true,
    false,
  ],
  bridgeMode: [true, countWith((given) => ({ protocolVersion: 4, ...given }), none, ownMessage), 0, 1],
  receiveMaximum: [
    1,
    probe(async ({ given, name, other, subscriber }) => {
      const client = await subscriber({ properties: given })
      for (const text of 'ab') await other.publish(name, text)
      await client.unsubscribe('unused')
      return client.inbox.length
    }),
    1,
    2,
  ],
  maximumPacketSize: [
    100,
    countWith(
      (properties) => ({ properties }),
      none,
      ({ other, name }) => other.publish(name, 'a'.repeat(100)),
    ),
    0,
    1,
  ],
  requestProblemInformation: [
    false,
    probe(async ({ given, name, peer, connect }) => {
      await createQueue(peer.queue(name))
      await peer.subjects().bind(name, name)
      await peer.schemas().register(`${name}-value`, { format: 'json', schema: { type: 'number' } })
      await peer.schemas().setRequired(name, true)
      const client = await connect({ properties: given })
      client.send({ cmd: 'publish', topic: name, payload: '"text"', qos: 1, messageId: 1 })
      return (await client.next('puback')).properties?.reasonString !== undefined
    }),
    false,
    true,
  ],
  willDelayInterval: [
    600,
    probe(async ({ given, name, connect, subscriber, received }) => {
      const watcher = await subscriber()
      await connect({ ...durable(name), will: { topic: name, payload: 'gone', properties: given } })
      await connect(durable(name))
      return (await received(watcher)).length
    }),
    0,
    1,
  ],
})

const arrives = (pick) =>
  probe(async ({ given: { qos = 0, retain, ...properties }, name, other, subscriber }) => {
    const client = await subscriber({}, { qos: 2, rap: true })
    await other.publish(name, 'a', { qos, retain, properties })
    return pick(await client.next('publish'))
  })
const passedOn = (name, value) => [
  value,
  arrives(({ properties }) => JSON.stringify(properties?.[name])),
  JSON.stringify(value),
  undefined,
]

testEffects(test, messageOptions, prepare, {
  qos: [2, arrives(({ qos }) => qos), 2, 0],
  retain: [true, arrives(({ retain }) => retain), true, false],
  payloadFormatIndicator: passedOn('payloadFormatIndicator', true),
  responseTopic: passedOn('responseTopic', 'reply/to'),
  correlationData: passedOn('correlationData', Buffer.of(0, 200)),
  userProperties: passedOn('userProperties', { a: ['1', '2'] }),
  contentType: passedOn('contentType', 'text/plain'),
  messageExpiryInterval: [
    1,
    probe(async ({ given, name, other, subscriber, received }) => {
      await other.publish(name, 'a', { retain: true, properties: given })
      await sleep(1_100)
      return (await received(await subscriber())).length
    }),
    0,
    1,
  ],
  topicAlias: [
    1,
    probe(async ({ given, name, other }) => {
      await other.publish(name, 'a', { properties: given })
      return other.publish('', 'b', { properties: { topicAlias: 1 } }).catch(() => 'closed')
    }),
    0,
    'closed',
  ],
})

const gets = (pick) =>
  probe(async ({ given: { subscriptionIdentifier, ...options }, name, other, subscriber }) => {
    const client = await subscriber(
      {},
      { ...options, properties: subscriptionIdentifier && { subscriptionIdentifier } },
    )
    await other.publish(name, 'a', { qos: 2, retain: true })
    return pick(await client.next('publish'))
  })

testEffects(test, subscribeOptions, prepare, {
  qos: [2, gets(({ qos }) => qos), 2, 1],
  rap: [true, gets(({ retain }) => retain), true, false],
  subscriptionIdentifier: [7, gets(({ properties }) => properties?.subscriptionIdentifier), 7, undefined],
  nl: [true, countWith(none, (given) => given, ownMessage), 0, 1],
  rh: [
    2,
    probe(async ({ given, name, other, subscriber, received }) => {
      await other.publish(name, 'a', { retain: true })
      return (await received(await subscriber({}, given))).length
    }),
    0,
    1,
  ],
})

test('enhanced authentication and limits of 0 are refused', async (tools) => {
  const { connect } = await prepare(tools)
  const all = [{ authenticationMethod: 'SCRAM-SHA-1' }, { receiveMaximum: 0 }, { maximumPacketSize: 0 }]
  const clients = await Promise.all(all.map((properties) => connect(0, { properties })))
  assert.equal(
    clients.map(({ connack }) => connack.reasonCode),
    [0x8c, 0x82, 0x82],
  )
})

test.run()
