/**
 * The lending core of queues and of groups on topics. Each has a hidden log with one partition, whose leader lends
 * every message. See docs/internals/queues.md.
 *
 * - On any peer, `client/` makes the calls that `calls.ts` lists. `service.ts` answers them on the leader.
 * - `leader/` runs one queue or group on its leader, with the `index/` of its messages.
 * - `leaders.ts` loads and unloads this peer's leaders.
 * - `feeder/` fills a group from its topic.
 * - `catalog.ts` maps queues and groups to their logs.
 */

import { waitAtMost } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { Listeners } from '../../base/listeners.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { ConsumeOptions } from '../../base/types/group.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { ReplicaId } from '../log/consensus/replica-id.ts'
import type { Append, OnOutcomes, Replica } from '../log/contract.ts'
import { type QueueLog, QueueLogs, titleOf } from './catalog.ts'
import type { ConsumerParts, LocalConsumer } from './client/consumer.ts'
import { LogConsumer } from './client/consumer.ts'
import type { ClientContext } from './client/queue.ts'
import { LogQueue } from './client/queue.ts'
import { LogWriter } from './client/writer.ts'
import type { QueueHost } from './host.ts'
import type { LeaderContext, QueueLeader } from './leader/leader.ts'
import { Leaders } from './leaders.ts'
import { Merges } from './merges.ts'
import { serveCalls } from './service.ts'

export class LogQueues {
  readonly catalog: QueueLogs
  readonly leaders: Leaders
  /** For each queue, the last send that waits for the queue to open. */
  readonly turns = new Map<TopicName, Promise<unknown>>()
  /** Called when a queue has got its log, which may have no leader yet. */
  readonly logListeners = new Listeners<TopicName>()
  isDraining = false
  readonly #logs: LeaderContext & ClientContext
  readonly #host: QueueHost
  readonly #registry: TopicRegistry
  readonly #open = new Map<TopicName, LogQueue>()
  /** The queues of which this peer's consumers have messages in flight. */
  readonly #lending = new Set<LogQueue>()
  /** The writers of the queues that are being created. */
  readonly #waiting = new Map<TopicName, LogWriter>()
  /** The logs of groups for which this peer votes. It replicates their topics, so that it can take over at once. */
  readonly #followed = new Map<QueueLog, Promise<unknown>>()
  readonly #merges: Merges
  /** Includes the consumers whose queues are still opening. */
  readonly #consumers = new Map<TopicName, Set<LocalConsumer>>()
  #seats = 0
  #announcedAt = 0

  constructor(logs: LeaderContext & ClientContext, queueHost: QueueHost, topicRegistry: TopicRegistry) {
    this.#logs = logs
    this.#host = queueHost
    this.#registry = topicRegistry
    this.catalog = new QueueLogs(logs, topicRegistry)
    this.leaders = new Leaders(logs, queueHost)
    this.#merges = new Merges(logs, this.catalog)
    for (const entry of logs.entries.all()) this.catalog.add(entry)
    serveCalls(logs, this.leaders, (partition) => this.leaderOf(partition))
  }

  /** Whether leaders on other peers need this peer's heartbeats. */
  get isInUse(): boolean {
    return this.#open.size > 0
  }

  has(name: TopicName): boolean {
    return this.catalog.find(name) !== undefined
  }

  open(name: TopicName): LogQueue | undefined {
    const log = this.catalog.find(name)
    if (log === undefined) return undefined
    return getOrAdd(this.#open, name, () => {
      const writer = this.#waiting.get(name) ?? new LogWriter(this.#logs, name)
      this.#waiting.delete(name)
      return new LogQueue(this.#logs, this.#host, log, writer)
    })
  }

  /** Returns the writer of a queue. With `creates`, the first write gives the queue its log. */
  writerOf(name: TopicName, creates: boolean): LogWriter | undefined {
    const known = this.open(name)?.writer ?? this.#waiting.get(name)
    if (known !== undefined || !creates) return known
    const writer = new LogWriter(this.#logs, name)
    this.#waiting.set(name, writer)
    this.#host.create(name).catch((error) => {
      if (this.#waiting.get(name) !== writer) return
      this.#waiting.delete(name)
      writer.close(error)
    })
    return writer
  }

  /** Creates the queue unless it exists. Rejects with `NoMajority`. */
  async create(name: TopicName): Promise<void> {
    await this.#host.create(name)
  }

