/**
 * Tracks the clients of one protocol, for `status`, the web console and metrics. Each protocol's server has one
 * `Served` object, to which it reports its connections and requests. SDKs open many short connections, so all
 * connections of one application are counted as one client. Recording a request is cheap: it only updates a few
 * counters.
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { limits } from '../base/limits.ts'
import type { ServedClient, ServedProtocol } from '../base/types.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import type { Poller } from '../broker/inventory/queues.ts'
import type { Broker } from './contract.ts'

const rateMs = 10_000
type Serving = Pick<Broker, 'serving' | 'held'>
type About = Pick<ServedClient, 'address' | 'name' | 'user'>

/** The statistics of one application, summed over its connections. */
class Client implements Poller {
  readonly consumer: Poller['consumer']
  readonly #about: About
  readonly #since = Date.now()
  #requests = 0
  #lastAction = ''
  /** Each function returns the number of messages in flight on one of the client's open connections. */
  readonly counts = new Set<() => number>()
  connections = 0
  waiting = 0
  lastAt = this.#since
  /**
   * To compute the request rate, time is divided into intervals of `rateMs`. `#interval` is the number of the current
   * interval. `#currentCount` and `#previousCount` count the requests in the current and in the previous interval.
   */
  #interval = 0
  #currentCount = 0
  #previousCount = 0

  constructor(about: About, protocol: string) {
    this.#about = about
    this.consumer = { ...about, protocol: protocol.toUpperCase() }
  }

  did(action: string): void {
    this.lastAt = Date.now()
    this.#advanceInterval(this.lastAt)
    this.#currentCount++
    this.#requests++
    this.#lastAction = action
  }

  /**
   * Returns the client's statistics. `received` is the number of in-flight messages that the client fetched by polling.
   * It is added to the number of in-flight messages that were pushed to the client.
   */
  status(now: number, received: number): ServedClient {
    this.#advanceInterval(now)
    let inFlight = received
    for (const count of this.counts) inFlight += count()
    const share = 1 - (now % rateMs) / rateMs
    return {
      ...this.#about,
      connections: this.connections,
      since: this.#since,
      requests: this.#requests,
      requestsPerSecond: (this.#currentCount + share * this.#previousCount) / (rateMs / 1_000),
      lastAction: this.#lastAction,
      lastAt: this.lastAt,
      waiting: this.waiting,
      inFlight,
    }
  }

  #advanceInterval(now: number): void {
    const interval = Math.floor(now / rateMs)
    if (interval === this.#interval) return
    this.#previousCount = interval === this.#interval + 1 ? this.#currentCount : 0
    this.#currentCount = 0
    this.#interval = interval
  }
}

interface ConnectionOptions {
  clientOf(name: string, user: string | undefined): Client
  onClosed(): void
}

export class Connection {
  readonly #options: ConnectionOptions
  #client: Client | undefined
  #agent = ''
  #user: string | undefined
  #waiting = 0
  #count: (() => number) | undefined

  constructor(options: ConnectionOptions) {
    this.#options = options
  }

