/** Each client is on a peer of its own, unless a test says otherwise. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clusterOf, durable } from './client.ts'

const test = suite('gateway/mqtt')
const slow = { deadlineMs: 90_000 }
const plain = (value) => JSON.parse(JSON.stringify(value))

test(
  'messages reach the matching filters in order, with the lower QoS, in each version of the protocol',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use)
    for (const protocolVersion of [3, 4, 5]) {
      const [sender, receiver] = [
        await connect(0, { protocolVersion, clientId: 's' }),
        await connect(1, { protocolVersion, clientId: 'r' }),
      ]
      await sender.publish('küche/früh', 'before')
      assert.is(await receiver.subscribe('küche/#', { qos: 2 }), 2)
      assert.is(await receiver.subscribe('+/+/x y', { qos: 1 }), 1)
      const sent = [
        ['küche', 0],
        ['other', 1],
        ['a//x y', 2],
        ['$own/b/x y', 1],
        ['küche/a/b', 2],
      ]
      for (const [topic, qos] of sent) await sender.publish(topic, 'm', { qos })
      const got = [await receiver.next('publish'), await receiver.next('publish'), await receiver.next('publish')]
      assert.equal(
        got.map(({ topic, qos }) => [topic, qos]),
        [
          ['küche', 0],
          ['a//x y', 1],
          ['küche/a/b', 2],
        ],
      )
    }
    const [served] = (await peers[1].status()).serves
    assert.equal([served.protocol, served.clients.at(-1).name, served.clients.at(-1).inFlight], ['mqtt', 'mqtt/5', 2])
    assert.match(await peers[1].metrics(), /protocol="mqtt"/)
    assert.ok((await peers[2].broker.connections.list()).some(({ client }) => client.client_id === 'r'))
  },
  slow,
)

test(
  'a subscriber gets the properties of MQTT 5 unchanged, and aliases, identifiers, No Local and size limits work',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 2)
    const [sender, receiver] = [await connect(0), await connect(1, { properties: { maximumPacketSize: 500 } })]
    const subscription = use(peers[1].subjects({ codec: 'text' }).subscribe('p', { where: 'amount > 100' }))
    await subscription.ready
    await receiver.subscribe('p', { nl: true, properties: { subscriptionIdentifier: 300 } })
    const properties = {
      payloadFormatIndicator: true,
      contentType: 'text/plain',
      responseTopic: 'back/here',
      correlationData: Buffer.of(255, 0),
      userProperties: { b: ['1', '2'], amount: '500' },
    }
    await receiver.publish('p', 'own')
    await sender.publish('p', 'x'.repeat(600), { properties: { topicAlias: 7 } })
    await sender.publish('', 'rich', { properties: { ...properties, topicAlias: 7, messageExpiryInterval: 600 } })
    const {
      payload,
      properties: { messageExpiryInterval, ...got },
    } = await receiver.next('publish')
    assert.equal([`${payload}`, plain(got)], ['rich', plain({ ...properties, subscriptionIdentifier: 300 })])
    assert.ok(messageExpiryInterval > 500 && messageExpiryInterval <= 600)
    const { value: selected } = await subscription[Symbol.asyncIterator]().next()
    assert.equal([selected.value, selected.headers['reply-to']], ['rich', 'topic://back.here'])
  },
  slow,
)

test(
  'a retained value is delivered to later subscribers until it is replaced, removed or expired',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use)
    const [one, other, late] = [await connect(0), await connect(1), await connect(2)]
    await one.publish('r/a', 'old', { retain: true })
    await other.publish('r/a', 'new', { retain: true })
    await one.publish('r/b', 'gone', { retain: true })
    await other.publish('r/b', '', { retain: true })
    await one.publish('r/c', 'short', { retain: true, properties: { messageExpiryInterval: 1 } })
    await until(async () => (await peers[0].subjects().retained('r/c')).length === 0, 10_000)
    await late.subscribe('r/+', { rap: true })
    await late.subscribe('r/+', { rap: true, rh: 1 })
    await late.subscribe('+/a', { rh: 2 })
    await one.publish('r/d', 'live', { retain: true })
    const got = [await late.next('publish'), await late.next('publish')]
    assert.equal(
      got.map(({ payload, retain }) => [`${payload}`, retain]),
      [
        ['new', true],
        ['live', true],
      ],
    )
  },
  slow,
)

test(
  'a session moves between peers with its unfinished deliveries, and no more than the receive maximum is in flight',
  async ({ use }) => {
    const { connect } = await clusterOf(use)
    const [sender, first] = [await connect(0), await connect(1, durable('d', { receiveMaximum: 3 }))]
    await first.subscribe('t', { qos: 2 })
    for (const [at, qos] of [1, 2, 2, 1].entries()) await sender.publish('t', `${at}`, { qos })
    const sent = [await first.next('publish'), await first.next('publish'), await first.next('publish')]
    first.send({ cmd: 'pubrec', messageId: sent[1].messageId })
    await first.next('pubrel')
    assert.equal(first.inbox, [])
    const second = await connect(2, durable('d'))
    assert.equal([second.connack.sessionPresent, (await first.next('disconnect')).reasonCode], [true, 0x8e])
    await until(() => second.inbox.length === 4, 20_000)
    const again = second.inbox.splice(0)
    assert.equal(
      again.slice(0, 3).map(({ messageId }) => messageId),
      sent.map(({ messageId }) => messageId),
    )
    assert.equal(
      again.map(({ cmd, payload, dup }) => `${cmd} ${payload} ${dup}`),
      ['publish 0 true', 'pubrel null false', 'publish 2 true', 'publish 3 false'],
    )
    second.send({ cmd: 'pubcomp', messageId: again[1].messageId })
    for (const at of [0, 2, 3]) await second.acknowledge(again[at])
    await second.disconnect()
    await sender.publish('t', 'volatile', { qos: 0 })
    await sender.publish('t', 'kept')
    assert.equal(await (await connect(1, durable('d'))).take(1), ['t kept'])
    assert.is((await connect(0, { clientId: 'd' })).connack.sessionPresent, false)
  },
  slow,
)

test(
  'a QoS 2 message that is sent again on another peer is delivered once, and its id is free after the release',
  async ({ use }) => {
    const { connect } = await clusterOf(use)
    const [first, receiver] = [await connect(0, durable('p')), await connect(2)]
    await receiver.subscribe('t')
    const packet = { cmd: 'publish', topic: 't', payload: 'one', qos: 2, messageId: 9 }
    first.send(packet)
    assert.equal(await receiver.take(1), ['t one'])
    const second = await connect(1, durable('p'))
    second.send({ ...packet, dup: true })
    await second.next('pubrec')
    second.send({ cmd: 'pubrel', messageId: 9 })
    await second.next('pubcomp')
    second.send({ ...packet, payload: 'two' })
    assert.equal(await receiver.take(1), ['t two'])
  },
  slow,
)

test(
  'a will is published when a client vanishes or is silent, also with a delay, but not after DISCONNECT or a return',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 2)
    const watcher = await connect(1)
    await watcher.subscribe('will')
    const will = (payload, willDelayInterval = 0) => ({
      will: { topic: 'will', payload, qos: 1, properties: { willDelayInterval } },
    })
    await (await connect(0, will('polite'))).disconnect()
    ;(await connect(0, { ...durable('back'), ...will('returns', 600) })).close()
    await (await connect(1, durable('back'))).disconnect({ properties: { sessionExpiryInterval: 0 } })
    ;(await connect(0, will('vanished'))).close()
    assert.equal(await watcher.take(1), ['will vanished'])
    await connect(0, { keepalive: 1, ...will('silent') })
    ;(await connect(0, { ...durable('late', { sessionExpiryInterval: 2 }), ...will('delayed', 1) })).close()
    assert.equal((await watcher.take(2)).sort(), ['will delayed', 'will silent'])
    await until(async () => (await peers[1].subjects().subscribers()).length === 0, 20_000, 'the sessions expire')
    assert.equal(watcher.inbox, [])
  },
  slow,
)

test(
  'a shared subscription gives each message to one member, passes on what a member left, and ends with its last member',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use)
    const [sender, one, other] = [await connect(0), await connect(1), await connect(2)]
    for (const member of [one, other]) assert.is(await member.subscribe('$share/g/jobs/+'), 1)
    const sent = Array.from({ length: 60 }, (_, at) => `jobs/${at % 3} ${at}`)
    for (const text of sent) await sender.publish(...text.split(' '))
    await until(() => one.inbox.length > 0 && other.inbox.length > 0, 30_000, 'both members have messages')
    one.close()
    assert.equal((await other.take(60)).sort(), sent.sort())
    await until(async () => (await peers[0].broker.connections.list()).length === 2)
    assert.is(await other.unsubscribe('$share/g/jobs/+'), 0)
    await until(async () => (await peers[0].subjects().bindings()).length === 0, 20_000, 'the queue is deleted')
  },
  slow,
)

test(
  'a client that does not read delays nobody else, and gets everything later',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 1)
    const [sender, stuck, quick] = [await connect(0), await connect(0), await connect(0)]
    for (const client of [stuck, quick]) await client.subscribe('big/#', { qos: 0 })
    stuck.socket.pause()
    const body = Buffer.alloc(500_000)
    for (let at = 0; at < 40; at++) {
      await sender.publish(`big/${at}`, body)
      assert.is((await quick.next('publish')).topic, `big/${at}`)
    }
    stuck.socket.resume()
    for (let at = 0; at < 40; at++) assert.is((await stuck.next('publish')).topic, `big/${at}`)
  },
  slow,
)

test.run()
