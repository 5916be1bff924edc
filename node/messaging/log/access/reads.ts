/**
 * Prevents stale reads. A read waits in two cases:
 * - This peer has appended records through the leader, but the local replica has not received them yet.
 * - The local replica has just been opened, and has not yet learned from the leader where the log ends.
 *
 * See docs/internals/logs.md, "Reading".
 */

import { waitAtMost } from '../../../base/async.ts'
import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { LogReadOptions, TopicName } from '../../../base/types.ts'
import { isMajority } from '../consensus/majority.ts'
import { peerOf } from '../consensus/replica-id.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { LogPart } from '../state/log-part.ts'
import type { PartitionView } from '../transport/views.ts'
import { findByTime } from './block-reads.ts'

export class Reads {
  readonly #logs: ReplicatedLogs
  /**
   * For each partition, all records before the offset `end` are known to be committed. A forced recovery changes the
   * partition's `recoveryEpoch`, which invalidates `end`.
   */
  readonly #known = new Map<TopicName, { end: number; recoveryEpoch: number }>()
  /** The replicas that have already learned where the log ends. Each replica asks only once after it is opened. */
  readonly #compared = new WeakSet<Partition>()

  constructor(logs: ReplicatedLogs) {
    this.#logs = logs
  }

  /** Call this when a leader has reported that all records before `end` are committed. */
  onCommitted(topic: TopicName, end: number): void {
    const recoveryEpoch = this.#logs.partition(topic)?.recoveryEpoch ?? 0
    const known = this.#known.get(topic)
    if (known?.recoveryEpoch === recoveryEpoch) known.end = Math.max(known.end, end)
    else this.#known.set(topic, { end, recoveryEpoch })
  }

  forget(topic: TopicName): void {
    this.#known.delete(topic)
  }

  /**
   * Resolves when the local replica has every record that this peer knows to be committed. Rejects with `ReadTimeout`.
   */
  async catchUp(partition: Partition, timeoutMs: number): Promise<void> {
    await this.#compare(partition, timeoutMs)
    const has = () => partition.stored.chain.committedEnd
    // A large log can take long to fetch, so the timeout restarts whenever the replica makes progress.
    for (let before = has(); has() < this.endOf(partition); before = has()) {
      await this.#nextChange(partition, () => has() !== before || has() >= this.endOf(partition), timeoutMs)
      if (has() === before && has() < this.endOf(partition)) throw this.failure(partition)
    }
  }

  /** Converts a reader's `from` option to an offset. Rejects with `ReadTimeout`. */
  async startOf(partition: Partition, from: LogReadOptions['from']): Promise<number> {
    if (from === 'earliest') return partition.start
    if (typeof from === 'number') return from
    if (!(from instanceof Date)) {
      await this.#compare(partition, limits.confirmTimeoutMs)
      return this.endOf(partition)
    }
    await this.catchUp(partition, limits.confirmTimeoutMs)
    if (partition.stored.hasBlocks) {
      const found = await findByTime(partition, from.getTime())
      if (found === undefined) throw this.failure(partition)
      return found?.offset ?? partition.stored.chain.committedEnd
    }
    // Without blocks, all times come from leaders and never decrease.
    let [low, high] = [partition.start, partition.stored.chain.committedEnd]
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (timeIn(await partition.read(middle), middle) < from.getTime()) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Creates the error for a read whose records did not arrive. */
  failure(partition: Partition): GrapevineError {
    const { waits, entries, leaders } = this.#logs
    if (waits.isClosed) return closedError()
    const log = entries.ofTopic(partition.topic)?.name
    if (log === undefined) return new GrapevineError('NoLog', 'the log was deleted', { log: partition.topic })
    const waitingFor = leaders.viewOf(partition).missing.map(peerOf)
    const who =
      waitingFor.length > 0 ? `${waitingFor.join(', ')} cannot be reached` : 'the voters did not send them in time'
    const message = `the newest records of log ${log} have not reached this peer: ${who}. Try again`
    return new GrapevineError('ReadTimeout', message, { topic: log, waitingFor })
  }

  /** Returns the offset before which this peer knows all records to be committed, even if its replica lacks some. */
  endOf(partition: Partition): number {
    const known = this.#known.get(partition.topic)
    const end = known?.recoveryEpoch === partition.recoveryEpoch ? known.end : 0
    return Math.max(end, partition.stored.chain.committedEnd)
  }

  /** Asks the leader for the end of the log. This happens once after a replica is opened. */
  async #compare(partition: Partition, timeoutMs: number): Promise<void> {
    const { waits, topics, leaders, entries } = this.#logs
    const { topic } = partition
    if (this.#compared.has(partition)) return
    let told: PartitionView | undefined
    let [isOver, hasAsked] = [false, false]
    const ask = async () => {
      await topics.joined()
      while (!isOver && !waits.isClosed) {
        told = await leaders.fetch(topic)
        // Wait before asking again, because replicas that have just started need time to find each other.
        if (!isFinal(told)) await waits.until(() => isOver, told === undefined || hasAsked ? lookMs : limits.logKnownMs)
        if (isFinal(told)) return
        hasAsked = true
      }
    }
    const end = () => {
      if (partition.isOpeningCommitted) return 0
      if (isFinal(told)) return told?.end
      // If a majority of the voters is unreachable, no more records can be committed. So use the end offset of the most
      // up-to-date replica that we can reach.
      const view = told?.voters.length ? told : leaders.viewOf(partition)
      const isStopped = view.voters.length > 0 && !isMajority(view.voters, (voter) => !view.missing.includes(voter))
      return hasAsked && isStopped ? view.end : undefined
    }
    if (end() === undefined) ask().catch(this.#logs.clock.tasks.reporting('ask for the end of a log', operatingErrors))
    await waits.until(() => end() !== undefined || entries.ofTopic(topic) === undefined, timeoutMs)
    isOver = true
    const known = end()
    if (known === undefined) throw this.failure(partition)
    this.onCommitted(topic, known)
    this.#compared.add(partition)
  }

  async #nextChange({ topic }: Partition, isDone: () => boolean, timeoutMs: number): Promise<void> {
    const { clock, waits } = this.#logs
    const isEnded = () => waits.isClosed || this.#logs.partition(topic) === undefined
    if (isEnded()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const off = this.#logs.onChange(topic, () => (isDone() || isEnded()) && resolve())
    await waitAtMost(clock, timeoutMs, promise)
    off()
  }
}

const lookMs = 100

/**
 * Whether the view comes from a leader that knows the commit position. A leader knows it once its first batch is
 * committed.
 */
function isFinal(view: PartitionView | undefined): boolean {
  return view?.leader !== undefined && !view.isOpening
}

/** Returns the append time of the first record at or after `offset`. */
function timeIn(part: LogPart | undefined, offset: number): number {
  return part === undefined || part.count === 0 ? 0 : part.timeOf(Math.min(part.indexFrom(offset), part.count - 1))
}
