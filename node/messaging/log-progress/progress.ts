/**
 * A group's progress in one partition, and the member that holds the partition. The partition stores both under the
 * name `progress/GROUP`, as a register: a small named value that is replicated and committed like a record. A record is
 * "finished" when it is acknowledged or has become a dead letter. This file does no IO.
 */
import { z } from 'zod'
import type { Register } from '../log/state/registers.ts'
import { type OffsetRange, OffsetSet, sizeOf } from './offset-set.ts'
import { Redriven, storedRedriven } from './redriven.ts'

export interface Holder {
  /** The id of the member that delivers the partition's records. */
  readonly member: string
  /** The version of the group's member list at the time when this member took the partition. */
  readonly list: number
}

/**
 * Where a group starts if it has no progress yet. `time` is in ms, and refers to the timestamp that a leader gives each
 * record.
 */
export type Start = { readonly offset: number } | { readonly time: number }

/** The acknowledgements of an open transaction. Its marker is at the offset `from` or later. */
export interface PendingAcks {
  readonly producer: number
  readonly transaction: number
  readonly from: number
  readonly ranges: readonly OffsetRange[]
}

/** The part of the progress that only a shared group has. See `sharing/store.ts`. */
export interface SharedState {
  /** Changes when the group is moved or created again. */
  readonly generation: number
  readonly isTemporary: boolean
  /** The number of finished records after `next`. Their ranges are stored in other registers. */
  finished: number
  pending: readonly PendingAcks[]
}

const pair = z.tuple([z.number(), z.number()])
const stored = z.object({
  holder: z.object({ member: z.string(), list: z.number() }).optional(),
  next: z.number(),
  /** The finished records after the offset `next`, as ranges. Each range is [first offset - `next`, record count]. */
  done: z.array(pair).default([]),
  /** One pair for each record whose delivery has failed: [distance from `next`, number of failed deliveries]. */
  tries: z.array(pair).default([]),
  missed: z.number().default(0),
  seek: z.number().optional(),
  redriven: storedRedriven.optional(),
  /** If set, the holder must start at the first record that was appended at or after this time. */
  time: z.number().optional(),
  shared: z
    .object({
      generation: z.number(),
      isTemporary: z.boolean(),
      finished: z.number(),
      pending: z.array(
        z.object({ producer: z.number(), transaction: z.number(), from: z.number(), ranges: z.array(pair) }),
      ),
    })
    .optional(),
})

/** A shared group stores the failures of this many records. It keeps the counts of further records only in memory. */
const storedTriesMax = 1_000

export const progressPrefix = 'progress/'

export class Progress {
  readonly holder: Holder | undefined
  readonly redriven: Redriven
  #time: number | undefined
  #next: number
  /** The finished offsets after `next`. */
  readonly done = new OffsetSet()
  shared: SharedState | undefined
  /** Changes with each seek. */
  seek: number | undefined
  readonly #tries = new Map<number, number>()
  #missed = 0

  constructor(start: Start, holder?: Holder, redriven = new Redriven()) {
    this.holder = holder
    this.redriven = redriven
    this.#next = 'offset' in start ? start.offset : 0
    this.#time = 'time' in start ? start.time : undefined
  }

  static decode({ value }: Register): Progress {
    const { next, time, holder, done, tries, missed, seek, redriven, shared } = stored.parse(
      JSON.parse(Buffer.from(value).toString()),
    )
    const progress = new Progress(time === undefined ? { offset: next } : { time }, holder, new Redriven(redriven))
    for (const [from, count] of done) progress.done.add(next + from, next + from + count)
    progress.shared = shared
    progress.seek = seek
    progress.#missed = missed
    for (const [from, count] of tries) progress.#tries.set(next + from, count)
    return progress
  }

  /**
   * Encodes the progress for storage. `after` is the version of the stored value that is being replaced. Including
   * `after` makes each written value unique. So a member can read the value back to find out whether its own write
   * succeeded.
   */
  encode(after: number, holder: Holder | undefined): Uint8Array {
    const { time, seek, redriven, shared } = this
    const next = this.#next
    const kept = shared === undefined ? this.#tries : [...this.#tries].slice(0, storedTriesMax)
    const tries = [...kept].map(([offset, count]) => [offset - next, count])
    const done = shared === undefined ? this.done.ranges().map(([from, to]) => [from - next, to - from]) : []
    const missed = this.#missed
    return Buffer.from(JSON.stringify({ after, holder, next, done, tries, missed, seek, time, redriven, shared }))
  }

  /**
   * The timestamp from which the group starts to read the partition. Undefined if the start is given as an offset, or
   * once `begin` has converted the timestamp to an offset.
   */
  get time(): number | undefined {
    return this.#time
  }

