/** The records that a partition's leader has lent to a member, until the member fetches them. This file does no IO. */
import { encodeBlock } from '../../../base/wire/block.ts'
import type { BlockRecord } from '../../../base/wire/block-record.ts'
import { forKafka, type Loan, type OffsetRange, OffsetSet, openIn, sizeOf } from '../../../broker/log-groups.ts'
import type { Acquired } from './locks.ts'

/** What a response still has room for. Taking records reduces it. */
export interface Room {
  records: number
  bytes: number
  /** Whether the limit of records also holds within a batch. */
  readonly isExact: boolean
  /** Set once the response has records. */
  isUsed?: boolean
}

export interface Taken {
  readonly data: Uint8Array[]
  readonly acquired: Acquired[]
  /** The records of the last batch that exceed an exact limit. */
  readonly surplus: OffsetRange[]
}

export class Inbox {
  #loans: Loan[] = []
  records = 0
  bytes = 0

  add(loans: readonly Loan[]): void {
    for (const loan of loans) {
      this.#loans.push(loan)
      this.#count(loan, 1)
    }
  }

  /**
   * Takes the records with the lowest offsets. The last batch may exceed the room, so that a member advances. Records
   * with many failed deliveries get a response of their own.
   */
  take(room: Room, deliveriesMax: number): Taken {
    const loans = this.#loans.sort((a, b) => a.first - b.first || firstOpenIn(a) - firstOpenIn(b))
    const [offsets, surplus] = [new OffsetSet(), [] as OffsetRange[]]
    let count = 0
    for (; count < loans.length && room.records > 0 && room.bytes > 0; count++) {
      const loan = loans[count] as Loan
      const portion = portionOf(loan, deliveriesMax)
      if (portion !== undefined && room.isUsed) break
      if (portion !== undefined) room.records = Math.min(room.records, portion)
      for (const [from, to] of openIn(loan)) {
        const end = room.isExact || portion !== undefined ? Math.min(to, from + room.records) : to
        room.records -= offsets.add(from, end)
        if (end < to) surplus.push([end, to])
      }
      if (portion !== undefined) room.records = 0
      room.isUsed = true
      room.bytes -= bytesOf(loan)
      this.#count(loan, -1)
    }
    const taken = loans.splice(0, count)
    return { data: batchesOf(taken), acquired: acquiredIn(offsets, taken), surplus }
  }

  clear(): OffsetRange[] {
    this.records = this.bytes = 0
    return this.#loans.splice(0).flatMap(openIn)
  }

  #count(loan: Loan, sign: 1 | -1): void {
    this.records += sign * sizeOf(openIn(loan))
    this.bytes += sign * bytesOf(loan)
  }
}

/**
 * Returns how many of the loan's records may be delivered together, or undefined for any number. As in Kafka, the
 * number halves from half of the delivery limit on, and the last delivery is alone. Otherwise, one record that makes
 * its consumer fail would use up the deliveries of its whole batch.
 */
function portionOf({ tries = [], first, end }: Loan, deliveriesMax: number): number | undefined {
  const failures = tries.reduce((most, [, count]) => Math.max(most, count), 0)
  const halvings = failures + 1 - Math.max(2, Math.ceil(deliveriesMax / 2))
  if (halvings <= 0) return undefined
  return failures + 1 >= deliveriesMax ? 1 : Math.max(1, (end - first) >> halvings)
}

function firstOpenIn(loan: Loan): number {
  return openIn(loan)[0]?.[0] ?? loan.first
}

function bytesOf({ content }: Loan): number {
  if (content instanceof Uint8Array) return content.length
  const fields = [content.key, content.value, ...content.headers.flat()]
  return fields.reduce((sum, field) => sum + 2 + (field?.length ?? 0), 0)
}

/** Splits the offsets where their numbers of deliveries differ. */
function acquiredIn(offsets: OffsetSet, loans: readonly Loan[]): Acquired[] {
  const failed = Map.groupBy(
    loans.flatMap(({ tries = [] }) => tries).filter(([offset]) => offsets.remove(offset, offset + 1) > 0),
    ([, failures]) => failures,
  )
  const again = [...failed].map(([failures, tries]) => ({
    deliveries: failures + 1,
    set: new OffsetSet(tries.map(([offset]) => [offset, offset + 1])),
  }))
  return [{ deliveries: 1, set: offsets }, ...again]
    .flatMap(({ deliveries, set }) => set.ranges().map((range) => ({ range, deliveries })))
    .sort((a, b) => a.range[0] - b.range[0])
}

/** A stored batch is sent as it is, even if only some of its records are acquired. The client skips the others. */
function batchesOf(loans: readonly Loan[]): Uint8Array[] {
  const data: Uint8Array[] = []
  let run: BlockRecord[] = []
  const endRun = () => {
    const [first, last] = [run[0], run.at(-1)]
    if (first && last) data.push(encodeBlock(run, { first: first.offset, next: last.offset + 1 }))
    run = []
  }
  let sentTo = 0
  for (const { content, first, end } of loans) {
    // Parts of one batch can be lent separately.
    if (end <= sentTo) continue
    if (content instanceof Uint8Array || first > sentTo) endRun()
    if (content instanceof Uint8Array) data.push(...forKafka(content, first))
    else run.push(content)
    sentTo = end
  }
  endRun()
  return data
}
