/**
 * Manages a replica's base snapshot, which replaces the batches that retention has removed. The class has three tasks:
 * - It writes a newer snapshot before the store deletes old batches.
 * - It sends the snapshot to replicas that lag behind.
 * - It downloads a snapshot if this replica lags behind, like Raft's InstallSnapshot.
 *
 * See docs/internals/logs.md, "Removing records".
 */
import { limits } from '../../../base/limits.ts'
import { diskErrors } from '../../../base/tasks.ts'
import type { RetentionRule } from '../../../storage/store/topic-log.ts'
import { beginning, isLater, latest, type Position } from '../consensus/position.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import type { PartitionOptions } from '../replica/options.ts'
import { keptPartOf, type LogPart } from '../state/log-part.ts'
import type { StorageTime } from '../state/storage-times.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import type { LogMessage } from '../transport/message.ts'
import { type Base, type BaseState, decodeBase, encodeBase, isBaseElected, openingOf } from './base.ts'
import { BaseMove, type Mark } from './base-move.ts'
import { type BaseFiles, type BaseWriter, type KeptRange, StoredBase } from './stored-base.ts'

export interface BaseKeeperOptions
  extends Pick<
    PartitionOptions,
    'topic' | 'creator' | 'hasKeyIndex' | 'log' | 'clock' | 'send' | 'others' | 'finishedIn'
  > {
  readonly files: BaseFiles
  /** Called after a downloaded snapshot has been written to disk. The snapshot is ahead of the local log. */
  onTaken(base: Base): void
}

/** What retention and lookups know about a snapshot's records without reading them. */
export interface Kept {
  readonly bytes: number
  readonly ranges: readonly KeptRange[]
  readonly storageTimes: readonly StorageTime[]
}

/** The state of a snapshot download, which proceeds one piece at a time. */
interface Fetching {
  readonly from: ReplicaId
  askedAt: number
  position: Position
  /** Undefined until the first piece arrives. */
  writer: BaseWriter | undefined
  /** The metadata pieces that have arrived so far. The pieces that contain records are not kept here. */
  readonly state: Uint8Array[]
  /** From the metadata, which precedes the records. */
  isJson?: boolean
}

/** The leader's removal reaches the replicas a few seconds after the acknowledgements. */
const marksMax = 4

export class BaseKeeper {
  readonly #options: BaseKeeperOptions
  readonly #stored: StoredBase
  #base: BaseState | undefined
  #fetching: Fetching | undefined
  /** The committed states of a queue at the latest calls of `removeFrom`, which save reading its batches again. */
  #marks: { of: StoredChain; mark: Mark }[] = []
  #tries = 0
  /** When a replica may last have needed the previous snapshot. Undefined once that snapshot is deleted. */
  #formerUsedAt: number | undefined = 0
  #working: Promise<void> | undefined

  constructor(options: BaseKeeperOptions) {
    this.#options = options
    this.#stored = new StoredBase(options.files)
  }

