import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { Listener } from '../kit/listener.ts'
import { Connection } from './connection.ts'
import { messageBytesMaxOf } from './session.ts'
import { Transactions } from './transactions.ts'

/** The options of `servePulsar()`. */
export interface PulsarOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
  /** Pulsar's `maxMessageSize`, from 64 KiB to 5 MiB, which is the default. */
  maxMessageBytes?: number | undefined
}

/** The server that `servePulsar()` opens. */
export interface PulsarServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The service URL for clients: `pulsar://HOST:PORT` or `pulsar+ssl://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts a Pulsar server. A server on any address other than loopback needs both users and a certificate. Throws
 * `InvalidOption` if either is missing, or if a file is invalid. Throws `ListenFailed` if the address is in use.
 */
export async function servePulsar(options: PulsarOptions): Promise<PulsarServer> {
  return (await openPulsar(options)).listener.listen()
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openPulsar(options: PulsarOptions): Promise<{ listener: Listener }> {
  const { peer, listen = '127.0.0.1:6650' } = options
  const broker = brokerOf(peer, 'pulsar')
  const messageBytesMax = messageBytesMaxOf(options.maxMessageBytes)
  const access = await Access.openWithTls('Pulsar', { ...options, listen }, broker)
  const transactions = new Transactions(broker)
  const listener = new Listener({
    protocol: 'pulsar',
    scheme: access.certificate === undefined ? 'pulsar' : 'pulsar+ssl',
    broker,
    access,
    converse: (client) => new Connection({ client, broker, logins: access.logins, transactions, messageBytesMax }),
  })
  return { listener }
}
