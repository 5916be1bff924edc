/**
 * The log engine of queues. Such a queue is an ordered log with one partition, whose leader admits and lends every
 * message. See docs/internals/queues.md.
 *
 * - On any peer, `client/` makes the calls that `calls.ts` lists. This file serves them on the leader.
 * - `leader/` runs one queue on its leader.
 * - `catalog.ts` maps queues to their logs.
 */

import { waitAtMost } from '../../../base/async.ts'
import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { GroupEvent, PeerId, TopicName } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { TopicRegistry } from '../../../cluster/registry/topics.ts'
import type { LogEntry } from '../../log/catalog/entries.ts'
import type { ReplicaId } from '../../log/consensus/replica-id.ts'
import type { Append, LeaderCall, OnOutcomes, Replica } from '../../log/contract.ts'
import { sharingErrors } from '../../log-progress/refusal.ts'
import type { LogEngine, QueueHost } from '../backend.ts'
import * as calls from './calls.ts'
import { type QueueLog, QueueLogs } from './catalog.ts'
import { LogQueue } from './client/queue.ts'
import { type LeaderContext, QueueLeader } from './leader/leader.ts'
import { Merges } from './merges.ts'

export class LogQueues implements LogEngine {
  readonly catalog: QueueLogs
  readonly #logs: LeaderContext
  readonly #host: QueueHost
  readonly #open = new Map<TopicName, LogQueue>()
  /** Keyed by partition. */
  readonly #leaders = new Map<TopicName, QueueLeader>()
  readonly #merges: Merges
  #announcedAt = 0

