import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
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
  `GET /any HTTP/1.1\r\nUpgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n${more}\r\n`
const hello = Buffer.from('818537fa213d7f9f4d5158', 'hex')
const ping = Buffer.from('898537fa213d7f9f4d5158', 'hex')

function opened(isOpen = true) {
  const inner = new FakeStream()
  const received: Buffer[] = []
  const stream = new OptionalWebSocket(inner, { ...options, access: { isOpen } })
  stream.start({ onData: (chunk) => received.push(chunk), onSent() {}, onClosed() {} })
  return { inner, input: () => Buffer.concat(received).toString(), output: () => Buffer.concat(inner.read()) }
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
  socket.close()
  assert.is((await once(socket, 'close'))[0], 1000)
})

test('the request and the frames may be cut anywhere', () => {
  const bytes = Buffer.concat([Buffer.from(requestWith()), hello, ping, hello])
  for (let size = 1; size <= bytes.length; size++) {
    const { inner, input, output } = opened()
    for (let at = 0; at < bytes.length; at += size) inner.send(bytes.subarray(at, at + size))
    assert.is(input(), 'HelloHello')
    assert.match(output().toString('latin1'), /Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=\r\n\r\n\x8a.Hello$/)
  }
})

test('without users, only local pages may connect, and bad requests get a status', () => {
  const statusOf = (request: string, isOpen = true) => {
    const { inner, input, output } = opened(isOpen)
    inner.send(Buffer.concat([Buffer.from(request), hello]))
    const status = Number(output().toString().split(' ')[1])
    assert.equal([input(), inner.isEnded], status === 101 ? ['Hello', false] : ['', true])
    return status
  }
  for (const origin of ['http://localhost:3000', 'http://127.0.0.1', 'http://[::1]:80'])
    assert.is(statusOf(requestWith(`Origin: ${origin}\r\n`)), 101)
  for (const origin of ['https://shop.test', 'null', 'http://localhost.shop.test', 'http://127.0.0.1.shop.test']) {
    assert.is(statusOf(requestWith(`Origin: ${origin}\r\n`)), 403)
    assert.is(statusOf(requestWith(`Origin: ${origin}\r\n`), false), 101)
  }
  assert.is(statusOf(requestWith('Sec-WebSocket-Protocol: chat\r\n')), 400)
  assert.is(statusOf('GET / HTTP/1.1\r\n\r\n'), 426)
  assert.is(statusOf(`GET /${'x'.repeat(40_000)}`), 431)
})

test('a client that pings without reading makes the peer keep one pong', () => {
  const { inner, output } = opened()
  inner.send(Buffer.from(requestWith()))
  output()
  for (let count = 0; count < 1_000; count++) inner.send(ping)
  assert.is(output().length, 2 * 7)
})

test('damaged frames pass or close the WebSocket with the status 1002', () => {
  const draw = random(1)
  let refused = 0
  for (let round = 0; round < 5_000; round++) {
    const { inner, output } = opened()
    inner.send(Buffer.from(requestWith()))
    for (const frame of [hello, ping, hello]) inner.send(Buffer.from(mutated(draw, frame)))
    const end = output().subarray(-4).toString('hex')
    assert.is(inner.isEnded, end === '880203ea' || end === '880203e8')
    refused += Number(inner.isEnded)
  }
  assert.ok(refused > 0 && refused < 5_000)
})

test.run()
