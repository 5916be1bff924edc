/**
 * Answers as RabbitMQ does, so that programs written for it use the queues and exchanges of a peer.
 *
 * `connection.ts` greets clients and has their channels, `channel.ts` what they do there. Bytes become frames and
 * methods in `frames.ts` and `codec.ts`. See docs/amqp.md.
 */
import { GrapevineError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { type Broker, brokerOf } from '../contract.ts'
import { isLoopback } from '../http/guard.ts'
import { Listener } from '../kit/listener.ts'
import { Connection } from './connection.ts'
import type { Core } from './core.ts'
import { DeadLetters } from './dead-letters.ts'
import { Exchanges } from './exchanges.ts'
import { Queues } from './queues.ts'

export interface AmqpOptions extends Partial<AccessOptions> {
  /** A peer of this process. */
  peer: Peer
}

export interface AmqpServer extends AsyncDisposable {
  /** `HOST:PORT`. */
  readonly address: string
  /** The address for clients, `amqp://HOST:PORT` or `amqps://HOST:PORT`. */
  readonly endpoint: string
  /** Ends all connections. The peer goes on. */
  close(): Promise<void>
}

/**
 * Serves AMQP 0-9-1. Throws `InvalidOption` for an address beyond loopback without users, and for files that are of no
 * use; `ListenFailed` for an address in use.
 */
export async function serveAmqp(options: AmqpOptions): Promise<AmqpServer> {
  const { listener, close } = await openAmqp(options)
  const where = await listener.listen().catch(async (error) => {
    await close()
    throw error
  })
  return { ...where, close, [Symbol.asyncDispose]: close }
}

/** Serves AMQP without a port: the caller hands byte streams to `listener.accept`. */
export async function openAmqp(options: AmqpOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:5672', users, tls } = options
  const broker = brokerOf(peer)
  const access = await Access.open('AMQP', { listen, users, tls }, broker)
  if (access.certificate === undefined && !isLoopback(access.where.host)) {
    const sentence = `AMQP cannot listen on ${listen} without a certificate, since clients send their password: give one (--tls-cert, --tls-key)`
    access.close()
    throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
  }
  const { core, deadLetters } = coreOf(broker)
  const { clock } = core
  const listener = new Listener({
    protocol: 'amqp',
    broker,
    clock,
    access,
    converse: (client) => new Connection({ client, core, logins: access.logins }),
  })
  const forgetting = clock.every(limits.clientRenewMs, () => {
    core.queues.forgetDeleted()
    core.exchanges.forgetDeleted()
  })
  const close = () => {
    forgetting.cancel()
    deadLetters.close()
    return listener.close()
  }
  return { listener, close }
}

export function coreOf(broker: Broker): { core: Core; deadLetters: DeadLetters } {
  const { router, temporary, queueRegistry, clock } = broker
  if (router === undefined || temporary === undefined || queueRegistry === undefined || clock === undefined) {
    const sentence = 'AMQP is served by the process that runs the peer: use `grapevine up --serve amqp` there'
    throw new GrapevineError('InvalidOption', sentence, { option: 'peer' })
  }
  const queues = new Queues({
    broker,
    registry: queueRegistry,
    temporary,
    onDead: (...dead) => deadLetters.onDead(...dead),
    onForwarding: () => deadLetters.forward(),
  })
  const core = {
    broker,
    clock,
    router,
    temporary,
    queues,
    exchanges: new Exchanges(broker, router),
  }
  const deadLetters = new DeadLetters(core)
  return { core, deadLetters }
}
