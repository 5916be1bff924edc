import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { type DialectOptions, dialectIn } from '../kit/dialect.ts'
import { Listener } from '../kit/listener.ts'
import { OptionalWebSocket } from '../kit/websocket.ts'
import { Connection } from './connection.ts'

/** The options of `serveStomp()`. */
export interface StompOptions extends Partial<AccessOptions>, DialectOptions {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

/** The server that `serveStomp()` opens. */
export interface StompServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. WebSocket clients use the same address. */
  readonly address: string
  /** The URL for clients: `stomp://HOST:PORT` or `stomps://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

const subprotocols = ['v12.stomp', 'v11.stomp', 'v10.stomp', 'stomp']

/**
 * Starts a STOMP server. A server on any address other than loopback needs both users and a certificate. Throws
 * `InvalidOption` if either is missing, or if the users file or a TLS file is invalid. Throws `ListenFailed` if the
 * address is in use.
 */
export async function serveStomp(options: StompOptions): Promise<StompServer> {
  return (await openStomp(options)).listener.listen()
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openStomp(options: StompOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:61613' } = options
  const dialect = dialectIn(options)
  const broker = brokerOf(peer, 'stomp')
  const access = await Access.openWithTls('STOMP', { ...options, listen, tokenKey: undefined }, broker)
  const listener = new Listener({
    protocol: 'stomp',
    broker,
    access,
    wrap: (stream) => new OptionalWebSocket(stream, { subprotocols, prefersText: true, access }),
    converse: (client) => new Connection({ client, broker, logins: access.logins, dialect }),
  })
  return { listener, close: () => listener.close() }
}
