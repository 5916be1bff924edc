/**
 * The in-memory index of a partition's log. It holds the last offset of each key, and the offsets of the records that
 * publishers may still resend (for deduplication). Uncommitted records can be rolled back. This file does no IO.
 */
import { limits } from '../../../base/limits.ts'
import type { BlockHeader } from '../../../base/wire/block.ts'
import { setRecent } from '../../../base/wire/maps.ts'
import { nothingRemoved, type Removal, type Run, removesMore } from './batch-notes.ts'

/**
 * A series of records that a publisher may still resend. The `count` records have consecutive sequence numbers starting
 * at `first`, and consecutive offsets starting at `offset`.
 */
export interface KnownRun {
  readonly publisher: string
  readonly first: number
  readonly count: number
  readonly offset: number
}

/** The parts of a block that the indexes need. */
export interface DescribedBlock {
  readonly header: BlockHeader
  /** The key of each record. Empty if the log has no key index. */
  readonly keys: readonly (string | undefined)[]
  /** Set if the block has gaps: for each key, the distance of its record from the block's first offset. */
  readonly deltas?: readonly number[]
}

export interface ContentBatch {
  /** The offset of the batch's first record. */
  readonly offset: number
  readonly runs: readonly Run[]
  /** Undefined if no record has a key. */
  readonly keys: readonly (string | undefined)[] | undefined
  /** Set if the batch's records are blocks. */
  readonly blocks?: readonly DescribedBlock[] | undefined
}

/** The state of this index, in the form in which a base snapshot stores it. */
export interface ContentBase {
  readonly offset: number
  readonly removal: Removal
  readonly known: readonly KnownRun[]
  /** For each key in the snapshot, the offset of the key's newest record. */
  readonly keys: ReadonlyMap<string, number>
}

/** The data needed to roll back an uncommitted record. `previous` is the key's last offset before this record. */
interface Undo {
  readonly offset: number
  readonly key: string | undefined
  previous: number | undefined
  readonly publisher: string
  readonly number: number
}

/** What a key takes in a checkpoint, apart from its text. */
const keyCostBytes = 16

export class Contents {
  /** The maximum number of publishers to track. Above it, the publisher that appended least recently is dropped. */
  readonly #publishersMax: number
  #latestPublisher = ''
  readonly #keys = new Map<string, number>()
  readonly #publishers = new Map<string, Map<number, number>>()
  #undo: Undo[] = []
  #end = 0
  #removal = nothingRemoved
  #committedRemoval = nothingRemoved

  constructor(publishersMax: number, base?: ContentBase) {
    this.#publishersMax = publishersMax
    if (base === undefined) return
    this.#end = base.offset
    this.#removal = this.#committedRemoval = base.removal
    for (const [key, offset] of base.keys) this.#keys.set(key, offset)
    for (const { publisher, first, count, offset } of base.known) {
      const numbers = this.#numbersOf(publisher)
      for (let i = 0; i < count; i++) numbers.set(first + i, offset + i)
    }
  }

  /** The offset after the last record. */
  get end(): number {
    return this.#end
  }

  /** The first offset that retention has not removed. */
  get start(): number {
    return this.#committedRemoval.start
  }

  get removal(): Removal {
    return this.#committedRemoval
  }

  /** How far retention and compaction have advanced in the log, including any advance that is not committed yet. */
  get newestRemoval(): Removal {
    return this.#removal
  }

  /** Returns the offset of the key's newest record, committed or not. Undefined if retention removed that record. */
  last(key: string): number | undefined {
    const offset = this.#keys.get(key)
    return offset !== undefined && offset >= this.#removal.start ? offset : undefined
  }

  /**
   * Returns the offset of the key's newest record before the offset `end`. `end` must not be less than the end of the
   * committed log. The index forgets a key's previous offset as soon as a newer record is committed.
   */
  lastBefore(key: string, end: number): number | undefined {
    let offset = this.#keys.get(key)
    for (let i = this.#undo.length - 1; i >= 0 && offset !== undefined && offset >= end; i--) {
      const undo = this.#undo[i] as Undo
      if (undo.offset === offset) offset = undo.previous
    }
    return offset !== undefined && offset >= this.#committedRemoval.start ? offset : undefined
  }

  /** Returns the offset of a publisher's record if the log already contains that sequence number. */
  find(publisher: string, number: number): number | undefined {
    return this.#publishers.get(publisher)?.get(number)
  }

  /** Adds the next record. */
  add(publisher: string, number: number, key: string | undefined): void {
    this.#numbersOf(publisher).set(number, this.#end)
    this.#index(publisher, number, key, this.#end++)
  }

  /** Adds the next block. The keys of a transaction are left out until `addCommittedKey` adds them. */
  addBlock(publisher: string, number: number, { header, keys, deltas }: DescribedBlock): void {
    const offset = this.#end
    this.add(publisher, number, undefined)
    if (!header.isTransactional)
      for (const [at, key] of keys.entries())
        if (key !== undefined) this.#index(publisher, number, key, offset + (deltas?.[at] ?? at))
    this.#end = offset + header.span
  }