  /** Replaces the start time with the offset of the first record at or after that time. */
  begin(offset: number): void {
    this.#time = undefined
    this.#next = offset
  }

  /** The offset of the first unfinished record. */
  get next(): number {
    return this.#next
  }

  /** The number of records that were finished out of order, that is, after the first unfinished record. */
  get doneAfterNext(): number {
    return this.done.size
  }

  isDone(offset: number): boolean {
    return offset < this.#next || this.done.has(offset)
  }

  unfinishedBefore(end: number): number {
    return Math.max(0, end - this.#next - this.done.size)
  }

  /** Returns the first unfinished offset from `offset` on. */
  firstOpenFrom(offset: number): number {
    return offset < this.#next ? this.#next : (this.done.rangeAround(offset)?.[1] ?? offset)
  }

  openIn([from, to]: OffsetRange): OffsetRange[] {
    return this.done.gaps(Math.max(from, this.#next), to)
  }

  doneIn([from, to]: OffsetRange): OffsetRange[] {
    const before: OffsetRange[] = from < this.#next ? [[from, Math.min(to, this.#next)]] : []
    return [...before, ...this.done.ranges(from, to)]
  }

  finish(offset: number): void {
    this.finishAll(offset, offset + 1)
  }

  finishAll(from: number, to: number): void {
    for (const [offset] of this.triesIn([[from, to]])) this.#tries.delete(offset)
    if (from > this.#next) this.done.add(from, to)
    else if (to > this.#next) {
      this.#next = this.done.rangeAround(to)?.[1] ?? to
      if (this.done.size > 0) this.done.remove(0, this.#next)
    }
  }

  /** Makes a finished record unfinished again. */
  reopen(offset: number): void {
    this.done.add(offset + 1, this.#next)
    this.done.remove(offset, offset + 1)
    this.#next = Math.min(this.#next, offset)
  }

  /** Skips the records before `offset`, which were removed from the log. */
  skipTo(offset: number): void {
    this.finishAll(0, offset)
  }

  /**
   * Skips the offsets [from, to), and counts the unfinished records among them as missed. Call this if retention
   * removed those records before the partition's holder could read them.
   */
  miss(from: number, to: number): void {
    this.#missed += to - from - sizeOf(this.done.ranges(from, to))
    this.skipTo(to)
  }

  /**
   * The number of missed records. A record is missed if it is unfinished, and retention removes it before the current
   * holder of the partition has read it.
   */
  get missed(): number {
    return this.#missed
  }

  /**
   * Counts a redriven record as missed. Call this if the log no longer has the record when the group tries to read it
   * again. `number` is the record's position in the group's list of redriven records.
   */
  missRedriven(number: number): void {
    this.redriven.finish(number)
    this.#missed++
  }

  /**
   * Counts a failed delivery for the record that is next in line. Call this when taking over a partition that the
   * previous holder did not release. That holder may have crashed, and this record may have been the cause. `end` is
   * the partition's end offset.
   */
  countFailure(end: number): void {
    // Redriven records are delivered first, in offset order.
    const [first] = [...this.redriven].sort(([, a], [, b]) => a - b)
    if (first !== undefined) this.redriven.addTry(first[0])
    else if (this.#next < end) this.addTry(this.#next)
  }

  /** Returns how many deliveries of this record ended without an acknowledgement. */
  triesOf(offset: number): number {
    return this.#tries.get(offset) ?? 0
  }

  addTry(offset: number): void {
    this.#tries.set(offset, this.triesOf(offset) + 1)
  }

  /** Counts a failed delivery of each record, as long as at most `recordsMax` records have a count. */
  addTries(from: number, to: number, recordsMax: number, triesMax: number = Number.POSITIVE_INFINITY): void {
    for (let offset = from; offset < to; offset++)
      if ((this.#tries.size < recordsMax || this.#tries.has(offset)) && this.triesOf(offset) < triesMax)
        this.addTry(offset)
  }

  /** Returns the records in the ranges whose delivery has failed, with their counts. */
  triesIn(ranges: readonly OffsetRange[]): [offset: number, count: number][] {
    const found: [number, number][] = []
    for (const [from, to] of this.#tries.size > 0 ? ranges : []) {
      const offsets =
        to - from < this.#tries.size ? Array.from({ length: to - from }, (_, at) => from + at) : this.#tries.keys()
      for (const offset of offsets)
        if (offset >= from && offset < to && this.#tries.has(offset)) found.push([offset, this.triesOf(offset)])
    }
    return found
  }
}
