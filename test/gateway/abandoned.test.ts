/** A client gives up its peer, and goes on through another. What it left behind must not overtake what follows. */
import { generate } from 'mqtt-packet'
import * as assert from 'uvu/assert'
import { encodeBlock, kafkaCodes, openAmqp, openKafka, openMqtt, openSqs } from '../../node/streams.ts'
import { AmqpClient } from '../../sim/workload/gateway/amqp-client.ts'
import { Pipe } from '../../sim/workload/gateway/pipe.ts'
import { SqsClient } from '../../sim/workload/gateway/sqs-client.ts'
import { Connection } from '../../sim/workload/kafka/connection.ts'
import { Rng } from '../../sim/world/random.ts'
import { cutOff, on } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { faults, leaderFirst, random, valuesIn, withGateways } from './simulated.ts'

const test = suite('abandoned requests')
const slow = { deadlineMs: 240_000 }
const patientMs = 600_000

async function commit(connection, groupId, committedOffset, timeoutMs = patientMs) {
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
  const response = await connection.call(['offsetCommit', 8], { groupId, topics }, timeoutMs)
  return response?.topics[0].partitions[0].errorCode
}

async function produce(connection, value, { acks = -1, timeoutMs = patientMs, ...identity }) {
  const record = { offset: 0, time: Date.now(), key: null, value: Buffer.from(value), headers: [] }
  const records = encodeBlock([record], { first: 0, next: 1, ...identity })
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const request = { transactionalId: null, acks, timeoutMs: 30_000, topicData }
  return (await connection.call(['produce', 9], request, timeoutMs))?.responses[0].partitionResponses[0].errorCode
}

/** Repeats a request, as clients do, until its result is one of the given codes. */
async function insist(world, ask, ...codes) {
  for (let left = 20; left > 0; left--) {
    const code = await ask()
    if (codes.includes(code)) return code
    await world.sleep(500)
  }
  throw new Error(`never answered with ${codes}`)
}

for (const [state, begin] of Object.entries(faults)) {
  test(
    `an offset commit that waits on a peer which is ${state} does not move the offset back`,
    () =>
      withGateways(openKafka, async (tools) => {
        const { world, brokers } = tools
        await leaderFirst(tools, 'orders')
        // Each peer has its turn, so that the fault also hits the coordinator.
        for (const [at, broker] of brokers.entries()) {
          const [used, open, first] = [0, 1, 2].map(() => new Connection(broker, random))
          const next = new Connection(brokers[(at + 1) % 3], random)
          for (const [n, each] of [used, open].entries()) await insist(world, () => commit(each, `${at}/${n}`, 5), 0)
          const end = begin(world, broker.host)
          const left = [
            commit(used, `${at}/0`, 10, 500),
            commit(open, `${at}/1`, 10),
            commit(first, `${at}/2`, 10, 500),
          ]
          await world.sleep(2_500)
          for (const n of left.keys()) await insist(world, () => commit(next, `${at}/${n}`, 100), 0)
          end()
          await world.sleep(15_000)
          for (const n of left.keys()) {
            const asked = { groupId: `${at}/${n}`, topics: [{ name: 'orders', partitionIndexes: [0] }] }
            const { topics } = await next.call(['offsetFetch', 7], asked, patientMs)
            assert.is(topics[0].partitions[0].committedOffset, 100, `peer ${at}, connection ${n}`)
          }
        }
      }),
    slow,
  )

  test(
    `a batch that was refused as out of order is not stored later by a peer which was ${state}`,
    () =>
      withGateways(openKafka, async (tools) => {
        const { world } = tools
        const [leader, follower] = await leaderFirst(tools, 'orders')
        const [old, unanswered, next] = [follower, follower, leader].map((broker) => new Connection(broker, random))
        const batch = (sequence, epoch = 0, timeoutMs = patientMs) => ({ producer: 7, epoch, sequence, timeoutMs })
        assert.is(await produce(old, 'zero', batch(0)), 0)
        const end = begin(world, follower.host)
        await Promise.all([
          produce(old, 'one', batch(1, 0, 1_000)),
          produce(old, 'two', batch(2, 0, 1_000)),
          produce(unanswered, 'unanswered', { acks: 0, timeoutMs: 1_000 }),
        ])
        assert.is(await produce(next, 'two', batch(2)), kafkaCodes.OUT_OF_ORDER_SEQUENCE_NUMBER)
        end()
        await world.sleep(10_000)
        assert.is(await produce(next, 'two', batch(0, 1)), 0)
        assert.equal(await valuesIn(leader, 'orders'), ['zero', 'unanswered', 'two'])
      }),
    slow,
  )

  test(
    `a purge that waits on a peer which is ${state} removes no later message`,
    () =>
      withGateways(openAmqp, async ({ world, brokers }) => {
        for (const [at, { host, accept }] of brokers.entries()) {
          const other = brokers[(at + 1) % 3].host
          const queue = `jobs${at}`
          const pipes = []
          const keep = (pipe) => pipes.push(pipe) && accept(pipe)
          const client = await host.within(() => AmqpClient.connect(keep, random))
          const declared = { queue, durable: true, arguments: { 'x-queue-type': 'quorum' } }
          await host.within(() => client.call('queue.declare', declared))
          await world.sleep(3_000)
          const end = begin(world, host)
          host.within(() => {
            client.send('queue.purge', { queue })
            pipes[0].end()
          })
          await world.sleep(2_500)
          await on(other, (peer) => peer.queue(queue).send('later'))
          end()
          await world.sleep(15_000)
          assert.is((await on(other, (peer) => peer.queue(queue).stats())).ready, 1, `peer ${at}`)
        }
      }),
    slow,
  )
}

