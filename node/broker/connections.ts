/**
 * Lists, counts and closes client connections across the cluster. Each peer tracks its own connections, and asks the
 * other peers for theirs.
 */
import { z } from 'zod'
import { within } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { Clock } from '../base/ports.ts'
import type { PeerId } from '../base/types.ts'
import type { Calls, Subject } from '../cluster/members/calls.ts'
import type { Sink } from './consumer.ts'
import { type Holder, includes } from './tenancy.ts'

const connectionInfo = z.object({
  peer: z.string(),
  /** The connection's name, which is unique on its peer while the connection is open. */
  name: z.string(),
  protocol: z.string(),
  namespace: z.string(),
  user: z.string(),
  /**
   * In the states `flow` and `blocked`, the peer has stopped reading from the connection. `flow` means that memory is
   * short, and `blocked` means that the disk is full.
   */
  state: z.enum(['running', 'flow', 'blocked']),
  since: z.number(),
  channels: z.number(),
  receivedBytes: z.number().optional(),
  sentBytes: z.number().optional(),
  remoteHost: z.string(),
  remotePort: z.number(),
  localHost: z.string(),
  localPort: z.number(),
  isSecure: z.boolean(),
  /** The properties that the client reported about itself. */
  client: z.record(z.string(), z.string()),
})
export type ConnectionInfo = z.infer<typeof connectionInfo>

const ofChannel = z.object({
  connection: z.string(),
  namespace: z.string(),
  user: z.string(),
  channel: z.number(),
  prefetch: z.number(),
})
export const channelInfo = ofChannel.extend({
  mode: z.enum(['plain', 'confirm', 'transaction']),
  sharedPrefetch: z.number(),
  consumers: z.number(),
  unacknowledged: z.number(),
  unconfirmed: z.number(),
})
export const consumerInfo = ofChannel.extend({
  tag: z.string(),
  queue: z.string(),
  isExclusive: z.boolean(),
  acknowledges: z.boolean(),
  priority: z.number().optional(),
  /** How long the client may take to acknowledge a message. 0 means no limit. */
  timeoutMs: z.number().optional(),
  /** Set if the queue has a single active consumer. Of its consumers, the one with the highest numbers is active. */
  standing: z.array(z.number()).optional(),
})
export type ChannelInfo = z.infer<typeof channelInfo>
export type ConsumerInfo = z.infer<typeof consumerInfo>

/** The parts of a connection, for protocols that have channels. */
export interface Multiplexed {
  channels?(): Iterable<ChannelInfo>
  consumers?(): Iterable<ConsumerInfo>
}

export interface OpenConnection {
  readonly conversation?: Multiplexed
  readonly name: string
  describe(): Omit<ConnectionInfo, 'peer'>
  /** All namespaces that the connection uses. The default is the namespace in its description. */
  readonly namespaces?: ReadonlySet<string>
  /** Sends the reason to the client, and closes the connection. */
  force(reason: string): void
}

/** Requests one page of connections, sorted by name. The page starts with the first name that follows `after`. */
const listCalls: Subject<{ after: string }, ConnectionInfo[]> = {
  name: 'list-connections',
  request: z.object({ after: z.string() }),
  answer: z.array(connectionInfo),
}

const closeCalls: Subject<{ name: string; reason: string }, boolean> = {
  name: 'close-connection',
  request: z.object({ name: z.string(), reason: z.string() }),
  answer: z.boolean(),
}

const countCalls: Subject<string, number> = { name: 'count-connections', request: z.string(), answer: z.int().min(0) }
const tenantCountCalls: Subject<string, number> = { ...countCalls, name: 'count-tenant-connections' }
const userCountCalls: Subject<{ user: string; what: 'connections' | 'channels' }, number> = {
  ...countCalls,
  name: 'count-of-user',
  request: z.object({ user: z.string(), what: z.enum(['connections', 'channels']) }),
}

export interface ConnectionsOptions {
  me: PeerId
  calls: Calls
  clock: Clock
  /** Returns the other peers that may have clients. */
  others(): PeerId[]
}

