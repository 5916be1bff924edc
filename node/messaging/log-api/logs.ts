/**
 * The entry point of the module for ordered logs. It wires the parts, and tracks the leaders. Batches are
 * sent and stored like the batches of topics. A replica never votes or acknowledges a batch before the data is on disk,
 * and safety never depends on clocks. See docs/internals/logs.md.
 *
 * - An append flows from `log.ts` (the public API) through `appender.ts` (retries) to `lead.ts` on the leader.
 * - `replicas.ts` opens and removes replicas, and `dispatch.ts` routes the messages of other peers.
 * - `partition.ts` is one replica, `campaign.ts` runs its elections, and `stored-chain.ts` tracks its log.
 * - `remotes.ts` speaks `/grapevine/log/1`, `creation.ts` creates logs, and `group/` implements consumer groups.
 */

import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { CodecName, LogOptions, LogStatus, LogSummary, PeerId, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { isLogTopic, isOwn } from '../../base/wire/topic.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { SecondDisk } from '../../cluster/members/second-disk.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { StoredSettings, TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Host } from '../../network/host/host.ts'
import type { RoundTrips } from '../../network/host/round-trips.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import type { Store } from '../../storage/store/store.ts'
import { Coordination } from '../coordinator/coordination.ts'
import { appendDeadLetter } from '../group/delivery/dead-letter.ts'
import { Appender, noMajority, queueHasNoMajority } from '../log/access/appender.ts'
import { Blocks } from '../log/access/blocks.ts'
import { Copies } from '../log/access/copies.ts'
import { Reads } from '../log/access/reads.ts'
import { type CheckedLogOptions, changedKeeping, checkLogOptions, type LogChange } from '../log/access/settings.ts'
import { Creation } from '../log/catalog/creation.ts'
import { LogEntries, type LogEntry, partitionOf, settingsNameOf } from '../log/catalog/entries.ts'
import { NamespaceDefaults } from '../log/catalog/namespace-defaults.ts'
import { Naming } from '../log/catalog/naming.ts'
import { isMajority } from '../log/consensus/majority.ts'
import { Recovery } from '../log/consensus/recovery.ts'
import { peerOf, type ReplicaId, replicaIdOf } from '../log/consensus/replica-id.ts'
import { folderIdOf } from '../log/consensus/replica-state.ts'
import { Placements } from '../log/placement/placements.ts'
import { Rebalancer } from '../log/placement/rebalancer.ts'
import { Shedding } from '../log/placement/shedding.ts'
import type { Append, OnOutcomes } from '../log/replica/lead.ts'
import type { Partition } from '../log/replica/partition.ts'
import { Replicas } from '../log/replica/replicas.ts'
import { dispatch } from '../log/transport/dispatch.ts'
import { LeaderCalls } from '../log/transport/leader-calls.ts'
import { Leaders } from '../log/transport/leaders.ts'
import type { RegisterRequest } from '../log/transport/message.ts'
import type { RegisterAnswer } from '../log/transport/register-requests.ts'
import { RegisterService } from '../log/transport/register-service.ts'
import { Remotes } from '../log/transport/remotes.ts'
import { requestOf } from '../log/transport/requests.ts'
import type { PartitionView } from '../log/transport/views.ts'
import { Waits } from '../log/waits.ts'
import { LogBindings, type LogBindingsOptions } from '../log-binding/bindings.ts'
import { GroupEvents } from '../log-group/events.ts'
import type { LogMember } from '../log-group/member.ts'
import { Sharing } from '../log-sharing/sharing.ts'
import type { QueueHost } from '../queue/backend.ts'
import { LogQueues } from '../queue/log/log-queues.ts'
import type { RedriveParts } from '../queue/redrive.ts'
import { codecOf } from '../topic/codec.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { Topics } from '../topic/topics.ts'
import { Backlogs } from './backlogs.ts'
import { PublicLog } from './log.ts'
import { logStatusesOf } from './status.ts'

export interface LogsOptions {
  host: Host
  key: SigningKey
  store: Store
  isMemory: boolean
  /** The interval between disk syncs. If it is above 0, a power failure can lose acknowledged batches. */
  syncEveryMs: number
  registry: Registry
  topicRegistry: TopicRegistry
  placement: ReplicaPlacement
  /** The peer's topics, which this module uses to write dead letters. */
  topics: Topics
  /** Opens a dead-letter queue. */
  deadLettersIn(name: TopicName): Promise<RedriveParts['dead']>
  onDeadLetter(to: TopicName): void
  routing: LogBindingsOptions['routing']
  sync: Sync
  presence: Presence
  members: Members
  secondDisk: SecondDisk
  queueHost: QueueHost
  claims: Claims
  calls: Calls
  friends: Pick<Friends, 'reach' | 'keep' | 'isUnreachable'>
  roundTrips: RoundTrips
  hybrid: HybridClock
  clock: Clock
  random: Random
  /** Sends a registry entry to the friends (directly connected peers), and resolves when they have it. */
  tell(entry: Entry): Promise<void>
  /** Resolves when this peer has learned about the logs that its directly connected peers know. */
  registryFetched(): Promise<void>
  /** Returns the friends whose registries this peer is still fetching after start-up. */
  awaited(): readonly PeerId[]
  onStorageError(topic: TopicName, error: unknown): void
  onMisbehaved(peer: PeerId, reason: string): void
}

const closeGraceMs = 500

export class Logs {
  readonly #options: LogsOptions
  readonly friends: LogsOptions['friends']
  readonly replicas: Replicas
  readonly entries: LogEntries
  /** The appenders that are waiting for responses, keyed by publisher id. */
  readonly appenders = new Map<string, { topic: TopicName; appender: Appender }>()

  readonly #listeners = new Map<TopicName, Set<() => void>>()

  readonly leaders: Leaders
  readonly registers: RegisterService
  /** The group members that run in this process. */
  readonly members = new Set<Pick<LogMember, 'leave' | 'close'> & Partial<Pick<LogMember, 'onMembersChanged'>>>()
  readonly groupEvents = new GroupEvents()
  /** The last known leader and term of each partition. */
  readonly #leads = new Map<TopicName, string>()
  readonly waits: Waits
  readonly #creation: Creation
  readonly naming: Naming
  readonly reads: Reads
  readonly recovery: Recovery
  readonly calls: LeaderCalls
  readonly blocks: Blocks
  readonly backlogs: Backlogs
  readonly coordination: Coordination
  readonly sharing: Sharing
  readonly queues: LogQueues
  readonly copies: Copies
  readonly placements: Placements
  readonly rebalancer: Rebalancer
  readonly #shedding: Shedding
  /** The start time of this process. */
  readonly run: number
  readonly bindings: LogBindings
  /** The periodic timer. It starts on first use, so that a peer without logs runs no timer. */
  #ticking: Timer | undefined
  #folder = ''
  remotes: Remotes | undefined

  constructor(options: LogsOptions) {
    this.#options = options
    this.entries = new LogEntries(options.registry, options.tell)
    const { entries } = this
    const { clock, random } = options
    const waits = new Waits(clock)
    this.waits = waits
    const shared = {
      ...options,
      entries,
      waits,
      me: () => this.me,
      isThere: (replica: ReplicaId) => this.isThere(replica),
      remotes: () => this.remotes,
    }
    const newId = () => Buffer.from(random.bytes(8)).toString('hex')
    this.naming = new Naming({ ...shared, newId, now: () => clock.now() })
    this.replicas = new Replicas(this, shared)
    this.friends = options.friends
    this.#creation = new Creation(this, options)
    this.recovery = new Recovery({ ...shared, me: options.host.id, open: (topic) => this.replicas.open(topic) })
    this.reads = new Reads(this)
    this.leaders = new Leaders(this, options.presence)
    this.calls = new LeaderCalls(this, options)
    this.blocks = new Blocks(this)
    this.backlogs = new Backlogs(this, new NamespaceDefaults(options.registry, options.tell))
    this.coordination = new Coordination(this)
    this.sharing = new Sharing(this)
    this.run = Math.floor(clock.now())
    this.queues = new LogQueues(this, options)
    this.copies = new Copies(this, options.members)
    this.placements = new Placements(options)
    this.rebalancer = new Rebalancer(this, options)
    this.#shedding = new Shedding(this, options)
    this.bindings = new LogBindings({ ...options, me: options.host.id, logs: this })
    this.registers = new RegisterService(this)
  }

  /** Starts the log protocol, and reopens every partition for which this peer has saved election state. */
  async start(): Promise<void> {
    const { host, store, isMemory, random, friends, roundTrips, onMisbehaved } = this.#options
    this.#folder = await folderIdOf(store.state, random)
    await this.replicas.ageClock.resume(store.state)
    this.remotes = new Remotes({
      host,
      folder: this.#folder,
      hasDisk: !isMemory,
      run: this.run,
      roundTrips,
      isUnreachable: (peer) => friends.isUnreachable(peer),
      onMessage: (from, topic, message) => dispatch(this, from, topic, message),
      onReachable: (replica) => this.#onReachable(replica),
      onMisbehaved,
    })
    await this.replicas.resume()
    for (const entry of this.entries.all()) this.#onLog(entry)
    this.bindings.watch()
  }

  log<T>(name: string, options: LogOptions<CodecName> = {}): PublicLog<T> {
    const checked = checkLogOptions(name, options)
    return new PublicLog<T>(name, codecOf(checked.codec), checked, this)
  }

  list(): LogSummary[] {
    const all = this.entries
      .all()
      .filter(({ name }) => !isOwn(name))
      .map((entry) => this.entries.summaryOf(entry))
    return all.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  statuses(isLocal: boolean): Promise<LogStatus[]> {
    return logStatusesOf(this, isLocal)
  }

  get random(): Random {
    return this.#options.random
  }

  get clock(): Clock {
    return this.#options.clock
  }

  /** A monotonic clock. */
  get steady(): Clock {
    return this.#options.host.clock
  }

  get topics(): Topics {
    return this.#options.topics
  }

  deadLettersIn(name: TopicName): Promise<RedriveParts['dead']> {
    return this.#options.deadLettersIn(name)
  }

  async sendDeadLetter(to: TopicName, letter: RecordInput): Promise<void> {
    await appendDeadLetter(this.topics, to, letter)
    this.#options.onDeadLetter(to)
  }

  get me(): ReplicaId {
    return replicaIdOf(this.#options.host.id, this.#folder)
  }

  /** Creates a log, or returns the existing log with this name. Rejects with `LogConflict` or `NoMajority`. */
  create(name: TopicName, options: CheckedLogOptions): Promise<LogEntry & { isNew: boolean }> {
    return this.#creation.create(name, options)
  }

  /** Adds partitions to a log. Rejects with `InvalidOption` or `NoMajority`. */
  async grow(entry: LogEntry, partitions: number): Promise<void> {
    if (this.settings(entry).terminatedAt !== undefined)
      throw new GrapevineError('LogTerminated', `log ${entry.name} is terminated, and cannot grow`, { log: entry.name })
    return this.#creation.grow(entry, partitions)
  }

  delete(entry: LogEntry): Promise<void> {
    return this.#creation.delete(entry)
  }

  /** Rejects with `InvalidOption`. */
  async configure(entry: LogEntry, change: LogChange, codec: CodecName): Promise<void> {
    const { topicRegistry } = this.#options
    const name = settingsNameOf(entry)
    await topicRegistry.configure(name, changedKeeping(topicRegistry.settings(name), change, codec))
  }

  /** Replaces all settings that can be changed. */
  async store(entry: LogEntry, settings: StoredSettings): Promise<void> {
    await this.#options.topicRegistry.configure(settingsNameOf(entry), settings)
  }

  settings(entry: LogEntry): StoredSettings {
    return this.#options.topicRegistry.settings(settingsNameOf(entry))
  }

  /** See `Replicas.copyOf`. */
  copyOf(topic: TopicName): Promise<Partition> {
    return this.replicas.copyOf(topic)
  }

  /** Returns this peer's replica of a partition, if the replica is open. */
  partition(topic: TopicName): Partition | undefined {
    return this.replicas.partitions.get(topic)
  }

  /** Calls `act` after each commit and each change of leader. Returns a function that removes this listener. */
  onChange(topic: TopicName, act: () => void): () => void {
    const listeners = this.#listeners.get(topic) ?? new Set()
    this.#listeners.set(topic, listeners.add(act))
    return () => {
      if (listeners.delete(act) && listeners.size === 0) this.#listeners.delete(topic)
    }
  }

  isWatched(topic: TopicName): boolean {
    return this.#listeners.has(topic)
  }

  isThere(replica: ReplicaId): boolean {
    return replica === this.me || this.remotes?.isAlive(replica) === true
  }

  /** Returns the start time of a peer's process, or undefined if the peer is not heard. */
  runOf(peer: PeerId): number | undefined {
    return peer === this.#options.host.id ? this.run : this.remotes?.runOf(peer)
  }

  /** Passes records to this peer's replica. Returns false unless the replica leads and has room. */
  append(partition: Partition, append: Append, onOutcomes: OnOutcomes, source: ReplicaId): boolean {
    if (!this.queues.catalog.byTopic.has(partition.topic)) return partition.append(append, onOutcomes, source)
    return !append.hasBlocks && this.queues.leaderOf(partition)?.sends.append(append, onOutcomes, source) === true
  }

  /** Returns a partition's state as its leader reports it. Without a leader, returns the locally known state. */
  async view(topic: TopicName): Promise<PartitionView | undefined> {
    if (this.isClosed) throw closedError()
    return this.leaders.view(topic)
  }

  /** Returns the peer that leads a partition, as far as this peer knows without asking. */
  leaderOf(topic: TopicName): PeerId | undefined {
    const leader = this.leaders.leaderOf(topic)
    return leader !== undefined && this.isThere(leader) ? peerOf(leader) : undefined
  }

  /** Returns the voters of a partition, as far as this peer knows without asking. */
  votersOf(topic: TopicName): readonly ReplicaId[] {
    return (this.partition(topic) ?? this.leaders.remoteViews.get(topic))?.voters ?? []
  }

  /** Whether the partition is known to have neither a leader nor enough reachable voters to elect one. */
  isOffline(topic: TopicName): boolean {
    const voters = this.votersOf(topic)
    if (voters.length === 0 || this.leaderOf(topic) !== undefined) return false
    // A voter connects to the other voters. Any other peer may simply have no link to a voter that is running.
    const mayBeRunning = (peer: PeerId) =>
      !voters.includes(this.me) && this.#options.presence.card(peer) !== undefined && !this.hasLost(peer)
    if (isMajority(voters, (voter) => this.isThere(voter) || mayBeRunning(peerOf(voter)))) return false
    // The voters may have been replaced since this peer last heard of the partition.
    if (!this.replicas.partitions.has(topic)) this.leaders.ask(topic)
    return true
  }

  /** Whether this peer had a link to the other peer, and no longer hears from it. */
  hasLost(peer: PeerId): boolean {
    const replica = this.remotes?.replicaOf(peer)
    return (
      replica !== undefined &&
      this.#options.presence.card(peer)?.topics.some(isLogTopic) === true &&
      !this.isThere(replica)
    )
  }

  hasOutdatedLeader(topic: TopicName): boolean {
    if (this.partition(topic)?.isLeading) return false
    const leader = this.leaderOf(topic)
    return leader !== undefined && this.remotes?.isOutdated(leader) === true
  }

  /** Whether a majority of the partition's voters has sent a message recently. */
  hearsMajority({ voters }: Partition, withinMs: number = limits.logHeardMs): boolean {
    const silentMs = (voter: ReplicaId) => this.remotes?.silentMs(peerOf(voter)) ?? Number.POSITIVE_INFINITY
    return isMajority(voters, (voter) => voter === this.me || silentMs(voter) < withinMs)
  }

  appender(log: string, partition: number, topic: TopicName, { hasBlocks = false, isQueue = false } = {}): Appender {
    const { random, clock } = this.#options
    const publisher = Buffer.from(random.bytes(8)).toString('hex')
    const appender = new Appender({
      log,
      partition,
      publisher,
      clock,
      isQueue,
      send: (append) => {
        if (this.isClosed) appender.close(closedError())
        this.appenders.set(publisher, { topic, appender })
        this.beginTicking()
        return this.#send(topic, { ...append, hasBlocks }, appender)
      },
      isSending: () => {
        const leader = this.leaders.leaderOf(topic)
        return leader !== undefined && this.remotes?.isSending(leader) === true
      },
      roundTripMs: () => this.roundTripMs(this.votersOf(topic)),
      noMajority: () => this.noMajority(topic, log),
      onCommitted: (end) => this.reads.onCommitted(topic, end),
    })
    return appender
  }

  /** Asks the leader to change or read a register (a named value of the partition). Rejects with `NoMajority`. */
  setRegister(
    topic: TopicName,
    request: RegisterRequest,
    timeoutMs: number = limits.confirmTimeoutMs,
  ): Promise<RegisterAnswer> {
    if (this.isClosed) return Promise.reject(closedError())
    this.beginTicking()
    return this.registers.requests.ask(topic, request, timeoutMs)
  }

  get mayLackDisks(): boolean {
    return this.#options.members.isAnyLowOnDisk
  }

  /** Makes all local group members hand over their partitions and leave their groups. */
  async drain(): Promise<void> {
    this.bindings.close()
    await Promise.all([...[...this.members].map((member) => member.leave()), this.queues.drain()])
  }

  /** Returns the number of partitions in which this peer is a voter or the leader. */
  countVotes(): number {
    return [...this.replicas.partitions.values()].filter(
      ({ isLeading, electors }) => isLeading || electors.includes(this.me),
    ).length
  }

  onEntry(registryEntry: Entry): void {
    this.bindings.onEntry(registryEntry)
    const ref = this.entries.onEntry(registryEntry)
    if (ref === undefined) return
    const entry = this.entries.find(`${ref.name}@${ref.id}`)
    this.queues.onLog(ref.id, entry)
    if (entry === undefined) {
      this.#onDeleted(ref)
      return
    }
    if (this.remotes !== undefined) this.#onLog(entry)
    // Wake the readers of every log with this name. Two logs may have been created with the same name, and this
    // registry entry may have decided the conflict. The readers of the losing log must then end with an error.
    for (const topic of this.#listeners.keys()) if (this.entries.ofTopic(topic)?.name === ref.name) this.changed(topic)
  }

  #onLog(entry: LogEntry): void {
    // Even without a replica, an earlier release would take the queue for an empty classic queue.
    if (entry.queue) this.clock.tasks.run('raise the format', this.#options.store.raiseFormat(), diskErrors)
    this.#creation.openIfFounder(entry)
  }

  #onDeleted({ name, id }: Pick<LogEntry, 'name' | 'id'>): void {
    const isOfLog = (topic: TopicName) => topic.split('.')[1] === id
    if (this.entries.find(name) === undefined) this.naming.forget(name)
    const error = new GrapevineError('NoLog', `log ${name} was deleted`, { log: name })
    for (const { topic, appender } of this.appenders.values()) if (isOfLog(topic)) appender.close(error)
    this.calls.fail(isOfLog, error)
    this.blocks.forget(isOfLog)
    this.replicas.forget(isOfLog)
    const { logFlows } = this.topics.traffic
    for (const flow of logFlows.keys()) if (isOfLog(flow as TopicName)) logFlows.delete(flow)
    for (const topic of new Set(
      [...this.replicas.partitions.keys(), ...this.leaders.remoteViews.keys()].filter(isOfLog),
    )) {
      const partition = this.partition(topic)
      this.replicas.partitions.delete(topic)
      this.changed(topic)
      this.#leads.delete(topic)
      this.leaders.remoteViews.delete(topic)
      this.reads.forget(topic)
      if (partition === undefined) continue
      // A closing replica reports one more change of its leader.
      const removing = this.replicas.remove(partition).finally(() => this.#leads.delete(topic))
      this.clock.tasks.run('remove a replica', removing, diskErrors)
    }
  }

  async close(): Promise<void> {
    for (const member of this.members) member.close()
    this.groupEvents.close()
    this.queues.close()
    await this.waits.until(
      () => [...this.replicas.partitions.values()].every(({ isReplaceable }) => isReplaceable),
      closeGraceMs,
    )
    this.waits.isClosed = true
    this.#ticking?.cancel()
    this.leaders.views.close()
    this.registers.requests.close(closedError())
    this.calls.close()
    for (const { appender } of this.appenders.values()) appender.close(closedError())
    await this.replicas.close()
    for (const topic of this.#listeners.keys()) this.changed(topic)
    await this.remotes?.close()
  }

  get isClosed(): boolean {
    return this.waits.isClosed
  }

  beginTicking(): void {
    if (!this.isClosed)
      this.#ticking ??= this.#options.clock.every(limits.logTickMs, () => this.remotes?.gather(() => this.#tick()))
  }

  #tick(): void {
    this.replicas.tick()
    this.#shedding.tick()
    for (const [publisher, { topic, appender }] of this.appenders) {
      if (appender.pending === 0) this.appenders.delete(publisher)
      else appender.tick()
      // A peer without a replica learns of a new leader only by asking.
      if (appender.hasSentAll) this.findLeader(topic)
    }
    this.registers.tick()
    this.calls.tick()
    this.coordination.tick()
    this.sharing.tick()
    this.queues.tick()
  }

  /**
   * Notifies appenders and listeners that the partition has a new commit or a new leader. `isLinkNew` is true if the
   * link to the leader was re-established, in which case requests in flight may have been lost.
   */
  changed(topic: TopicName, isLinkNew = false): void {
    const leader = this.leaders.leaderOf(topic)
    const lead = `${leader} ${this.partition(topic)?.term}`
    // Pending requests are resent only if the leader, the term or the link to the leader has changed. Most calls of
    // this method only signal a new commit.
    const isNew = isLinkNew || lead !== this.#leads.get(topic)
    this.#leads.set(topic, lead)
    const partition = this.partition(topic)
    if (partition !== undefined) this.replicas.pacing.onNews(partition)
    this.queues.onChange(topic)
    if (isNew) this.registers.requests.onLeader(topic)
    if (isNew) this.calls.onLeader(topic)
    if (isNew || partition === undefined) this.sharing.onLeader(topic, isNew)
    for (const { topic: its, appender } of this.appenders.values()) {
      if (its !== topic) continue
      if (isNew) appender.onLeader()
      else appender.onCommit()
    }
    for (const act of this.#listeners.get(topic) ?? []) act()
  }

  roundTripMs(replicas: readonly ReplicaId[]): number {
    return this.#options.roundTrips.longestMs(replicas.map(peerOf))
  }

  noMajority(topic: TopicName, log: string = this.entries.ofTopic(topic)?.name ?? topic): Error {
    const [missing, voters] = [[...this.leaders.missing(topic)], this.votersOf(topic).length]
    const queue = this.queues.catalog.byTopic.get(topic)
    // Until a log has its first batch, only its creator can lead it.
    if (queue !== undefined && voters === 0 && !this.isThere(queue.entry.creator))
      missing.push(peerOf(queue.entry.creator))
    if (queue !== undefined) return queueHasNoMajority(queue.name, queue.entry.name, missing, voters)
    return noMajority(log, partitionOf(topic), missing, voters)
  }

  /** Returns the partition's leader if it is reachable. Otherwise asks other peers for the leader. */
  findLeader(topic: TopicName): ReplicaId | undefined {
    this.beginTicking()
    if (this.partition(topic)?.isLeading) return this.me
    const leader = this.leaders.leaderOf(topic)
    if (leader !== undefined && leader !== this.me && this.isThere(leader)) return leader
    this.leaders.seek(topic)
    return undefined
  }

  /**
   * Passes records to the leader. Returns false if no leader is reachable or the local leader's write queue is full.
   */
  #send(topic: TopicName, append: Append, appender: Appender): boolean {
    const partition = this.partition(topic)
    if (partition?.isLeading)
      return this.append(partition, append, (outcomes) => appender.onOutcomes(outcomes), this.me)
    const leader = this.findLeader(topic)
    if (leader === undefined) return false
    const type = append.hasBlocks ? 'blocks' : 'append'
    if (this.remotes?.send(leader, topic, { type, request: requestOf(append) })) return true
    this.leaders.seek(topic)
    return false
  }

  #onReachable(replica: ReplicaId): void {
    this.calls.onReachable(replica)
    for (const [topic, partition] of this.replicas.partitions) {
      partition.onReachable(replica)
      if (partition.leader === replica) this.changed(topic, true)
    }
    for (const [topic, { leader }] of this.leaders.remoteViews)
      if (leader === replica && !this.replicas.partitions.has(topic)) this.changed(topic, true)
  }
}
