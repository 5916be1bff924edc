import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:tls'
import * as assert from 'uvu/assert'
import { WebSocket } from 'ws'
import { limits } from '../../../node/base/limits.ts'
import { PeerBudget } from '../../../node/gateway/kit/budget.ts'
import { type Frame, FrameReader } from '../../../node/gateway/stomp/frames.ts'
import { openStomp } from '../../../node/gateway/stomp/server.ts'
import { peerOf } from '../../helper/mesh.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { certificates } from '../certificates.ts'
import { FakeStream } from '../kit/fake-stream.ts'
import { frameOf, StompClient, serverOf } from './client.ts'

const test = suite('stomp')
const jobs = { destination: '/queue/jobs' }
const conversation = [
  frameOf('CONNECT', { 'accept-version': '1.2', 'heart-beat': '0,0' }),
  Buffer.from('\r\nSUBSCRIBE\r\ndestination:/queue/jobs\r\nid:s\r\nack:client\r\nselector:a > 1\r\n\r\n\0\n'),
  frameOf('BEGIN', { transaction: 't' }),
  frameOf('SEND', { ...jobs, transaction: 't', a: '2', 'b\\c': '\\n', 'content-length': 3 }, 'a\0b'),
  frameOf('COMMIT', { transaction: 't', receipt: 'r' }),
  frameOf('SEND', { ...jobs, priority: 1, expires: 0 }, 'a\n\nb'),
  frameOf('NACK', { id: '1.1' }),
  frameOf('UNSUBSCRIBE', { id: 's' }),
  frameOf('DISCONNECT', { receipt: 'r' }),
]

test('users log in, and their permissions and namespaces apply', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'wonder:land' })
  await peer.users.setRights('ann', 'shop', { configure: '^jobs$', write: '^jobs$', read: '^$' })
  const server = await serverOf(use, { peer })
  const ann = { login: 'ann', passcode: 'wonder:land', host: 'vhost:shop' }
  for (const wrong of [{ passcode: 'wrong' }, { login: '' }, { host: 'localhost' }]) {
    const refused = new StompClient(use, server.address)
    refused.write('CONNECT', { ...ann, ...wrong })
    refused.write('SEND', jobs, 'forged')
    await refused.next('ERROR')
    await refused.closed()
  }
  const client = await StompClient.to(use, server, ann)
  await client.ask('SEND', jobs, 'one')
  assert.match(await client.refusalOf('SEND', { destination: '/queue/other' }), 'not authorized')
  assert.match(await client.refusalOf('SEND', { destination: '/topic/news' }), 'not authorized')
  await client.refusalOf('SUBSCRIBE', { ...jobs, id: 's' })
  const stored = await peer.namespace('shop').queue('jobs', { codec: 'text' }).browse()
  assert.equal(
    stored.map(({ value }) => value),
    ['one'],
  )
  const [served] = (await peer.status()).serves ?? []
  assert.equal([served?.protocol, served?.clients.at(-1)?.user], ['stomp', 'ann'])
  await peer.users.remove('ann')
  assert.match((await client.next('ERROR')).text, 'deleted')
  await client.closed()
})

test('a certificate logs a user in, but not for a foreign web page', async ({ use }) => {
  const { old: ours, renewed: theirs } = certificates
  const users = { 'new.grapevine.test': 'wonderland' }
  const server = await serverOf(use, { users, tls: { ...ours, ca: theirs.cert } })
  const tls = { ca: readFileSync(ours.cert), cert: readFileSync(theirs.cert), key: readFileSync(theirs.key) }
  assert.match(server.endpoint, /^stomps:/)
  const client = new StompClient(
    use,
    connect({ host: '127.0.0.1', port: Number(new URL(server.endpoint).port), ...tls }),
  )
  client.write('CONNECT')
  await client.next('CONNECTED')
  for (const [origin, answer] of [
    [undefined, /^CONNECTED/],
    ['https://shop.grapevine.test', /^ERROR/],
  ] as const) {
    const socket = new WebSocket(`wss://${server.address}`, { ...tls, origin })
    use(() => socket.terminate())
    await once(socket, 'open')
    socket.send(frameOf('CONNECT'))
    assert.match(String((await once(socket, 'message'))[0]), answer)
  }
})