export class Connections {
  readonly #options: ConnectionsOptions
  /** This peer's connections whose clients have logged in. The gateways add and remove the entries. */
  readonly open = new Set<OpenConnection>()
  /** The consumers of queues that those clients have started, with the stored names of the queues. */
  readonly consumers = new Set<{ readonly queue: string; readonly sink: Pick<Sink, 'holding'> }>()

  constructor(options: ConnectionsOptions) {
    this.#options = options
    options.calls.serve(listCalls, ({ after }) =>
      [...this.open]
        .filter(({ name }) => name > after)
        .sort((a, b) => (a.name < b.name ? -1 : 1))
        .slice(0, limits.connectionsPageMax)
        .map((connection) => this.#infoOf(connection)),
    )
    options.calls.serve(countCalls, (name) => this.countHere({ kind: 'namespace', name }))
    options.calls.serve(tenantCountCalls, (name) => this.countHere({ kind: 'tenant', name }))
    options.calls.serve(userCountCalls, ({ user, what }) => {
      const own = Array.from(this.open, (each) => each.describe()).filter((each) => each.user === user)
      return what === 'connections' ? own.length : own.reduce((sum, { channels }) => sum + channels, 0)
    })
    options.calls.serve(closeCalls, ({ name, reason }) => {
      for (const connection of this.open) if (connection.name === name) connection.force(reason)
      return true
    })
  }

  /** Lists the connections on all peers. Omits the connections of peers that do not respond in time. */
  async list(): Promise<ConnectionInfo[]> {
    const own = [...this.open].map((connection) => this.#infoOf(connection))
    const asked = this.#options.others().slice(0, limits.connectionsPeersMax)
    const others = await Promise.all(asked.map((peer) => this.#listOf(peer)))
    return [...own, ...others.flat()]
  }

  /** Counts the connections to a namespace or tenant on this peer and on all peers that respond in time. */
  async count(holder: Holder): Promise<number> {
    const here = this.countHere(holder)
    const counts = await this.askOthers(holder.kind === 'tenant' ? tenantCountCalls : countCalls, holder.name)
    return counts.reduce((sum, count) => sum + count, here)
  }

  /** Like `count`, for one user. */
  async countOf(user: string, what: 'connections' | 'channels'): Promise<number> {
    const request = { user, what }
    const [here = 0, others] = await Promise.all([
      this.#call(this.#options.me, userCountCalls, request),
      this.askOthers(userCountCalls, request),
    ])
    return others.reduce((sum, count) => sum + count, here)
  }

  /** Answers the requests that other peers send with `askOthers`. */
  serve<R, A>(subject: Subject<R, A>, answer: (request: R) => A): void {
    this.#options.calls.serve(subject, answer)
  }

  /** Asks the other peers that may have clients, and resolves with the answers that arrive in time. */
  async askOthers<R, A>(subject: Subject<R, A>, request: R): Promise<A[]> {
    const asked = this.#options.others().slice(0, limits.connectionsPeersMax)
    const answers = await Promise.all(asked.map((peer) => this.#call(peer, subject, request)))
    return answers.filter((answer) => answer !== undefined)
  }

  countHere(holder: Holder): number {
    const uses = (connection: OpenConnection) =>
      [...(connection.namespaces ?? [connection.describe().namespace])].some((each) => includes(holder, each))
    return [...this.open].filter(uses).length
  }

  /** Closes a connection on any peer. Resolves with false if that peer did not respond. */
  async close({ peer, name }: ConnectionInfo, reason: string): Promise<boolean> {
    return (await this.#call(peer as PeerId, closeCalls, { name, reason })) === true
  }

  #infoOf(connection: OpenConnection): ConnectionInfo {
    return { ...connection.describe(), peer: this.#options.me }
  }

  async #listOf(peer: PeerId): Promise<ConnectionInfo[]> {
    const all: ConnectionInfo[] = []
    while (all.length < limits.clientConnectionsMax) {
      const page = (await this.#call(peer, listCalls, { after: all.at(-1)?.name ?? '' })) ?? []
      all.push(...page)
      if (page.length < limits.connectionsPageMax) break
    }
    return all
  }

  async #call<R, A>(peer: PeerId, subject: Subject<R, A>, request: R): Promise<A | undefined> {
    const { calls, clock } = this.#options
    return within(clock, limits.connectionsAskMs, (signal) => calls.call(peer, subject, request, signal))
  }
}
