/**
 * Keeps reads from answering out of a copy that is known to be behind: behind this peer's own appends, or not yet
 * compared with the leader since it was opened. See docs/architecture/logs.md, "Reading".
 */
import { closedError, GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { LogReadOptions, TopicName } from '../types.ts'
import type { LogPart } from './log-part.ts'
import { isMajority } from './majority.ts'
import type { Partition } from './partition.ts'
import { peerOf } from './replica-id.ts'
import type { PartitionView } from './views.ts'
import type { Waits } from './waits.ts'

export interface ReadsOptions {
  readonly clock: Clock
  readonly waits: Waits
  partition(topic: TopicName): Partition | undefined
  /** The name of the log. Undefined if it was deleted. */
  nameOf(topic: TopicName): string | undefined
  /** Resolves when this peer has a friend, or counts as alone. */
  joined(): Promise<void>
  ownView(partition: Partition): PartitionView
  /** Undefined if no other replica answers. */
  askOthers(topic: TopicName): Promise<PartitionView | undefined>
  onChange(topic: TopicName, act: () => void): () => void
}

export class Reads {
  readonly #options: ReadsOptions
  /** The offset before which records are known to be committed. A later recovery of the partition voids that. */
  readonly #known = new Map<TopicName, { end: number; recoveredIn: number }>()
  /** Copies for which the end of the log has been asked for. */
  readonly #compared = new WeakSet<Partition>()

  constructor(options: ReadsOptions) {
    this.#options = options
  }

  /** A leader has told this peer that the records before `end` are committed. */
  onCommitted(topic: TopicName, end: number): void {
    const recoveredIn = this.#options.partition(topic)?.recoveredIn ?? 0
    const known = this.#known.get(topic)
    if (known?.recoveredIn === recoveredIn) known.end = Math.max(known.end, end)
    else this.#known.set(topic, { end, recoveredIn })
  }

  forget(topic: TopicName): void {
    this.#known.delete(topic)
  }

  /** Resolves when the copy has every record that this peer knows of. Rejects with `ReadTimeout`. */
  async catchUp(partition: Partition, timeoutMs: number): Promise<void> {
    await this.#compare(partition, timeoutMs)
    const has = () => partition.stored.chain.committedEnd
    // A large log may take longer to fetch, so only a time without progress counts.
    for (let before = has(); has() < this.#endOf(partition); before = has()) {
      await this.#nextChange(partition, () => has() !== before || has() >= this.#endOf(partition), timeoutMs)
      if (has() === before && has() < this.#endOf(partition)) throw this.failure(partition)
    }
  }

  /** The offset at which a reader begins. Rejects with `ReadTimeout`. */
  async startOf(partition: Partition, from: LogReadOptions['from']): Promise<number> {
    if (from === 'earliest') return partition.start
    if (typeof from === 'number') return from
    if (!(from instanceof Date)) {
      await this.#compare(partition, limits.confirmTimeoutMs)
      return this.#endOf(partition)
    }
    await this.catchUp(partition, limits.confirmTimeoutMs)
    let [low, high] = [partition.start, partition.stored.chain.committedEnd]
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (timeIn(await partition.read(middle), middle) < from.getTime()) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The error for a read that did not get its records. */
  failure(partition: Partition): GrapevineError {
    const { waits, nameOf, ownView } = this.#options
    if (waits.isClosed) return closedError()
    const log = nameOf(partition.topic)
    if (log === undefined) return new GrapevineError('NoLog', 'the log was deleted', { log: partition.topic })
    const waitingFor = ownView(partition).missing.map(peerOf)
    const who = waitingFor.length > 0 ? `${waitingFor.join(', ')} cannot be reached` : 'its voters did not send them'
    const message = `the newest records of log ${log} are not on this peer: ${who}. Try again`
    return new GrapevineError('ReadTimeout', message, { topic: log, waitingFor })
  }

  #endOf(partition: Partition): number {
    const known = this.#known.get(partition.topic)
    const end = known?.recoveredIn === partition.recoveredIn ? known.end : 0
    return Math.max(end, partition.stored.chain.committedEnd)
  }

  /** Learns the end of the log, once for each copy. */
  async #compare(partition: Partition, timeoutMs: number): Promise<void> {
    const { waits, joined, ownView, askOthers, nameOf } = this.#options
    const { topic } = partition
    if (this.#compared.has(partition)) return
    let told: PartitionView | undefined
    let [isOver, hasAsked] = [false, false]
    const ask = async () => {
      await joined()
      while (!isOver && !waits.isClosed) {
        told = await askOthers(topic)
        // Replicas that have just started take some time to find each other.
        if (!isFinal(told)) await waits.until(() => isOver, told === undefined || hasAsked ? lookMs : limits.logKnownMs)
        if (isFinal(told)) return
        hasAsked = true
      }
    }
    const end = () => {
      if (partition.isOpenCommitted) return 0
      if (isFinal(told)) return told?.end
      // Without most voters nothing is committed, and the best copy that can be reached is all there is.
      const view = told?.voters.length ? told : ownView(partition)
      const isStopped = view.voters.length > 0 && !isMajority(view.voters, (voter) => !view.missing.includes(voter))
      return hasAsked && isStopped ? view.end : undefined
    }
    if (end() === undefined) ask().catch(() => undefined)
    await waits.until(() => end() !== undefined || nameOf(topic) === undefined, timeoutMs)
    isOver = true
    const known = end()
    if (known === undefined) throw this.failure(partition)
    this.onCommitted(topic, known)
    this.#compared.add(partition)
  }

  async #nextChange({ topic }: Partition, isDone: () => boolean, timeoutMs: number): Promise<void> {
    const { clock, waits, onChange, partition } = this.#options
    const isEnded = () => waits.isClosed || partition(topic) === undefined
    if (isEnded()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(timeoutMs, resolve)
    const off = onChange(topic, () => (isDone() || isEnded()) && resolve())
    await promise
    timer.cancel()
    off()
  }
}

const lookMs = 100

/** Whether a leader has told the view, and knows what its predecessors have committed. */
function isFinal(view: PartitionView | undefined): boolean {
  return view?.leader !== undefined && !view.isOpening
}

/** When the first record from this offset on was appended. */
function timeIn(part: LogPart | undefined, offset: number): number {
  return part === undefined ? 0 : part.timeOf(Math.min(part.indexFrom(offset), part.count - 1))
}
