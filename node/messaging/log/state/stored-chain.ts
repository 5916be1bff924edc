/**
 * Builds a partition's log from the batches in the store. The store keeps batches in the order in which they arrived,
 * including batches of deposed leaders. This class finds the feeds that belong to the log, and skips all other feeds.
 * It maintains the chain of feeds, the index of committed records, and the registers (the partition's named values).
 */

import type { FeedId, TopicName } from '../../../base/types.ts'
import { blockHeaderOf, recordsOfBlock } from '../../../base/wire/block.ts'
import { unlessMalformed } from '../../../base/wire/error.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { recordsOf } from '../../topic/message.ts'
import { isElected, isFounder, type Opening } from '../consensus/opening.ts'
import { beginning, latest, type Position } from '../consensus/position.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import { type Base, openingOf } from '../snapshot/base.ts'
import type { Checkpoint } from '../snapshot/checkpoint.ts'
import { type BatchNotes, decodeNotes, nothingRemoved, type Removal, removesMore } from './batch-notes.ts'
import { keyTextOf } from './block-part.ts'
import { Chain } from './chain.ts'
import { type ContentBatch, Contents, type DescribedBlock } from './contents.ts'
import { Producers } from './producers.ts'
import { type RegisterChange, Registers } from './registers.ts'
import { TimeIndex } from './time-index.ts'
import { Uncommitted } from './uncommitted.ts'

export type PartitionLog = Pick<
  TopicLog,
  | 'feeds'
  | 'holes'
  | 'read'
  | 'recent'
  | 'release'
  | 'append'
  | 'onChange'
  | 'cachedBytesMin'
  | 'bytes'
  | 'bytesFrom'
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
  /** The key of each record. Undefined if no record has a key. */
  keys: ContentBatch['keys']
  blocks?: ContentBatch['blocks']
}

export interface StoredChainOptions {
  topic: TopicName
  log: PartitionLog
  /** The replica that created the log, and therefore writes the first feed. */
  creator: ReplicaId
  publishersMax: number
  hasKeyIndex: boolean
  breathe(): Promise<void> | undefined
  base: Base | undefined
}

interface UncommittedBatch extends ContentBatch, Position {
  readonly changes: readonly RegisterChange[]
  readonly removal: Removal
  /** The number of offsets in the batch, and the latest time of its records. */
  readonly span: number
  readonly timeMax: number
}

/** Reading a batch takes about as long as reading this many more bytes. */
const readCostBytes = 4096

export class StoredChain {
  readonly chain: Chain
  contents: Contents
  registers = new Registers()
  producers: Producers
  times = new TimeIndex()
  /** Whether the log has, or once had, blocks. */
  hasBlocks: boolean
  /** For each producer with an open transaction, the keys that the key index gains if the transaction commits. */
  readonly #openKeys = new Map<number, Map<string, number>>()
  /** On the leader, the keys of the transactional blocks that are not committed yet. */
  readonly #newOpenKeys = new Map<string, number>()
  readonly #options: StoredChainOptions
  readonly #terms = new Map<FeedId, number>()
  readonly #ignoredFeeds = new Set<FeedId>()
  /** The batch that the leader is writing. */
  #own: { head: Batch['head']; described: Described } | undefined
  /**
   * The uncommitted batches that change the partition's state, by term and number. A batch is left out if all it does
   * is announce a commit.
   */
  readonly #uncommitted = new Uncommitted<UncommittedBatch>()
  /** The latest commit position that the leader of each term has announced. */
  readonly #announcedCommits = new Map<number, Position>()

  #lacksRemoved = false
  /** The cost of the batches that were read since the last commit. */
  #readBytes = 0
  #bytesSinceCheckpoint = 0
  /** Whether a leader has discarded batches that this replica had already committed and applied. */
  #hasDiscarded = false