test(
  'with production, a change that waits on a peer which has just been cut off does not undo its successor',
  () =>
    withGateways(
      openAmqp,
      async ({ world, brokers: [{ host, accept }, { host: other, accept: acceptNext }] }) => {
        const sqs = await on(host, (peer) => openSqs({ peer }))
        const next = await on(other, () => AmqpClient.connect(acceptNext, random))
        const binding = { queue: 'jobs', exchange: 'orders' }
        const change = (verb) => on(other, () => next.call(`queue.${verb}`, binding))
        const configure = (delayMs) => on(other, (peer) => peer.queue('mail').configure({ delayMs }))
        const exchange = await on(other, (peer) => peer.exchange('orders', { type: 'fanout' }))
        await on(other, () => next.call('queue.declare', { queue: 'jobs', durable: true }))
        await change('bind')
        const pipes = []
        const keeping = (pass) => (pipe) => pipes.push(pipe) && pass(pipe)
        const amqp = await host.within(() => AmqpClient.connect(keeping(accept), random))
        const http = new SqsClient(
          keeping((pipe) => sqs.server.emit('connection', pipe)),
          random,
        )
        const { QueueUrl } = await host.within(() => http.call('CreateQueue', { QueueName: 'mail' }))
        await host.within(() => amqp.call('queue.declare', { queue: 'jobs', passive: true }))
        await configure(500)
        await world.sleep(1_000)
        cutOff(world, host)
        host.within(() => {
          amqp.send('queue.unbind', binding)
          http.call('SetQueueAttributes', { QueueUrl, Attributes: { DelaySeconds: '1' } }).catch(() => 'given up')
        })
        await world.sleep(1_000)
        for (const pipe of pipes) host.within(() => pipe.end())
        await Promise.all([change('unbind').then(() => change('bind')), configure(2_000)])
        cutOff(world)
        await world.sleep(15_000)
        await on(other, () => exchange.publish('later'))
        assert.is((await on(other, (peer) => peer.queue('jobs').receive({ waitMs: 5_000 }))).length, 1)
        assert.is((await on(other, (peer) => peer.queue('mail').configure())).delayMs, 2_000)
      },
      { options: { production: true, mesh: 'secret' } },
    ),
  slow,
)

