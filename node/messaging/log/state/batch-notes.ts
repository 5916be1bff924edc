/**
 * The notes are metadata that the leader adds to each batch of a log. They are stored as the value of the batch's last
 * record, which readers never see. The notes contain:
 * - the commit position
 * - the publishers of the batch's records
 * - the offsets up to which retention has removed records
 * - changes to registers, which are small named values such as a group's progress
 * - the proof of the leader's election, in its first batch only (see opening.ts)
 */

import { limits } from '../../../base/limits.ts'
import { buffer } from '../../../base/wire/bytes.ts'
import { WireError } from '../../../base/wire/error.ts'
import { memoized } from '../../../base/wire/maps.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import { decodeOpening, encodeOpening, type Opening } from '../consensus/opening.ts'
import { beginning, type Position } from '../consensus/position.ts'
import type { RegisterChange } from './registers.ts'

/** A series of consecutive records in a batch. They come from one publisher, and have consecutive sequence numbers. */
export interface Run {
  /** The publisher's random id, 16 hex digits. */
  readonly publisher: string
  readonly first: number
  readonly count: number
  /**
   * The publisher has received a response for every sequence number below this one, and never resends those records.
   */
  readonly floor: number
}

/** The offsets up to which the leader has applied retention and compaction. These offsets never decrease. */
export interface Removal {
  /** All records before this offset are removed. */
  readonly start: number
  /** Before this offset, all records without a key are removed. */
  readonly keylessStart: number
  /** Before this offset, only the newest record of each key is kept. */
  readonly compacted: number
  /**
   * Whether the log uses the `json` codec. Compaction needs to know this in order to recognise tombstones.
   * A tombstone has the value `null` with that codec, and an empty value otherwise.
   */
  readonly isJson: boolean
  /** Set if the leader decides when tombstones go. Otherwise a tombstone goes a day after it was appended. */
  readonly tombstones?: TombstoneRemoval | undefined
}

export interface TombstoneRemoval {
  /** The tombstones before this offset are removed. */
  readonly end: number
  /** The tombstones before `nextEnd` go next. They were already compacted at the time `since`. */
  readonly nextEnd: number
  readonly since: number
}

export const nothingRemoved: Removal = { start: 0, keylessStart: 0, compacted: 0, isJson: false }

export interface BatchNotes {
  /**
   * The term of the leader that wrote this batch. The term is stored in every batch, not just the feed's first, because
   * retention may remove the first batch.
   */
  readonly term: number
  /** The leader's commit position when it wrote this batch. */
  readonly committed: Position
  /** The offsets up to which retention and compaction remove records, once this batch is committed. */
  readonly removal: Removal
  readonly runs: readonly Run[]
  readonly changes: readonly RegisterChange[]
  readonly opening?: Opening | undefined
  /** Whether each record of the batch is a block (see `wire/block.ts`), which can occupy several offsets. */
  readonly hasBlocks?: boolean
}

/** The runs of a batch of blocks have a field of their own, which also marks the batch as one of blocks. */
const runFields = { records: 3, blocks: 8 } as const

const bytesOfPublisher = memoized((publisher: string) => new Uint8Array(Buffer.from(publisher, 'hex')))

export function encodeNotes({ term, committed, removal, runs, changes, opening, hasBlocks }: BatchNotes): Uint8Array {
  const runField = hasBlocks ? runFields.blocks : runFields.records
  const out = new MessageWriter().int(1, committed.term).int(2, committed.seq)
  for (const { publisher, first, count, floor } of runs) {
    const run = new MessageWriter().bytes(1, bytesOfPublisher(publisher))
    out.message(runField, run.int(2, first).int(3, count).int(4, floor))
  }
  if (opening !== undefined) out.bytes(4, encodeOpening(opening))
  for (const { name, version, value } of changes)
    out.message(5, new MessageWriter().text(1, name).int(2, version).bytes(3, value))
  out.int(7, term)
  if (removal !== nothingRemoved) out.bytes(6, encodeRemoval(removal))
  return out.finish()
}

/** Reads only `hasBlocks`. Throws `WireError`. */
export function notesHaveBlocks(bytes: Uint8Array): boolean {
  return new MessageReader(bytes).has(runFields.blocks)
}

/** Throws `WireError`. */
export function decodeNotes(bytes: Uint8Array): BatchNotes {
  const m = new MessageReader(bytes)
  const committed = { term: m.int(1), seq: m.int(2) }
  const hasBlocks = m.has(runFields.blocks)
  const runs = m.map(hasBlocks ? runFields.blocks : runFields.records, (run) => {
    const publisher = buffer(run.bytes(1, 8)).toString('hex')
    return { publisher, first: run.int(2), count: run.int(3), floor: run.int(4) }
  })
  const records = runs.reduce((sum, { count }) => sum + count, 0)
  if (records >= limits.batchRecordsMax) throw new WireError('the notes of a batch list too many records')
  return {
    term: m.int(7),
    removal: m.has(6) ? readRemoval(m.message(6)) : nothingRemoved,
    committed: committed.term === 0 ? beginning : committed,
    runs,
    changes: m.map(5, (change) => ({ name: change.text(1), version: change.int(2), value: change.bytes(3) })),
    hasBlocks,
    opening: m.has(4) ? decodeOpening(m.bytes(4)) : undefined,
  }
}

export function encodeRemoval({ start, keylessStart, compacted, isJson, tombstones }: Removal): Uint8Array {
  const out = new MessageWriter().int(1, start).int(2, keylessStart).int(3, compacted).bool(4, isJson)
  if (tombstones !== undefined)
    out.bool(5, true).int(6, tombstones.end).int(7, tombstones.nextEnd).int(8, tombstones.since)
  return out.finish()
}

/** Throws `WireError`. */
export function decodeRemoval(bytes: Uint8Array): Removal {
  return readRemoval(new MessageReader(bytes))
}

function readRemoval(m: MessageReader): Removal {
  const tombstones = m.bool(5) && { tombstones: { end: m.int(6), nextEnd: m.int(7), since: m.int(8) } }
  return { start: m.int(1), keylessStart: m.int(2), compacted: m.int(3), isJson: m.bool(4), ...tombstones }
}

/** Whether the first argument removes any records that the second argument keeps, or schedules more tombstones. */
export function removesMore(removal: Removal, than: Removal): boolean {
  if (hasLaterOffset(removal, than)) return true
  // A later removal may lack `tombstones`, so that field decides only between equal offsets.
  const { tombstones: own } = removal
  if (own === undefined || hasLaterOffset(than, removal)) return false
  return own.end > (than.tombstones?.end ?? 0) || own.nextEnd > (than.tombstones?.nextEnd ?? 0)
}

function hasLaterOffset(removal: Removal, than: Removal): boolean {
  return removal.start > than.start || removal.keylessStart > than.keylessStart || removal.compacted > than.compacted
}
