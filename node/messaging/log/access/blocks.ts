/**
 * Appends and reads blocks on any peer, whether or not that peer has a replica of the partition. A block is a
 * producer's batch of records (see `wire/block.ts`). See docs/internals/logs.md.
 */

import { limits } from '../../../base/limits.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { partitionOf } from '../catalog/entries.ts'
import { isMajority } from '../consensus/majority.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import type { LeaderCall } from '../contract.ts'
import type { Partition } from '../replica/partition.ts'
import type { Ticket } from '../replica/turn-order.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { ProducerState } from '../state/producers.ts'
import type { Turn } from '../transport/message.ts'
import type { Appender } from './appender.ts'
import { BlockPrefetch } from './block-prefetch.ts'
import {
  type BlockQuery,
  type BlockRange,
  type Bounds,
  boundsOf,
  findByTime,
  pastHidden,
  readBlocks,
  type TimedOffset,
} from './block-reads.ts'
import type { Issued, Turns } from './turns.ts'

type Awaited = Pick<BlockQuery, 'offset' | 'isStableOnly'> & { readonly ms: number }

/** The connection through which a block has come, and the producer whose connections the leader orders. */
export interface BlockOrigin {
  readonly turns: Turns
  readonly subject: string
}

/** Also issues tickets. */
const boundsCall: LeaderCall<
  { isConfirmed: boolean; wantsTicket?: boolean },
  Bounds & { ticket?: Ticket | undefined }
> = {
  name: 'bounds',
}
const readCall: LeaderCall<BlockQuery, BlockRange> = { name: 'read' }
const waitCall: LeaderCall<Awaited, object> = { name: 'wait' }
const findCall: LeaderCall<{ time: number | 'latest' }, Bounds & { found: TimedOffset | null }> = { name: 'find' }
const pastHiddenCall: LeaderCall<{ offset: number }, { offset: number }> = { name: 'past-hidden' }
const removeCall: LeaderCall<{ offset: number | 'end' }, Bounds> = { name: 'remove' }
const producersCall: LeaderCall<object, { producers: readonly ProducerState[] }> = { name: 'producers' }

/** Methods that ask the leader reject with `NoMajority` if no leader responds within `timeoutMs`. */
export class Blocks {
  readonly #logs: ReplicatedLogs
  readonly #prefetch: BlockPrefetch
  readonly #appenders = new Map<TopicName, Appender>()

  constructor(logs: ReplicatedLogs) {
    this.#logs = logs
    this.#prefetch = new BlockPrefetch(logs.clock)
    const { calls } = logs
    calls.serve(boundsCall, async (partition, { isConfirmed, wantsTicket }) => {
      const isSteady = (voter: ReplicaId) => voter === logs.me || logs.remotes?.isSteady(peerOf(voter)) === true
      await this.#asLeader(partition, isConfirmed || !isMajority(partition.voters, isSteady))
      return { ...boundsOf(partition), ...(wantsTicket && { ticket: partition.issueTicket() }) }
    })
    calls.serve(readCall, async (partition, query) => {
      await this.#asLeader(partition)
      return this.#readFrom(partition, query)
    })
    calls.serve(waitCall, async (partition, awaited) => {
      await new Promise<void>((resolve) => this.#watchReplica(partition, awaited, resolve))
      return {}
    })
    calls.serve(findCall, async (partition, { time }) => {
      await this.#asLeader(partition)
      const found = await findByTime(partition, time)
      return found === undefined ? undefined : { ...boundsOf(partition), found }
    })
    calls.serve(pastHiddenCall, async (partition, { offset }) => ({ offset: await pastHidden(partition, offset) }))
    calls.serve(removeCall, async (partition, { offset }) => {
      await this.#asLeader(partition)
      const { end } = boundsOf(partition)
      if (offset === 'end' || offset <= end) partition.removeBefore(offset === 'end' ? end : offset)
      await this.#asLeader(partition, true)
      return boundsOf(partition)
    })
    calls.serve(producersCall, (partition) => ({
      producers: partition.stored.producers.base.states.slice(-limits.logRegistersMax),
    }))
  }

  /**
   * Appends a block atomically, and resolves with its first offset. Blocks are appended in the order of the calls.
   * Rejects with `BlockRefused`, `TurnRefused`, or with the errors of `Log.append`.
   */
  async append(topic: TopicName, block: Uint8Array, timeoutMs: number, origin?: BlockOrigin): Promise<number> {
    if (origin === undefined) return this.#append(topic, block, timeoutMs)
    return origin.turns.run(topic, {
      issue: () => this.issue(topic, Math.min(timeoutMs, limits.coordinatorCallMs)),
      send: async (ticket) => this.#append(topic, block, timeoutMs, { ticket, subject: origin.subject }),
    })
  }

  /** Asks the leader for a ticket. */
  async issue(topic: TopicName, timeoutMs: number): Promise<Issued> {
    const asked = { isConfirmed: false, wantsTicket: true }
    const { ticket = { term: 0, count: 0 }, end } = await this.#logs.calls.ask(topic, boundsCall, asked, timeoutMs)
    return { ticket, isEmpty: end === 0 }
  }

  #append(topic: TopicName, block: Uint8Array, timeoutMs: number, turn?: Turn): Promise<number> {
    let appender = this.#appenders.get(topic)
    if (appender === undefined) {
      const name = this.#logs.entries.ofTopic(topic)?.name ?? topic
      appender = this.#logs.appender(name, partitionOf(topic), topic, { hasBlocks: true })
      this.#appenders.set(topic, appender)
    }
    return appender.append({ value: block }, undefined, timeoutMs, turn)
  }

