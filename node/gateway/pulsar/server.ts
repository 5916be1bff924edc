/**
 * A server for Pulsar's binary protocol. A topic is a log, and a subscription is a shared group on that log, so every
 * peer can serve every topic. See docs/pulsar.md and docs/architecture/log-sharing.md.
 *
 * `connection.ts` reads the frames, `requests.ts` answers lookups, and `handles.ts` passes the other commands to
 * `producer.ts` and `consumer.ts`.
 */
import { GrapevineError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { isLoopback } from '../http/guard.ts'
import { Listener } from '../kit/listener.ts'
import { Connection } from './connection.ts'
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
  const access = await Access.open('Pulsar', { listen, users, tls, tokenKey }, broker)
  if (access.certificate === undefined && !isLoopback(access.where.host)) {
    const sentence = `Pulsar cannot listen on ${listen} without a certificate, because clients would send their tokens unencrypted: set --tls-cert and --tls-key`
    access.close()
    throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
  }
  const transactions = new Transactions(broker)
  const closing = new Set<Promise<void>>()
  const onClosing = (work: Promise<void>) => {
    closing.add(work)
    work.finally(() => closing.delete(work)).catch(() => undefined)
  }
  const listener = new Listener({
    protocol: 'pulsar',
    scheme: access.certificate === undefined ? 'pulsar' : 'pulsar+ssl',
    broker,
    access,
    converse: (client) => new Connection({ client, broker, logins: access.logins, transactions, onClosing }),
  })
  const close = async () => {
    await listener.close()
    // Wait briefly for consumers to leave, so that they can reconnect elsewhere before their leases expire.
    const { promise: late, resolve } = Promise.withResolvers<void>()
    const timer = broker.clock.after(limits.clientCloseMs, resolve)
    await Promise.race([Promise.all(closing), late])
    timer.cancel()
  }
  return { listener, close }
}
