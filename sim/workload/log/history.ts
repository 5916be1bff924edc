/** The expected contents of each log partition, reconstructed from the appends and reads on all peers. */
import type { LogPlan } from '../../plan.ts'

export interface LogAppend {
  /** Numbers the appends of the whole run, starting at 0. The id is also the value of the record. */
  id: number
  log: string
  peer: string
  key: string | undefined
  expect: number | null | undefined
  /** True for a tombstone: a record that has no value and removes its key. */
  isRemoval: boolean
  at: number
  outcome: LogOutcome | undefined
  confirmedAt?: number
}

export type LogOutcome =
  | { type: 'committed'; partition: number; offset: number }
  /** A conditional append failed. `offset` is the offset of the key's actual latest record. */
  | { type: 'refused'; offset: number | null }
  | { type: 'failed'; code: string }

/** A range of offsets that a reader skipped. The range includes `from` and excludes `to`. */
export interface LogGap {
  readonly peer: string
  readonly log: string
  readonly partition: number
  readonly from: number
  readonly to: number
  /** When a reader first skipped this range. */
  readonly at: number
}

export class LogHistory {
  readonly appends: LogAppend[] = []
  /** The id of the append at each position, by log, partition and offset. */
  readonly truth = new Map<string, number[][]>()
  /** Descriptions of the violations found while recording, such as two different values at one offset. */
  readonly wrong: { log: string; partition: number; at: number; text: string }[] = []
  /** When each position of `truth` was first seen, by `LOG PARTITION OFFSET`. */
  readonly seenAt = new Map<string, number>()
  /** The next offset of each reader in each partition, by peer and log. */
  readonly read = new Map<string, number[]>()
  /** The ranges that readers skipped, without duplicates. */
  readonly gaps = new Map<string, LogGap>()
  /** The offsets that were delivered to a consumer group, by log and partition. True means acknowledged. */
  readonly handled = new Map<string, boolean[]>()
  /** For each key, the offset of the record that most recently had its first delivery to the group. */
  readonly #lastHandled = new Map<string, number>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  append(of: Omit<LogAppend, 'id' | 'at' | 'outcome'>): LogAppend {
    const append: LogAppend = { ...of, id: this.appends.length, at: this.#now(), outcome: undefined }
    this.appends.push(append)
    return append
  }

  end(append: LogAppend, outcome: LogOutcome): void {
    append.outcome = outcome
    if (outcome.type !== 'committed') return
    append.confirmedAt = this.#now()
    this.see(append.log, outcome.partition, outcome.offset, append.id, `confirmed to ${append.peer}`)
  }

  beginReading(peer: string, log: string): void {
    this.read.set(`${peer} ${log}`, [])
  }

  onRead(peer: string, log: string, partition: number, offset: number, id: number): void {
    const ends = this.read.get(`${peer} ${log}`)
    if (ends === undefined) return
    const from = ends[partition] ?? 0
    if (offset < from)
      this.#report(log, partition, `${peer} read ${offset} of partition ${partition} of ${log} after ${from - 1}`)
    const place = `${log} ${partition} ${from} ${offset}`
    if (offset > from && !this.gaps.has(place))
      this.gaps.set(place, { peer, log, partition, from, to: offset, at: this.#now() })
    ends[partition] = offset + 1
    this.see(log, partition, offset, id, `read on ${peer}`)
  }

  onHandled(log: string, partition: number, offset: number, id: number): void {
    const place = `${log} ${partition}`
    const records = this.handled.get(place) ?? []
    this.handled.set(place, records)
    if (records[offset] !== undefined) return
    records[offset] = false
    const key = this.appends[id]?.key
    const last = this.#lastHandled.get(`${place} ${key}`) ?? -1
    if (offset < last)
      this.#report(log, partition, `${offset} of ${place} was handled after ${last}, which has its key ${key}`)
    this.#lastHandled.set(`${place} ${key}`, offset)
  }

  onAcknowledged(log: string, partition: number, offset: number): void {
    const records = this.handled.get(`${log} ${partition}`) ?? []
    if (records[offset]) this.#report(log, partition, `${offset} of ${log} ${partition} was acknowledged twice`)
    records[offset] = true
  }

  see(log: string, partition: number, offset: number, id: number, how: string): void {
    const partitions = this.truth.get(log) ?? []
    this.truth.set(log, partitions)
    partitions[partition] ??= []
    const known = partitions[partition][offset]
    if (known === undefined) {
      partitions[partition][offset] = id
      this.seenAt.set(`${log} ${partition} ${offset}`, this.#now())
    } else if (known !== id)
      this.#report(
        log,
        partition,
        `${offset} of partition ${partition} of ${log} is ${known}, and ${id} was ${how} there`,
      )
  }

  #report(log: string, partition: number, text: string): void {
    this.wrong.push({ log, partition, at: this.#now(), text })
  }
}

/** Returns whether compaction or retention ever removes records from this log. */
export function removes(plan: LogPlan): boolean {
  return isCompacted(plan) || maxRecordsOf(plan) !== undefined
}

/** Returns whether compaction is enabled for the log at any time during the run. */
export function isCompacted({ compact, changes = [] }: LogPlan): boolean {
  return compact === true || changes.some((change) => change.compact === true)
}

/** Returns the smallest `maxRecords` limit that the log has at any time during the run. */
export function maxRecordsOf({ maxRecords, changes = [] }: LogPlan): number | undefined {
  const all = [maxRecords, ...changes.map((change) => change.maxRecords)].filter((max) => typeof max === 'number')
  return all.length === 0 ? undefined : Math.min(...all)
}
