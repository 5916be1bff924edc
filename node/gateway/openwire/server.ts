import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { Listener } from '../kit/listener.ts'
import { Connection } from './connection.ts'

/** The options of `serveOpenWire()`. */
export interface OpenWireOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

/** The server that `serveOpenWire()` opens. */
export interface OpenWireServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The URL for clients: `tcp://HOST:PORT` or `ssl://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts an OpenWire server. A server on any address other than loopback needs both users and a certificate. Throws
 * `InvalidOption` if either is missing, or if the users file or a TLS file is invalid. Throws `ListenFailed` if the
 * address is in use.
 */
export async function serveOpenWire(options: OpenWireOptions): Promise<OpenWireServer> {
  return (await openOpenWire(options)).listener.listen()
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openOpenWire(options: OpenWireOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:61616' } = options
  const broker = brokerOf(peer, 'openwire')
  const access = await Access.openWithTls('OpenWire', { ...options, listen, tokenKey: undefined }, broker)
  const listener = new Listener({
    protocol: 'openwire',
    scheme: access.certificate === undefined ? 'tcp' : 'ssl',
    broker,
    access,
    converse: (connection) => new Connection({ connection, broker, logins: access.logins, brokerName: peer.id }),
  })
  return { listener, close: () => listener.close() }
}
