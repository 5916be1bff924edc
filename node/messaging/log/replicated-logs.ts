/**
 * Wires the parts of the replicated log, and tracks the leaders. Its users see `contract.ts`, and it reaches them only
 * through `hooks.ts`. A replica never votes or acknowledges a batch before the data is on disk, and safety never
 * depends on clocks. See docs/internals/logs.md.
 *
 * - An append flows from `appender.ts` (retries) to `lead.ts` on the leader.
 * - `replicas.ts` opens and removes replicas, and `dispatch.ts` routes the messages of other peers.
 * - `partition.ts` is one replica, `campaign.ts` runs its elections, and `stored-chain.ts` tracks its log.
 * - `remotes.ts` speaks `/grapevine/log/1`, and `creation.ts` creates logs.
 */

import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { CodecName, PeerId, TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'
import type { Topics } from '../topic/topics.ts'
import { Appender, noMajority } from './access/appender.ts'
import { Blocks } from './access/blocks.ts'
import { Copies } from './access/copies.ts'
import { Imports } from './access/imports.ts'
import { Reads } from './access/reads.ts'
import { type CheckedLogOptions, changedKeeping, type LogChange } from './access/settings.ts'
import { Creation } from './catalog/creation.ts'
import { LogEntries, type LogEntry, partitionOf, settingsNameOf } from './catalog/entries.ts'
import { NamespaceDefaults } from './catalog/namespace-defaults.ts'
import { Naming } from './catalog/naming.ts'
import { isMajority } from './consensus/majority.ts'
import { Recovery } from './consensus/recovery.ts'
import { peerOf, type ReplicaId, replicaIdOf } from './consensus/replica-id.ts'
import { folderIdOf } from './consensus/replica-state.ts'
import type { Append, Replica, ReplicatedLog } from './contract.ts'
import type { LogHooks } from './hooks.ts'
import type { LogsOptions } from './options.ts'
import { Placements } from './placement/placements.ts'
import { Rebalancer } from './placement/rebalancer.ts'
import { Shedding } from './placement/shedding.ts'
import { Authority } from './replica/authority.ts'
import type { Partition } from './replica/partition.ts'
import { Positions } from './replica/positions.ts'
import { Replicas } from './replica/replicas.ts'
import { Backlogs } from './retention/backlogs.ts'
import { dispatch } from './transport/dispatch.ts'
import { LeaderCalls } from './transport/leader-calls.ts'
import { Leaders } from './transport/leaders.ts'
import type { RegisterRequest } from './transport/message.ts'
import type { RegisterAnswer } from './transport/register-requests.ts'
import { RegisterService } from './transport/register-service.ts'
import { Remotes } from './transport/remotes.ts'
import { requestOf } from './transport/requests.ts'
import type { PartitionView } from './transport/views.ts'
import { Waits } from './waits.ts'

const closeGraceMs = 500

export abstract class ReplicatedLogs implements ReplicatedLog<Partition> {
  abstract readonly hooks: LogHooks
  readonly #options: LogsOptions
  readonly random: Random
  readonly clock: Clock
  /** A monotonic clock. */
  readonly steady: Clock
  readonly topics: Topics
  readonly friends: LogsOptions['friends']
  readonly replicas: Replicas
  readonly entries: LogEntries
  /** The appenders that are waiting for responses, by partition and publisher id. */
  readonly appenders = new Map<TopicName, Map<string, Appender>>()
  readonly #listeners = new Listeners<TopicName>()
  readonly #leaderListeners = new Listeners<TopicName>()
  readonly authority = new Authority(this)
  readonly leaders: Leaders
  readonly registers: RegisterService
  /** The last known leader and term of each partition. */
  readonly #leads = new Map<TopicName, { leader: ReplicaId | undefined; term: number | undefined }>()
  readonly waits: Waits
  readonly creation: Creation
  readonly naming: Naming
  readonly reads = new Reads(this)
  readonly recovery: Recovery
  readonly positions: Positions
  readonly calls: LeaderCalls
  readonly blocks: Blocks
  readonly imports: Imports
  readonly backlogs: Backlogs
  readonly copies: Copies
  readonly placements: Placements
  readonly rebalancer: Rebalancer
  readonly #shedding: Shedding
  /** The start time of this process. */
  readonly run: number
  /** The periodic timer. It starts on first use, so that a peer without logs runs no timer. */
  #ticking: Timer | undefined
  /** Undefined until the id of the data directory is read. */
  #me: ReplicaId | undefined
  remotes: Remotes | undefined

  constructor(options: LogsOptions) {
    this.#options = options
    this.entries = new LogEntries(options.registry, options.tell)
    const { clock, random } = options
    this.random = random
    this.clock = clock
    this.steady = options.host.clock
    this.topics = options.topics
    this.waits = new Waits(clock)
    const shared = {
      ...options,
      entries: this.entries,
      waits: this.waits,
      me: () => this.me,
      isThere: (replica: ReplicaId) => this.isThere(replica),
      remotes: () => this.remotes,
    }
    this.naming = new Naming(shared)
    this.replicas = new Replicas(this, shared)
    this.friends = options.friends
    this.creation = new Creation(this, options)
    this.recovery = new Recovery({
      ...shared,
      me: options.host.id,
      open: (topic) => this.replicas.open(topic),
      wasShed: (topic) => this.replicas.wasShed(topic),
      fetchFrom: (peer, partition) => this.positions.fetch(peer, partition),
      isBegun: async (topic) => ((await this.leaders.fetch(topic))?.term ?? 0) > 0,
    })
    this.positions = new Positions(this, options)
    this.leaders = new Leaders(this, options.presence)
    this.calls = new LeaderCalls(this, options)
    this.blocks = new Blocks(this)
    this.imports = new Imports(this)
    this.backlogs = new Backlogs(this, new NamespaceDefaults(options.registry, options.view))
    this.run = Math.floor(clock.now())
    this.copies = new Copies(this, options)
    this.placements = new Placements(options)
    this.rebalancer = new Rebalancer(this, options)
    this.#shedding = new Shedding(this, options)
    this.registers = new RegisterService(this)
  }

  /** Starts the log protocol, and reopens every partition for which this peer has saved election state. */
  async start(): Promise<void> {
    const { host, store, isMemory, random, friends, roundTrips, onMisbehaved } = this.#options
    const folder = await folderIdOf(store.state, random)
    this.#me = replicaIdOf(this.#options.host.id, folder)
    await this.replicas.ageClock.resume(store.state)
    this.remotes = new Remotes({
      host,
      folder,
      hasDisk: !isMemory,
      run: this.run,
      roundTrips,
      isUnreachable: (peer) => friends.isUnreachable(peer),
      onMessage: (from, topic, message) => dispatch(this, from, topic, message),
      onBatch: (from, head, body) => this.replicas.onBatch(from, head, body),
      onReachable: (replica) => this.#onReachable(replica),
      onMisbehaved,
    })
    await this.replicas.resume()
    for (const entry of this.entries.all()) this.creation.openIfFounder(entry)
    this.recovery.orphans.openAbandoned()
  }

  get me(): ReplicaId {
    return this.#me ?? replicaIdOf(this.#options.host.id, '')
  }

  create(name: TopicName, options: CheckedLogOptions): Promise<LogEntry & { isNew: boolean }> {
    return this.creation.create(name, options)
  }

  delete(entry: LogEntry): Promise<void> {
    return this.creation.delete(entry)
  }

  /** Rejects with `InvalidOption`. */
  async configure(entry: LogEntry, change: LogChange, codec: CodecName): Promise<void> {
    const { topicRegistry, view } = this.#options
    const waiting = view.current()
    if (waiting !== undefined) await waiting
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

  copyOf(topic: TopicName): Promise<Partition> {
    return this.replicas.copyOf(topic)
  }

  partition(topic: TopicName): Partition | undefined {
    return this.replicas.partitions.get(topic)
  }

  onChange(topic: TopicName, act: () => void): () => void {
    return this.#listeners.add(topic, act)
  }

  onLeader(topic: TopicName, act: () => void): () => void {
    return this.#leaderListeners.add(topic, act)
  }

  isWatched(topic: TopicName): boolean {
    return this.#listeners.byKey.has(topic)
  }

  isThere(replica: ReplicaId): boolean {
    return replica === this.me || this.remotes?.isAlive(replica) === true
  }

  /** Returns the start time of a peer's process, or undefined if the peer is not heard. */
  runOf(peer: PeerId): number | undefined {
    return peer === this.#options.host.id ? this.run : this.remotes?.runOf(peer)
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

  silentMs(peer: PeerId): number | undefined {
    return this.remotes?.silentMs(peer)
  }

  /** Whether a majority of the partition's voters has sent a message recently. */
  hearsMajority({ voters }: Replica, withinMs: number = limits.logHeardMs): boolean {
    const silentMs = (voter: ReplicaId) => this.silentMs(peerOf(voter)) ?? Number.POSITIVE_INFINITY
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
      hasBlocks,
      send: (append) => {
        if (this.isClosed) appender.close(closedError())
        if (this.#options.secondDisk.isHopeless) {
          appender.close(this.noMajority(topic, log))
          return false
        }
        getOrAdd(this.appenders, topic, () => new Map()).set(publisher, appender)
        this.beginTicking()
        return this.#send(topic, { ...append, hasBlocks }, appender)
      },
      isSending: () => {
        const leader = this.leaders.leaderOf(topic)
        return leader !== undefined && this.remotes?.isSending(leader) === true
      },
      roundTripMs: () => this.roundTripMs(this.votersOf(topic)),
      noMajority: () => this.noMajority(topic, log),
      advice: () => this.#options.secondDisk.advice(),
      onCommitted: (end) => this.reads.onCommitted(topic, end),
    })
    return appender
  }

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

  /** Returns the number of partitions in which this peer is a voter or the leader. */
  countVotes(): number {
    return [...this.replicas.partitions.values()].filter(
      ({ isLeading, electors }) => isLeading || electors.includes(this.me),
    ).length
  }

  onEntry(registryEntry: Entry): void {
    const ref = this.entries.onEntry(registryEntry)
    if (ref === undefined) return
    const entry = this.entries.find(`${ref.name}@${ref.id}`)
    this.hooks.onLog(ref.id, entry)
    if (entry === undefined) {
      this.#onDeleted(ref)
      return
    }
    if (this.remotes !== undefined) this.creation.openIfFounder(entry)
    this.replicas.onEntry(entry)
    this.recovery.onEntry(entry)
    // Wake the readers of every log with this name. Two logs may have been created with the same name, and this
    // registry entry may have decided the conflict. The readers of the losing log must then end with an error.
    for (const topic of this.#listeners.byKey.keys())
      if (this.entries.ofTopic(topic)?.name === ref.name) this.changed(topic)
  }

  #onDeleted({ name, id }: Pick<LogEntry, 'name' | 'id'>): void {
    const isOfLog = (topic: TopicName) => topic.split('.')[1] === id
    if (this.entries.find(name) === undefined) this.naming.forget(name)
    const error = new GrapevineError('NoLog', `log ${name} was deleted`, { log: name })
    for (const [topic, some] of this.appenders)
      if (isOfLog(topic)) for (const appender of some.values()) appender.close(error)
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
    for (const partition of this.replicas.partitions.values()) partition.prepareToStop()
    await this.waits.until(
      () => [...this.replicas.partitions.values()].every(({ isReplaceable }) => isReplaceable),
      closeGraceMs,
    )
    this.waits.isClosed = true
    this.#ticking?.cancel()
    this.leaders.close()
    this.registers.requests.close(closedError())
    this.calls.close()
    for (const some of this.appenders.values()) for (const appender of some.values()) appender.close(closedError())
    await this.replicas.close()
    for (const topic of this.#listeners.byKey.keys()) this.changed(topic)
    await this.remotes?.close()
  }

  get isClosed(): boolean {
    return this.waits.isClosed
  }

  beginTicking(): void {
    if (!this.isClosed) this.#ticking ??= this.#options.clock.every(limits.logTickMs, () => this.#tick())
  }

  #tick(): void {
    this.replicas.tick()
    this.#shedding.tick()
    for (const [topic, some] of this.appenders) this.#tickAppenders(topic, some)
    this.registers.requests.tick()
    this.calls.tick()
    this.authority.look()
    this.hooks.tick()
  }

  #tickAppenders(topic: TopicName, appenders: Map<string, Appender>): void {
    for (const [publisher, appender] of appenders) {
      if (appender.pending === 0) appenders.delete(publisher)
      else appender.tick()
      // A peer without a replica learns of a new leader only by asking, and the old leader may still be reachable.
      if (appender.isOverdue) this.leaders.seek(topic)
      else if (appender.hasSentAll) this.findLeader(topic)
    }
    if (appenders.size === 0) this.appenders.delete(topic)
  }

  /**
   * Notifies appenders and listeners that the partition has a new commit or a new leader. `isLinkNew` is true if the
   * link to the leader was re-established, in which case requests in flight may have been lost.
   */
  changed(topic: TopicName, isLinkNew = false): void {
    const partition = this.partition(topic)
    const leader = this.leaders.leaderOf(topic)
    const known = this.#leads.get(topic)
    // Pending requests are resent only if the leader, the term or the link to the leader has changed. Most calls of
    // this method only signal a new commit.
    const isNew = isLinkNew || known === undefined || known.leader !== leader || known.term !== partition?.term
    if (isNew) this.#leads.set(topic, { leader, term: partition?.term })
    if (partition !== undefined) this.replicas.pacing.onNews(partition)
    this.hooks.onChange(topic)
    if (isNew) this.registers.requests.onLeader(topic)
    if (isNew) this.calls.onLeader(topic)
    if (isNew || partition === undefined) this.hooks.onLeader(topic)
    if (isNew) this.#leaderListeners.call(topic)
    for (const appender of this.appenders.get(topic)?.values() ?? []) {
      if (isNew) appender.onLeader()
      else appender.onCommit()
    }
    for (const act of this.#listeners.byKey.get(topic) ?? []) act()
  }

  roundTripMs(replicas: readonly ReplicaId[]): number {
    return this.#options.roundTrips.longestMs(replicas.map(peerOf))
  }

  noMajority(topic: TopicName, log: string = this.entries.ofTopic(topic)?.name ?? topic): Error {
    const [missing, voters] = [[...this.leaders.missing(topic)], this.votersOf(topic).length]
    const advice = this.#options.secondDisk.advice(missing)
    if (voters === 1) missing.push(...this.#options.members.missing().filter((peer) => !missing.includes(peer)))
    return this.hooks.noMajority(topic, missing, advice) ?? noMajority(log, partitionOf(topic), missing, advice)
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
      return this.hooks.append(partition, append, (outcomes) => appender.onOutcomes(outcomes), this.me)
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
