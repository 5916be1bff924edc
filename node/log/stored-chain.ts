/**
 * Follows the arrival log of a partition's topic: finds its feeds, and what of them belongs to the log. Owns the
 * chain, and the contents of the committed part. Batches that do not belong to it stay unread.
 */
import type { TopicLog } from '../store/topic-log.ts'
import { recordsOf } from '../topic/message.ts'
import type { FeedId, TopicName } from '../types.ts'
import { WireError } from '../wire/error.ts'
import type { Batch } from '../wire/head.ts'
import { type Base, openingOf } from './base.ts'
import { type BatchNotes, decodeNotes, type Removal, removesMore } from './batch-notes.ts'
import { Chain } from './chain.ts'
import { type ContentBatch, Contents } from './contents.ts'
import { isElected, isFounder, type Opening } from './opening.ts'
import { beginning, latest, type Position } from './position.ts'
import { type RegisterChange, Registers } from './registers.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'

export type PartitionLog = Pick<
  TopicLog,
  | 'feeds'
  | 'holes'
  | 'read'
  | 'recent'
  | 'append'
  | 'onChange'
  | 'bytes'
  | 'startOffset'
  | 'endOffset'
  | 'offsetOf'
  | 'offsetAt'
  | 'firstFrom'
  | 'removable'
  | 'retain'
>

export interface Described {
  notes: BatchNotes
  /** Undefined if no record has one. */
  keys: ContentBatch['keys']
}

export interface StoredChainOptions {
  topic: TopicName
  log: PartitionLog
  /** Opened the first feed. */
  creator: ReplicaId
  publishersMax: number
  breathe(): Promise<void> | undefined
  base: Base | undefined
}

interface Uncommitted extends ContentBatch {
  readonly changes: readonly RegisterChange[]
  readonly removal: Removal
}

export class StoredChain {
  readonly chain: Chain
  readonly contents: Contents
  readonly registers = new Registers()
  readonly #options: StoredChainOptions
  readonly #terms = new Map<FeedId, number>()
  readonly #strangers = new Set<FeedId>()
  readonly #own = new Map<string, Described>()
  /** Batches that are not committed yet and have or remove records, or change registers, by term and number. */
  readonly #uncommitted = new Map<string, Uncommitted>()
  /** The latest position that each leader has said to be committed. */
  readonly #told = new Map<number, Position>()

  #lacksRemoved = false

  constructor(options: StoredChainOptions) {
    this.#options = options
    const { base } = options
    this.contents = new Contents(options.publishersMax, base)
    const isValid = (opening: Opening, previous: Opening | undefined) => {
      if (previous === undefined) return isFounder(opening, options.creator)
      return isElected(options.topic, opening, previous)
    }
    this.chain = new Chain(isValid, base && { ...base, opening: openingOf(base) })
    if (base === undefined) return
    this.registers.commit(base.registers)
    this.#terms.set(base.feed, base.position.term)
  }

  /** Whether others may have removed batches that are missing here, so that only their base can help. */
  get lacksRemoved(): boolean {
    // The end of a feed may be gone, which leaves no gap in it.
    return this.#lacksRemoved || (this.chain.newest?.term ?? 0) > this.chain.held.term
  }