// The seeds split the client's bytes at different places.
function connectMqtt({ host, accept }, splits, fields, ...packets) {
  const client = { bytes: '', isClosed: false }
  const onData = (chunk) => {
    client.bytes += chunk
  }
  const pipe = new Pipe({ onData, onClosed: () => Object.assign(client, { isClosed: true }) }, splits)
  const send = (packet) => host.within(() => pipe.send(generate(packet)))
  host.within(() => accept(pipe))
  for (const packet of [{ cmd: 'connect', keepalive: 0, ...fields }, ...packets]) send(packet)
  return Object.assign(client, { send, end: () => host.within(() => pipe.end()) })
}

test(
  'a peer that has dismissed an MQTT client does not publish the QoS 2 message whose id it was still saving',
  () =>
    withGateways(
      openMqtt,
      async ({ world, brokers: [a, b, c], until }) => {
        const subscribe = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'news', qos: 0 }] }
        const subscriber = connectMqtt(c, random, { clientId: 'screen' }, subscribe)
        const session = { clientId: 'door', clean: false }
        const first = connectMqtt(a, random, session)
        await world.sleep(10_000)
        cutOff(world, a.host)
        const publish = { cmd: 'publish', topic: 'news', payload: 'opened', qos: 2, messageId: 1 }
        first.send(publish)
        await until(() => first.isClosed)
        connectMqtt(b, random, session, publish)
        await until(() => subscriber.bytes.includes('opened'))
        cutOff(world)
        await world.sleep(40_000)
        assert.equal(subscriber.bytes.match(/opened/g), ['opened'])
      },
      { options: { production: true, mesh: 'secret' } },
    ),
  slow,
)

test(
  'a claim that only a peer with a fast clock has stored does not replace the MQTT session that went on elsewhere',
  () =>
    withGateways(
      openMqtt,
      async ({ world, brokers: [a, b], until }) => {
        const sessions = Array.from({ length: 40 }, (_, at) => ({ clientId: `door-${at}`, clean: false }))
        connectMqtt(a, random, { clientId: 'first' }).end()
        await world.sleep(10_000)
        a.host.skewMs = 60_000
        // Some of the claims have read the sessions when the cut begins, and have not been replicated yet.
        const left = []
        for (const session of sessions) {
          left.push(connectMqtt(a, random, session))
          await world.sleep(3)
        }
        cutOff(world, a.host)
        for (const client of left) client.end()
        const subscribe = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'news', qos: 1 }] }
        const clients = sessions.map((session) => connectMqtt(b, random, session, subscribe))
        await world.sleep(20_000)
        cutOff(world)
        await world.sleep(20_000)
        connectMqtt(b, random, { clientId: 'sender' }, { cmd: 'publish', topic: 'news', payload: 'opened', qos: 0 })
        await until(() => clients.every(({ bytes, isClosed }) => isClosed || bytes.includes('opened')))
        assert.is(clients.filter(({ isClosed }) => isClosed).length, 0)
      },
      { options: { production: true, mesh: 'secret' } },
    ),
  slow,
)

for (const seed of [2, 3, 5])
  test(
    `a CONNECT that waits on a paused peer takes no MQTT session over, and its message without an answer arrives (${seed})`,
    () =>
      withGateways(openMqtt, async ({ world, brokers }) => {
        const splits = new Rng(seed)
        const connect = (broker, ...packets) => connectMqtt(broker, splits, { clientId: 'door' }, ...packets)
        const [a, b] = brokers
        connect(a).end()
        await world.sleep(5_000)
        a.host.pause()
        const publish = (payload, qos) => ({ cmd: 'publish', topic: 'news', payload, qos, messageId: 1 })
        connect(a, publish('repeated elsewhere', 1), publish('unanswered', 0)).end()
        const next = connect(b, { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'news', qos: 0 }] })
        await world.sleep(15_000)
        a.host.resume()
        await world.sleep(15_000)
        assert.is(next.isClosed, false)
        assert.match(next.bytes, 'unanswered')
        assert.not.match(next.bytes, 'repeated elsewhere')
      }),
    slow,
  )

test.run()
