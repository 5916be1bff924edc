/**
 * Accepts the TCP or TLS connections for one protocol, and closes them gracefully. The connections appear in the peer's
 * status.
 */
import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createSecureServer } from 'node:tls'
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { brokerErrors } from '../../broker/errors.ts'
import type { Access } from '../access.ts'
import type { Broker, Timer } from '../contract.ts'
import { Served } from '../served.ts'
import { PeerBudget } from './budget.ts'
import { ClientConnection, type Conversation, closingReason, minorityReason } from './connection.ts'
import type { Dialect } from './dialect.ts'
import type { Logins } from './login.ts'
import { Pending } from './pending.ts'
import { Stalls } from './stalls.ts'
import { type ByteStream, SocketStream } from './stream.ts'

export interface ListenerOptions {
  /**
   * The name of the protocol, such as `amqp`. The name appears in the peer's status, and is also the scheme of the
   * listener's URL. With TLS, the scheme gets an `s`, as in `amqps`.
   */
  protocol: string
  /** Replaces the whole scheme of the URL, for a protocol whose clients expect another one. */
  scheme?: string | undefined
  broker: Broker
  access: Access
  /** The statistics of the protocol, if its server also has other connections. */
  served?: Served
  /** How long `close` waits for `ClientConnection.leaving`. Default: `limits.clientCloseMs`. */
  leaveMs?: number
  /** Whether the conversation refuses a new client of a draining peer. Otherwise the client is disconnected. */
  refusesInDrain?: boolean
  converse(connection: ClientConnection): Conversation
  /** Puts a layer between each socket and its conversation. See `websocket.ts`. */
  wrap?(stream: ByteStream): ByteStream
}

export interface ConversationParts {
  client: ClientConnection
  broker: Broker
  logins: Logins
  dialect?: Dialect
}

export interface OpenServer extends AsyncDisposable {
  readonly address: string
  readonly endpoint: string
  close(): Promise<void>
}

export class Listener {
  readonly #options: ListenerOptions
  readonly #memory: PeerBudget
  readonly #connections = new Set<ClientConnection>()
  readonly #served: Served
  readonly #renewal: Timer
  readonly #unnamed = new Set<ClientConnection>()
  readonly #leaving: Pending
  readonly #unwatch: () => void
  readonly #stalls: Stalls
  #port: { server: Server; destroySockets(): void } | undefined
  #onEmpty: (() => void) | undefined
  #closing: Promise<void> | undefined

  constructor(options: ListenerOptions) {
    const { protocol, broker, access } = options
    const { clock } = broker
    this.#options = options
    this.#memory = PeerBudget.of(broker)
    this.#stalls = new Stalls(clock)
    this.#leaving = new Pending(clock.tasks.reporting('clean up after a client', brokerErrors))
    this.#served = options.served ?? new Served(broker, protocol)
    broker.pressure.listeners.add(this.#onPressure)
    this.#renewal = clock.every(limits.clientRenewMs, () => this.#each((each) => each.renew(clock.now())))
    access.logins.onChange(() => this.#each((each) => each.checkLogin()))
    broker.dismissals.add(this.#dismiss)
    this.#unwatch = broker.view.watch((change) =>
      this.#each((each) => (change === 'lost' ? each.force(minorityReason) : each.outbox.announceRoom())),
    )
  }

  /** Opens the port. Closes the listener and throws `ListenFailed` if that fails. */
  async listen(): Promise<OpenServer> {
    const { protocol, access, broker } = this.#options
    const server = serverFor(access, (socket) => this.accept(new SocketStream(socket)))
    this.#port = { server, destroySockets: trackSockets(server) }
    const close = () => this.close()
    const address = await access.listen(server).catch(async (error) => {
      await close()
      throw error
    })
    access.watch(server, broker)
    const { scheme = `${protocol}${access.certificate === undefined ? '' : 's'}` } = this.#options
    const endpoint = `${scheme}://${address}`
    this.#served.open(endpoint, access, access.advertisedFor(address))
    return { address, endpoint, close, [Symbol.asyncDispose]: close }
  }

  /** Serves one client connection. A simulator calls this directly instead of `listen`. */
  accept(raw: ByteStream): void {
    const { broker, converse, wrap, refusesInDrain } = this.#options
    const stream = wrap?.(raw) ?? raw
    const { clock } = broker
    const onClosed = () => {
      this.#connections.delete(connection)
      if (this.#connections.size === 0) this.#onEmpty?.()
    }
    const served = this.#served.connect(stream.ends.remoteHost)
    const parts = {
      stream,
      clock,
      memory: this.#memory,
      served,
      leaving: this.#leaving,
      stalls: this.#stalls,
      unnamed: this.#unnamed,
      broker,
      onClosed,
    }
    const connection = new ClientConnection(parts, converse)
    this.#connections.add(connection)
    const isLeaving = refusesInDrain ? this.#closing !== undefined : !broker.dismissals.has(this.#dismiss)
    if (isLeaving || broker.view.isLost) connection.destroy()
  }

  /** Notifies all clients, and waits briefly for them to disconnect. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { access, broker } = this.#options
    const { clock } = broker
    this.#renewal.cancel()
    this.#unwatch()
    this.#stalls.close()
    broker.pressure.listeners.delete(this.#onPressure)
    this.#served.close()
    access.close()
    const closed = new Promise((resolve) => this.#port?.server.close(resolve) ?? resolve(undefined))
    const { promise: empty, resolve } = Promise.withResolvers<void>()
    this.#onEmpty = resolve
    const late = clock.after(limits.clientCloseMs, () => this.#each((each) => each.destroy()))
    this.#dismiss()
    if (this.#connections.size > 0) await empty
    late.cancel()
    this.#port?.destroySockets()
    await closed
    const leaving = this.#leaving.done()
    if (leaving !== undefined) await waitAtMost(clock, this.#options.leaveMs ?? limits.clientCloseMs, leaving)
  }

  readonly #onPressure = (): void => this.#each((each) => each.onPressure())

  readonly #dismiss = (): void => {
    if (this.#options.broker.dismissals.delete(this.#dismiss)) this.#each((each) => each.force(closingReason))
  }

  #each(act: (connection: ClientConnection) => void): void {
    for (const connection of this.#connections) act(connection)
  }
}

/** Returns a function that destroys all sockets of the server, including sockets in the middle of a TLS handshake. */
export function trackSockets(server: Server): () => void {
  const sockets = new Set<Socket>()
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))))
  return () => {
    for (const socket of sockets) socket.destroy()
  }
}

function serverFor({ certificate }: Access, onSocket: (socket: Socket) => void): Server {
  // A client certificate is optional, because clients without one log in with a password.
  const certified = { requestCert: certificate?.ca !== undefined, rejectUnauthorized: false }
  const server =
    certificate === undefined
      ? createServer({ noDelay: true }, onSocket)
      : createSecureServer({ ...certificate, ...certified, handshakeTimeout: limits.clientLoginMs }, onSocket)
  // When a handshake times out, Node reports the error but leaves the socket open.
  server.on('tlsClientError', (_error, socket: Socket) => socket.destroy())
  server.maxConnections = limits.clientConnectionsMax
  return server
}
