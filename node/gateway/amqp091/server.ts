/**
 * Answers as RabbitMQ does, so that programs written for it use the queues and exchanges of a peer.
 *
 * `connection.ts` greets clients and has their channels, `channel.ts` what they do there. Bytes become frames and
 * methods in `frames.ts` and `codec.ts`. See docs/amqp.md.
 */
import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createSecureServer } from 'node:tls'
import { GrapevineError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { type Broker, brokerOf } from '../contract.ts'
import { isLoopback } from '../http/guard.ts'
import { Served } from '../served.ts'
import { Connection } from './connection.ts'
import type { Core } from './core.ts'
import { DeadLetters } from './dead-letters.ts'
import { DiskAlarm } from './disk-alarm.ts'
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
export async function serveAmqp({ peer, listen = '127.0.0.1:5672', users, tls }: AmqpOptions): Promise<AmqpServer> {
  const access = await Access.open('AMQP', { listen, users, tls })
  if (access.certificate === undefined && !isLoopback(access.where.host)) {
    const sentence = `AMQP cannot listen on ${listen} without a certificate, since clients send their password: give one (--tls-cert, --tls-key)`
    throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
  }
  const broker = brokerOf(peer)
  const { core, deadLetters } = coreOf(broker)
  const served = new Served(broker, 'amqp')
  const connections = new Set<Connection>()
  const server = serverFor(access, (socket) => {
    const connection = new Connection({ socket, core, access, served: served.connect(socket.remoteAddress ?? '') })
    connections.add(connection)
    socket.once('close', () => connections.delete(connection))
  })
  const address = await access.listen(server)
  access.watch(server, broker)
  const renewal = setInterval(() => {
    const now = Date.now()
    for (const connection of connections) connection.renew(now)
    core.queues.forgetDeleted()
    core.exchanges.forgetDeleted()
  }, limits.amqpRenewMs)
  const alarm = new DiskAlarm({
    events: broker.watch(),
    onChange: (isFull) => {
      core.publishing.isBlocked = isFull
      if (!isFull) for (const connection of connections) connection.unblock()
    },
  })
  const endpoint = `${access.certificate === undefined ? 'amqp' : 'amqps'}://${address}`
  served.open(endpoint)
  const close = async () => {
    clearInterval(renewal)
    alarm.close()
    deadLetters.close()
    served.close()
    access.close()
    const closed = new Promise((resolve) => server.close(resolve))
    for (const connection of connections) connection.close()
    await closed
  }
  return { address, endpoint, close, [Symbol.asyncDispose]: close }
}

export function coreOf(broker: Broker): { core: Core; deadLetters: DeadLetters } {
  const { router, temporary, queueRegistry } = broker
  if (router === undefined || temporary === undefined || queueRegistry === undefined) {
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
    router,
    temporary,
    queues,
    exchanges: new Exchanges(broker, router),
    publishing: { bytes: 0, isBlocked: false },
  }
  const deadLetters = new DeadLetters(core)
  return { core, deadLetters }
}

function serverFor({ certificate }: Access, onSocket: (socket: Socket) => void): Server {
  // Clients without a certificate send a password.
  const certified = { requestCert: certificate?.ca !== undefined, rejectUnauthorized: false }
  const server =
    certificate === undefined
      ? createServer({ noDelay: true }, onSocket)
      : createSecureServer({ ...certificate, ...certified, handshakeTimeout: limits.amqpLoginMs }, onSocket)
  server.maxConnections = limits.amqpConnectionsMax
  return server
}
