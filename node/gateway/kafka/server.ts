/**
 * A Kafka-compatible server, which lets applications written for Kafka use the logs of a peer. See
 * docs/protocols/kafka.md.
 *
 * `connection.ts` reads requests with `codec.ts`, and `gate.ts` logs the client in. `handlers.ts` lists the handlers,
 * which translate each request into calls of `broker/logs.ts` and `broker/coordinator.ts`.
 */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { Listener } from '../kit/listener.ts'
import { Cluster, protocol } from './cluster.ts'
import { Connection } from './connection.ts'

/** The options of `serveKafka()`. */
export interface KafkaOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
  /** The number of partitions of a topic that is created without a number. Default: 1. */
  partitions?: number | undefined
  /** Whether a topic is created when a client first uses it. Default: true. */
  autoCreate?: boolean | undefined
}

/** The server that `serveKafka()` opens. */
export interface KafkaServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. Use it as the bootstrap server of a client. */
  readonly address: string
  /** `kafka://HOST:PORT` or `kafkas://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts a Kafka server. Throws `InvalidOption` if an option or a file is invalid, or if the address is not a loopback
 * address and users or a certificate are missing without `anonymous` or `plain`. Throws `ListenFailed` if the address
 * is in use.
 */
export async function serveKafka(options: KafkaOptions): Promise<KafkaServer> {
  const { listener, cluster, access } = await openKafka(options)
  const close = async () => {
    await cluster.withdraw()
    await listener.close()
  }
  try {
    const where = await listener.listen()
    const address = access.advertisedFor(where.address)
    if (address !== undefined) await cluster.advertise(address)
    return { ...where, close, [Symbol.asyncDispose]: close }
  } catch (error) {
    await close()
    throw error
  }
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openKafka(
  options: KafkaOptions,
): Promise<{ listener: Listener; cluster: Cluster; access: Access }> {
  const { peer, listen = '127.0.0.1:9092', partitions: defaultPartitions = 1, autoCreate = true } = options
  if (!z.int().min(1).max(limits.logPartitionsMax).safeParse(defaultPartitions).success)
    throw optionError(
      'partitions',
      `the default number of partitions must be a whole number from 1 to ${limits.logPartitionsMax}`,
    )
  const broker = brokerOf(peer, protocol)
  const access = await Access.openWithTls('Kafka', { ...options, listen, tokenKey: undefined }, broker)
  const cluster = new Cluster({ broker, defaultPartitions, autoCreate, listener: access.name })
  const { logins } = access
  const listener = new Listener({
    protocol,
    broker,
    access,
    converse: (client) => new Connection({ client, broker, cluster, logins }),
  })
  return { listener, cluster, access }
}