test('heartbeats go both ways, and a silent client is disconnected', async ({ use }) => {
  const server = await serverOf(use)
  const listening = await StompClient.to(use, server, { 'heart-beat': '0,1000' })
  const silent = await StompClient.to(use, server, { 'heart-beat': '1000,0' })
  await silent.closed()
  await until(() => listening.heartbeats >= 2, 10_000, 'heartbeats')
  await listening.ask('SEND', jobs)
  assert.is(silent.heartbeats, 0)
})

test('a malformed or oversized frame gets an error before its end, and closes the connection', async ({ use }) => {
  const server = await serverOf(use)
  const large = `SEND\ndestination:jobs\ncontent-length:${limits.stompBodyBytesMax + 1}\n\n`
  for (const [bytes, reason] of [
    ['POST / HTTP/1.1\r\n', 'not a STOMP command'],
    ['x'.repeat(100), 'not a STOMP command'],
    ['SEND\nno colon\n\n', 'no colon'],
    ['SEND\ncontent-length:-1\n\n', 'content-length'],
    ['SEND\ncontent-length:1\n\nab', 'longer than its content-length'],
    [large, 'the body is larger'],
    [`SEND\n\n${'x'.repeat(limits.stompBodyBytesMax + 1)}`, 'the body is larger'],
    [`SEND\na:${'x'.repeat(limits.stompHeadBytesMax)}`, 'the headers are larger'],
    [`SEND\n${'a:b\n'.repeat(limits.stompHeadersMax + 1)}\n`, 'at most 1000 headers'],
  ] as const) {
    const client = await StompClient.to(use, server)
    client.socket.write(bytes)
    assert.match((await client.next('ERROR')).text, reason)
    await client.closed()
  }
})

test('frames are the same however their bytes are cut', () => {
  const bytes = Buffer.concat(conversation)
  const framesIn = (size: number) => {
    const frames: Frame[] = []
    const reader = new FrameReader({ keep: () => true, release() {}, onProgress() {} }, (frame) => frames.push(frame))
    for (let at = 0; at < bytes.length; at += size) reader.read(bytes.subarray(at, at + size))
    return frames.map(({ command, headers, body }) => [command, Object.fromEntries(headers), body.toString()])
  }
  const whole = framesIn(bytes.length)
  assert.is(whole.length, conversation.length)
  assert.equal(whole[3], ['SEND', { ...jobs, transaction: 't', a: '2', 'b:': '\n', 'content-length': '3' }, 'a\0b'])
  for (let size = 1; size < 100; size++) assert.equal(framesIn(size), whole)
})

test(
  'damaged conversations get only STOMP frames, and leave no memory behind',
  async ({ use }) => {
    const peer = await peerOf(use)
    const { listener } = use(await openStomp({ peer }))
    // These clients never close their side after DISCONNECT.
    const { clientCloseMs } = limits
    use(() => Object.assign(limits, { clientCloseMs }))
    Object.assign(limits, { clientCloseMs: 0 })
    const draw = random(1)
    const answers = new Set<string>()
    for (let round = 0; round < (process.env.GRAPEVINE_SOAK === undefined ? 300 : 10_000); round++) {
      const damaged = Math.floor(draw() * conversation.length)
      const stream = new FakeStream()
      listener.accept(stream)
      for (const [at, frame] of conversation.entries())
        stream.send(at === damaged ? Buffer.from(mutated(draw, frame)) : frame)
      // This ends an unfinished frame, unless it has a length. Then the login deadline or the client closes it.
      stream.send(Buffer.from(`\n\n\0${'?'.repeat(20_000)}`))
      const output: Uint8Array[] = []
      while (output.push(...stream.read()) >= 0 && !stream.isEnded) await new Promise(setImmediate)
      const text = Buffer.concat([...output, ...stream.read()]).toString()
      assert.not.match(text, /Cannot read|is not a function|is not iterable|out of range/, `round ${round}`)
      for (const [, command = ''] of text.matchAll(/(?:^|\0)([A-Z]+)\n/g)) answers.add(command)
      stream.destroy()
    }
    assert.equal([...answers].filter((each) => each !== 'MESSAGE').sort(), ['CONNECTED', 'ERROR', 'RECEIPT'])
    const budget = PeerBudget.of(peer.broker)
    await until(() => budget.bytes < 1 && budget.unsettled === 0, 10_000, 'the budget is free')
  },
  { deadlineMs: 300_000 },
)

test.run()
