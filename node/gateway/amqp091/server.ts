import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { type DialectOptions, dialectIn } from '../kit/dialect.ts'
import { Listener } from '../kit/listener.ts'
import { EitherVersion } from './either-version.ts'
import { adoptQueues } from './queues.ts'

/** The options of `serveAmqp()`. */
export interface AmqpOptions extends Partial<AccessOptions>, DialectOptions {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

/** The server that `serveAmqp()` opens. */
export interface AmqpServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The URL for clients: `amqp://HOST:PORT` or `amqps://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts an AMQP 0-9-1 server. A server on any address other than loopback needs both users and a certificate. Throws
 * `InvalidOption` if either is missing, or if the users file or a TLS file is invalid. Throws `ListenFailed` if the
 * address is in use.
 */
export async function serveAmqp(options: AmqpOptions): Promise<AmqpServer> {
  return (await openAmqp(options)).listener.listen()
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openAmqp(options: AmqpOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:5672' } = options
  const dialect = dialectIn(options)
  const broker = brokerOf(peer, 'amqp')
  const access = await Access.openWithTls('AMQP', { ...options, listen, tokenKey: undefined }, broker)
  adoptQueues(broker)
  const listener = new Listener({
    protocol: 'amqp',
    broker,
    access,
    converse: (client) => new EitherVersion({ client, broker, logins: access.logins, dialect }),
  })
  return { listener, close: () => listener.close() }
}
