/**
 * Sends one application's records to the leader of one partition. Each record gets a sequence number. Until a response
 * arrives, the record is resent to every new leader. Leaders deduplicate by sequence number, so a resent record is not
 * appended twice. See docs/internals/logs.md, "Appending".
 */

import { Wakeup } from '../../../base/async.ts'
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import { type RecordInput, recordSize } from '../../../base/wire/body.ts'
import { stretchedMs } from '../../../network/host/round-trips.ts'
import type { Append } from '../contract.ts'
import type { BlockRefusal } from '../state/producers.ts'
import type { AppendOutcome, Closure, Turn } from '../transport/message.ts'
import { TurnRefused } from './turns.ts'

/** The leader has refused a block, and has not appended it. */
export class BlockRefused extends Error {
  readonly refusal: BlockRefusal

  constructor(refusal: BlockRefusal) {
    super(`the leader refused a batch: ${refusal}`)
    this.refusal = refusal
  }
}

export interface AppenderOptions {
  readonly log: string
  readonly partition: number
  /** The publisher's random id, 16 hex digits. */
  readonly publisher: string
  readonly clock: Pick<Clock, 'now'>
  /** A queue's records wait for a leader until their timeout. Other records fail when a failover takes too long. */
  readonly isQueue?: boolean
  /** Blocks come from many producers, which only their tickets tell apart. */
  readonly hasBlocks?: boolean
  /** Sends records to the leader. Returns false if no leader is reachable or the leader's write queue is full. */
  send(append: Append): boolean
  /** Whether records are still being transmitted to the leader. */
  isSending(): boolean
  /** Returns the longest measured round trip to the partition's voters. */
  roundTripMs(): number
  noMajority(): Error
  /** Says what to do about missing members, if any. */
  advice?(): string
  /** Called when the leader's response shows that all records before offset `end` are committed. */
  onCommitted(end: number): void
}

type Expect = number | null | undefined

/** Gets the result of one record. It is called during the appender's own work, so it must not call the appender. */
export interface Outcome {
  resolve(offset: number): void
  reject(error: unknown): void
}

type Terms = Pick<Pending, 'last' | 'timeoutMs'> & Partial<Pick<Pending, 'expect' | 'isForced' | 'turn'>>

interface Pending {
  readonly record: Omit<RecordInput, 'time'>
  readonly expect: Expect
  /**
   * The sequence number of the last record in this record's atomic group. For a record that is appended alone, this is
   * the record's own sequence number.
   */
  readonly last: number
  readonly isForced: boolean
  readonly turn: Turn | undefined
  readonly endsAt: number
  readonly timeoutMs: number
  /** How often the record was sent. After the first time, a leader may have appended it. */
  sends: number
  readonly outcome: Outcome
}

/** The maximum number of records in one request to the leader. The value is an estimate. */
const partMax = 5_000

export class Appender {
  readonly #options: AppenderOptions
  /** The records that await a response. The map is keyed by sequence number, and is in ascending order. */
  readonly #pending = new Map<number, Pending>()
  #next = 1
  /** The first sequence number that has not been sent to the current leader. */
  #unsent = 1
  #isFlushing = false
  #answeredAt = 0
  #leaderlessSince: number | undefined
  /**
   * Until then, a gap can come from a block that we have failed and that may still be stored. Told `out-of-order`, a
   * Kafka producer would send that block again with a new epoch, and so duplicate it.
   */
  #gapsUntil = Number.NEGATIVE_INFINITY
  /** The same holds for the blocks below this number, which were pending behind such a block. */
  #gapsBefore = 0
  readonly #room = new Wakeup()
  #failure: { error: unknown } | undefined

  constructor(options: AppenderOptions) {
    this.#options = options
  }

  get pending(): number {
    return this.#pending.size
  }

  /** Whether records are pending, and all of them were sent to the current leader. */
  get hasSentAll(): boolean {
    return this.#pending.size > 0 && this.#unsent >= this.#next
  }

