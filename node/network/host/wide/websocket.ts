/** The transport of @libp2p/websockets, with the limits and the error handling that it lacks. Loaded on first use. */
import { once } from 'node:events'
import type { Server, Socket } from 'node:net'
import type { Listener, MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { webSockets } from '@libp2p/websockets'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import { WebSocket, type WebSocketServer } from 'ws'
import { limits } from '../../../base/limits.ts'
import { requireParts } from '../library.ts'
import { systemClock } from '../system.ts'

const library = '@libp2p/websockets'

type Factory = ReturnType<typeof webSockets>

interface ListenerInternals extends Listener {
  server: Server
  wsServer: WebSocketServer
}

interface ConnectionInternals extends MultiaddrConnection {
  websocket: WebSocket
  sendReset(): void
}

export function boundedWebSockets(
  components: Parameters<Factory>[0],
  connectionsMax = limits.connectionsMax * 2,
): Transport {
  const transport = webSockets({ maxBufferedAmount: limits.linkBufferBytesMax, bufferedAmountPollInterval: 2 })(
    components,
  )
  requireParts(library, transport, ['_connect'])
  const dial = transport.dial.bind(transport)
  const createListener = transport.createListener.bind(transport)
  transport.dial = (address, options) => dial(address, { ...options, upgrader: repairing(options.upgrader) })
  // The library rejects an address with a path, which a proxy that serves several applications needs.
  transport.dialFilter = (addresses) =>
    addresses.filter((each) => transport.listenFilter([withoutPath(each)]).length > 0)
  transport.createListener = (options) =>
    bounded(createListener({ ...options, upgrader: repairing(options.upgrader) }) as ListenerInternals, connectionsMax)
  return Object.assign(transport, { _connect: connect })
}

function withoutPath(address: Multiaddr): Multiaddr {
  return multiaddr(address.getComponents().filter(({ name }) => name !== 'http-path'))
}

/** Uses `ws` instead of Node's own WebSocket, which cannot be reset and does not say why a connection failed. */
async function connect(address: Multiaddr, { signal }: { signal: AbortSignal }): Promise<WebSocket> {
  signal.throwIfAborted()
  const uri = multiaddrToUri(address)
  const socket = new WebSocket(uri, { maxPayload: limits.webSocketMessageBytesMax, perMessageDeflate: false })
  socket.binaryType = 'arraybuffer'
  socket.on('error', () => undefined)
  try {
    await once(socket, 'open', { signal })
    return socket
  } catch (error) {
    socket.terminate()
    const { message } = error as Error
    const hint = /response: (400|426)/.test(message) ? '. The proxy must pass the Upgrade and Connection headers' : ''
    throw new Error(`cannot open ${uri}: ${message}${hint}`, { cause: error })
  }
}

function repairing(upgrader: Upgrader): Upgrader {
  return Object.assign(Object.create(upgrader), {
    upgradeOutbound: (connection: MultiaddrConnection, options: { signal: AbortSignal }) =>
      upgrader.upgradeOutbound(repaired(connection), options).catch(resetting(connection)),
    upgradeInbound: (connection: MultiaddrConnection, options: { signal: AbortSignal }) =>
      upgrader.upgradeInbound(repaired(connection), options).catch(resetting(connection)),
  })
}

function resetting(connection: MultiaddrConnection): (error: Error) => never {
  return (error) => {
    connection.abort(error)
    throw error
  }
}

function repaired(connection: MultiaddrConnection): MultiaddrConnection {
  requireParts(library, connection, ['websocket.terminate', 'sendReset'])
  const inner = connection as ConnectionInternals
  // Without a listener, an invalid WebSocket frame would end the process. A 'close' event follows every error.
  inner.websocket.on('error', () => undefined)
  // The library resets with the close code 1006, which no WebSocket may send. The socket would stay open.
  inner.sendReset = () => inner.websocket.terminate()
  return connection
}

function bounded(listener: ListenerInternals, connectionsMax: number): Listener {
  requireParts(library, listener, ['server', 'wsServer.options'])
  listener.wsServer.options.maxPayload = limits.webSocketMessageBytesMax
  // Browsers send `Origin`, and peers do not. A web page could otherwise reach a peer on loopback.
  listener.wsServer.options.verifyClient = ({ origin }: { origin?: string }) => origin === undefined
  listener.server.maxConnections = connectionsMax
  // The library does not track a socket before its first byte. A silent socket would stay open and block `close`.
  const sockets = new Set<Socket>()
  listener.server.on('connection', (socket) => {
    sockets.add(socket)
    const unanswered = systemClock.after(limits.dialTimeoutMs, () => socket.bytesWritten === 0 && socket.destroy())
    socket.once('close', () => {
      unanswered.cancel()
      sockets.delete(socket)
    })
  })
  const close = listener.close.bind(listener)
  listener.close = () => {
    for (const socket of sockets) socket.destroy()
    return close()
  }
  return listener
}