  /** Everything up to a committed batch is in the base on disk by now. */
  beginBehind(position: Position): void {
    this.chain.beginBehind(position)
    for (const [feed, term] of this.#terms)
      if (term < position.term) {
        this.#terms.delete(feed)
        this.#strangers.add(feed)
        this.#told.delete(term)
      }
  }

  /**
   * The first offset in the arrival log that is needed if everything up to a committed batch is in the base. 0: not
   * known, since something is missing.
   */
  neededFrom(position: Position): number {
    const { log } = this.#options
    let first = log.endOffset
    for (const [feed, { base, last }] of log.feeds) {
      const term = this.#terms.get(feed)
      if (base > last || this.#strangers.has(feed) || (term !== undefined && term < position.term)) continue
      const seq = term === position.term ? position.seq + 1 : 1
      if (seq <= last) first = Math.min(first, log.offsetOf(feed, seq) ?? 0)
    }
    return first
  }

  /** Takes up what has been stored since. Call `commit` afterwards. */
  async read(): Promise<void> {
    const { log, breathe } = this.#options
    let lacksRemoved = false
    // Reversed, so that the first hole of a feed counts.
    const holes = new Map(
      log
        .holes()
        .map((hole): [FeedId, number] => [hole.feed, hole.first])
        .reverse(),
    )
    for (const [feed, { last }] of log.feeds) {
      if (this.#strangers.has(feed)) continue
      const term = this.#terms.get(feed)
      const next = term === undefined ? 1 : this.chain.lengthOf(term) + 1
      const first = log.firstFrom(feed, next)
      if (first > next) {
        if (first <= last && (await this.#isAhead(feed, first))) lacksRemoved = true
        continue
      }
      const end = Math.min(last, (holes.get(feed) ?? Number.POSITIVE_INFINITY) - 1)
      for (let seq = next; seq <= end; seq++) {
        // Without a turn, so that a voter says at once that it holds the batch that it has just written.
        const batch = log.recent(feed, seq) ?? (await log.read(feed, seq))
        if (batch === undefined || !this.#add(batch)) break
        const pause = breathe()
        if (pause !== undefined) await pause
      }
      // A batch that the others have removed cannot be repaired.
      if (end < last && !this.#strangers.has(feed) && (await this.#isAhead(feed, last))) lacksRemoved = true
    }
    this.#lacksRemoved = lacksRemoved
  }

  /** Whether a feed with removed batches goes beyond what is held here. Others have no part in the log any more. */
  async #isAhead(feed: FeedId, seq: number): Promise<boolean> {
    const { term: held } = this.chain.held
    const known = this.#terms.get(feed)
    if (known !== undefined) return known >= held
    const batch = await this.#options.log.read(feed, seq)
    if (batch === undefined) return false
    const term = describe(batch)?.notes.term ?? 0
    if (term <= held) this.#strangers.add(feed)
    return term > held
  }

  /** Says what is in a batch of our own that is about to be stored, so that it need not be decoded. */
  foretell({ head }: Batch, described: Described): void {
    this.#own.set(`${head.feed}:${head.fields.seq}`, described)
  }

  /** Adds the next batch of its feed. False if it is not part of any log. */
  #add(batch: Batch): boolean {
    const { feed, fields } = batch.head
    const id = `${feed}:${fields.seq}`
    const { notes, keys } = this.#own.get(id) ?? describe(batch) ?? {}
    this.#own.delete(id)
    if (notes === undefined || (fields.seq === 1) !== (notes.opening !== undefined)) {
      this.#strangers.add(feed)
      return false
    }
    const { opening, runs, changes, committed, removal } = notes
    if (opening !== undefined) {
      if (peerOf(opening.leader) !== batch.head.author || !this.chain.open(feed, opening)) {
        this.#strangers.add(feed)
        return false
      }
      this.#terms.set(feed, opening.term)
    }
    const term = this.#terms.get(feed)
    // It was removed meanwhile.
    if (term === undefined) return false
    const records = fields.count - 1
    if (fields.seq > 1) {
      if (records > 0 || changes.length > 0 || removesMore(removal, this.contents.removal))
        this.#uncommitted.set(`${term}:${fields.seq}`, {
          offset: this.chain.endOf({ term, seq: fields.seq }),
          runs,
          keys,
          changes,
          removal,
        })
      this.chain.extend(term, records)
    }
    this.#told.set(term, latest(this.#told.get(term) ?? beginning, committed))
    return true
  }

  /**
   * Counts as committed what elected leaders have told, and `position`, if it is here. Returns whether that is new. A
   * replica that has lost its lead has to call `rollBack` before.
   */
  commit(position = beginning): boolean {
    const { chain, contents, registers } = this
    const before = chain.committed
    chain.commit(position)
    // Anybody can write a feed. Only one whose leader was elected counts.
    for (const [term, told] of this.#told)
      if (chain.has({ term, seq: 1 }) && chain.commit(told) && term < chain.held.term) this.#told.delete(term)
    if (chain.committed === before) return false
    for (const { term, seq } of chain.between(before, chain.committed)) {
      const batch = this.#uncommitted.get(`${term}:${seq}`)
      if (batch === undefined) continue
      contents.addBatch(batch)
      contents.settleRemoval(batch.removal)
      registers.commit(batch.changes)
      this.#uncommitted.delete(`${term}:${seq}`)
    }
    contents.settle(chain.committedEnd)
    if (chain.committed.term > before.term) this.#forgetVoid()
    return true
  }

  /** Makes the contents those of everything that is here, for a leader. */
  addUncommitted(): void {
    const { chain, contents, registers } = this
    for (const { term, seq } of chain.between(chain.committed, chain.held)) {
      const batch = this.#uncommitted.get(`${term}:${seq}`)
      if (batch === undefined) continue
      contents.addBatch(batch)
      contents.remove(batch.removal)
      registers.add(batch.changes)
    }
  }

  /** Takes back what is not committed, when this replica loses its lead. */
  rollBack(): void {
    this.contents.rollBack()
    this.registers.rollBack()
  }

  /** Batches of former leaders that their successors did not continue. */
  #forgetVoid(): void {
    for (const id of this.#uncommitted.keys())
      if (Number.parseInt(id, 10) < this.chain.committed.term) this.#uncommitted.delete(id)
  }
}

export function describe(batch: Batch): Described | undefined {
  const records = recordsOf(batch)
  if (records === undefined) return undefined
  try {
    const count = records.count - 1
    const notes = decodeNotes(records.value(count))
    if (notes.runs.reduce((sum, run) => sum + run.count, 0) !== count) return undefined
    const keys = Array.from({ length: count }, (_, i) => records.key(i))
    return { notes, keys: keys.some((key) => key !== undefined) ? keys : undefined }
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}
