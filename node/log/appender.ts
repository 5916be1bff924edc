/**
 * Appends the records of one program to one partition. Numbers them, and asks each next leader until there is an
 * answer: a leader that has a number already does not add it again. See docs/architecture/logs.md, "Appending".
 */
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { PeerId } from '../types.ts'
import { type RecordInput, recordSize } from '../wire/body.ts'
import type { Append } from './lead.ts'
import type { AppendOutcome } from './message.ts'

export interface AppenderOptions {
  readonly log: string
  readonly partition: number
  /** A random id, 16 hex digits. */
  readonly publisher: string
  readonly clock: Pick<Clock, 'now'>
  /** Sends records to the leader. False if none can be reached. */
  send(append: Append): boolean
  /** Whether records are still on their way to the leader. */
  isSending(): boolean
  /** The voters that cannot be reached. */
  missing(): readonly PeerId[]
  /** The leader has said that the records before this offset are committed. */
  onCommitted(end: number): void
}

type Expect = number | null | undefined

interface Pending {
  readonly record: Omit<RecordInput, 'time'>
  readonly expect: Expect
  /** The number of the last record that is appended together with this one. */
  readonly last: number
  readonly endsAt: number
  readonly timeoutMs: number
  /** A leader may have it. */
  wasSent: boolean
  resolve(offset: number): void
  reject(error: unknown): void
}

/** Records in one message (guess). */
const partMax = 5_000

export class Appender {
  readonly #options: AppenderOptions
  /** By number, in order. */
  readonly #pending = new Map<number, Pending>()
  #next = 1
  /** Numbers from here on have not been sent to the present leader. */
  #unsent = 1
  #isFlushing = false
  #answeredAt = 0
  #leaderlessSince: number | undefined
  #room: PromiseWithResolvers<void> | undefined
  #failure: { error: unknown } | undefined

  constructor(options: AppenderOptions) {
    this.#options = options
  }

  get pending(): number {
    return this.#pending.size
  }

  /** Resolves with the offset. Throws `RecordTooLarge`, `QueueFull`. */
  append(record: Omit<RecordInput, 'time'>, expect: Expect, timeoutMs: number): Promise<number> {
    recordSize(record)
    if (this.#pending.size >= limits.logPendingMax) {
      const message = `${limits.logPendingMax} records wait for partition ${this.#options.partition} of log ${this.#options.log}: await earlier appends, or use appendMany, which waits by itself`
      throw new GrapevineError('QueueFull', message, { limitBytes: limits.publishQueueBytesMax })
    }
    return this.#enqueue(record, expect, this.#next, timeoutMs)
  }

