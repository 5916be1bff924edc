import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { WebSocket } from 'ws'
import { SocketStream } from '../../../node/gateway/kit/stream.ts'
import { OptionalWebSocket } from '../../../node/gateway/kit/websocket.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { FakeStream } from './fake-stream.ts'

const test = suite('kit')
const options = { subprotocols: ['new', 'old'], prefersText: true, access: { isOpen: true } }

/** The key and its answer are the example of RFC 6455, as is the masked frame with the text "Hello". */
const requestWith = (more = '') =>
  `GET /any HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n${more}\r\n`
const hello = Buffer.from('818537fa213d7f9f4d5158', 'hex')
const ping = Buffer.from('898537fa213d7f9f4d5158', 'hex')

function opened(isOpen = true) {
  const inner = new FakeStream()
  const received: Buffer[] = []
  const stream = new OptionalWebSocket(inner, { ...options, access: { isOpen } })
  const partials: number[] = []
  const onPartial = (bytes: number) => partials.push(bytes)
  stream.start({ onData: (chunk) => received.push(chunk), onPartial, onSent() {}, onClosed() {} })
  const output = async () => {
    const chunks: Uint8Array[] = []
    for (let round = 0; round < 3; round++) chunks.push(...(await turn().then(() => inner.read())))
    return Buffer.concat(chunks)
  }
  return { inner, input: () => Buffer.concat(received).toString(), output, partials }
}

async function echoingSocket(use: TestTools['use']): Promise<WebSocket> {
  const server = createServer((socket) => {
    const stream = new OptionalWebSocket(new SocketStream(socket), options)
    stream.start({ onData: (chunk) => stream.write([chunk]), onSent() {}, onClosed() {} })
  })
  await once(use(server.listen(0, '127.0.0.1')), 'listening')
  const socket = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`, ['old', 'new'])
  use(() => socket.terminate())
  await once(socket, 'open')
  return socket
}

test('a real client exchanges text, fragments, large binary messages, pings and the close', async ({ use }) => {
  const socket = await echoingSocket(use)
  assert.is(socket.protocol, 'new')
  socket.send('é')
  assert.equal(await once(socket, 'message'), [Buffer.from('é'), false])
  const echoed: Buffer[] = []
  socket.on('message', (bytes: Buffer) => echoed.push(bytes))
  const parts = [200, 0, 70_000, 1_000_000].map((size) => Buffer.alloc(size, 0xff))
  for (const [at, part] of parts.entries()) {
    socket.send(part, { fin: at === parts.length - 1 })
    socket.ping('p')
    await once(socket, 'pong')
  }
  await until(() => Buffer.concat(echoed).equals(Buffer.concat(parts)), 10_000, 'the echo')
  socket.close(1000)
  assert.is((await once(socket, 'close'))[0], 1000)
})

test('the request and the frames may be cut anywhere', async () => {
  const bytes = Buffer.concat([Buffer.from(requestWith()), hello, ping, hello])
  for (let size = 1; size <= bytes.length; size++) {
    const { inner, input, output } = opened()
    for (let at = 0; at < bytes.length; at += size) inner.send(Buffer.from(bytes.subarray(at, at + size)))
    assert.match((await output()).toString('latin1'), /Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=\r\n\r\n\x8a.Hello$/)
    assert.is(input(), 'HelloHello')
  }
})

test('without users, only local pages may connect, and bad requests get a status', async () => {
  const statusOf = async (request: string, isOpen = true) => {
    const { inner, input, output } = opened(isOpen)
    inner.send(Buffer.concat([Buffer.from(request), request.includes('Upgrade') ? hello : Buffer.alloc(0)]))
    const status = Number((await output()).toString().split(' ')[1])
    assert.equal([input(), inner.isEnded], status === 101 ? ['Hello', false] : ['', true])
    return status
  }
  for (const origin of ['http://localhost:3000', 'http://127.0.0.1', 'http://[::1]:80'])
    assert.is(await statusOf(requestWith(`Origin: ${origin}\r\n`)), 101)
  for (const origin of ['https://shop.test', 'null', 'http://localhost.shop.test', 'http://127.0.0.1.shop.test']) {
    assert.is(await statusOf(requestWith(`Origin: ${origin}\r\n`)), 403)
    assert.is(await statusOf(requestWith(`Origin: ${origin}\r\n`), false), 101)
  }
  assert.is(await statusOf(requestWith('Sec-WebSocket-Protocol: chat\r\n')), 400)
  assert.is(await statusOf('GET / HTTP/1.1\r\n\r\n'), 426)
  assert.is(await statusOf(`GET /${'x'.repeat(40_000)}`), 431)
})

test('a client that pings without reading makes the peer hang up', async () => {
  const { inner, output } = opened()
  inner.send(Buffer.from(requestWith()))
  await output()
  for (let count = 0; count < 1_000; count++) inner.send(Buffer.from(ping))
  assert.ok((await output()).length <= 62 * 7)
  assert.ok(inner.isEnded)
  inner.destroy()
})

test('the bytes of an incomplete message are reported until it is complete', async () => {
  const { inner, output, partials } = opened()
  inner.send(Buffer.from(requestWith()))
  await output()
  inner.send(Buffer.from(hello))
  for (const part of [hello.subarray(0, 8), hello.subarray(8), ping]) inner.send(Buffer.from(part))
  assert.equal(partials.slice(-4), [8, 0, 0, 0])
})

test('damaged frames pass or close the WebSocket with a status', async () => {
  const draw = random(1)
  let refused = 0
  for (let round = 0; round < 5_000; round++) {
    const { inner, output } = opened()
    inner.send(Buffer.from(requestWith()))
    await output()
    for (const frame of [hello, ping, hello]) inner.send(Buffer.from(mutated(draw, frame)))
    const end = (await output()).toString('hex')
    assert.is(inner.isEnded, /88(0203e[8-9a-f]|0203f1|00)$/.test(end), end)
    refused += Number(inner.isEnded)
    inner.destroy()
  }
  assert.ok(refused > 0 && refused < 5_000)
})

test.run()
