/**
 * Removes the records of a replica that its leader has given up, and brings it up to date after others have done so.
 * Owns the base: moves it forward before the store removes what lies before, hands it to others, and takes over
 * theirs. See docs/architecture/logs.md, "Removing records".
 */
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { RetentionRule } from '../store/topic-log.ts'
import type { TopicName } from '../types.ts'
import { type Base, type BaseState, decodeBase, encodeBase, isBaseElected, openingOf } from './base.ts'
import { BaseMove } from './base-move.ts'
import { KeptPiece, keptPartOf, type LogPart } from './log-part.ts'
import type { LogMessage } from './message.ts'
import { beginning, isLater, latest, type Position } from './position.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'
import { type BaseFiles, type BaseWriter, StoredBase } from './stored-base.ts'
import type { PartitionLog, StoredChain } from './stored-chain.ts'

export interface BaseKeeperOptions {
  readonly topic: TopicName
  readonly creator: ReplicaId
  readonly files: BaseFiles
  readonly log: PartitionLog
  readonly clock: Pick<Clock, 'now' | 'breathe'>
  send(to: ReplicaId, message: LogMessage): void
  /** Other replicas that can be reached. */
  others(): readonly ReplicaId[]
  /** A later base than everything that is held here is on disk. */
  onTaken(base: Base): void
}

/** A base that is being fetched, piece by piece. */
interface Fetching {
  readonly from: ReplicaId
  askedAt: number
  position: Position
  /** Undefined until the first piece is here. */
  writer: BaseWriter | undefined
  /** Pieces without records. */
  readonly state: Uint8Array[]
}

export class BaseKeeper {
  readonly #options: BaseKeeperOptions
  readonly #stored: StoredBase
  #base: BaseState | undefined
  #fetching: Fetching | undefined
  #tries = 0
  #working: Promise<void> | undefined

  constructor(options: BaseKeeperOptions) {
    this.#options = options
    this.#stored = new StoredBase(options.files)
  }

  /** The size of the base on disk. */
  get bytes(): number {
    return this.#stored.bytes
  }

  /** Undefined if the log begins with its first batch here, or if the base is damaged. */
  async load(): Promise<Base | undefined> {
    if (!(await this.#stored.open())) return undefined
    const pieces = await this.#stored.state()
    try {
      this.#base = pieces && decodeBase(pieces)
      return this.#base && { ...this.#base, keys: await this.#keys() }
    } catch {
      this.#base = undefined
      return undefined
    }
  }

  /** Drops a base that a recovery has made void. */
  async clear(): Promise<void> {
    this.#base = undefined
    await this.#stored.clear()
  }

  async #keys(): Promise<Map<string, number>> {
    const keys = new Map<string, number>()
    for await (const { records, count, offsetOf } of this.#stored.parts())
      for (let at = 0; at < count; at++) {
        const key = records.key(at)
        if (key !== undefined) keys.set(key, offsetOf(at))
      }
    return keys
  }

  /** The records from this offset on that compaction has left, if there are any. Rejects if they are damaged. */
  async read(offset: number): Promise<LogPart | undefined> {
    const part = await this.#stored.partFrom(offset)
    return part && this.#base && { ...part, author: peerOf(openingOf(this.#base).leader) }
  }

  /** Resolves when nothing is being written. */
  async idle(): Promise<void> {
    await this.#working
  }

  /** Removes what the leader has given up, as far as whole segments allow it. */
  removeFrom(stored: StoredChain, rule: RetentionRule, now: number): void {
    if (this.#fetching?.writer === undefined) this.#work(() => this.#remove(stored, rule, now))
  }

  /** One at a time. Returns false if something else is being written. */
  #work(act: () => Promise<void>): boolean {
    if (this.#working !== undefined) return false
    this.#working = act()
      // A full disk may have room later, and what is damaged may be repaired.
      .catch(() => undefined)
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
    // Compaction goes equally far on all replicas, so that their readers get the same.
    const to = latest((isWorthwhile && removed) || beginning, endBefore(stored, compacted) ?? beginning)
    if (to.term > 0) await this.#move(stored, to)
    const needed = stored.neededFrom(stored.chain.base)
    await log.retain({ ...rule, beforeOffset: needed, keepFrom: needed }, now)
  }

  /** Whether at least one segment can go. */
  #canRemove(needed: number, now: number): boolean {
    const { log } = this.#options
    return log.removable({ beforeOffset: needed, keepFrom: needed }, now) > log.startOffset
  }

  async #move(stored: StoredChain, to: Position): Promise<void> {
    const { topic, log, clock } = this.#options
    const { chain, contents } = stored
    const { removal } = contents
    const breathe = () => clock.breathe()
    const move = new BaseMove({ topic, base: this.#base, chain, log, removal, to, breathe })
    const state = await move.state()
    if (state === undefined) return
    const writer = await this.#stored.write()
    for (const piece of encodeBase(state)) await writer.add(piece)
    let piece: KeptPiece | undefined
    for await (const record of move.kept(this.#stored.parts())) {
      if (piece !== undefined && !piece.hasRoom) {
        await writer.add(piece.encode(), piece.first)
        piece = undefined
      }
      piece ??= new KeptPiece(record)
      piece.add(record)
    }
    if (piece !== undefined) await writer.add(piece.encode(), piece.first)
    await writer.finish(to, state.offset)
    this.#base = state
    stored.beginBehind(to)
    for (const { key, offset } of move.forgotten) contents.forgetKey(key, offset)
  }

  /** Asks one replica after the other for its base, while only that can help. Call it often. */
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
      this.#options.send(from, { type: 'base', base, piece: at, ...asked })
      return
    }
    // The first piece, or one of a base that has been replaced twice since.
    const { position } = this.#stored
    const first = position && isLater(position, held) ? await this.#stored.piece(position, 0) : undefined
    if (first !== undefined && position !== undefined)
      this.#options.send(from, { type: 'base', base: position, piece: 0, ...first })
  }

  /** Throws `WireError`. */
  onBase(from: ReplicaId, message: LogMessage & { type: 'base' }, { chain }: StoredChain): void {
    const fetching = this.#fetching
    if (fetching?.from !== from) return
    const { base: position, piece: at, count, bytes } = message
    const isSame = !isLater(position, fetching.position) && !isLater(fetching.position, position)
    // It has begun anew, with a later one.
    if (!isSame && fetching.writer !== undefined) this.#fetching = undefined
    if (at !== (fetching.writer?.count ?? 0) || (at > 0 && !isSame)) return
    const part = keptPartOf(bytes, 0)
    if (part === undefined) fetching.state.push(bytes)
    fetching.position = position
    fetching.askedAt = this.#options.clock.now()
    this.#work(async () => {
      fetching.writer ??= await this.#stored.write()
      const { writer } = fetching
      await writer.add(bytes, part?.offsetOf(0))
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
    onTaken({ ...base, keys: await this.#keys() })
  }
}

/** The last batch before this record. The newest batch stays, and shows newcomers the term. */
function endBefore({ chain }: StoredChain, offset: number): Position | undefined {
  const first = chain.find(offset)?.position ?? chain.committed
  if (offset <= chain.endOf(chain.base) || !isLater(first, chain.base)) return undefined
  const before = chain.before(first)
  return isLater(before, chain.base) ? before : undefined
}
