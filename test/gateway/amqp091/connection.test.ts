/** Logging in, heartbeats, transactions, and clients that break the rules. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, credentials } from 'amqplib'
import * as assert from 'uvu/assert'
import { type AmqpOptions, serveAmqp } from '../../../node/amqp.ts'
import { limits } from '../../../node/base/limits.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { addressesOf, peerOf, peerOn } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { faultyDisk } from '../../storage/store/faulty.ts'
import { certificates } from '../certificates.ts'
import { connectTo, endpointOf, refusalOf } from './endpoint.ts'
import { publishOf, RawClient } from './raw-client.ts'

const test = suite('amqp')

async function clientOf(use: TestTools['use'], options: Partial<AmqpOptions> = {}) {
  const peer = await peerOf(use)
  const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0', ...options }))
  return { peer, server, client: await RawClient.to(use, server.address) }
}

test('users log in with their password', async ({ use }) => {
  const { peer, server, client } = await clientOf(use, { users: { ann: 'wonderland' } })
  await client.open({ password: 'wonderland' })
  const [served] = (await peer.status()).serves ?? []
  assert.is(served?.clients[0]?.user, 'ann')
  const other = await RawClient.to(use, server.address)
  await other.logIn('wrong')
  const { replyCode, replyText } = await other.next('connection.close')
  assert.is(replyCode, 403)
  assert.match(replyText, /^ACCESS_REFUSED - Login was refused using authentication mechanism PLAIN/)
})

test('a user with a certificate of the right authority needs no password', async ({ use }) => {
  const { old: ours, renewed: theirs } = certificates
  const ca = readFileSync(ours.cert)
  const logIn = async (user: string, trusted: string | undefined) => {
    const peer = await peerOf(use)
    const tls = { ...ours, ca: trusted }
    const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0', users: { [user]: 'wonderland' }, tls }))
    const certificate = { cert: readFileSync(theirs.cert), key: readFileSync(theirs.key) }
    const connection = await connect(server.endpoint, { ca, ...certificate, credentials: credentials.external() })
    use(connection)
    return (await peer.status()).serves?.[0]?.clients[0]?.user
  }
  const name = 'new.grapevine.test'
  assert.is(await logIn(name, theirs.cert), name)
  for (const [user, trusted] of [
    ['ann', theirs.cert],
    [name, ours.cert],
    [name, undefined],
  ] as const)
    assert.match(await refusalOf(logIn(user, trusted)), /EXTERNAL/)
})

test('a client that publishes to a full disk has to wait, and is told', async ({ use }) => {
  const { disk, faults } = faultyDisk(memoryDisk())
  const peer = await peerOn(use, { disk })
  const connection = await connectTo(use, await endpointOf(use, peer))
  const heard: string[] = []
  connection.on('blocked', (reason) => heard.push(reason))
  connection.on('unblocked', () => heard.push('go on'))
  const channel = await connection.createConfirmChannel()
  await channel.assertQueue('jobs')
  const outcomes: string[] = []
  const send = () =>
    channel.sendToQueue('jobs', Buffer.from('a'), {}, (error) => outcomes.push(error ? 'refused' : 'stored'))
  const other = peer.queue('other')
  await other.send('stored')
  faults.quota = 0
  // The message whose own write fails can be refused, so another client sends it.
  const failed = other.send('failed').catch(({ code }) => code)
  await until(() => peer.broker.pressure.shortage !== undefined, 5_000, 'the failed write')
  send()
  send()
  await until(() => heard.length === 1, 5_000, 'the warning')
  assert.equal(outcomes, [])
  faults.quota = Number.POSITIVE_INFINITY
  send()
  await until(() => outcomes.length === 3, 15_000, 'all answers')
  assert.equal(heard, ['low on disk', 'go on'])
  assert.equal(outcomes, ['stored', 'stored', 'stored'])
  await failed
})

test('a message whose own write fails is confirmed only if the queue has it', async ({ use }) => {
  const { disk, faults } = faultyDisk(memoryDisk())
  const peer = await peerOn(use, { disk })
  const channel = await (await connectTo(use, await endpointOf(use, peer))).createConfirmChannel()
  await channel.assertQueue('jobs')
  const confirmed: string[] = []
  const send = (text: string) =>
    new Promise<void>((resolve) =>
      channel.sendToQueue('jobs', Buffer.from(text), {}, (error) => {
        if (!error) confirmed.push(text)
        resolve()
      }),
    )
  await send('before')
  faults.quota = 0
  const failing = send('failing')
  await until(() => peer.broker.pressure.shortage !== undefined, 5_000, 'the failed write')
  assert.equal(confirmed, ['before'])
  faults.quota = Number.POSITIVE_INFINITY
  await failing
  await send('after')
  const records = await peer.queue('jobs', { codec: 'bytes' }).browse()
  const stored = records.map(({ value }) => Buffer.from(value).toString())
  assert.ok(confirmed.includes('after'))
  assert.equal(
    stored.filter((text) => confirmed.includes(text)),
    confirmed,
  )
})

test('status says who consumes, and how many messages they have', async ({ use }) => {
  const { peer, client } = await clientOf(use)
  await client.open()
  await client.ask('queue.declare', { queue: 'jobs', durable: true })
  client.send('basic.consume', { queue: 'jobs' })
  client.publish('jobs', 'a')
  await client.next('basic.deliver')
  const standing = async () => {
    const [served] = (await peer.status()).serves ?? []
    const { waiting, inFlight, lastAction } = served?.clients[0] ?? {}
    return [served?.protocol, served?.connections, waiting, inFlight, lastAction]
  }
  assert.equal(await standing(), ['amqp', 1, 1, 1, 'basic.consume'])
  client.socket.destroy()
  await until(async () => (await standing())[1] === 0, 5_000, 'the end')
  assert.equal(await standing(), ['amqp', 0, 0, 0, 'basic.consume'])
})

test('messages keep their order, queue and properties however the bytes of many are cut', async ({ use }) => {
  const { peer, client } = await clientOf(use)
  await client.open()
  const queues = ['jobs', 'tasks']
  for (const queue of queues) await client.ask('queue.declare', { queue, durable: true })
  await client.ask('confirm.select')
  // Runs of messages that are alike, which are read together, and others between them.
  const sent = Array.from({ length: 600 }, (_, i) => ({
    queue: i % 50 < 40 ? 'jobs' : 'tasks',
    body: `${i}`.padEnd(1 + ((i * 7) % 90), '.'),
    type: i % 30 === 29 ? `${i}` : 'usual',
  }))
  const bytes = Buffer.concat(sent.map(({ queue, body, type }) => publishOf(queue, body, { type })))
  for (let at = 0, cut = 1; at < bytes.length; at += cut, cut = (cut * 31) % 9_973) {
    client.socket.write(bytes.subarray(at, at + cut))
    await new Promise(setImmediate)
  }
  for (let upTo = 0; upTo < sent.length; ) upTo = (await client.next('basic.ack')).deliveryTag
  for (const name of queues) {
    const found = await peer.queue<Uint8Array>(name, { codec: 'bytes' }).browse({ max: 1_000 })
    assert.equal(
      found.map(({ value, headers }) => [Buffer.from(value).toString(), headers.type]),
      sent.filter(({ queue }) => queue === name).map(({ body, type }) => [body, type]),
    )
  }
})

test('a network is only served with users and a certificate', async ({ use }) => {
  const peer = await peerOf(use)
  const refused = (options: Partial<AmqpOptions>) =>
    serveAmqp({ peer, listen: '192.0.2.1:0', ...options }).then(
      () => 'accepted',
      (error: Error) => error.message,
    )
  assert.match(await refused({}), /without users/)
  assert.match(await refused({ users: { ann: 'wonderland' } }), /without a certificate/)
})

test('a client that is silent for two heartbeats is gone', async ({ use }) => {
  const { client } = await clientOf(use)
  await client.open({ heartbeat: 1 })
  const begun = performance.now()
  await until(() => client.isClosed, 10_000, 'the end')
  const ms = performance.now() - begun
  assert.ok(ms > 1_900, `after ${ms} ms`)
})

test('a transaction publishes and acknowledges when it is committed', async ({ use }) => {
  const { client } = await clientOf(use)
  await client.open()
  for (const queue of ['from', 'to']) await client.ask('queue.declare', { queue })
  client.publish('from', 'a')
  const countOf = async (queue: string) => (await client.ask('queue.declare', { queue, passive: true })).messageCount
  assert.is(await countOf('from'), 1)
  await client.ask('tx.select')
  const receive = async () => {
    client.send('basic.get', { queue: 'from' })
    return (await client.next('basic.get-ok')).deliveryTag
  }
  const deliveryTag = await receive()
  client.publish('to', 'b')
  client.send('basic.ack', { deliveryTag })
  await client.ask('tx.rollback')
  assert.is(await countOf('to'), 0)
  client.publish('to', 'c')
  client.send('basic.ack', { deliveryTag })
  await client.ask('tx.commit')
  assert.is(await countOf('to'), 1)
  client.send('channel.close')
  await client.next('channel.close-ok')
  client.send('channel.open')
  assert.is(await countOf('from'), 0)
})

test('a transaction checks acknowledgements at once, and recovering leaves them alone', async ({ use }) => {
  const { client } = await clientOf(use)
  await client.open()
  await client.ask('queue.declare', { queue: 'payments', durable: true })
  const receive = async (body: string) => {
    client.publish('payments', body)
    client.send('basic.get', { queue: 'payments' })
    return (await client.next('basic.get-ok')).deliveryTag
  }
  const [first, second] = [await receive('a'), await receive('b')]
  await client.ask('tx.select')
  client.send('basic.ack', { deliveryTag: first })
  await client.ask('basic.recover', { requeue: true })
  await client.ask('tx.commit')
  assert.is((await client.ask('queue.declare', { queue: 'payments', passive: true })).messageCount, 1)
  client.send('basic.ack', { deliveryTag: second })
  assert.match((await client.next('channel.close')).replyText, /unknown delivery tag 2/)
})

for (const durable of [true, false])
  test(`unacknowledged messages are back when a close is answered (durable: ${durable})`, async ({ use }) => {
    const { server, client: observer } = await clientOf(use)
    await observer.open()
    await observer.ask('queue.declare', { queue: 'jobs', durable })
    for (const body of 'abc') observer.publish('jobs', body)
    const count = async () => (await observer.ask('queue.declare', { queue: 'jobs', passive: true })).messageCount
    await until(async () => (await count()) === 3, 5_000, 'the messages')
    for (const what of ['channel', 'connection'] as const) {
      const client = await (await RawClient.to(use, server.address)).open()
      await client.ask('tx.select')
      client.send('basic.consume', { queue: 'jobs' })
      for (let i = 0; i < 3; i++) await client.next('basic.deliver')
      // This acknowledgement is never committed.
      client.send('basic.ack', { deliveryTag: 2 })
      client.send(`${what}.close`, {}, what === 'channel' ? 1 : 0)
      await once(client.socket, 'data')
      assert.is(await count(), 3)
      await client.next(`${what}.close-ok`)
    }
  })

test('commands that came before connection.close are carried out', async ({ use }) => {
  const { peer, client } = await clientOf(use)
  await client.open()
  client.socket.cork()
  client.send('queue.declare', { queue: 'jobs', durable: true })
  client.publish('jobs', 'last words')
  client.send('connection.close', {}, 0)
  client.socket.uncork()
  await client.next('connection.close-ok')
  const queue = peer.queue('jobs', { codec: 'bytes' })
  await until(async () => (await queue.browse()).length === 1, 5_000, 'the message')
})

test('the greeting may come in pieces', async ({ use }) => {
  const { client } = await clientOf(use)
  client.socket.setNoDelay(true)
  for (const piece of ['AM', 'QP\0\0', '\x09\x01']) {
    client.socket.write(piece, 'latin1')
    await sleep(30)
  }
  await client.next('connection.start')
})

test('clients that break the rules are told so, or hear nothing more', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const connect = () => RawClient.to(use, endpoint.server.address)
  const answer = await fetch(`http://${endpoint.server.address}`).catch((error: Error) => error)
  assert.instance(answer, Error)
  const closed = async (act: (client: RawClient) => void) => {
    const client = await (await connect()).open()
    act(client)
    return (await client.next('connection.close')).replyCode
  }
  const write = (hex: string) => (client: RawClient) => client.socket.write(hex.replaceAll(' ', ''), 'hex')
  assert.is(await closed(write('01 0001 7fffffff')), 501)
  assert.is(await closed(write('01 0001 00000004 003c002800')), 501)
  assert.is(await closed(write('01 0001 00000004 00630001 ce')), 503)
  assert.is(await closed(write('01 0001 00000005 0032000a 00 ce')), 502)
  assert.is(await closed(write('03 0001 00000001 00 ce')), 505)
  assert.is(await closed((client) => client.send('queue.declare', {}, 7)), 504)
  assert.is(await closed((client) => client.send('basic.qos', { prefetchSize: 1 })), 540)
  await (await connect()).open()
})

test('a publisher learns that its messages wait for a second disk', async ({ use, dir }) => {
  const { clientRenewMs } = limits
  limits.clientRenewMs = 50
  use(() => Object.assign(limits, { clientRenewMs }))
  const peer = await peerOf(use, { data: dir(), neverAlone: true })
  const other = await peerOf(use, { data: dir(), join: await addressesOf(peer) })
  await other.queue('jobs').send(1)
  const connection = await connectTo(use, await endpointOf(use, peer))
  const channel = await connection.createConfirmChannel()
  await channel.assertQueue('jobs')
  await other.close()
  channel.sendToQueue('jobs', Buffer.from('2'))
  assert.match(await new Promise((resolve) => connection.once('blocked', resolve)), 'second copy')
})

test.run()