  constructor(options: StoredChainOptions) {
    this.#options = options
    const { base } = options
    this.contents = new Contents(options.publishersMax, base)
    this.producers = new Producers(base?.producers)
    this.hasBlocks = base?.producers !== undefined
    const isValid = (opening: Opening, previous: Opening | undefined) => {
      if (previous === undefined) return isFounder(opening, options.creator)
      return isElected(options.topic, opening, previous)
    }
    this.chain = new Chain(isValid, base && { ...base, opening: openingOf(base) })
    if (base === undefined) return
    this.registers.commit(base.registers)
    this.#terms.set(base.feed, base.position.term)
  }

  get hasKeyIndex(): boolean {
    return this.#options.hasKeyIndex
  }

  /** All records before this offset are committed, and their transactions have ended. */
  get stableEnd(): number {
    return Math.max(this.contents.start, this.producers.firstOpen ?? this.chain.committedEnd)
  }

  /**
   * Whether this replica lacks batches that other replicas may have removed already. In that case it can catch up only
   * by fetching a base snapshot.
   */
  get lacksRemoved(): boolean {
    // The second condition means that we have a newer leader's feed, but lack part of the log before it. The missing
    // part may be the end of an older feed. The store cannot detect that, because it notices a gap only when it has a
    // later batch of the same feed.
    return this.#lacksRemoved || (this.chain.newest?.term ?? 0) > this.chain.held.term
  }

  /** About how much a start would read beyond the last checkpoint. */
  get bytesSinceCheckpoint(): number {
    return this.#bytesSinceCheckpoint
  }