  /** Assigns the connection to a client. `agent` is a user agent string that begins with `NAME/VERSION`. */
  identify(agent: string, user?: string): void {
    if (this.#client !== undefined && agent === this.#agent && user === this.#user) return
    this.#agent = agent
    this.#user = user
    this.#join(this.#options.clientOf(nameIn(agent), user))
  }

  /**
   * An object that identifies the client of this connection. Pass this object to a queue's `receive()`. The client's
   * statistics then include the received records as in flight.
   */
  get holder(): object | undefined {
    return this.#client
  }

  /** Adds one request to the statistics of this connection's client. */
  did(action: string): void {
    this.#client?.did(action)
  }

  /** Counts long-polling requests. Pass 1 when a request starts to wait for messages, and -1 when it stops. */
  wait(change: 1 | -1): void {
    this.#waiting += change
    if (this.#client !== undefined) this.#client.waiting += change
  }

  /**
   * Registers a function that returns the number of messages in flight on this connection. Only protocols that push
   * messages to their clients call this.
   */
  holds(count: () => number): void {
    this.#count = count
    this.#client?.counts.add(count)
  }

  close(): void {
    this.#join(undefined)
    this.#options.onClosed()
  }

  #join(client: Client | undefined): void {
    if (client === this.#client) return
    if (this.#client !== undefined) {
      this.#client.connections--
      this.#client.waiting -= this.#waiting
      if (this.#count !== undefined) this.#client.counts.delete(this.#count)
    }
    this.#client = client
    if (client === undefined) return
    client.connections++
    client.waiting += this.#waiting
    if (this.#count !== undefined) client.counts.add(this.#count)
  }
}

/**
 * Derives a client's name from its user agent string. The name is the first word of the string, plus the word
 * `app/NAME` if an SDK has added one. The other words mostly describe the machine, and are dropped.
 */
function nameIn(agent: string): string {
  const [, product = '', app = ''] = /^(\S*)(?:.*( app\/\S+))?/.exec(agent) ?? []
  return `${product}${app}`.slice(0, limits.servedNameCharsMax)
}

export class Served {
  readonly #broker: Serving
  readonly #protocol: string
  readonly #clients = new Map<string, Client>()
  readonly #bySocket = new WeakMap<Socket, Connection>()
  #listener: Pick<ServedProtocol, 'endpoint' | 'name' | 'advertised'> = { endpoint: '' }
  #since = 0
  #connections = 0
  readonly #describe = () => this.#status()

  constructor(broker: Serving, protocol: string) {
    this.#broker = broker
    this.#protocol = protocol
  }

  /** Makes this protocol appear in the peer's status. */
  open(endpoint: string, { name }: { name?: string | undefined } = {}, advertised?: string): void {
    this.#listener = { endpoint, ...(name && { name }), ...(advertised && { advertised }) }
    this.#since = Date.now()
    this.#broker.serving.add(this.#describe)
  }

  close(): void {
    this.#broker.serving.delete(this.#describe)
  }

  /**
   * Registers a connection, which the caller must close. Connections with different values of `address` belong to
   * different clients. So to list each connection as a separate client, include the port in `address`.
   */
  connect(address: string): Connection {
    this.#connections++
    return new Connection({
      clientOf: (name, user) => this.#clientOf(address, name, user),
      onClosed: () => this.#connections--,
    })
  }

  /**
   * Returns the `Connection` for the socket of an HTTP request. The `Connection` is closed automatically when the
   * socket closes. `user` is the authenticated user, if any.
   */
  connectionOf({ socket, headers }: IncomingMessage, user?: string): Connection {
    let connection = this.#bySocket.get(socket)
    if (connection === undefined) {
      connection = this.connect(socket.remoteAddress ?? '')
      this.#bySocket.set(socket, connection)
      socket.once('close', () => connection?.close())
    }
    connection.identify(headers['user-agent'] ?? '', user)
    return connection
  }

  #clientOf(address: string, name: string, user: string | undefined): Client {
    const key = JSON.stringify([address, name, user])
    const known = this.#clients.get(key)
    if (known !== undefined) return known
    if (this.#clients.size >= limits.servedClientsMax) this.#forget(Date.now(), new Map())
    if (this.#clients.size >= limits.servedClientsMax) return this.#others()
    const client = new Client({ address, name, ...(user !== undefined && { user }) }, this.#protocol)
    this.#clients.set(key, client)
    return client
  }

  #others(): Client {
    return getOrAdd(this.#clients, '', () => new Client({ address: '', name: 'others' }, this.#protocol))
  }

  /** Removes clients that have no connections, no messages in flight, and no request since `before`. */
  #forget(before: number, held: ReadonlyMap<object, number>): void {
    for (const [key, client] of this.#clients)
      if (client.connections === 0 && client.lastAt < before && !held.has(client)) this.#clients.delete(key)
  }

  #status(): ServedProtocol {
    const now = Date.now()
    const held = this.#broker.held()
    this.#forget(now - limits.servedGoneMs, held)
    return {
      protocol: this.#protocol,
      ...this.#listener,
      since: this.#since,
      connections: this.#connections,
      clients: Array.from(this.#clients.values(), (client) => client.status(now, held.get(client) ?? 0)),
    }
  }
}
