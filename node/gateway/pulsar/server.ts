import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { Listener } from '../kit/listener.ts'
import { Connection } from './connection.ts'
import { Departures } from './departures.ts'
import { Transactions } from './transactions.ts'

export interface PulsarOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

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
  const { listener, close } = await openPulsar(options)
  const where = await listener.listen().catch(async (error) => {
    await close()
    throw error
  })
  return { ...where, close, [Symbol.asyncDispose]: close }
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
async function openPulsar(options: PulsarOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:6650', users, tls, tokenKey } = options
  const broker = brokerOf(peer, 'pulsar')
  const access = await Access.openWithTls('Pulsar', { listen, users, tls, tokenKey }, broker)
  const [transactions, departures] = [new Transactions(broker), new Departures()]
  const onClosing = departures.add
  const listener = new Listener({
    protocol: 'pulsar',
    scheme: access.certificate === undefined ? 'pulsar' : 'pulsar+ssl',
    broker,
    access,
    converse: (client) => new Connection({ client, broker, logins: access.logins, transactions, onClosing }),
  })
  const close = async () => {
    await listener.close()
    await departures.wait(broker.clock)
  }
  return { listener, close }
}