  /** Returns the leader's bounds. With `isConfirmed`, a majority confirms that no other replica has taken over. */
  bounds(topic: TopicName, timeoutMs: number, isConfirmed = false): Promise<Bounds> {
    return this.#logs.calls.ask(topic, boundsCall, { isConfirmed }, timeoutMs)
  }

  /**
   * Reads committed blocks. They come from this peer's replica if it has the log up to `query.offset` and up to
   * `endMin`, and otherwise from the leader. A replica's bounds can be slightly out of date.
   */
  async read(
    topic: TopicName,
    query: BlockQuery,
    { endMin, timeoutMs }: { endMin: number; timeoutMs: number },
  ): Promise<BlockRange> {
    const replica = this.#replicaOf(topic, Math.max(query.offset, endMin))
    if (replica !== undefined) {
      const range = await this.#readFrom(replica, query)
      const isReadable = query.offset >= range.start && query.offset < (query.isStableOnly ? range.stable : range.end)
      // If readable records are missing, they are damaged on this replica.
      if (range.data.length > 0 || !isReadable || query.bytesMax <= 0) return range
    }
    return this.#logs.calls.ask(topic, readCall, query, timeoutMs)
  }

  /**
   * Calls `act` once, when there may be records from `offset` on or when `ms` have passed. Returns a function that
   * stops watching.
   */
  watch(topic: TopicName, awaited: Awaited, act: () => void): () => void {
    const replica = this.#replicaOf(topic, 0)
    if (replica !== undefined) return this.#watchReplica(replica, awaited, act)
    this.#logs.calls.ask(topic, waitCall, awaited, awaited.ms).then(act, act)
    return () => undefined
  }

  /** Finds the first record at or after a time. With `latest`, finds the record that has the latest time. */
  findByTime(
    topic: TopicName,
    time: number | 'latest',
    timeoutMs: number,
  ): Promise<Bounds & { found: TimedOffset | null }> {
    return this.#logs.calls.ask(topic, findCall, { time }, timeoutMs)
  }

  /**
   * Counts the offsets from `from` up to `end`, without the markers and aborted records at the start. If no replica can
   * be read, counts those too.
   */
  async lagBetween(topic: TopicName, from: number, end: number): Promise<number> {
    if (from >= end) return 0
    const first = await this.#pastHidden(topic, from, end).catch(expecting(...operatingErrors, 'WireError'))
    return Math.max(0, end - (first ?? from))
  }

  async #pastHidden(topic: TopicName, offset: number, end: number): Promise<number> {
    const replica = this.#logs.partition(topic)
    if (replica !== undefined && replica.committedEnd >= end) return pastHidden(replica, offset)
    if (this.#logs.leaderOf(topic) === undefined) return offset
    return (await this.#logs.calls.ask(topic, pastHiddenCall, { offset }, limits.logKnownMs)).offset
  }

  /** Removes the records before an offset. Removes nothing if the offset is beyond the end of the partition. */
  removeBefore(topic: TopicName, offset: number | 'end', timeoutMs: number): Promise<Bounds> {
    return this.#logs.calls.ask(topic, removeCall, { offset }, timeoutMs)
  }

  async producers(topic: TopicName, timeoutMs: number): Promise<readonly ProducerState[]> {
    return (await this.#logs.calls.ask(topic, producersCall, {}, timeoutMs)).producers
  }

  /** Call this when a log is deleted. */
  forget(isOfLog: (topic: TopicName) => boolean): void {
    for (const topic of this.#appenders.keys()) if (isOfLog(topic)) this.#appenders.delete(topic)
  }

  /** Returns this peer's replica if it follows a leader and has committed the log up to `end`. */
  #replicaOf(topic: TopicName, end: number): Partition | undefined {
    const replica = this.#logs.partition(topic)
    if (replica?.leader === undefined) return undefined
    return replica.stored.chain.committedEnd >= Math.max(end, this.#logs.reads.endOf(replica)) ? replica : undefined
  }

  #readFrom(partition: Partition, query: BlockQuery): Promise<BlockRange> {
    const entry = this.#logs.entries.ofTopic(partition.topic)
    const bytesMax = Math.min(query.bytesMax, limits.logFetchBytesMax)
    return readBlocks(
      partition,
      { ...query, bytesMax },
      (entry && this.#logs.backlogs.settingsOf(entry).compact) || undefined,
      (offset) => this.#prefetch.begin(partition, offset, bytesMax),
    )
  }

  #watchReplica(replica: Partition, { offset, isStableOnly, ms }: Awaited, act: () => void): () => void {
    const stop = () => {
      timer.cancel()
      unwatch()
    }
    const end = () => {
      stop()
      act()
    }
    const look = () => {
      const { stableEnd, chain } = replica.stored
      const isGone = this.#logs.isClosed || this.#logs.partition(replica.topic) !== replica
      if (isGone || (isStableOnly ? stableEnd : chain.committedEnd) > offset) end()
    }
    const timer = this.#logs.clock.after(Math.min(ms, limits.logWaitMsMax), end)
    const unwatch = this.#logs.onChange(replica.topic, look)
    look()
    return stop
  }

  /** Resolves when the leader knows the commit position. Never resolves if the leader steps down first. */
  async #asLeader(partition: Partition, isConfirmed = false): Promise<void> {
    if (isConfirmed || !partition.isOpeningCommitted || !this.#logs.hearsMajority(partition))
      await new Promise<void>((resolve) => partition.confirm(resolve))
  }
}
