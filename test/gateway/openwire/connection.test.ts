/** What one peer does with logins, permissions, pulls and bad input. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deflateSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { decodeMap, encodeMap } from '../../../node/gateway/jms/primitives.ts'
import type { StreamEvents } from '../../../node/gateway/kit/stream.ts'
import { decode } from '../../../node/gateway/openwire/codec.ts'
import { FrameReader } from '../../../node/gateway/openwire/frames.ts'
import { ownFormat } from '../../../node/gateway/openwire/greeting.ts'
import { openOpenWire } from '../../../node/gateway/openwire/server.ts'
import type { Draft } from '../../../node/gateway/openwire/structures.ts'
import { serveOpenWire } from '../../../node/openwire.ts'
import { codeOf, peerOf } from '../../helper/mesh.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { certificates } from '../certificates.ts'
import { ackTypes, at, Client, frameOf, propertiesOf, unlimited } from './client.ts'
import { endpointOf, refusalOf } from './endpoint.ts'

const test = suite('gateway')
const slow = { deadlineMs: 120_000 }

function errorsOf({ others }: Client): string[] {
  return others.flatMap((each) => (each.kind === 'ConnectionError' ? `${each.exception?.message}` : []))
}

test(
  'over TLS, a user needs the password, and rights for everything but temporary destinations',
  async ({ use, dir }) => {
    const peer = await peerOf(use)
    const users = join(dir(), 'users')
    writeFileSync(users, 'admin:secret\n')
    assert.is(await codeOf(serveOpenWire({ peer, listen: '0.0.0.0:0', users })), 'InvalidOption')
    await peer.users.add('ann', { password: 'secret' })
    await peer.users.setRights('ann', '/', { configure: '^ann', write: '^ann', read: '^ann' })
    const { connect } = await endpointOf(use, { peer, tls: certificates.old })
    const login = { ca: readFileSync(certificates.old.cert), userName: 'ann', password: 'secret', clientId: 'app' }
    assert.match(await refusalOf(connect({ ...login, password: 'wrong' })), 'java.lang.SecurityException')
    const ann = await connect(login)
    await peer.queue('bob', { codec: 'text' }).send('private')
    const forbidden = [ann.send('bob', ''), ann.send('ann,bob', ''), ann.send('topic://bob', ''), ann.consume('bob')]
    forbidden.push(
      ann.consume('topic://>'),
      ann.consume('topic://bob', { subscriptionName: 's' }),
      ann.consume('ActiveMQ.DLQ'),
    )
    for (const refusal of await Promise.all(forbidden.map(refusalOf)))
      assert.match(refusal, 'java.lang.SecurityException')
    assert.match(await refusalOf(ann.consume('subscription://app/s')), 'is reserved')
    const replies = await ann.createTemporary('temp-queue')
    const durable = await ann.consume('topic://ann.>', { subscriptionName: 's' })
    await ann.send(`ann,topic://ann.news,${replies}`, 'mine')
    for (const consumer of [await ann.consume('>'), durable, await ann.consume(replies)])
      assert.equal(await consumer.take(1), ['mine'])
    assert.is((await peer.queue('bob').stats()).ready, 1)
    await peer.users.setRights('ann', '/', { configure: '^ann', write: '^ann', read: '^ann/[^s]' })
    for (const name of ['secret', 'public']) await ann.send(`topic://ann.${name}`, name)
    assert.equal(await durable.take(1), ['public'])
  },
  slow,
)

test(
  'a consumer gets its prefetch size beyond what it has seen, or one message for each pull, and appears in the status',
  async ({ use }) => {
    const { peer, connect } = await endpointOf(use, { peer: await peerOf(use) })
    const client = await connect()
    for (const text of 'abcd') await client.send('q', text)
    const pushed = await client.consume('q', { prefetchSize: 2 })
    const [, second] = [await pushed.next(), await pushed.next()]
    const inFlight = async () => (await peer.status()).serves?.[0]?.clients.map((each) => each.inFlight)
    assert.equal(await inFlight(), [2])
    await pushed.ack(second, { ackType: ackTypes.seen })
    const third = await pushed.next()
    assert.equal(await inFlight(), [3])
    await pushed.ack(third, { firstMessageId: undefined, messageCount: 3 })
    await pushed.close()
    const pulled = await client.consume('q', { prefetchSize: 0 })
    const pull = (timeout: number) => {
      client.write({ kind: 'MessagePull', consumerId: pulled.id, timeout })
      return pulled.poll(60_000)
    }
    assert.is((await pull(0))?.text, 'd')
    assert.equal([await pull(-1), await pull(10)], [null, null])
  },
  slow,
)

test('a consumer without prefetch keeps no message from other consumers between its pulls', async ({ use }) => {
  const client = await (await endpointOf(use, { peer: await peerOf(use) })).connect()
  const texts = Array.from({ length: 12 }, (_, n) => `${n}`)
  await Promise.all(texts.map((text) => client.send('q', text)))
  const consumers = await Promise.all([1, 2, 3].map(() => client.consume('q', { prefetchSize: 0 })))
  const received: string[] = []
  while (received.length < texts.length)
    for (const consumer of consumers) {
      client.write({ kind: 'MessagePull', consumerId: consumer.id, timeout: 0 })
      received.push(...(await consumer.take(1)))
    }
  assert.equal(received, texts)
})

test('a dead letter does not expire, and tells its original expiration', async ({ use }) => {
  const client = await (await endpointOf(use, { peer: await peerOf(use) })).connect()
  const expiration = Date.now() + 3_600_000
  await client.send('q', 'poison', { expiration })
  const consumer = await client.consume('q')
  await consumer.ack(await consumer.next(), { ackType: ackTypes.poison })
  const dead = await (await client.consume('ActiveMQ.DLQ')).next()
  assert.is(dead.expiration, 0)
  const original = decodeMap(dead.properties as Buffer).get('originalExpiration')
  assert.equal(original, { type: 'long', value: BigInt(expiration) })
})

test(
  'a refused command gets an exception, and the connection goes on',
  async ({ use }) => {
    const client = await (await endpointOf(use, { peer: await peerOf(use) })).connect()
    const bomb = deflateSync(Buffer.alloc(limits.openWireFrameBytesMax + 1))
    const nested = Buffer.concat([Buffer.from('000000010001610c', 'hex'), Buffer.alloc(5_000, '000000010c', 'hex')])
    const refusals: [Promise<unknown>, string][] = [
      [client.request({ kind: 'TransactionInfo', transactionId: { kind: 'XATransactionId' } }), 'XA transactions'],
      [client.request({ kind: 'TransactionInfo', type: 5 }), 'XA transactions'],
      [client.consume('q', { selector: 'a = = 1' }), 'InvalidSelectorException'],
      [client.consume('topic://t', { subscriptionName: 's' }), 'needs a connection with a client id'],
      [client.send('q.>', ''), 'InvalidDestinationException'],
      [client.send('q', 'x'.repeat(limits.jmsMessageBytesMax + 1)), 'ResourceAllocationException'],
      [client.send('q', '', { content: bomb, compressed: true }), 'damaged or too large'],
      [client.send('q', '', { properties: nested }), 'nested too deeply'],
      [client.send('q', '', { properties: propertiesOf({ AMQ_SCHEDULED_DELAY: 'soon' }) }), 'whole number'],
      [client.request({ kind: 'DestinationInfo', destination: at('temp-queue://ID:other:1') }), 'id of the connection'],
    ]
    const seen = await Promise.all(refusals.map(([request]) => refusalOf(request)))
    for (const [index, [, expected]] of refusals.entries()) assert.match(seen[index] as string, expected)
    const transaction = client.begin()
    client.write(client.message('q', 'half', { transactionId: transaction.id }))
    client.write(client.message('q.*', 'refused', { transactionId: transaction.id }))
    assert.match(await refusalOf(transaction.commit()), 'TransactionRolledBackException')
    await client.send('q', 'whole')
    assert.equal(await (await client.consume('q')).take(1), ['whole'])
  },
  slow,
)

test(
  'a client that breaks the protocol is told why and disconnected, and a silent client is disconnected',
  async ({ use }) => {
    const { address } = await endpointOf(use, { peer: await peerOf(use) })
    const greeting = frameOf(ownFormat)
    let endless: Draft = { kind: 'Message' }
    for (let depth = 0; depth < 20; depth++) endless = { kind: 'Message', dataStructure: endless }
    const impatient = encodeMap(new Map([['MaxInactivityDuration', { type: 'long', value: 2_000n }]]))
    const inputs: [Buffer[], string | undefined][] = [
      [[Buffer.from('GET / HTTP/1.1\r\n\r\n')], 'is larger than'],
      [[frameOf({ kind: 'ShutdownInfo' })], 'must begin with WireFormatInfo'],
      [[frameOf({ ...ownFormat, version: 2 })], 'too old'],
      [[greeting, Buffer.from('0010000000', 'hex')], 'is larger than'],
      [[greeting, frameOf({ kind: 'SessionInfo' })], 'before ConnectionInfo'],
      [[greeting, frameOf(endless)], 'nested too deeply'],
      [[frameOf({ ...ownFormat, properties: impatient })], undefined],
    ]
    for (const [frames, expected] of inputs) {
      const client = new Client(address)
      client.socket.write(Buffer.concat(frames))
      await client.closed
      if (expected === undefined) assert.ok(client.others.some(({ kind }) => kind === 'KeepAliveInfo'))
      else assert.match(errorsOf(client).join(), expected)
    }
  },
  slow,
)

test(
  'damaged commands harm neither the peer nor its other clients',
  async ({ use }) => {
    const { peer, connect } = await endpointOf(use, { peer: await peerOf(use) })
    const draw = random(Number(process.env.GRAPEVINE_SEED ?? 1))
    const witness = await connect()
    const consumer = await witness.consume('witnessed')
    for (let round = 0; round < (process.env.GRAPEVINE_SOAK === undefined ? 60 : 3_000); round++) {
      const client = await connect()
      const consumerId = { kind: 'ConsumerId', value: 1 } as const
      const transactionId = { kind: 'LocalTransactionId', value: 1 } as const
      const properties = propertiesOf({ n: 1, AMQ_SCHEDULED_DELAY: 0 })
      const { messageId: lastMessageId } = client.message('q', '')
      const commands: Draft[] = [
        { kind: 'ConsumerInfo', consumerId, destination: at('q'), selector: 'n > 0', prefetchSize: 1 },
        { kind: 'TransactionInfo', transactionId },
        client.message('q', 'text', { properties, replyTo: at('temp-topic://x'), groupId: 'g' }),
        client.message('topic://t', 'text', { properties, transactionId, expiration: 1 }),
        { kind: 'MessageAck', consumerId, ackType: ackTypes.consumed, lastMessageId },
        { kind: 'MessagePull', consumerId, timeout: 1 },
        { kind: 'TransactionInfo', transactionId, type: 2 },
        { kind: 'RemoveInfo', objectId: consumerId },
      ]
      for (const command of commands) {
        const whole = frameOf(command).subarray(4)
        const body = draw() < 0.2 ? mutated(draw, whole) : whole
        client.socket.write(Buffer.concat([Buffer.from(body.length.toString(16).padStart(8, '0'), 'hex'), body]))
      }
      await client.close()
      assert.not.match(errorsOf(client).join(), /Cannot read|is not a function|out of range/)
    }
    await witness.send('witnessed', 'alive')
    assert.equal(await consumer.take(1), ['alive'])
    await until(async () => (await peer.status()).serves?.[0]?.connections === 1, 30_000, 'only the witness is left')
  },
  { deadlineMs: 600_000 },
)

test('the gateway serves a stream that is no socket, and reads a login that arrives byte by byte', async ({ use }) => {
  const { listener, close } = await openOpenWire({ peer: await peerOf(use) })
  use(close)
  const kinds: string[] = []
  const frames = new FrameReader(unlimited, (frame) => kinds.push(decode(frame, 12).kind))
  const { promise, resolve } = Promise.withResolvers<StreamEvents>()
  const end = () => void promise.then(({ onClosed }) => onClosed())
  const hosts = { remoteHost: '127.0.0.1', remotePort: 1, localHost: '127.0.0.1', localPort: 2 }
  listener.accept({
    ends: { ...hosts, isSecure: false, certifiedName: undefined },
    start: resolve,
    write(chunks) {
      frames.read(Buffer.concat(chunks))
      void promise.then(({ onSent }) => onSent())
    },
    setPaused() {},
    end,
    destroy: end,
  })
  const { onData } = await promise
  const login = frameOf({ kind: 'ConnectionInfo', responseRequired: true })
  for (const byte of Buffer.concat([frameOf(ownFormat), login])) onData(Buffer.of(byte))
  await until(() => kinds.length === 3, 30_000, 'the response')
  assert.equal(kinds, ['WireFormatInfo', 'BrokerInfo', 'Response'])
})

test('a limited number of connections may log in long after their greeting', async ({ use }) => {
  const { clientLoginMs, clientUnnamedMax } = limits
  use(() => Object.assign(limits, { clientLoginMs, clientUnnamedMax }))
  Object.assign(limits, { clientLoginMs: 1_000, clientUnnamedMax: 1 })
  const { address } = await endpointOf(use, { peer: await peerOf(use), users: { ann: 'secret' } })
  const clients = [new Client(address), new Client(address)]
  for (const client of clients) client.write({ ...ownFormat, properties: undefined })
  const kept = await Promise.race(clients.map(({ closed }, at) => closed.then(() => clients[1 - at])))
  use(() => kept.socket.destroy())
  await kept.request({
    kind: 'ConnectionInfo',
    connectionId: { kind: 'ConnectionId', value: kept.id },
    userName: 'ann',
    password: 'secret',
  })
  await kept.send('jobs', 'late')
  assert.equal(await (await kept.consume('jobs')).take(1), ['late'])
})

test('the first message of a group is flagged for each consumer that gets the group', async ({ use }) => {
  const client = await (await endpointOf(use, { peer: await peerOf(use) })).connect()
  const flagsOf = async (consumer, messages) => {
    const flags = []
    for (const [groupId, groupSequence] of messages) {
      await client.send('jobs', '', { groupId, groupSequence })
      const message = await consumer.next()
      await consumer.ack(message)
      flags.push(message.groupFirstForConsumer)
    }
    await consumer.close()
    return flags
  }
  const messages = [['a'], ['a'], [], ['b'], ['b', -1], ['b']]
  assert.equal(await flagsOf(await client.consume('jobs'), messages), [true, false, false, true, false, true])
  assert.equal(await flagsOf(await client.consume('jobs'), [['a'], ['a']]), [true, false])
})

test.run()
