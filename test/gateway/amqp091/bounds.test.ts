/** Clients that would make the peer's memory grow, and clients that say nothing. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import { serveAmqp, serveRabbitmqApi } from '../../../node/amqp.ts'
import { limits } from '../../../node/base/limits.ts'
import { openAmqp } from '../../../node/gateway/amqp091/server.ts'
import { PeerBudget } from '../../../node/gateway/kit/budget.ts'
import { startGateway } from '../../../node/index.ts'
import { lower } from '../../cluster/registry/registries.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { certificates } from '../certificates.ts'
import { FakeStream } from '../kit/fake-stream.ts'
import { channelTo, endpointOf, inMemory } from './endpoint.ts'
import { beginningOf, bodyFrameOf, RawClient } from './raw-client.ts'

const test = suite('amqp')
const MiB = 2 ** 20
const part = Buffer.alloc(MiB / 16)
const slow = { deadlineMs: 60_000 }

async function begin(use: TestTools['use']) {
  const endpoint = await endpointOf(use)
  const client = await (await RawClient.to(use, endpoint.server.address)).open()
  const memory = PeerBudget.of(endpoint.peer.broker)
  const connections = endpoint.peer.broker.connections.open
  const isPaused = () => [...connections].some((each) => each.describe().state === 'flow')
  return { endpoint, client, memory, isPaused }
}

function publishMany(client: RawClient, MiBs: number, fields: { routingKey: string; mandatory?: boolean }): void {
  const frames = Buffer.concat([beginningOf(1, fields, part.length), bodyFrameOf(1, part)])
  for (let i = 0; i < (MiBs * MiB) / part.length; i++) client.socket.write(frames)
}

test(
  'a transaction that is never committed is refused, and a large one is stored',
  async ({ use }) => {
    const { client, memory } = await begin(use)
    await client.ask('queue.declare', { queue: 'jobs', durable: true })
    await client.ask('tx.select')
    publishMany(client, 20, { routingKey: 'jobs' })
    await client.ask('tx.commit')
    assert.is(memory.kept, 0)
    publishMany(client, 100, { routingKey: 'jobs' })
    assert.match((await client.next('channel.close')).replyText, /^PRECONDITION_FAILED - open transactions/)
    assert.is(memory.kept, 0)
  },
  slow,
)

test(
  'a consumer without a prefetch gets a limited number of messages, and more when it acknowledges',
  async ({ use }) => {
    lower(use, { clientUnsettledMax: 10 })
    const endpoint = await endpointOf(use)
    const channel = await channelTo(use, endpoint)
    for (const durable of [true, false]) {
      const { queue } = await channel.assertQueue(`jobs-${durable}`, { durable, ...(!durable && inMemory) })
      for (let i = 0; i < 25; i++) channel.sendToQueue(queue, Buffer.from('job'))
      await channel.waitForConfirms()
      const got = []
      await channel.consume(queue, (message) => got.push(message))
      for (const count of [10, 20, 25]) {
        await until(() => got.length >= count)
        await channel.checkQueue(queue)
        assert.is(got.length, count)
        channel.ackAll()
      }
    }
    await until(() => PeerBudget.of(endpoint.peer.broker).unsettled === 0)
  },
  slow,
)

test(
  'the bodies of unacknowledged messages do not stay in memory',
  async ({ use, dir }) => {
    lower(use, { cacheBytesMax: MiB })
    const channel = await channelTo(use, await endpointOf(use, await peerOf(use, { data: dir() })))
    await channel.assertQueue('jobs')
    for (let i = 0; i < 200; i++) {
      channel.sendToQueue('jobs', randomBytes(MiB))
      await channel.waitForConfirms()
    }
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc')
    const used = () => collect() ?? process.memoryUsage().arrayBuffers
    const before = used()
    let count = 0
    await channel.consume('jobs', () => count++)
    await until(() => count === 200, 60_000)
    await until(() => used() < before + 60 * MiB)
  },
  slow,
)

test('unfinished messages on many channels are refused', async ({ use }) => {
  const { client, memory } = await begin(use)
  for (let channel = 2; channel < 12; channel++) {
    client.send('channel.open', {}, channel)
    client.socket.write(beginningOf(channel, { routingKey: 'jobs' }, 15 * MiB))
    client.socket.write(bodyFrameOf(channel, part))
  }
  assert.is((await client.next('channel.close')).replyCode, 406)
  assert.ok(memory.kept > 0 && memory.kept <= limits.clientBytesMax)
  client.socket.destroy()
  await until(() => memory.bytes === 0, 5_000, 'the memory to be free')
})

test(
  'a client that does not read its returned messages is not read until it does',
  async ({ use }) => {
    const { client, memory, isPaused } = await begin(use)
    client.socket.pause()
    publishMany(client, 80, { routingKey: 'nowhere', mandatory: true })
    await until(() => isPaused() && memory.unsent > 32 * MiB, 20_000, 'the pause')
    assert.ok(memory.bytes < 40 * MiB && client.socket.writableLength > 0)
    client.socket.resume()
    await client.ask('basic.qos')
  },
  slow,
)

test(
  'gets wait until their client has read the earlier answers',
  async ({ use }) => {
    const { endpoint, client, memory, isPaused } = await begin(use)
    const channel = await channelTo(use, endpoint)
    await channel.assertQueue('jobs', { durable: false, maxLength: 1_000_000 })
    for (let i = 0; i < 40; i++) channel.sendToQueue('jobs', Buffer.alloc(MiB))
    await channel.waitForConfirms()
    client.socket.pause()
    for (let i = 0; i < 10_000; i++) client.send('basic.get', { queue: 'jobs', noAck: true })
    await until(() => isPaused() && memory.unsent > MiB, 20_000, 'the pause')
    assert.ok((await channel.checkQueue('jobs')).messageCount > 20)
    assert.ok(memory.bytes < 10 * MiB)
    client.socket.resume()
    await client.ask('basic.qos')
    assert.is((await channel.checkQueue('jobs')).messageCount, 0)
  },
  slow,
)

test(
  'silent connections end on every port',
  async ({ use }) => {
    const options = { peer: await peerOf(use), listen: '127.0.0.1:0' }
    const secure = { ...options, tls: certificates.old }
    const starting = [serveAmqp(options), serveAmqp(secure), serveRabbitmqApi(options), serveRabbitmqApi(secure)]
    const servers = (await Promise.all([...starting, startGateway(options)])).map((server) => use(server))
    const clients = await Promise.all(servers.map(({ address }) => RawClient.to(use, address)))
    // This client switches heartbeats off, and never opens a vhost.
    const halfway = await RawClient.to(use, servers[0]?.address ?? '')
    await halfway.logIn()
    await halfway.next('connection.tune')
    halfway.send('connection.tune-ok', {}, 0)
    // The raw client would read an HTTP answer as frames.
    for (const { socket } of clients) socket.removeAllListeners('data').resume()
    await Promise.all([...clients, halfway].map(({ socket }) => once(socket, 'close')))
  },
  { deadlineMs: 40_000 },
)

test(
  'a closing server does not wait for a TLS handshake',
  async ({ use }) => {
    const options = { peer: await peerOf(use), listen: '127.0.0.1:0', tls: certificates.old }
    for (const serve of [serveAmqp, serveRabbitmqApi]) {
      const server = use(await serve(options))
      const client = await RawClient.to(use, server.address)
      await server.close()
      await until(() => client.isClosed, 5_000, 'the end')
    }
  },
  { deadlineMs: limits.clientLoginMs },
)

test('AMQP runs on a byte stream that is no socket', async ({ use }) => {
  const { listener, close } = await openAmqp({ peer: await peerOf(use) })
  use(close)
  const stream = new FakeStream()
  use(() => stream.destroy())
  listener.accept(stream)
  stream.send(Buffer.from('AMQP\0\0\x09\x01', 'latin1'))
  await new Promise(process.nextTick)
  assert.match(Buffer.concat(stream.read()).toString('latin1'), /PLAIN AMQPLAIN/)
})

test.run()