  /** Whether the leader has been silent for so long that it may have handed over with our records in its queue. */
  get isOverdue(): boolean {
    const silentMs = this.#options.clock.now() - this.#answeredAt
    return (
      this.hasSentAll && silentMs > stretchedMs(2 * limits.logTickMs, limits.logVoteTrips, this.#options.roundTripMs())
    )
  }

  /** Appends one record and resolves with its offset. Throws `RecordTooLarge` or `QueueFull`. */
  append(record: Omit<RecordInput, 'time'>, expect: Expect, timeoutMs: number, turn?: Turn): Promise<number> {
    recordSize(record)
    if (this.#pending.size >= limits.logPendingMax) {
      const message = `${limits.logPendingMax} appends to partition ${this.#options.partition} of log ${this.#options.log} are already pending. Await earlier appends, or use appendMany, which applies back-pressure`
      throw new GrapevineError('QueueFull', message, { limitBytes: limits.publishQueueBytesMax })
    }
    return this.#enqueue(record, { expect, last: this.#next, timeoutMs, turn })
  }

  /**
   * Appends the records atomically. The records must fit into one batch. If too many earlier records are still pending,
   * this method first waits for room.
   */
  async appendAll(
    records: readonly (Omit<RecordInput, 'time'> & { expect?: Expect })[],
    timeoutMs: number,
  ): Promise<void> {
    while (this.#pending.size + records.length > limits.logPendingMax && this.#pending.size > 0) {
      await this.#room.next()
    }
    const last = this.#next + records.length - 1
    await Promise.all(records.map((record) => this.#enqueue(record, { expect: record.expect, last, timeoutMs })))
  }

  /** Appends messages of a queue atomically, and resolves with the first offset. The caller enforces the limits. */
  send(records: readonly RecordInput[], timeoutMs: number, isForced: boolean): Promise<number> {
    const last = this.#next + records.length - 1
    const all = records.map((record) => this.#enqueue(record, { last, timeoutMs, isForced }))
    return Promise.all(all).then(([first]) => first as number)
  }

  /** Like `send` for one message, without the cost of a promise. */
  sendOne(record: RecordInput, timeoutMs: number, isForced: boolean, outcome: Outcome): void {
    this.#add(record, { last: this.#next, timeoutMs, isForced }, outcome)
  }

  #enqueue(record: Omit<RecordInput, 'time'>, terms: Terms): Promise<number> {
    const outcome = Promise.withResolvers<number>()
    this.#add(record, terms, outcome)
    return outcome.promise
  }

  #add(record: Omit<RecordInput, 'time'>, terms: Terms, outcome: Outcome): void {
    if (this.#failure !== undefined) {
      outcome.reject(this.#failure.error)
      return
    }
    const { expect, last, timeoutMs, isForced = false, turn } = terms
    const now = this.#options.clock.now()
    if (this.#pending.size === 0) this.#answeredAt = now
    // Records that must be appended atomically share one deadline.
    const before = this.#pending.get(this.#next - 1)
    const endsAt = before?.last === last ? before.endsAt : now + timeoutMs
    this.#pending.set(this.#next++, { record, expect, last, isForced, turn, endsAt, timeoutMs, sends: 0, outcome })
    this.#flushSoon()
  }

  onOutcomes(outcomes: readonly AppendOutcome[]): void {
    // Responses to later records do not postpone the resend, because the oldest record may have been lost.
    const oldest = this.#pending.keys().next().value ?? this.#next
    if (outcomes.some(({ number }) => number <= oldest)) this.#answeredAt = this.#options.clock.now()
    let last = -1
    for (const outcome of outcomes) {
      if ('offset' in outcome || 'conflict' in outcome)
        last = Math.max(last, 'offset' in outcome ? outcome.offset : (outcome.conflict ?? -1))
      const pending = this.#pending.get(outcome.number)
      if (pending === undefined) continue
      const isOutOfOrder = 'refusal' in outcome && outcome.refusal === 'out-of-order'
      if (isOutOfOrder && this.#pending.keys().next().value !== outcome.number) {
        // The leader may have missed an earlier block, so send all blocks again.
        this.onLeader()
        continue
      }
      this.#pending.delete(outcome.number)
      // The leader may still accept a later copy of the block, so the outcome is unknown.
      if (isOutOfOrder && pending.sends > 1) this.#gapsBefore = this.#next
      if ('offset' in outcome) pending.outcome.resolve(outcome.offset)
      else if (isOutOfOrder && (outcome.number < this.#gapsBefore || this.#options.clock.now() < this.#gapsUntil))
        pending.outcome.reject(this.#timeout(pending, 'lacks an earlier batch'))
      else if ('refusal' in outcome) pending.outcome.reject(errorOf(outcome.refusal))
      else if ('closure' in outcome) pending.outcome.reject(this.#closed(pending, outcome.closure))
      else pending.outcome.reject(this.#conflict(pending, outcome.conflict))
    }
    this.#options.onCommitted(last + 1)
    this.#room.wake()
  }

  /** Resends all pending records. Call it when the leader changes or the link to the leader is re-established. */
  onLeader(): void {
    this.#unsent = 1
    this.#flushSoon()
  }

  /**
   * Retries sending if the last attempt failed. Call this after each commit. Sending fails while the leader's write
   * queue is full, and a commit frees space in that queue.
   */
  onCommit(): void {
    if (this.#leaderlessSince !== undefined) this.#flushSoon()
  }

  /** Rejects the appends that have timed out, and retries the other appends. Call this every `limits.logTickMs`. */
  tick(): void {
    if (this.#pending.size === 0) return
    const [now, before] = [this.#options.clock.now(), this.#pending.size]
    this.#failOverdue(now)
    if (!this.#options.isQueue && this.#isLeaderless(now)) {
      for (const [number, pending] of this.#pending) {
        if (pending.sends > 0) continue
        this.#pending.delete(number)
        pending.outcome.reject(this.#options.noMajority())
      }
    }
    if (this.#pending.size < before) this.#gapsUntil = now + limits.confirmTimeoutMs
    this.#room.wake()
    if (this.#options.isSending()) this.#answeredAt = now
    // Resend everything after a long silence, because a message may have been lost when a link closed.
    const silentMs = now - this.#answeredAt
    if (silentMs > this.#leaseMs() && silentMs > this.#transferMs()) {
      this.#answeredAt = now
      this.#unsent = 1
    }
    this.#flush()
  }

  /** Rejects all pending and future appends with `error`. */
  close(error: unknown): void {
    this.#failure = { error }
    this.#room.wake()
    for (const { outcome } of this.#pending.values()) outcome.reject(error)
    this.#pending.clear()
  }

  /** A sender's later records fail with its overdue record, because they must not be stored in that record's place. */
  #failOverdue(now: number): void {
    const stopped = new Set<unknown>()
    for (const [number, pending] of this.#pending) {
      // Records with another timeout are from another sender, or from a sender that accepts their separate outcomes.
      const sender = this.#options.hasBlocks ? (pending.turn?.ticket ?? pending) : pending.timeoutMs
      const isOverdue = now >= pending.endsAt
      if (!isOverdue && !stopped.has(sender)) continue
      stopped.add(sender)
      this.#pending.delete(number)
      const reason = isOverdue ? undefined : 'did not commit an earlier record in time'
      pending.outcome.reject(pending.sends > 0 ? this.#timeout(pending, reason) : this.#options.noMajority())
    }
  }

  #flushSoon(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    // Defer the flush, so that consecutive synchronous `append` calls share one request to the leader.
    queueMicrotask(() => {
      this.#isFlushing = false
      this.#flush()
    })
  }

  #flush(): void {
    while (this.#unsent < this.#next && this.#pending.size > 0) {
      const part = this.#nextPart()
      if (part.length === 0) {
        this.#unsent = this.#next
        return
      }
      const floor = this.#pending.keys().next().value as number
      if (!this.#options.send({ publisher: this.#options.publisher, floor, items: part })) {
        this.#leaderlessSince ??= this.#options.clock.now()
        return
      }
      this.#leaderlessSince = undefined
      for (const { number } of part) {
        const pending = this.#pending.get(number)
        if (pending !== undefined) pending.sends++
      }
      this.#unsent = (part.at(-1)?.number ?? 0) + 1
    }
  }

  /** Returns as many unsent records as fit into one request to the leader. An atomic group is never split. */
  #nextPart(): Append['items'] {
    const items: Append['items'][number][] = []
    let bytes = 0
    const first = Math.max(this.#unsent, this.#pending.keys().next().value ?? this.#next)
    for (let number = first, last = 0; number < this.#next; number++) {
      const pending = this.#pending.get(number)
      if (pending === undefined) continue
      const { record, expect, isForced, turn } = pending
      bytes += recordSize(record)
      const together = number > last ? pending.last - number + 1 : 0
      const isFull = bytes > limits.batchBytesMax || items.length >= partMax
      // An atomic group of several records always starts a new request. The group must not be split, and we do not know
      // yet whether it would fit into the current request.
      if (items.length > 0 && (together > 1 || (together === 1 && isFull))) break
      last = pending.last
      items.push({
        number,
        record,
        ...(expect !== undefined && { expect }),
        ...(together > 1 && { together }),
        ...(isForced && { isForced }),
        ...(turn && { turn }),
      })
    }
    return items
  }

  /** Whether no leader has been reachable for longer than a normal failover takes. */
  #isLeaderless(now: number): boolean {
    if (this.#leaderlessSince === undefined) return false
    const voteMs = stretchedMs(limits.logVoteMs, limits.logVoteTrips, this.#options.roundTripMs())
    return now - this.#leaderlessSince > this.#leaseMs() + voteMs
  }

  /**
   * Estimates how long the oldest request may need to reach the leader and its followers over lossy links. An earlier
   * resend would only queue behind that request, and delay later records.
   */
  #transferMs(): number {
    let bytes = 0
    for (const { record } of this.#pending.values()) {
      bytes += recordSize(record)
      if (bytes >= limits.batchBytesMax) break
    }
    return Math.min(limits.logResendMsMax, (bytes / limits.logBytesPerTrip) * this.#options.roundTripMs())
  }

  #leaseMs(): number {
    return stretchedMs(limits.logLeaseMs, limits.logLeaseTrips, this.#options.roundTripMs())
  }

  #conflict({ record: { key }, expect }: Pending, offset: number | null): GrapevineError<'Conflict'> {
    const { log, partition } = this.#options
    const what = key === undefined ? `partition ${partition} of log ${log}` : `key ${key} in log ${log}`
    const shown = (place: number | null | undefined) => (place === null ? 'no record' : `record ${place}`)
    const message =
      offset === expect
        ? `${what} was expected to have ${shown(expect)} as its latest, but an earlier record in the same batch changes that. Nothing was appended`
        : `${what} has ${shown(offset)} as its latest, but the append expected ${shown(expect)}. Nothing was appended. Read the latest record and try again`
    return new GrapevineError('Conflict', message, { log, partition, offset })
  }

  #closed(pending: Pending, closure: Closure): GrapevineError {
    const { log, partition } = this.#options
    if (closure === 'terminated')
      return new GrapevineError('LogTerminated', `log ${log} is terminated, and accepts no more records`, { log })
    if (closure === 'disk') {
      const message = `partition ${partition} of log ${log} accepts no records, because its peers are low on disk. Consume or delete messages, or free some space`
      return pending.sends > 1
        ? this.#timeout(pending, 'is low on disk')
        : new GrapevineError('StorageFull', message, { path: log })
    }
    // The backlog may shrink before the leader receives a later copy of the record, so the outcome is unknown.
    if (pending.sends > 1) return this.#timeout(pending, 'has reached its backlog quota')
    const message = `partition ${partition} of log ${log} has reached its backlog quota. Let its groups catch up, or raise the quota`
    return new GrapevineError('BacklogFull', message, { log, partition })
  }

  #timeout(
    { timeoutMs }: Pending,
    reason = `did not commit the record within ${timeoutMs} ms`,
  ): GrapevineError<'ConfirmTimeout'> {
    const { log, partition, isQueue } = this.#options
    const what = isQueue ? `the majority of the replicas of queue ${log}` : `partition ${partition} of log ${log}`
    const advice = this.#options.advice?.()
    const message = `${what} ${reason}. The record may still be committed later${advice ? `. ${advice}` : ''}`
    return new GrapevineError('ConfirmTimeout', message, { wanted: 0, copies: 0, timeoutMs, feed: '', seq: 0 })
  }
}

function errorOf(refusal: BlockRefusal | 'outdated'): Error {
  return refusal === 'outdated' ? new TurnRefused() : new BlockRefused(refusal)
}

export function noMajority(log: string, partition: number, missing: PeerId[], advice: string): Error {
  const message = `cannot append to partition ${partition} of log ${log} without a majority of its replicas. Reads still work. ${advice || 'No leader has been elected: try again'}`
  return new GrapevineError('NoMajority', message, { log, partition, missing })
}