  /**
   * Adds the key of a record whose transaction has just been committed. Later records with that key take precedence.
   */
  addCommittedKey(key: string, offset: number): void {
    const last = this.#keys.get(key) ?? -1
    if (last < offset) this.#keys.set(key, offset)
    else for (const undo of this.#undo) if (undo.key === key && (undo.previous ?? -1) < offset) undo.previous = offset
  }

  #index(publisher: string, number: number, key: string | undefined, offset: number): void {
    const previous = key === undefined ? undefined : this.#keys.get(key)
    if (key !== undefined) {
      // Re-insert the key to keep the map in offset order, so that retention can delete keys from the front.
      this.#keys.delete(key)
      this.#keys.set(key, offset)
    }
    this.#undo.push({ offset, key, previous, publisher, number })
  }

  addBatch({ offset, runs, keys, blocks }: ContentBatch): void {
    let [at, index] = [offset, 0]
    for (const { publisher, first, count, floor } of runs) {
      for (let i = 0; i < count; i++, index++) {
        const block = blocks?.[index]
        // A record is already in the index if this replica wrote the batch as the leader.
        const isNew = at >= this.#end
        if (isNew && block !== undefined) this.addBlock(publisher, first + i, block)
        else if (isNew) this.add(publisher, first + i, keys?.[index])
        at += block?.header.span ?? 1
      }
      this.forget(publisher, floor)
    }
  }

  /** Drops a publisher's sequence numbers below `floor`, which the publisher never resends. */
  forget(publisher: string, floor: number): void {
    const numbers = this.#publishers.get(publisher)
    for (const number of numbers?.keys() ?? []) {
      if (number >= floor) return
      numbers?.delete(number)
    }
  }

  /** Marks the records before `end` as committed, so they can no longer be rolled back. */
  settle(end: number): void {
    let settled = 0
    while (settled < this.#undo.length && (this.#undo[settled] as Undo).offset < end) settled++
    if (settled > 0) this.#undo = this.#undo.slice(settled)
  }

  /**
   * Stores how far retention and compaction have advanced. This is uncommitted until `settleRemoval` is called, so
   * readers do not see it yet.
   */
  remove(removal: Removal): void {
    if (removesMore(removal, this.#removal)) this.#removal = removal
  }

  /**
   * Commits the progress of retention and compaction. Also forgets each key that retention has left without records.
   */
  settleRemoval(removal: Removal): void {
    if (!removesMore(removal, this.#committedRemoval)) return
    this.#committedRemoval = removal
    this.remove(removal)
    for (const [key, last] of this.#keys) {
      if (last >= removal.start) return
      this.#keys.delete(key)
    }
  }

  /** Drops a key after compaction has removed its tombstone. Does nothing if the key has a newer record. */
  forgetKey(key: string, offset: number): void {
    if (this.#keys.get(key) === offset) this.#keys.delete(key)
  }

  /** Lists the sequence numbers and offsets of the records that publishers may still resend, up to `end`. */
  known(end = this.#end): KnownRun[] {
    const runs: KnownRun[] = []
    for (const [publisher, numbers] of this.#publishers)
      for (const [number, offset] of numbers) {
        if (offset >= end) continue
        const last = runs.at(-1)
        const isNext =
          last?.publisher === publisher && last.first + last.count === number && last.offset + last.count === offset
        if (isNext && last.count < limits.logPendingMax) runs[runs.length - 1] = { ...last, count: last.count + 1 }
        else runs.push({ publisher, first: number, count: 1, offset })
      }
    return runs
  }

  /**
   * Lists the keys whose newest committed record is at or after `from`, in offset order. Returns undefined if the list
   * would exceed `limits.logCheckpointKeyBytesMax`.
   */
  committedKeys(from: number): [key: string, offset: number][] | undefined {
    const committed = new Map(this.#undo.toReversed().map(({ key, previous }) => [key, previous]))
    const keys: [string, number][] = []
    let bytes = 0
    for (const [key, newest] of this.#keys) {
      const offset = committed.has(key) ? committed.get(key) : newest
      if (offset === undefined || offset < from) continue
      bytes += key.length + keyCostBytes
      if (bytes > limits.logCheckpointKeyBytesMax) return undefined
      keys.push([key, offset])
    }
    return keys.sort((a, b) => a[1] - b[1])
  }

  /** Rolls back all uncommitted records, and any uncommitted advance of retention or compaction. */
  rollBack(): void {
    this.#removal = this.#committedRemoval
    for (const { offset, key, previous, publisher, number } of this.#undo.reverse()) {
      if (key !== undefined) {
        if (previous === undefined) this.#keys.delete(key)
        else this.#keys.set(key, previous)
      }
      this.#publishers.get(publisher)?.delete(number)
      this.#end = offset
    }
    this.#undo = []
  }

  #numbersOf(publisher: string): Map<number, number> {
    const known = this.#publishers.get(publisher)
    if (known !== undefined && publisher === this.#latestPublisher) return known
    const numbers = known ?? new Map<number, number>()
    this.#latestPublisher = publisher
    setRecent(this.#publishers, publisher, numbers, this.#publishersMax)
    return numbers
  }
}
