/**
 * A group's progress in one partition, and the member that holds the partition. The partition stores both under the
 * name `progress/GROUP`, as a register: a small named value that is replicated and committed like a record. A record is
 * "finished" when it is acknowledged or has become a dead letter. This file does no IO.
 */
import { z } from 'zod'
import type { Register } from '../registers.ts'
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

const pair = z.tuple([z.number(), z.number()])
const stored = z.object({
  holder: z.object({ member: z.string(), list: z.number() }).optional(),
  next: z.number(),
  /** The finished records after the offset `next`, as ranges. Each range is [first offset - `next`, record count]. */
  done: z.array(pair).default([]),
  /** One pair for each record whose delivery has failed: [distance from `next`, number of failed deliveries]. */
  tries: z.array(pair).default([]),
  missed: z.number().default(0),
  redriven: storedRedriven.optional(),
  /** If set, the holder must start at the first record that was appended at or after this time. */
  time: z.number().optional(),
})

export const progressPrefix = 'progress/'

export class Progress {
  readonly holder: Holder | undefined
  readonly redriven: Redriven
  #time: number | undefined
  #next: number
  readonly #done = new Set<number>()
  readonly #tries = new Map<number, number>()
  #missed = 0

  constructor(start: Start, holder?: Holder, redriven = new Redriven()) {
    this.holder = holder
    this.redriven = redriven
    this.#next = 'offset' in start ? start.offset : 0
    this.#time = 'time' in start ? start.time : undefined
  }

  static decode({ value }: Register): Progress {
    const { next, time, holder, done, tries, missed, redriven } = stored.parse(
      JSON.parse(Buffer.from(value).toString()),
    )
    const progress = new Progress(time === undefined ? { offset: next } : { time }, holder, new Redriven(redriven))
    for (const [from, count] of done) for (let i = 0; i < count; i++) progress.#done.add(next + from + i)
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
    const { time, redriven } = this
    const next = this.#next
    const tries = [...this.#tries].map(([offset, count]) => [offset - next, count])
    const missed = this.#missed
    return Buffer.from(JSON.stringify({ after, holder, next, done: this.#doneRanges(), tries, missed, time, redriven }))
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
    return this.#done.size
  }

  isDone(offset: number): boolean {
    return offset < this.#next || this.#done.has(offset)
  }

  finish(offset: number): void {
    this.#tries.delete(offset)
    if (offset >= this.#next) this.#done.add(offset)
    while (this.#done.delete(this.#next)) this.#next++
  }

  /** Skips the records before `offset`, which were removed from the log. */
  skipTo(offset: number): void {
    for (const done of this.#done) if (done < offset) this.#done.delete(done)
    for (const tried of this.#tries.keys()) if (tried < offset) this.#tries.delete(tried)
    this.#next = Math.max(this.#next, offset)
    while (this.#done.delete(this.#next)) this.#next++
  }

  /**
   * Skips the offsets [from, to), and counts the unfinished records among them as missed. Call this if retention
   * removed those records before the partition's holder could read them.
   */
  miss(from: number, to: number): void {
    this.#missed += to - from
    for (const done of this.#done) if (done >= from && done < to) this.#missed--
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

  #doneRanges(): [from: number, count: number][] {
    const rows: [number, number][] = []
    for (const offset of [...this.#done].sort((a, b) => a - b)) {
      const [from = 0, count = 0] = rows.at(-1) ?? []
      const distance = offset - this.#next
      if (rows.length > 0 && from + count === distance) rows[rows.length - 1] = [from, count + 1]
      else rows.push([distance, 1])
    }
    return rows
  }
}
