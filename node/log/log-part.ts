/**
 * A common interface for reading the records of a batch and the records of a snapshot piece. The offsets in a snapshot
 * can have gaps where compaction has removed records.
 */
import { limits } from '../limits.ts'
import { recordsOf } from '../topic/message.ts'
import type { Headers, PeerId } from '../types.ts'
import { BodyBuilder, recordSize } from '../wire/body.ts'
import { WireError } from '../wire/error.ts'
import type { Batch } from '../wire/head.ts'
import { MessageReader, MessageWriter } from '../wire/protobuf.ts'
import { openRecords, type RecordBatch } from '../wire/record.ts'

export interface LogPart {
  readonly records: RecordBatch
  /** The number of records that are visible to readers. */
  readonly count: number
  /** The offset at which a reader continues after this part. */
  readonly next: number
  /**
   * `author` is the leader that appended the records, and `seq` is the number of their batch. For a piece of a
   * snapshot, `author` is the last leader that the snapshot covers, and `seq` is 0.
   */
  readonly author: PeerId
  readonly seq: number
  offsetOf(at: number): number
  timeOf(at: number): number
  /** Returns the index of the first record at or after `offset`, or `count` if there is no such record. */
  indexFrom(offset: number): number
}

/** Returns the records of a batch. `offset` is the offset of the batch's first record. */
export function partOf(batch: Batch, offset: number): LogPart | undefined {
  const records = recordsOf(batch)
  if (records === undefined) return undefined
  const { author, fields } = batch.head
  // The last record of a batch contains the leader's metadata. Applications never see that record, so do not count it.
  const count = records.count - 1
  return {
    records,
    count,
    next: offset + count,
    author,
    seq: fields.seq,
    offsetOf: (at) => offset + at,
    timeOf: () => fields.time,
    indexFrom: (from) => Math.min(count, Math.max(0, from - offset)),
  }
}

export type KeptPart = Omit<LogPart, 'author'>

export interface KeptRecord {
  readonly offset: number
  readonly time: number
  readonly key: string | undefined
  readonly headers: Headers
  readonly value: Uint8Array
}

const fields = { records: 5, count: 6, time: 7, offsets: 8 } as const
const offsetBytes = 6

/** Collects a snapshot's records, in offset order, until they fill one piece. */
export class KeptPiece {
  readonly first: number
  readonly #time: number
  readonly #body = new BodyBuilder()
  readonly #offsets: number[] = []
  #bytes = 0

  constructor({ offset, time }: KeptRecord) {
    this.first = offset
    this.#time = time
  }

  get hasRoom(): boolean {
    return this.#bytes < limits.logBasePieceBytes && this.#offsets.length < limits.batchRecordsMax
  }

  add({ offset, time, ...record }: KeptRecord): void {
    const delta = Math.max(0, time - this.#time)
    const bytes = recordSize(record, delta)
    this.#body.add(record, bytes, delta)
    this.#bytes += bytes
    this.#offsets.push(offset)
  }

  encode(): Uint8Array {
    const offsets = Buffer.alloc(offsetBytes * this.#offsets.length)
    for (const [at, offset] of this.#offsets.entries()) offsets.writeUIntLE(offset, at * offsetBytes, offsetBytes)
    const out = new MessageWriter().int(fields.count, this.#offsets.length).int(fields.time, this.#time)
    return this.#body.use((body) => out.bytes(fields.offsets, offsets).bytes(fields.records, body).finish())
  }
}

/**
 * Decodes a piece of a snapshot. Returns undefined if the piece has no records. `next` is the offset at which a reader
 * continues after this piece. Throws `WireError`.
 */
export function keptPartOf(piece: Uint8Array, next: number): KeptPart | undefined {
  const m = new MessageReader(piece)
  if (!m.has(fields.records)) return undefined
  const count = m.int(fields.count)
  const time = m.int(fields.time)
  const offsets = Buffer.from(m.bytes(fields.offsets))
  if (count === 0 || offsets.length !== count * offsetBytes)
    throw new WireError('a piece of a base snapshot lacks offsets')
  const records = openRecords(m.bytes(fields.records), count)
  records.check()
  const offsetOf = (at: number) => offsets.readUIntLE(at * offsetBytes, offsetBytes)
  return {
    records,
    count,
    next,
    seq: 0,
    offsetOf,
    timeOf: (at) => time + records.timeDelta(at),
    indexFrom: (from) => {
      let at = 0
      while (at < count && offsetOf(at) < from) at++
      return at
    },
  }
}