  /** Resolves when the files of a queue that this peer has just created exist. */
  async whenOpened(name: TopicName): Promise<void> {
    const log = this.catalog.find(name)
    if (log?.entry.creator === this.#logs.me) await this.#logs.replicas.open(log.topic, log.entry)
  }

  get steady(): LeaderContext['steady'] {
    return this.#logs.steady
  }

  /** Returns an id for a new consumer. */
  nextSeat(): number {
    return ++this.#seats
  }

  /** Starts a consumer. Throws `InvalidOption`. */
  consume<T>(name: TopicName, parts: ConsumerParts, options: ConsumeOptions): LogConsumer<T> {
    const entry: { consumer?: LogConsumer<T> } = {}
    const onEnd = (): void => {
      const all = this.#consumers.get(name)
      if (entry.consumer !== undefined && all?.delete(entry.consumer) && all.size === 0) this.#consumers.delete(name)
    }
    const consumer = new LogConsumer<T>({ ...parts, onEnd }, options)
    entry.consumer = consumer
    if (!consumer.isOver) getOrAdd(this.#consumers, name, () => new Set()).add(consumer)
    return consumer
  }

  /** Ends this peer's consumers of a queue or group, and resolves when their messages are settled. */
  async drainOne(name: TopicName): Promise<void> {
    const draining = this.#open.get(name)?.drain()
    for (const consumer of this.#consumers.get(name) ?? []) consumer.end()
    await draining
  }

  opened(): Iterable<LogQueue> {
    return this.#open.values()
  }

  /** Lists the queues of applications and clients. */
  names(): TopicName[] {
    return this.catalog.all().flatMap(({ name }) => (isOwn(name) ? [] : name))
  }

  /** Returns the size of this peer's replicas of queues. */
  bytes(): number {
    return this.catalog.byTopic
      .keys()
      .reduce((sum, topic) => sum + (this.#host.placement.openedLog(topic)?.bytes ?? 0), 0)
  }

  /** Returns the leader of a queue or group, if that is this peer. It may still be loading. */
  leaderNamed(name: TopicName): QueueLeader | undefined {
    const log = this.catalog.find(name)
    const partition = log && this.#logs.partition(log.topic)
    return partition && this.leaderOf(partition)
  }

  onBusy(leader: QueueLeader): void {
    this.leaders.onBusy(leader)
  }

  onLent(queue: LogQueue): void {
    this.#lending.add(queue)
  }

  /** Call this when the rules or the topic of a queue have changed. */
  wake(name: TopicName): void {
    this.leaderNamed(name)?.act()
  }

  /** Returns undefined unless the partition belongs to a queue, and this peer leads it. */
  leaderOf(partition: Replica): QueueLeader | undefined {
    const { topic } = partition
    const known = this.leaders.get(topic)
    const log = this.catalog.byTopic.get(topic)
    known?.onUsed()
    if (known !== undefined) return known
    this.leaders.end(topic)
    if (log === undefined || !partition.isLeading) return undefined
    if (this.catalog.find(log.name) === log) return this.leaders.load(partition, log)
    if (this.catalog.isDeleted(log)) queueMicrotask(() => this.#deleteLog(log))
    else this.#merges.start(partition, log)
    return undefined
  }

  append(partition: Replica, append: Append, onOutcomes: OnOutcomes, source: ReplicaId): boolean {
    if (!this.catalog.byTopic.has(partition.topic)) return partition.append(append, onOutcomes, source)
    return !append.hasBlocks && this.leaderOf(partition)?.sends.append(append, onOutcomes, source) === true
  }

  noMajority(topic: TopicName, missing: PeerId[], advice: string): Error | undefined {
    const queue = this.catalog.byTopic.get(topic)
    if (queue === undefined) return undefined
    const { name: log } = queue.entry
    const message = `${titleOf(queue)} needs a majority of its replicas. ${advice || 'No leader has answered: try again'}`
    return new GrapevineError('NoMajority', message, { log, partition: 0, missing })
  }

  /**
   * Whether a leader that could stay may move, to balance the load. A new leader reads the whole backlog, and prolongs
   * the visibility timeouts that are about to end.
   */
  mayTransfer(topic: TopicName): boolean {
    const leader = this.leaders.get(topic)
    if (leader === undefined) return true
    const { partition, state, isServing } = leader
    const isLong = Math.max(partition.committedEnd - partition.start, state.index.size) >= limits.queueMovableMax
    const mayTimeOut = state.held.size > 0 && state.index.wakeAt - this.#logs.clock.now() < limits.logLeaseMs
    return isServing && !isLong && !mayTimeOut && leader.deadLetters.pauseForTransfer()
  }

  /** Call this after each commit and each change of leader. */
  onChange(topic: TopicName): void {
    const log = this.catalog.byTopic.get(topic)
    const partition = log && this.#logs.partition(topic)
    if (partition === undefined) this.leaders.end(topic)
    else if (this.leaders.depthOf(partition) === undefined) this.leaderOf(partition)?.onCommitted()
    if (log === undefined) return
    if (partition !== undefined) this.#host.onReplica(log)
    if (log.group !== undefined) this.#follow(log, partition?.voters.includes(this.#logs.me) === true)
  }

  /** Call this when a log was created, or with undefined when it was deleted. */
  onLog(id: string, entry: LogEntry | undefined): void {
    const log = entry === undefined ? this.catalog.remove(id) : this.catalog.add(entry)
    if (log === undefined) return
    if (entry === undefined) this.#follow(log, false)
    this.#closeOutdated(log.name)
    // An older log of the same queue takes the name.
    for (const { topic } of this.catalog.allOf(log.name).slice(1)) this.leaders.end(topic)
    for (const { topic } of new Set([log, ...this.catalog.allOf(log.name)])) this.onChange(topic)
    if (this.catalog.find(log.name) !== log) return
    if (this.#waiting.has(log.name)) this.open(log.name)
    this.#host.onLog(log)
    this.logListeners.call(log.name)
    if (this.#host.subscribed().has(log.name)) this.#announceReader(log.name)
  }

  /** Call this after a deletion of this name. The leader deletes the log too, in case the deleting peer has failed. */
  onDeleted(name: TopicName, isOwn: boolean): void {
    for (const log of this.catalog.under(name)) {
      if (!this.catalog.isDeleted(log)) continue
      const isLed = this.leaders.has(log.topic)
      this.#closeOutdated(log.name)
      this.#follow(log, false)
      this.leaders.end(log.topic)
      if (isOwn || isLed) this.#deleteLog(log)
    }
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    this.leaders.tick()
    const now = this.#logs.steady.now()
    for (const queue of this.#lending) {
      queue.loans.expire(now)
      if (queue.loans.size === 0) this.#lending.delete(queue)
    }
    if (this.catalog.byTopic.size === 0 || now - this.#announcedAt < limits.queueReaderMs / 20) return
    this.#announcedAt = now
    for (const name of this.#host.subscribed()) this.#announceReader(name)
  }

  #announceReader(name: TopicName): void {
    const onFailed = this.#logs.clock.tasks.reporting('announce a reader', operatingErrors)
    this.open(name)?.announceReader(false).catch(onFailed)
  }

  async drain(handlerMs: number): Promise<void> {
    this.isDraining = true
    const names = new Set([...this.#open.keys(), ...this.#consumers.keys()])
    const draining = Promise.all(Array.from(names, (name) => this.drainOne(name)))
    if (names.size > 0) await waitAtMost(this.#logs.steady, handlerMs, draining)
    await Promise.all(this.turns.values())
  }

  /** Resolves when the leaders have answered all sends and settlements of this peer. */
  async flushed(): Promise<void> {
    for (const writer of [...this.#waiting.values()]) await writer.idle()
    for (const { writer, settler } of this.#open.values()) await Promise.all([writer.idle(), settler.done()])
  }

  /**
   * Waits a moment for the settlements that the application has not awaited, unless a drain has waited. The consumers
   * leave, or their leaders would go on lending to this peer until they miss it.
   */
  async close(): Promise<void> {
    const consumers = [...this.#open.values()].flatMap((queue) => [...queue.consumers])
    for (const consumer of consumers) consumer.end()
    const settling = [...this.#open.values()].flatMap(({ settler }) => settler.done() ?? [])
    const pending = [...settling, ...consumers.flatMap(({ left }) => left ?? [])]
    if (pending.length > 0 && !this.isDraining)
      await waitAtMost(this.#logs.steady, limits.closingHandOverMs, Promise.allSettled(pending))
    for (const queue of this.#open.values()) queue.close(closedError())
    for (const all of this.#consumers.values()) for (const consumer of all) consumer.end()
    for (const writer of this.#waiting.values()) writer.close(closedError())
  }

  #closeOutdated(name: TopicName): void {
    const open = this.#open.get(name)
    const current = this.catalog.find(name)
    if (open === undefined || open.log === current) return
    this.#open.delete(name)
    const { log } = open
    const isReplaced =
      current !== undefined && !this.catalog.isDeleted(log) && current.entry.created <= log.entry.created
    open.close(isReplaced ? replacedError(log) : this.#deletedError(log), isReplaced)
  }

  #deletedError(log: QueueLog): Error {
    const { name, group, entry } = log
    const topic = group?.topic ?? name
    if (group === undefined) return new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic })
    if (this.#registry.deletesLog(topic, entry.id))
      return new GrapevineError('TopicDeleted', `topic ${topic} was deleted`, { topic })
    return new GrapevineError('GroupDeleted', `${titleOf(log)} was deleted`, { topic, group: group.name })
  }

  #follow(log: QueueLog, isVoter: boolean): void {
    const { placement } = this.#host
    const carrying = this.#followed.get(log)
    const topic = log.group?.topic
    const onFailed = this.#logs.clock.tasks.reporting('replicate the topic of a group', operatingErrors)
    if (topic === undefined || isVoter === (carrying !== undefined)) return
    if (isVoter && !this.catalog.isDeleted(log))
      this.#followed.set(log, placement.carry(topic, 'carried').catch(onFailed))
    if (isVoter) return
    this.#followed.delete(log)
    carrying?.then(() => placement.drop(topic, 'carried')).catch(onFailed)
  }

  #deleteLog({ entry }: QueueLog): void {
    const logs = this.#logs
    if (!logs.entries.isDeleted(entry))
      logs.delete(entry).catch(logs.clock.tasks.reporting('delete the log of a queue', operatingErrors))
  }
}

function replacedError(log: QueueLog): Error {
  const message = `${titleOf(log)} has merged with that of another cluster, and the call may have had no effect: try again`
  return new GrapevineError('NoMajority', message, { log: log.entry.name, partition: 0, missing: [] })
}