  constructor(logs: LeaderContext, queueHost: QueueHost, topicRegistry: TopicRegistry) {
    this.#logs = logs
    this.#host = queueHost
    this.catalog = new QueueLogs(logs, topicRegistry)
    this.#merges = new Merges(logs, this.catalog)
    for (const entry of logs.entries.all()) this.catalog.add(entry)
    this.#serveAll()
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
    return log && getOrAdd(this.#open, name, () => new LogQueue(this.#logs, this.#host, log))
  }

  opened(): Iterable<LogQueue> {
    return this.#open.values()
  }

  names(): TopicName[] {
    return [...this.catalog.byTopic.values()].map(({ name }) => name).filter((name) => this.has(name))
  }

  create(name: TopicName, kind: Pick<QueueLog, 'isFifo' | 'wasClassic'>): Promise<void> {
    return this.catalog.create(name, kind)
  }

  emit(name: TopicName, event: GroupEvent): void {
    this.#open.get(name)?.emit(event)
  }

  /** Returns undefined unless the partition belongs to a queue, and this peer leads it. */
  leaderOf(partition: Replica): QueueLeader | undefined {
    const { topic } = partition
    const [known, log] = [this.#leaders.get(topic), this.catalog.byTopic.get(topic)]
    if (known?.isCurrent) return known
    this.#end(topic)
    if (log === undefined || !partition.isLeading) return undefined
    if (this.catalog.find(log.name) === log)
      return getOrAdd(this.#leaders, topic, () => new QueueLeader(this.#logs, this.#host, partition, log))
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
    const message = `queue ${queue.name} needs a majority of its replicas. ${advice || 'No leader has answered: try again'}`
    return new GrapevineError('NoMajority', message, { log, partition: 0, missing })
  }

  /** A new leader reads the whole backlog, so a long queue keeps its leader unless that leader must go. */
  mayTransfer(topic: TopicName): boolean {
    const leader = this.#leaders.get(topic)
    return (
      leader === undefined ||
      (leader.isServing && leader.committedEnd - leader.partition.start < limits.queueMovableMax)
    )
  }

  /** Call this after each commit and each change of leader. */
  onChange(topic: TopicName): void {
    const partition = this.catalog.byTopic.has(topic) ? this.#logs.partition(topic) : undefined
    if (partition === undefined) this.#end(topic)
    else this.leaderOf(partition)?.onCommitted()
  }

  /** Call this when a log was created, or with undefined when it was deleted. */
  onLog(id: string, entry: LogEntry | undefined): void {
    const log = entry === undefined ? this.catalog.remove(id) : this.catalog.add(entry)
    if (log === undefined) return
    this.#closeOutdated(log.name)
    // An older log of the same queue takes the name.
    for (const { topic } of this.catalog.allOf(log.name).slice(1)) this.#end(topic)
    for (const { topic } of new Set([log, ...this.catalog.allOf(log.name)])) this.onChange(topic)
    if (this.catalog.find(log.name) !== log) return
    this.#host.onMoved(log.name)
    if (this.#host.subscribed().has(log.name)) this.#announceReader(log.name)
  }

  /** Call this when a topic was deleted. The leader deletes the log too, in case the deleting peer has failed. */
  onDeleted(name: TopicName, isOwn: boolean): void {
    this.#closeOutdated(name)
    for (const log of this.catalog.allOf(name))
      if (this.catalog.isDeleted(log) && (isOwn || this.#leaders.has(log.topic))) this.#deleteLog(log)
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    for (const leader of this.#leaders.values()) leader.tick()
    const now = this.#logs.steady.now()
    for (const queue of this.#open.values()) queue.loans.expire(now)
    if (this.catalog.byTopic.size === 0 || now - this.#announcedAt < limits.queueReaderMs / 20) return
    this.#announcedAt = now
    for (const name of this.#host.subscribed()) this.#announceReader(name)
  }

  #announceReader(name: TopicName): void {
    const onFailed = this.#logs.clock.tasks.reporting('announce a reader', operatingErrors)
    this.open(name)?.announceReader(false).catch(onFailed)
  }

  async drain(): Promise<void> {
    if (this.#open.size === 0) return
    const draining = Promise.all(Array.from(this.#open.values(), (queue) => queue.drain()))
    await waitAtMost(this.#logs.steady, limits.lastRecordMs, draining)
  }

  /** Resolves when the leaders have answered all sends and settlements of this peer. */
  async flushed(): Promise<void> {
    for (const { writer, settler } of this.#open.values()) await Promise.all([writer.idle(), settler.done()])
  }

  close(): void {
    for (const queue of this.#open.values()) queue.close(closedError())
  }

  #closeOutdated(topic: TopicName): void {
    const open = this.#open.get(topic)
    if (open === undefined || open.log === this.catalog.find(topic)) return
    this.#open.delete(topic)
    open.close(new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic }))
  }

  #deleteLog({ entry }: QueueLog): void {
    const logs = this.#logs
    if (!logs.entries.isDeleted(entry))
      logs.delete(entry).catch(logs.clock.tasks.reporting('delete the log of a queue', operatingErrors))
  }

  #end(topic: TopicName): void {
    this.#leaders.get(topic)?.close()
    this.#leaders.delete(topic)
  }

  #serveAll(): void {
    this.#serve(calls.takeCall, ({ dispatcher }, request, arrivedAt) => dispatcher.take(request, arrivedAt))
    this.#serve(calls.settleCall, async (leader, request) => ({
      ...(await leader.settle(request)),
      inFlight: leader.state.index.counts.lent,
    }))
    this.#serve(calls.countCall, (leader) => leader.count())
    this.#serve(calls.roomCall, async (leader, { bytes, count }) => ({
      hasRoom: leader.act(() => leader.sends.hasRoom(bytes, count)),
    }))
    this.#serve(calls.latestCall, async (leader, { offset }) => {
      const { index } = leader.state
      const note = leader.act(() => (index.standingOf(offset) === 'dying' ? undefined : index.noteOf(offset)))
      return note?.attempt
        ? { latest: { attempt: note.attempt, token: note.token, isOver: note.state !== 'lent' } }
        : {}
    })
    this.#serve(calls.browseCall, async (leader, { from, max }) => {
      const { index } = leader.state
      const offsets = leader.act(() => index.offsets(from).filter((offset) => index.standingOf(offset) !== 'dying'))
      return { end: leader.committedEnd, ...(await leader.reader.pack(offsets.take(max))).messages }
    })
    this.#serve(calls.messageCall, async ({ reader }, { offset }) => (await reader.pack([offset])).messages)
    this.#serve(calls.purgeCall, async (leader, request) =>
      leader.isServing ? { removed: await leader.purge(request) } : undefined,
    )
    this.#serve(calls.readCall, async ({ mirror }, { awaitsCopies }) => ({ end: await mirror.onReader(awaitsCopies) }))
  }

  #serve<R, A extends object>(
    call: LeaderCall<R, A>,
    handler: (leader: QueueLeader, request: R, arrivedAt: number) => Promise<A | undefined>,
  ): void {
    const logs = this.#logs
    logs.calls.serve(call, async (partition, request) => {
      const [leader, arrivedAt] = [this.leaderOf(partition), logs.steady.now()]
      await leader?.loaded
      if (!logs.authority.holds(partition)) await new Promise<void>((resolve) => partition.confirm(resolve))
      return leader?.isCurrent ? handler(leader, request, arrivedAt).catch(expecting(...sharingErrors)) : undefined
    })
  }
}