  get kept(): Kept {
    const { bytes, ranges } = this.#stored
    return { bytes, ranges, storageTimes: this.#base?.storageTimes ?? [] }
  }

  /** Loads the base snapshot. Returns undefined if this replica has no snapshot or the snapshot is damaged. */
  async load(): Promise<Base | undefined> {
    if (!(await this.#stored.open())) return undefined
    const pieces = await this.#stored.state()
    try {
      this.#base = pieces && decodeBase(pieces)
      return this.#base && { ...this.#base, keys: await this.#keys() }
    } catch {
      // A snapshot that cannot be decoded for any reason counts as damaged, and is fetched from another replica.
      this.#base = undefined
      return undefined
    }
  }

  /** Deletes the base snapshot. Call this if a forced recovery has discarded batches that the snapshot covers. */
  async clear(): Promise<void> {
    this.#base = undefined
    await this.#stored.clear()
  }

  async #keys(): Promise<Map<string, number>> {
    const keys = new Map<string, number>()
    if (!this.#options.hasKeyIndex) return keys
    for await (const { records, count, offsetOf } of this.#stored.parts())
      for (let at = 0; at < count; at++) {
        const key = records.key(at)
        if (key !== undefined) keys.set(key, offsetOf(at))
      }
    return keys
  }

  /**
   * Reads the snapshot's records, starting at `offset`. Only the snapshot of a compacted log contains records. Rejects
   * if the records are damaged.
   */
  async read(offset: number): Promise<LogPart | undefined> {
    const part = await this.#stored.partFrom(offset)
    return part && this.#base && { ...part, author: peerOf(openingOf(this.#base).leader) }
  }

  /** Resolves when no snapshot write is in progress. */
  async idle(): Promise<void> {
    await this.#working
  }

  /** Frees the disk space of the records that the leader has marked as removed. Only whole segments can be deleted. */
  removeFrom(stored: StoredChain, rule: RetentionRule, now: number): void {
    this.#mark(stored)
    if (this.#fetching?.writer === undefined) this.#work(() => this.#remove(stored, rule, now))
  }

  #mark(stored: StoredChain): void {
    const { committed, base } = stored.chain
    const marks = this.#marks.filter(({ of, mark }) => of === stored && isLater(mark.position, base))
    const isNew = this.#options.finishedIn !== undefined && isLater(committed, marks.at(-1)?.mark.position ?? base)
    // A short log is quickly read again, and a mark would be a tenth of an idle queue's memory.
    const isLong = this.#options.log.bytes >= limits.queueCompactBytesMin / 1_000
    const mark = isNew && isLong && !stored.hasBlocks ? stored.committedState() : undefined
    this.#marks = mark === undefined ? marks : [...marks.slice(1 - marksMax), { of: stored, mark }]
  }

  /**
   * Starts the disk operation `act`, unless an earlier operation is still running. Returns whether `act` was started.
   */
  #work(act: () => Promise<void>): boolean {
    if (this.#working !== undefined) return false
    this.#working = act()
      // Ignore the error, because the work is retried later. By then, a full disk may have space again, or a damaged
      // batch may have been repaired.
      .catch(this.#options.clock.tasks.reporting('write a snapshot', [...diskErrors, 'WireError']))
      .finally(() => {
        this.#working = undefined
      })
    return true
  }

  async #remove(stored: StoredChain, rule: RetentionRule, now: number): Promise<void> {
    const { log } = this.#options
    const { start, compacted } = stored.contents.removal
    const removed = endBefore(stored, start)
    const isWorthwhile = removed !== undefined && this.#canRemove(stored.neededFrom(removed), now)
    // Choose the position at which the next snapshot ends. Retention advances that position only if a segment can then
    // be deleted. Compaction always advances it. All replicas must compact up to the same offset, so that readers get
    // the same records from every replica.
    const compactedTo = this.#hasExpiredRecords(stored)
      ? positionBefore(stored, Math.max(start, compacted))
      : endBefore(stored, compacted)
    const to = latest((isWorthwhile && removed) || beginning, compactedTo ?? this.#endOfLoans(stored))
    if (to.term > 0) await this.#move(stored, to)
    else await this.#dropFormerIfUnused()
    const needed = stored.neededFrom(stored.chain.base)
    await log.retain({ ...rule, beforeOffset: needed, keepFrom: needed }, now)
  }

  /** Whether the snapshot should be rewritten although it would cover no further records. */
  #hasExpiredRecords({ contents }: StoredChain): boolean {
    if (this.#options.finishedIn !== undefined) return false
    const { start, tombstones } = contents.removal
    const { bytes, ranges } = this.#stored
    const expiredBytes = ranges.reduce((sum, range) => sum + (range.to <= start ? range.bytes : 0), 0)
    const isEmptied = (ranges.at(-1)?.to ?? Number.POSITIVE_INFINITY) <= start
    return isEmptied || 2 * expiredBytes > bytes || (tombstones?.end ?? 0) > (this.#base?.removal.tombstones?.end ?? 0)
  }

  /** The previous snapshot of a compacted log would double its size, and still has the records that were removed. */
  async #dropFormerIfUnused(): Promise<void> {
    const { clock } = this.#options
    if (this.#formerUsedAt === undefined || !this.#base?.removal.compacted) return
    if (clock.now() - this.#formerUsedAt < limits.logFormerBaseMs) return
    await this.#stored.dropFormer()
    this.#formerUsedAt = undefined
  }

  /**
   * A queue that only delivers its messages writes batches without records, which no offset can remove. The messages
   * in its snapshot get finished meanwhile.
   */
  #endOfLoans(stored: StoredChain): Position {
    const { chain } = stored
    const { finishedIn, log } = this.#options
    const { bytes, ranges } = this.#stored
    if (finishedIn === undefined || chain.committedEnd > chain.endOf(chain.base)) return beginning
    if (log.bytes + bytes < limits.queueCompactBytesMin || !isLater(chain.committed, chain.base)) return beginning
    const unfinished = finishedIn(stored).unfinishedBefore(chain.committedEnd)
    const keptCount = ranges.reduce((sum, { count = 0 }) => sum + count, 0)
    const keptBytes = unfinished < keptCount ? (bytes * unfinished) / keptCount : bytes
    if (log.bytes + bytes - keptBytes < limits.queueCompactBytesMin + 2 * keptBytes) return beginning
    const before = chain.before(chain.committed)
    return isLater(before, chain.base) ? before : beginning
  }

  /**
   * Whether the store could delete at least one whole segment before the offset `needed`. `needed` is an offset in this
   * peer's arrival log. It is not one of the partition offsets that applications see.
   */
  #canRemove(needed: number, now: number): boolean {
    const { log } = this.#options
    return log.removable({ beforeOffset: needed, keepFrom: needed }, now) > log.startOffset
  }

  async #move(stored: StoredChain, to: Position): Promise<void> {
    const { topic, log, clock } = this.#options
    const { chain, contents, producers } = stored
    const { removal } = contents
    const breathe = () => clock.breathe()
    const finished = this.#options.finishedIn?.(stored)
    const isOnTheWay = ({ position }: Mark) => !isLater(position, to) && !chain.isDiscarded(position)
    const mark = this.#marks.findLast((each) => isOnTheWay(each.mark))?.mark
    const move = new BaseMove({ finished, topic, base: this.#base, mark, chain, producers, log, removal, to, breathe })
    const state = await move.state()
    if (state === undefined) return
    const writer = await this.#stored.write()
    for (const piece of encodeBase(state)) await writer.add(piece)
    for await (const piece of move.kept(this.#stored.parts())) {
      const bytes = piece.encode()
      await writer.add(bytes, keptPartOf(bytes, 0), removal.isJson)
    }
    await writer.finish(to, state.offset)
    this.#base = state
    this.#formerUsedAt = clock.now()
    stored.startAfter(to)
    for (const { key, offset } of move.forgotten) contents.forgetKey(key, offset)
  }

  /**
   * Starts a snapshot download if this replica lacks batches that the other replicas may already have removed. Each
   * attempt asks a different replica. Call this on every tick.
   */
  tick({ lacksRemoved, chain }: StoredChain): void {
    const { clock, others, send } = this.#options
    if (!lacksRemoved) {
      this.#fetching = undefined
      return
    }
    const now = clock.now()
    if (this.#fetching !== undefined && now - this.#fetching.askedAt < limits.logVoteMs) return
    const all = others()
    const from = all[this.#tries++ % all.length]
    if (from === undefined) return
    this.#fetching = { from, askedAt: now, position: beginning, writer: undefined, state: [] }
    send(from, { type: 'behind', held: chain.held, base: beginning, piece: 0 })
  }

  async onBehind(from: ReplicaId, { held, base, piece: at }: LogMessage & { type: 'behind' }): Promise<void> {
    const asked = base.term > 0 ? await this.#stored.piece(base, at) : undefined
    if (asked !== undefined) {
      if (this.#formerUsedAt !== undefined) this.#formerUsedAt = this.#options.clock.now()
      this.#options.send(from, { type: 'base', base, piece: at, ...asked })
      return
    }
    // The replica is starting a download, or has requested a snapshot that no longer exists. In both cases, send the
    // first piece of the current snapshot.
    const { position } = this.#stored
    const first = position && isLater(position, held) ? await this.#stored.piece(position, 0) : undefined
    if (first !== undefined && position !== undefined)
      this.#options.send(from, { type: 'base', base: position, piece: 0, ...first })
  }

  /** Stores a received piece of a snapshot and requests the next piece. Throws `WireError`. */
  onBase(from: ReplicaId, message: LogMessage & { type: 'base' }, { chain }: StoredChain): void {
    const fetching = this.#fetching
    if (fetching?.from !== from) return
    const { base: position, piece: at, count, bytes } = message
    const isSame = !isLater(position, fetching.position) && !isLater(fetching.position, position)
    // The sender has switched to a newer snapshot, so abandon this download.
    if (!isSame && fetching.writer !== undefined) this.#fetching = undefined
    if (at !== (fetching.writer?.count ?? 0) || (at > 0 && !isSame)) return
    const part = keptPartOf(bytes, 0)
    if (part === undefined) fetching.state.push(bytes)
    fetching.position = position
    fetching.askedAt = this.#options.clock.now()
    this.#work(async () => {
      fetching.writer ??= await this.#stored.write()
      const { writer } = fetching
      if (part !== undefined) fetching.isJson ??= decodeBase(fetching.state).removal.isJson
      await writer.add(bytes, part, fetching.isJson)
      if (writer.bytes > limits.logBaseBytesMax || this.#fetching !== fetching) return
      if (writer.count === count) await this.#take(fetching, writer, chain.held)
      else this.#options.send(from, { type: 'behind', held: chain.held, base: position, piece: at + 1 })
    })
  }

  async #take({ position, state }: Fetching, writer: BaseWriter, held: Position): Promise<void> {
    this.#fetching = undefined
    const { topic, creator, onTaken } = this.#options
    const base = decodeBase(state)
    const isRight = !isLater(position, base.position) && !isLater(base.position, position)
    if (!isRight || !isBaseElected(topic, creator, base) || !isLater(position, held)) return
    await writer.finish(position, base.offset)
    this.#base = base
    this.#formerUsedAt = this.#options.clock.now()
    onTaken({ ...base, keys: await this.#keys() })
  }
}

/**
 * Returns the position at which the next base snapshot should end. The snapshot ends just before the batch that
 * contains `offset`. Returns undefined if that position is not later than the end of the current snapshot.
 *
 * A snapshot never includes the newest committed batch, because new replicas learn the term from that batch.
 */
function endBefore(stored: StoredChain, offset: number): Position | undefined {
  return offset <= stored.chain.endOf(stored.chain.base) ? undefined : positionBefore(stored, offset)
}

/** Like `endBefore`, but also advances over batches without records. */
function positionBefore({ chain }: StoredChain, offset: number): Position | undefined {
  const first = chain.find(Math.max(offset, chain.endOf(chain.base)))?.position ?? chain.committed
  if (!isLater(first, chain.base)) return undefined
  const before = chain.before(first)
  return isLater(before, chain.base) ? before : undefined
}