  /** Returns undefined unless the state is what reading the committed batches again would give. */
  committedState(): Checkpoint['state'] | undefined {
    const { chain, contents, producers } = this
    const { committed: position, committedEnd: offset } = chain
    if (this.#hasDiscarded || position.term === 0 || chain.isDiscarded(position)) return undefined
    return {
      position,
      feed: chain.feed(position.term) as FeedId,
      offset,
      removal: contents.removal,
      known: contents.known(offset),
      registers: this.registers.committedChanges(),
      ...(this.hasBlocks && { producers: producers.base }),
    }
  }

  /**
   * Returns the committed state, and resets `bytesSinceCheckpoint`. Returns undefined if the state does not qualify for
   * a checkpoint.
   */
  checkpoint(): Checkpoint | undefined {
    const { chain, contents, producers } = this
    this.#bytesSinceCheckpoint = 0
    const state = this.committedState()
    if (state === undefined) return undefined
    const keys = contents.committedKeys(chain.endOf(chain.base))
    if (keys === undefined) return undefined
    const openKeys = [...this.#openKeys].map(([producer, open]) => [producer, [...open]] as const)
    return {
      state,
      feeds: chain.committedFeeds(),
      aborted: producers.aborted,
      times: this.times.stored,
      keys,
      openKeys,
    }
  }

  /**
   * Takes the committed state from a checkpoint. Call this before `read`. Returns false if the checkpoint does not
   * continue the base snapshot, or covers a batch that the store lacks. This object must then be discarded.
   */
  resume({ state, feeds, aborted, times, keys, openKeys }: Checkpoint): boolean {
    const { chain } = this
    const { log, publishersMax, base } = this.#options
    if (!chain.resume(feeds)) return false
    for (const { feed, opening } of feeds) {
      const { term } = opening
      if (term < chain.base.term) continue
      this.#terms.set(feed, term)
      for (let seq = term === chain.base.term ? chain.base.seq + 1 : 1; seq <= chain.lengthOf(term); seq++)
        if (log.offsetOf(feed, seq) === undefined) return false
    }
    const baseEnd = chain.endOf(chain.base)
    const later = new Map(keys.filter(([, offset]) => offset >= baseEnd))
    const allKeys = new Map([...[...(base?.keys ?? [])].filter(([key]) => !later.has(key)), ...later])
    this.contents = new Contents(publishersMax, { ...state, removal: nothingRemoved, keys: allKeys })
    // The base snapshot can know of a later removal than the checkpoint does.
    for (const removal of [state.removal, base?.removal ?? nothingRemoved]) this.contents.settleRemoval(removal)
    for (const [producer, open] of openKeys) this.#openKeys.set(producer, new Map(open))
    this.registers = new Registers()
    this.registers.commit(state.registers)
    this.producers = new Producers(state.producers, aborted)
    this.producers.startAt(baseEnd)
    this.times = new TimeIndex(times)
    this.times.startAt(baseEnd)
    this.hasBlocks ||= state.producers !== undefined
    return true
  }

  /**
   * Drops the state up to `position`, which must be committed. Call this only when a base snapshot that covers
   * `position` is on disk.
   */
  startAfter(position: Position): void {
    this.chain.startAfter(position)
    this.producers.startAt(this.chain.endOf(position))
    this.times.startAt(this.chain.endOf(position))
    for (const [feed, term] of this.#terms)
      if (term < position.term) {
        this.#terms.delete(feed)
        this.#ignoredFeeds.add(feed)
        this.#announcedCommits.delete(term)
      }
  }

  /**
   * Returns the lowest store offset that is still needed once a base snapshot covers the log up to `position`. Store
   * offsets follow the order of arrival, and differ from the offsets of the ordered log. If a needed batch is missing,
   * returns 0, so that nothing is removed.
   */
  neededFrom(position: Position): number {
    const { log } = this.#options
    let first = log.endOffset
    for (const [feed, { base, last }] of log.feeds) {
      const term = this.#terms.get(feed)
      if (base > last || this.#ignoredFeeds.has(feed) || (term !== undefined && term < position.term)) continue
      const seq = term === position.term ? position.seq + 1 : 1
      if (seq <= last) first = Math.min(first, log.offsetOf(feed, seq) ?? 0)
    }
    return first
  }

  /** Adds batches that were just stored. Returns false, and needs a `read`, unless all of them continue their feeds. */
  addNext(batches: readonly Batch[]): boolean {
    if (this.#lacksRemoved) return false
    for (const batch of batches) {
      const term = this.#terms.get(batch.head.feed)
      const isNext = term !== undefined && batch.head.fields.seq === this.chain.lengthOf(term) + 1
      if (!isNext || this.#ignoredFeeds.has(batch.head.feed) || !this.#add(batch)) return false
    }
    // A repair appends a batch whose successors are stored already.
    const { feeds } = this.#options.log
    return batches.every(({ head }) => (feeds.get(head.feed)?.last ?? 0) <= this.#lengthOf(head.feed))
  }

  #lengthOf(feed: FeedId): number {
    return this.chain.lengthOf(this.#terms.get(feed) ?? 0)
  }

  /** Adds the batches that were stored since the last call. Call `commit` afterwards. */
  async read(): Promise<void> {
    const { log, breathe } = this.#options
    let lacksRemoved = false
    // A hole is a range of batches lost to disk damage. Those of one feed are in order.
    const holes = log.holes()
    for (const [feed, { last }] of log.feeds) {
      if (this.#ignoredFeeds.has(feed)) continue
      const term = this.#terms.get(feed)
      const next = term === undefined ? 1 : this.chain.lengthOf(term) + 1
      const first = log.firstFrom(feed, next)
      if (first > next) {
        if (first <= last && (await this.#isAhead(feed, first))) lacksRemoved = true
        continue
      }
      const end = Math.min(last, (holes.find((hole) => hole.feed === feed)?.first ?? Number.POSITIVE_INFINITY) - 1)
      for (let seq = next; seq <= end; seq++) {
        // Try the in-memory copy first to avoid an await, so that a voter acknowledges a new batch without delay.
        const batch = log.recent(feed, seq) ?? (await log.read(feed, seq))
        if (batch === undefined || !this.#add(batch)) break
        const pause = breathe()
        if (pause !== undefined) await pause
      }
      // `end < last` means that the feed has a damaged batch. The other replicas may already have removed that batch,
      // so we may need a base snapshot instead.
      if (end < last && !this.#ignoredFeeds.has(feed) && (await this.#isAhead(feed, last))) lacksRemoved = true
    }
    this.#lacksRemoved = lacksRemoved
  }

  /**
   * Whether this replica may still need the missing batches of a feed. It may need them if the feed is our log's last
   * feed, or belongs to a later term.
   *
   * If the feed's term is unknown, this method reads the term from batch `seq`. If the term shows that the feed is
   * obsolete, we ignore the feed from now on.
   */
  async #isAhead(feed: FeedId, seq: number): Promise<boolean> {
    const { term: held } = this.chain.held
    const known = this.#terms.get(feed)
    if (known !== undefined) return known >= held
    const batch = await this.#options.log.read(feed, seq)
    if (batch === undefined) return false
    const term = describe(batch, false)?.notes.term ?? 0
    if (term <= held) this.#ignoredFeeds.add(feed)
    return term > held
  }

  /**
   * Caches the notes and record keys of a batch that we have built as the leader. When the batch is stored, it need
   * not be decoded.
   */
  cacheOwnBatch({ head }: Batch, described: Described): void {
    this.#own = { head, described }
  }

  /** Adds the next batch of a feed to the chain. Returns false if the batch cannot be part of the log. */
  #add(batch: Batch): boolean {
    const { feed, fields } = batch.head
    const own = this.#own?.head === batch.head ? this.#own.described : undefined
    if (own !== undefined) this.#own = undefined
    const { notes, keys, blocks } = own ?? describe(batch, this.hasKeyIndex) ?? {}
    if (notes === undefined || (fields.seq === 1) !== (notes.opening !== undefined)) {
      this.#ignoredFeeds.add(feed)
      return false
    }
    const { opening, runs, changes, committed, removal } = notes
    if (opening !== undefined) {
      if (peerOf(opening.leader) !== batch.head.author || !this.chain.open(feed, opening)) {
        this.#ignoredFeeds.add(feed)
        return false
      }
      this.#terms.set(feed, opening.term)
    }
    const term = this.#terms.get(feed)
    // The term is missing if a base snapshot replaced this feed while we were reading the batch.
    if (term === undefined) return false
    const records = blocks?.reduce((sum, { header }) => sum + header.span, 0) ?? fields.count - 1
    this.hasBlocks ||= blocks !== undefined
    this.#readBytes += fields.bodyBytes + readCostBytes
    if (fields.seq > 1) {
      if (records > 0 || changes.length > 0 || removesMore(removal, this.contents.removal))
        this.#uncommitted.add({
          term,
          seq: fields.seq,
          offset: this.chain.endOf({ term, seq: fields.seq }),
          runs,
          keys,
          blocks,
          span: records,
          timeMax: blocks?.reduce((time, { header }) => Math.max(time, header.timeMax), -1) ?? fields.time,
          changes,
          removal,
        })
      this.chain.extend(term, records)
    }
    this.#announcedCommits.set(term, latest(this.#announcedCommits.get(term) ?? beginning, committed))
    return true
  }

  /**
   * Advances the commit position to `position`, or further if an elected leader has announced a later commit. The
   * commit position never passes a batch that this replica lacks. Returns true if it advanced. A leader that has
   * stepped down must call `rollBack` first.
   */
  commit(position = beginning): boolean {
    const { chain, contents, registers } = this
    const before = chain.committed
    chain.commit(position)
    // Any peer can write a feed, so trust an announced commit position only if it comes from an elected leader.
    // `chain.has` checks this, because the chain accepts only the feeds of elected leaders.
    for (const [term, announced] of this.#announcedCommits)
      if (chain.has({ term, seq: 1 }) && chain.commit(announced) && term < chain.held.term)
        this.#announcedCommits.delete(term)
    if (chain.committed === before) return false
    for (const position of chain.between(before, chain.committed)) {
      const batch = this.#uncommitted.take(position)
      if (batch === undefined) continue
      contents.addBatch(batch)
      if (batch.blocks !== undefined) for (const block of placed(batch.blocks, batch.offset)) this.#commitBlock(block)
      if (batch.span > 0) this.times.add(batch.offset, batch.offset + batch.span, batch.timeMax)
      contents.settleRemoval(batch.removal)
      registers.commit(batch.changes)
    }
    contents.settle(chain.committedEnd)
    this.#bytesSinceCheckpoint += this.#readBytes
    this.#readBytes = 0
    if (chain.committed.term > before.term) {
      // A later leader has continued the log without the uncommitted batches of earlier terms.
      this.#uncommitted.dropBefore(chain.committed.term)
      this.#hasDiscarded ||= chain.isDiscarded(before)
    }
    return true
  }

  /**
   * Applies the uncommitted batches to the key index and to the registers (the partition's named values). A new leader
   * calls this before it accepts appends.
   */
  addUncommitted(): void {
    const { chain, contents, registers } = this
    for (const position of chain.between(chain.committed, chain.held)) {
      const batch = this.#uncommitted.get(position)
      if (batch === undefined) continue
      contents.addBatch(batch)
      for (const block of placed(batch.blocks, batch.offset)) this.addBlock(block)
      contents.remove(batch.removal)
      registers.add(batch.changes)
    }
  }

  /**
   * Undoes the uncommitted changes to the key index and to the registers (the partition's named values). A leader calls
   * this when it steps down.
   */
  rollBack(): void {
    this.contents.rollBack()
    this.registers.rollBack()
    this.producers.rollBack()
    this.#newOpenKeys.clear()
  }

  /** Applies an uncommitted block to the state of its producer. */
  addBlock({ header, keys, offset }: PlacedBlock): void {
    this.producers.add(header, offset)
    if (!header.isTransactional) return
    for (const [at, key] of keys.entries()) if (key !== undefined) this.#newOpenKeys.set(key, offset + at)
  }

  /** Returns the offset of a key's newest record, or -1. A record counts unless its transaction was aborted. */
  lastOf(key: string): number {
    let last = Math.max(this.contents.last(key) ?? -1, this.#newOpenKeys.get(key) ?? -1)
    for (const open of this.#openKeys.values()) last = Math.max(last, open.get(key) ?? -1)
    return last
  }

  #commitBlock({ header, keys, offset }: PlacedBlock): void {
    const { producer, marker, isTransactional } = header
    this.producers.commit(header, offset)
    if (!isTransactional || !this.hasKeyIndex) return
    const open = this.#openKeys.get(producer) ?? new Map<string, number>()
    for (const [at, key] of keys.entries()) {
      if (key === undefined) continue
      open.set(key, offset + at)
      if (this.#newOpenKeys.get(key) === offset + at) this.#newOpenKeys.delete(key)
    }
    if (marker === 'commit') for (const [key, last] of open) this.contents.addCommittedKey(key, last)
    if (marker === undefined) this.#openKeys.set(producer, open)
    else this.#openKeys.delete(producer)
  }
}

type PlacedBlock = DescribedBlock & { readonly offset: number }

/** Yields each block with its first offset. `first` is the offset of the first block. */
export function* placed(blocks: ContentBatch['blocks'], first: number): Generator<PlacedBlock> {
  let offset = first
  for (const block of blocks ?? []) {
    yield { ...block, offset }
    offset += block.header.span
  }
}

/** Throws `WireError`. */
export function describeBlock(block: Uint8Array, withKeys: boolean): DescribedBlock {
  const header = blockHeaderOf(block)
  const records = withKeys && header.marker === undefined ? recordsOfBlock(block, 0) : []
  const keys = records.map(({ key }) => keyTextOf(key))
  const hasGaps = records.length > 0 && records.length < header.span
  return hasGaps ? { header, keys, deltas: records.map(({ offset }) => offset) } : { header, keys }
}

export function describe(batch: Batch, withKeys: boolean): Described | undefined {
  const records = recordsOf(batch)
  if (records === undefined) return undefined
  return unlessMalformed(() => {
    const count = records.count - 1
    const notes = decodeNotes(records.value(count))
    if (notes.runs.reduce((sum, run) => sum + run.count, 0) !== count) return undefined
    if (notes.hasBlocks) {
      const blocks = Array.from({ length: count }, (_, i) => describeBlock(records.value(i), withKeys))
      return { notes, keys: undefined, blocks }
    }
    const keys = withKeys ? Array.from({ length: count }, (_, i) => records.key(i)) : []
    return { notes, keys: keys.some((key) => key !== undefined) ? keys : undefined }
  })
}