  /** Appends all records or none. They must fit one batch. Waits while too many earlier records have no answer. */
  async appendAll(
    records: readonly (Omit<RecordInput, 'time'> & { expect?: Expect })[],
    timeoutMs: number,
  ): Promise<void> {
    while (this.#pending.size + records.length > limits.logPendingMax && this.#pending.size > 0) {
      this.#room ??= Promise.withResolvers()
      await this.#room.promise
    }
    const last = this.#next + records.length - 1
    await Promise.all(records.map((record) => this.#enqueue(record, record.expect, last, timeoutMs)))
  }

  #enqueue(record: Omit<RecordInput, 'time'>, expect: Expect, last: number, timeoutMs: number): Promise<number> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure.error)
    const now = this.#options.clock.now()
    if (this.#pending.size === 0) this.#answeredAt = now
    // Records that belong together time out together.
    const before = this.#pending.get(this.#next - 1)
    const endsAt = before?.last === last ? before.endsAt : now + timeoutMs
    return new Promise((resolve, reject) => {
      this.#pending.set(this.#next++, { record, expect, last, endsAt, timeoutMs, wasSent: false, resolve, reject })
      this.#flushSoon()
    })
  }

  #onRoom(): void {
    this.#room?.resolve()
    this.#room = undefined
  }

  onOutcomes(outcomes: readonly AppendOutcome[]): void {
    this.#answeredAt = this.#options.clock.now()
    let last = -1
    for (const outcome of outcomes) {
      last = Math.max(last, 'offset' in outcome ? outcome.offset : (outcome.conflict ?? -1))
      const pending = this.#pending.get(outcome.number)
      if (pending === undefined) continue
      this.#pending.delete(outcome.number)
      if ('offset' in outcome) pending.resolve(outcome.offset)
      else pending.reject(this.#conflict(pending, outcome.conflict))
    }
    this.#options.onCommitted(last + 1)
    this.#onRoom()
  }

  /** Another peer leads, or the link to the leader is new: asks for everything again. */
  onLeader(): void {
    this.#unsent = 1
    this.#flushSoon()
  }

  /** The leader may have room again. */
  onCommit(): void {
    if (this.#leaderlessSince !== undefined) this.#flushSoon()
  }

  /** Call it every `limits.logTickMs`. */
  tick(): void {
    if (this.#pending.size === 0) return
    const now = this.#options.clock.now()
    for (const [number, pending] of this.#pending) {
      if (now < pending.endsAt) continue
      this.#pending.delete(number)
      pending.reject(pending.wasSent ? this.#timeout(pending) : this.#noMajority())
    }
    if (this.#isLeaderless(now)) {
      for (const [number, pending] of this.#pending) {
        if (pending.wasSent) continue
        this.#pending.delete(number)
        pending.reject(this.#noMajority())
      }
    }
    this.#onRoom()
    if (this.#options.isSending()) this.#answeredAt = now
    // A message may have been lost with its link.
    if (now - this.#answeredAt > limits.logLeaseMs) {
      this.#answeredAt = now
      this.#unsent = 1
    }
    this.#flush()
  }

  /** Rejects all appends, also later ones. */
  close(error: unknown): void {
    this.#failure = { error }
    this.#onRoom()
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }

  #flushSoon(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    // Records that are appended in the same turn travel together.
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
        if (pending !== undefined) pending.wasSent = true
      }
      this.#unsent = (part.at(-1)?.number ?? 0) + 1
    }
  }

  /** As many records as fit one message. Records that belong together are never split. */
  #nextPart(): Append['items'] {
    const items: Append['items'][number][] = []
    let bytes = 0
    for (let number = this.#unsent, last = 0; number < this.#next; number++) {
      const pending = this.#pending.get(number)
      if (pending === undefined) continue
      const { record, expect } = pending
      bytes += recordSize(record)
      const together = number > last ? pending.last - number + 1 : 0
      const isFull = bytes > limits.batchBytesMax || items.length >= partMax
      // The size of several records is not known here, so they begin a message.
      if (items.length > 0 && (together > 1 || (together === 1 && isFull))) break
      last = pending.last
      items.push({ number, record, ...(expect !== undefined && { expect }), ...(together > 1 && { together }) })
    }
    return items
  }

  /** At first another leader may still be elected. */
  #isLeaderless(now: number): boolean {
    return this.#leaderlessSince !== undefined && now - this.#leaderlessSince > limits.logLeaseMs + limits.logVoteMs
  }

  #conflict({ record: { key }, expect }: Pending, offset: number | null): GrapevineError<'Conflict'> {
    const { log, partition } = this.#options
    const what = key === undefined ? `partition ${partition} of log ${log}` : `key ${key} in log ${log}`
    const shown = (place: number | null | undefined) => (place === null ? 'no record' : `record ${place}`)
    const message =
      offset === expect
        ? `${what} gets an earlier record of the same batch, so it does not have ${shown(expect)} as its last: nothing was appended`
        : `${what} has ${shown(offset)} as its last, not ${shown(expect)}: nothing was appended. Read it, and try again`
    return new GrapevineError('Conflict', message, { log, partition, offset })
  }

  #noMajority(): GrapevineError<'NoMajority'> {
    const { log, partition, missing } = this.#options
    return noMajority(log, partition, [...missing()])
  }

  #timeout({ timeoutMs }: Pending): GrapevineError<'ConfirmTimeout'> {
    const { log, partition } = this.#options
    const message = `partition ${partition} of log ${log} has not committed the record after ${timeoutMs} ms, and may still do so`
    return new GrapevineError('ConfirmTimeout', message, { wanted: 0, copies: 0, timeoutMs, feed: '', seq: 0 })
  }
}

export function noMajority(log: string, partition: number, missing: PeerId[]): GrapevineError<'NoMajority'> {
  const who = missing.length === 0 ? 'no leader is elected' : `${missing.join(', ')} cannot be reached`
  const advice =
    missing.length === 0
      ? ''
      : '. If these voters are gone for good or were restored from backups, run `grapevine log recover`'
  const message = `nothing can be appended to partition ${partition} of log ${log} without most of its voters: ${who}. Reading goes on${advice}`
  return new GrapevineError('NoMajority', message, { log, partition, missing })
}
