/** The limits and the error handling that we add to @libp2p/websockets. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import { WebSocket } from 'ws'
import { limits } from '../../../node/base/limits.ts'
import { boundedWebSockets } from '../../../node/network/host/wide/websocket.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('host/websocket')

async function listening({ use, signal }) {
  const transport = boundedWebSockets({ logger: silentLog, events: new EventTarget() })
  const accepted = []
  const upgrader = { upgradeInbound: async (connection) => void accepted.push(connection) }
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

test('a message above the limit closes its connection, and the process goes on', async (tools) => {
  const socket = await (await listening(tools)).open()
  socket.send(Buffer.alloc(limits.webSocketMessageBytesMax + 1))
  const [code] = await once(socket, 'close')
  assert.is(code, 1009)
})

test('a silent socket does not keep the listener open', async (tools) => {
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

test.run()
