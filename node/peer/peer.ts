/**
 * Implements the public `Peer` interface for an embedded peer. `assemble/` starts the peer's modules, and this class
 * passes each call on to the responsible module.
 */

import type { Readable } from 'node:stream'
import { singleFlight, waitAtMost } from '../base/async.ts'
import { handlerMsOf } from '../base/drain.ts'
import { closedError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { NamespaceView } from '../base/namespace.ts'
import { PeerEvents } from '../base/peer-events.ts'
import { operatingErrors, withTasks } from '../base/tasks.ts'
import type {
  Balance,
  ClusterInventory,
  ClusterSecret,
  CodecName,
  CommitWork,
  DrainOptions,
  Exchange,
  ExchangeOptions,
  ExchangeSummary,
  FriendStatus,
  GroupSummary,
  InventoryOptions,
  Log,
  LogOptions,
  LogSummary,
  Member,
  MeshLinks,
  MeshPeer,
  Namespace,
  Namespaces,
  Peer,
  PeerEvent,
  PeerId,
  PeerStatus,
  Producer,
  ProducerOptions,
  Queue,
  QueueOptions,
  QueueSummary,
  RebalanceOptions,
  RecordSight,
  RemovePeerOptions,
  RequestOptions,
  Schedules,
  Schemas,
  SchemasOptions,
  ServedProtocol,
  Shortfall,
  Subjects,
  SubjectsOptions,
  Tenants,
  Topic,
  TopicOptions,
  TopicStatus,
  TransactionSummary,
} from '../base/types.ts'
import { checkNames, checkNamespace, confirmOptionsOf } from '../base/validate.ts'
import { version } from '../base/version.ts'
import { parseRecordId } from '../base/wire/record-id.ts'
import { isOwn, parseTopic } from '../base/wire/topic.ts'
import type { Broker } from '../broker/broker.ts'
import { lazySchemas } from '../broker/schemas.ts'
import type { MeshUsers } from '../broker/users.ts'
import { pinningDisk } from '../cluster/backup/pins.ts'
import type { Claims } from '../cluster/claim/claims.ts'
import type { ReplicatedLog } from '../messaging/log/contract.ts'
import type { Bindings } from '../messaging/queue/queue.ts'
import type { TemporaryQueues } from '../messaging/queue/temporary/queues.ts'
import { PublicSubjects } from '../messaging/subject/public-subjects.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import type { SubscriptionSummary } from '../messaging/topic/cursor-overview.ts'
import { abortTransaction, listTransactions } from '../messaging/transaction/admin.ts'
import type { ProducerParts } from '../messaging/transaction/calls.ts'
import { localProducerParts } from '../messaging/transaction/local-calls.ts'
import { PublicProducer } from '../messaging/transaction/producer.ts'
import { assemble } from './assemble/assemble.ts'
import { type Assembly, type Modules, modulesOf, type PeerParts } from './assemble/assembly.ts'

const meshTimeoutMs = 2_000

export async function startPeer(parts: PeerParts): Promise<Peer> {
  const running = new RunningPeer(parts)
  try {
    await running.start()
    return running
  } catch (error) {
    await running.close()
    throw error
  }
}

class RunningPeer implements Peer {
  readonly #assembly: Assembly
  readonly #since: number
  /** The backup streams that are still being read. Closing the peer destroys them. */
  readonly #archives = new Set<Readable>()
  /** The cleanup steps of the modules. `close()` runs them in reverse order. */
  readonly #undo: (() => unknown)[] = []
  readonly #sharedMeasure = singleFlight(this.#measure.bind(this))
  #closing: Promise<void> | undefined
  #draining = false

  constructor(parts: PeerParts) {
    const events = new PeerEvents(parts.ports)
    this.#assembly = {
      ...parts,
      ports: { ...parts.ports, clock: withTasks(parts.ports.clock, events.onTaskFailure) },
      events,
      disk: pinningDisk(parts.ports.disk),
      peer: { drain: () => this.drain(), close: () => this.close(), about: () => this.#about() },
      onClose: (undo) => void this.#undo.push(undo),
      modules: undefined,
      members: undefined,
      discoveries: [],
    }
    this.#since = parts.ports.clock.now()
  }

  get id(): PeerId {
    return this.#running.host.id
  }

  get #running(): Modules {
    return modulesOf(this.#assembly)
  }

  start(): Promise<void> {
    return assemble(this.#assembly)
  }

  queue<T = unknown>(name: string, options: QueueOptions<CodecName> = {}): Queue<T> {
    return this.#running.queues.queue<T>(name, options)
  }

  log<T = unknown>(name: string, options: LogOptions<CodecName> = {}): Log<T> {
    return this.#running.logs.log<T>(name, options)
  }

  /** The interface of docs/internals/replicated-log.md. It is not part of the public API. */
  get replicatedLog(): ReplicatedLog {
    return this.#running.logs
  }

  async logs(): Promise<LogSummary[]> {
    return this.#running.logs.list()
  }

  producer(id: string, options?: ProducerOptions): Producer {
    return new PublicProducer(this.producerParts, id, options)
  }

  /** Also used by `gateway/http/broker.ts`. */
  get producerParts(): ProducerParts {
    return localProducerParts(this.#running.logs)
  }

  async transactions(): Promise<TransactionSummary[]> {
    return listTransactions(this.#running.logs)
  }

  async abortTransaction(id: string): Promise<void> {
    await abortTransaction(this.#running.logs, id)
  }

  exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>> {
    return this.#running.routing.exchange<T>(name, options)
  }

  subjects<T = unknown>(options: SubjectsOptions<CodecName> = {}): Subjects<T> {
    return new PublicSubjects<T>(options, (namespace) => this.#running.broker.subjectsIn(namespace))
  }

  schemas(options: SchemasOptions = {}): Schemas {
    return lazySchemas(options, (namespace) => this.#running.broker.schemasIn(namespace))
  }

  namespace(name: string): Namespace {
    return new NamespaceView(this, name)
  }

  async commit(work: CommitWork): Promise<void> {
    return this.#running.application.commit(work)
  }

  get schedules(): Schedules {
    return this.#running.application.schedules
  }

  get tenants(): Tenants {
    return this.#running.tenants
  }

  get secret(): ClusterSecret {
    return this.#running.secret
  }

  get links(): MeshLinks {
    return this.#running.links
  }

  get namespaces(): Namespaces {
    return this.#running.namespaces
  }

  exchanges(): Promise<ExchangeSummary[]> {
    return this.#running.routing.exchanges()
  }

  async request<T = unknown>(topic: string, value: unknown, options: RequestOptions = {}): Promise<T> {
    return (await this.#running.requests.request(topic, value, options)) as T
  }

  topic<T = unknown>(name: string, options: TopicOptions<CodecName> = {}): Topic<T> {
    checkNames('topic', options)
    return this.#running.topics.topic<T>(name, codecOf(options.codec))
  }

  async status(): Promise<PeerStatus> {
    await this.#running.store.space.measure()
    const { host, store, presence, friends, placement, broker, secondDisk, view, pair } = this.#running
    const { data, keep, role, discover, confirmTimeoutMs, syncEveryMs, retention } = this.#assembly.options
    const guests = this.#running.membership.list.guests()
    const { hasMajority } = view
    const waiting = hasMajority ? '' : secondDisk.advice()
    const linkAddresses = this.#running.links.addresses
    return {
      id: host.id,
      name: presence.self().name,
      version,
      addresses: host.addresses(),
      ...(linkAddresses.length > 0 && { linkAddresses }),
      data,
      mesh: this.#running.gate === undefined ? 'open' : this.#running.gate.isDefault ? 'account' : 'secret',
      since: this.#since,
      state: this.#draining ? 'draining' : this.#assembly.events.storage,
      settings: { keep, role, discover, confirmTimeoutMs, syncEveryMs, retention },
      joins: [...friends.joins(), ...this.#assembly.discoveries.flatMap((discovery) => discovery.joins?.() ?? [])],
      reachability: friends.reachability(),
      neverAlone: secondDisk.isOn,
      confirmedAlone: secondDisk.loneRecords,
      production: this.#assembly.options.production === true,
      hasMajority,
      ...(waiting && { waiting }),
      ...(pair.isOnOneDisk && { sharesDiskWith: pair.partner }),
      removedByRetention: placement.retention.removed,
      ...(guests.length > 0 && { guests }),
      troubles: [...this.#assembly.events.troubles],
      peersKnown: [...presence.cards()].length,
      friends: friends.list().length,
      topics: [...placement.held()].filter(([topic]) => !isOwn(topic)).length,
      bytes: { ...host.traffic(), stored: store.bytes() },
      ...(broker.serving.size > 0 && { serves: apiFirst([...broker.serving].map((describe) => describe())) }),
    }
  }

  async friends(): Promise<FriendStatus[]> {
    const { host, friends, presence, placement } = this.#running
    // `friend.since` comes from the host's monotonic clock, which may be ahead of the wall clock. Convert it.
    const aheadMs = host.clock.now() - this.#assembly.ports.clock.now()
    return friends.list().map((friend) => {
      const topics = presence.card(friend.id)?.topics ?? []
      return {
        ...friend,
        since: friend.since - aheadMs,
        sharedTopics: topics.filter((topic) => !isOwn(topic) && placement.isCarried(topic)).length,
      }
    })
  }

  peers(): Promise<Member[]> {
    return this.#running.membership.removal.list()
  }

  removePeer(name: string, options: RemovePeerOptions = {}): Promise<Member> {
    return this.#running.membership.removal.remove(name, options)
  }

  async balance(): Promise<Balance> {
    return this.#running.logs.rebalancer.balance()
  }

  async rebalance(options: RebalanceOptions = {}): Promise<Balance> {
    return this.#running.logs.rebalancer.rebalance(options)
  }

  /** Resolves with false unless this peer has fetched what it missed within `waitMs`. Used by `/readyz`. */
  async isCaughtUp(waitMs: number): Promise<boolean> {
    return this.#running.membership.catchUp.isDone(waitMs)
  }

  get users(): MeshUsers {
    return this.#running.broker.users
  }

  shortfalls(): Promise<Shortfall[]> {
    return this.#running.membership.list.shortfalls(false)
  }

  async inventory(options: InventoryOptions = {}): Promise<ClusterInventory> {
    checkNames('inventory', options)
    if (options.namespace !== undefined) checkNamespace(options.namespace)
    return this.#running.broker.inventory.merged.all(options.namespace)
  }

  async topics(): Promise<TopicStatus[]> {
    const { placement, presence, queues } = this.#running
    const list: TopicStatus[] = []
    const taken = new Map(placement.held())
    for (const name of [...placement.known((name) => !isOwn(name))].sort()) {
      const held = taken.get(name)
      const carried = held !== undefined && held.because.length > 0
      const kinds = queues.rules.catalog.kindsOf(name)
      list.push({
        name,
        ...(kinds.length > 0 && { kinds }),
        held: held === undefined ? 'none' : carried ? 'carry' : 'own',
        because: [...new Set(held?.because)],
        feeds: held?.log.feeds.size ?? 0,
        batches: held?.log.batches ?? 0,
        records: held?.log.records ?? 0,
        bytes: held?.log.bytes ?? 0,
        startOffset: held?.log.startOffset ?? 0,
        endOffset: held?.log.endOffset ?? 0,
        carriers: presence.carriersOf(name).length + (carried ? 1 : 0),
      })
    }
    return list
  }

  async groups(topic?: string): Promise<GroupSummary[]> {
    return this.#running.groups.list(topic === undefined ? undefined : parseTopic(topic))
  }

  async queues(isWanted?: (name: string) => boolean): Promise<QueueSummary[]> {
    return this.#running.queues.list(isWanted)
  }

  /** Lists the groups and queues, and how many messages each queue has had. Used by `gateway/http/broker.ts`. */
  async kept(): Promise<{ groups: GroupSummary[]; queues: QueueSummary[]; queueEnds: Map<string, number> }> {
    const { groups, queues, logs } = this.#running
    const queueEnds = new Map<string, number>()
    for (const [topic, { name }] of logs.queues.catalog.byTopic) {
      const end = logs.partition(topic)?.stored.chain.committedEnd
      if (end !== undefined && !isOwn(name)) queueEnds.set(name, end)
    }
    return { groups: await groups.list(), queues: await queues.list(), queueEnds }
  }

  /** Lists the named subscriptions of a topic. Used by `gateway/http/broker.ts`. */
  async subscriptions(topic: string): Promise<SubscriptionSummary[]> {
    return this.#running.topics.subscriptions(parseTopic(topic))
  }

  /** Returns a stream with the bytes of a new backup. Used by `backup/backup.ts`. */
  async archive(isWhole = false): Promise<Readable> {
    const [{ snapshotOf }, { backUp }] = await Promise.all([
      import('../cluster/backup/snapshot.ts'),
      import('./assemble/backup.ts'),
    ])
    if (this.#closing !== undefined) throw closedError()
    const { store, presence } = this.#running
    const { disk, ports } = this.#assembly
    const archive = await backUp(this.#running, isWhole && !disk.isMemory, (missing) => {
      const origin = {
        peer: this.id,
        name: presence.self().name,
        version,
        time: Math.floor(ports.clock.now()),
        missing,
      }
      return snapshotOf({ store, disk, origin })
    })
    if (this.#closing !== undefined) archive.destroy(closedError())
    this.#archives.add(archive.once('close', () => this.#archives.delete(archive)))
    return archive
  }

  /** Binds queues to exchanges without opening the queues. Used by `gateway/http/broker.ts`. */
  get bindings(): Bindings {
    return this.#running.routing.queues
  }

  /** The object through which the gateways use the core. */
  get broker(): Broker {
    return this.#running.broker
  }

  /** Decides which peer owns a name in the cluster. See `claim/claims.ts`. */
  get claims(): Claims {
    return this.#running.claims
  }

  /** Gives tests direct access to the temporary queues. Gateways use them through `broker` instead. */
  get temporary(): TemporaryQueues {
    return this.#running.temporary
  }

  async mesh(options: { timeoutMs?: number } = {}): Promise<MeshPeer[]> {
    return this.#running.mesh.peers(patienceOf(options))
  }

  async why(id: string, options: { timeoutMs?: number } = {}): Promise<RecordSight[]> {
    const { feed, index } = parseRecordId(id)
    return this.#running.mesh.record(feed, index, patienceOf(options))
  }

  /** Describes this peer, in response to a `mesh()` call on any peer. */
  async #about(): Promise<MeshPeer> {
    const { friends, presence, sync } = this.#running
    const { id, name, addresses, since, bytes } = await this.status()
    const topics = (await this.topics()).filter(({ held }) => held !== 'none')
    const { freeBytes } = this.#running.store.space
    return {
      id,
      name,
      version,
      role: presence.self().role,
      addresses: addresses.slice(0, limits.addressesPerCardMax),
      since,
      time: this.#assembly.ports.clock.now(),
      friends: friends
        .list()
        .slice(0, limits.meshFriendsMax)
        .map(({ id: friend, rttMs, relay }) => ({
          id: friend,
          ...(rttMs === undefined ? {} : { rttMs }),
          ...(relay === undefined ? {} : { relay }),
          ...sync.origins.brought(friend),
        })),
      topics: topics
        .sort((a, b) => b.bytes - a.bytes)
        .slice(0, limits.meshTopicsMax)
        .map(({ name, held, feeds, batches, records, bytes: size }) => ({
          name,
          held,
          feeds,
          batches,
          records,
          bytes: size,
        })),
      topicCount: topics.length,
      bytes,
      ...(freeBytes !== undefined && { freeBytes }),
    }
  }

  /** Concurrent calls share one measurement, because measuring can take longer than Prometheus's scrape interval. */
  metrics(): Promise<string> {
    return this.#sharedMeasure()
  }

  async #measure(): Promise<string> {
    const { broker, membership } = this.#running
    const [shortfalls, inventory] = await Promise.all([
      membership.list.shortfalls(true),
      broker.inventory.merged.backlogs(),
    ])
    const [status, friends, topics] = [await this.status(), await this.friends(), await this.topics()]
    const links = await this.#running.links.list(inventory)
    const snapshot = { status, friends, topics, shortfalls, inventory, links }
    return (await this.#assembly.ports.meter?.expose(snapshot)) ?? ''
  }

  events(): AsyncIterable<PeerEvent> {
    return this.#assembly.events.stream.listen()
  }

  async drain(options: DrainOptions = {}): Promise<void> {
    checkNames('drain', options)
    const { timeoutMs } = confirmOptionsOf(options, limits.drainMs)
    this.#draining = true
    const { requests, logs, patternGroups, topics, presence, claims, subjects, heldSends, broker } = this.#running
    const late = Promise.withResolvers<void>()
    const timer = this.#assembly.ports.clock.after(timeoutMs, late.resolve)
    if (heldSends.pending !== undefined) await Promise.race([heldSends.pending, late.promise])
    const closing = Promise.all([this.#running.links.close(), this.#running.subjectLogs.close()])
    const forwarding = waitAtMost(this.#assembly.ports.clock, limits.forwardSlowMs, closing)
    heldSends.release()
    patternGroups.end()
    presence.announceLeaving({ isForGood: false })
    const onFailed = this.#assembly.ports.clock.tasks.reporting('hand over', operatingErrors)
    const handingOver = Promise.all([logs.replicas.handOver(timeoutMs), claims.handOver(timeoutMs)]).catch(onFailed)
    const handlerMs = handlerMsOf(timeoutMs)
    const finishing = Promise.all([
      requests.drain(handlerMs),
      logs.drain(handlerMs),
      topics.readers.finish(handlerMs),
      subjects.drain(),
      forwarding,
    ])
    await Promise.race([finishing, late.promise])
    broker.dismissClients()
    await topics.drain(late.promise)
    await Promise.race([logs.queues.flushed(), late.promise])
    await this.#running.membership.handover.drain(late.promise)
    await Promise.race([handingOver, late.promise])
    // A send or a dead letter may have created a log meanwhile.
    await Promise.race([logs.replicas.handOver(timeoutMs).catch(onFailed), late.promise])
    timer.cancel()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const { ports, events } = this.#assembly
    const tasks = await ports.clock.tasks.close(() => this.#stopModules())
    events.stream.close()
    if (tasks.length > 0) ports.log.warn({ tasks }, 'some tasks were still running when the peer closed')
  }

  async #stopModules(): Promise<void> {
    for (const archive of this.#archives) archive.destroy(closedError())
    const failures: unknown[] = []
    for (const undo of this.#undo.reverse()) {
      try {
        await undo()
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) this.#assembly.ports.log.warn({ failures }, 'some steps failed while the peer was closing')
  }
}

/** Returns the timeout for `mesh()` and `why()`. Throws `InvalidOption`. */
function patienceOf(options: { timeoutMs?: number }): number {
  checkNames('mesh', options)
  return confirmOptionsOf(options, meshTimeoutMs).timeoutMs
}

function apiFirst(served: ServedProtocol[]): ServedProtocol[] {
  return served.toSorted((one, other) => Number(other.protocol === 'api') - Number(one.protocol === 'api'))
}
