/** The limits and the error handling that we add to @libp2p/websockets. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import { WebSocket } from 'ws'
import { limits } from '../../../node/base/limits.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { boundedWebSockets } from '../../../node/network/host/wide/websocket.ts'
import { handClock } from '../../helper/clock.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('host/websocket')

async function listening({ use, signal }, onUpgrade = () => undefined) {
  const transport = boundedWebSockets({ logger: silentLog, events: new EventTarget() })
  const accepted = []
  const upgrader = {
    upgradeInbound: async (connection) => {
      accepted.push(connection)
      await onUpgrade()
    },
  }
  const listener = use(transport.createListener({ upgrader }))
  await listener.listen(multiaddr('/ip4/127.0.0.1/tcp/0/ws'))
  const { port } = listener.server.address()
  const open = async () => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}`)
    use(() => socket.terminate())
    await once(socket, 'open', { signal })
    return socket
  }
  return { transport, listener, port, accepted, open }
}

test('a reset closes the socket', async (tools) => {
  const { open, accepted } = await listening(tools)
  const socket = await open()
  accepted[0].abort(new Error('reset'))
  await until(() => socket.readyState === WebSocket.CLOSED)
})

test('a web page cannot connect', async (tools) => {
  const { port, accepted } = await listening(tools)
  const [error] = await once(new WebSocket(`ws://127.0.0.1:${port}`, { origin: 'http://localhost:3000' }), 'error')
  assert.equal([error.message, accepted], ['Unexpected server response: 401', []])
})

test('a message above the limit closes its connection, and the process goes on', async (tools) => {
  const socket = await (await listening(tools)).open()
  socket.send(Buffer.alloc(limits.webSocketMessageBytesMax + 1))
  const [code] = await once(socket, 'close')
  assert.is(code, 1009)
})

test('a silent socket does not keep the listener open', async (tools) => {
  // Otherwise the timeout of a silent socket would end the wait.
  spy(tools.use, systemClock, 'after', handClock().after)
  const { listener, port } = await listening(tools)
  const socket = connect(port, '127.0.0.1')
  tools.use(() => socket.destroy())
  await once(listener.server, 'connection')
  await listener.close()
  await until(() => socket.closed)
})

test('an address with a path is dialled, and a failed dial names its cause', async (tools) => {
  const { transport, listener, port } = await listening(tools)
  const address = multiaddr(`/ip4/127.0.0.1/tcp/${port}/ws/http-path/mesh`)
  assert.is(transport.dialFilter([address]).length, 1)
  await listener.close()
  const { message } = await transport.dial(address, { signal: tools.signal, upgrader: {} }).catch((error) => error)
  assert.match(message, /\/mesh: .*ECONNREFUSED/)
})

const refuse = () => Promise.reject(new Error('refused'))

test('a failed handshake resets an accepted socket', async (tools) => {
  const { port } = await listening(tools, refuse)
  const [code] = await once(new WebSocket(`ws://127.0.0.1:${port}`), 'close')
  assert.is(code, 1006)
})

test('a failed handshake resets a dialled socket', async (tools) => {
  const { transport, listener, accepted } = await listening(tools)
  const options = { signal: tools.signal, upgrader: { upgradeOutbound: refuse } }
  assert.is(await transport.dial(listener.getAddrs()[0], options).catch(({ message }) => message), 'refused')
  await until(() => accepted[0].status === 'reset')
})

test('an aborted dial fails, and the process goes on', async (tools) => {
  const { transport, listener, open } = await listening(tools)
  const abort = new AbortController()
  const dial = transport.dial(listener.getAddrs()[0], { signal: abort.signal, upgrader: {} })
  abort.abort()
  assert.match(await dial.catch(({ message }) => message), 'aborted')
  await open()
})

test('a socket is reset before or after its first byte, and the process goes on', async (tools) => {
  const { listener, port, open } = await listening(tools)
  for (const text of ['', 'G', '\0']) {
    const socket = connect(port, '127.0.0.1')
    const [[accepted]] = await Promise.all([once(listener.server, 'connection'), once(socket, 'connect')])
    socket.write(text)
    socket.resetAndDestroy()
    await until(() => accepted.closed)
  }
  await open()
})

test('a silent socket is closed after the time of a dial', async (tools) => {
  const clock = handClock()
  spy(tools.use, systemClock, 'after', clock.after)
  const { listener, port } = await listening(tools)
  const socket = connect(port, '127.0.0.1')
  tools.use(() => socket.destroy())
  const [accepted] = await once(listener.server, 'connection')
  clock.pass(limits.dialTimeoutMs)
  assert.ok(accepted.destroyed)
})

test('a socket above the limit of connections is refused', async (tools) => {
  const { connectionsMax } = limits
  tools.use(() => Object.assign(limits, { connectionsMax }))
  Object.assign(limits, { connectionsMax: 1 })
  const { open } = await listening(tools)
  await Promise.all([open(), open()])
  assert.instance(await open().catch((error) => error), Error)
})

test.run()
