/** Computes a replica's next base snapshot from the current snapshot and the batches that follow it. */

import { DamageError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { FeedId, TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { recordsToKeep } from '../../../base/wire/pulsar-kept.ts'
import type { Opening } from '../consensus/opening.ts'
import { beginning, isLater, type Position } from '../consensus/position.ts'
import type { Removal } from '../state/batch-notes.ts'
import { exactRecordOf } from '../state/block-part.ts'
import type { Chain } from '../state/chain.ts'
import { Contents } from '../state/contents.ts'
import { isTombstoneIn, KeptBlock, type KeptPart, KeptPiece, partsOf } from '../state/log-part.ts'
import { Producers } from '../state/producers.ts'
import type { RegisterChange } from '../state/registers.ts'
import { StorageTimes } from '../state/storage-times.ts'
import { describe, type PartitionLog, placed } from '../state/stored-chain.ts'
import { type BaseState, withOpening } from './base.ts'

export interface Finished {
  isDone(offset: number): boolean
  /** Counts the unfinished records before `end`. The count is too low if later records are finished. */
  unfinishedBefore(end: number): number
}

export type Mark = Pick<BaseState, 'position' | 'offset' | 'removal' | 'known' | 'registers'>

export interface BaseMoveOptions {
  /** For a queue. Replicas may know of different acknowledgements, but all of them keep every unfinished record. */
  readonly finished?: Finished | undefined
  readonly topic: TopicName
  readonly base: BaseState | undefined
  /** For a queue, a state between `base` and `to`. Only the later batches are then read. */
  readonly mark?: Mark | undefined
  readonly chain: Chain
  /** The partition's current producers, which know the aborted transactions. */
  readonly producers: Producers
  readonly log: Pick<PartitionLog, 'read'>
  /** The offsets up to which the leader has applied retention and compaction, as of the newest commit. */
  readonly removal: Removal
  /** The position of the last batch that the new snapshot covers. That batch must be committed. */
  readonly to: Position
  breathe(): Promise<void> | undefined
}

interface Step extends Position {
  readonly feed: FeedId
  readonly opening: Opening | undefined
}

const noKeys: ReadonlyMap<string, number> = new Map()

export class BaseMove {
  readonly #options: BaseMoveOptions
  readonly #steps: readonly Step[]
  /** For each key, the offset of its newest record. Only the batches that the new snapshot replaces are considered. */
  readonly #newest = new Map<string, number>()
  /**
   * The key and offset of each expired tombstone that we left out of the new snapshot. The snapshot has no record for
   * these keys. The method `kept` fills this list.
   */
  readonly forgotten: { key: string; offset: number }[] = []
  #endTime = 0
  #hasBlocks = false
  readonly #times: StorageTimes

  constructor(options: BaseMoveOptions) {
    this.#options = options
    const { chain, base, to } = options
    this.#times = new StorageTimes(base?.storageTimes)
    this.#steps = chain.between(base?.position ?? beginning, to).map(({ term, seq }) => {
      return { feed: chain.feed(term) as FeedId, term, seq, opening: seq === 1 ? chain.opening(term) : undefined }
    })
  }

  /**
   * Computes the new snapshot's metadata. Call this before the method `kept`, which yields the snapshot's records.
   * Returns undefined if a batch is damaged. The caller can try again after the batch is repaired.
   */
  async state(): Promise<BaseState | undefined> {
    const { topic, base, mark, log, removal, to, breathe } = this.#options
    const from = mark ?? base
    const contents = new Contents(limits.logPublishersMax, from && { ...from, keys: noKeys })
    const registers = new Map(from?.registers.map((register) => [register.name, register]))
    const producers = new Producers(base?.producers)
    this.#hasBlocks = base?.producers !== undefined
    let openings = base?.openings ?? []
    for (const step of this.#steps) {
      const { feed, seq, opening } = step
      if (opening !== undefined) openings = withOpening(topic, openings, opening)
      if (mark !== undefined && !isLater(step, mark.position)) continue
      const batch = await log.read(feed, seq)
      const described = batch && describe(batch, false)
      if (batch === undefined || described === undefined) return undefined
      const { notes, blocks } = described
      this.#endTime = Math.max(this.#endTime, batch.head.fields.time)
      this.#hasBlocks ||= blocks !== undefined
      if (removal.compacted > 0 && !this.#options.finished)
        for (const part of this.#partsOf(batch, contents.end)) this.#noteKeys(part)
      for (const { header, offset } of placed(blocks, contents.end)) producers.commit(header, offset)
      contents.addBatch({ offset: contents.end, runs: notes.runs, keys: undefined, blocks })
      contents.settle(contents.end)
      this.#times.add(contents.end, batch.head.fields.time)
      for (const change of notes.changes) addChange(registers, change)
      await breathe()
    }
    const changes = [...registers.values()]
    return {
      position: to,
      feed: (this.#steps.at(-1) as Step).feed,
      offset: contents.end,
      removal,
      openings,
      known: contents.known(),
      ...(this.#hasBlocks && { producers: producers.base, storageTimes: this.#times.entries }),
      // Leave out deleted registers, which have an empty value. But always keep the last entry, because it has the
      // highest version number, and the snapshot must preserve that number.
      registers: changes.filter(({ value }, at) => value.length > 0 || at === changes.length - 1),
    }
  }

  /**
   * Yields the pieces with the records that survive compaction, in offset order. The parameter `before` supplies the
   * records of the current snapshot. Throws if a batch is damaged.
   */
  async *kept(before: AsyncIterable<KeptPart>): AsyncGenerator<KeptPiece | KeptBlock> {
    // A snapshot contains records only if the log is compacted.
    if (this.#options.removal.compacted === 0) return
    let piece: KeptPiece | undefined
    let block: KeptBlock | undefined
    for await (const part of this.#parts(before))
      for (const at of this.#survivorsOf(part)) {
        if (this.#hasBlocks) {
          const record = exactRecordOf(part, at, this.#codec)
          if (block?.hasRoomFor(record) === false) yield block
          if (!block?.hasRoomFor(record)) block = new KeptBlock(record)
          block.add(record, part.compression, part.isAppendTime?.(at))
          continue
        }
        const { records } = part
        const [offset, time] = [part.offsetOf(at), part.timeOf(at)]
        const record = { offset, time, key: records.key(at), headers: records.headers(at), value: records.value(at) }
        if (piece?.hasRoom === false) yield piece
        if (!piece?.hasRoom) piece = new KeptPiece(record)
        piece.add(record)
      }
    const last = block ?? piece
    if (last !== undefined) yield last
  }

  get #codec(): 'json' | 'bytes' {
    return this.#options.removal.isJson ? 'json' : 'bytes'
  }

  async *#parts(before: AsyncIterable<KeptPart>): AsyncGenerator<KeptPart> {
    const { log, base, breathe } = this.#options
    yield* before
    let offset = base?.offset ?? 0
    for (const { feed, seq } of this.#steps) {
      const batch = await log.read(feed, seq)
      if (batch === undefined) throw new DamageError('a batch cannot be read')
      for (const part of this.#partsOf(batch, offset)) {
        yield part
        offset = part.next
      }
      await breathe()
    }
  }

  #partsOf(batch: Batch, offset: number): Iterable<KeptPart> {
    const { producers } = this.#options
    return partsOf(batch, { offset, from: offset }, (header, at) => producers.isHidden(header, at), recordsToKeep)
  }

  #noteKeys(part: KeptPart): void {
    for (let at = 0; at < part.count; at++) {
      const key = part.records.key(at)
      if (key !== undefined) this.#newest.set(key, part.offsetOf(at))
    }
  }

  /** Yields the indexes of the records that compaction keeps. */
  *#survivorsOf(part: KeptPart): Generator<number> {
    const { finished, removal } = this.#options
    const { start, keylessStart, tombstones, isJson } = removal
    for (let at = part.indexFrom(start); at < part.count; at++) {
      const [offset, key] = [part.offsetOf(at), part.records.key(at)]
      if (finished?.isDone(offset) === false) yield at
      if (finished !== undefined) continue
      if (key === undefined ? offset < keylessStart : (this.#newest.get(key) ?? offset) > offset) continue
      // The time of a record in a block comes from its producer, and says nothing about the record's age.
      const isOver = tombstones
        ? offset < tombstones.end
        : !this.#hasBlocks && part.timeOf(at) < this.#endTime - limits.logRemovalMsMin
      if (key !== undefined && isOver && isTombstoneIn(part, at, isJson)) this.forgotten.push({ key, offset })
      else yield at
    }
  }
}

/** Moves the changed register to the end of the map, so that the map stays ordered by version. */
function addChange(registers: Map<string, RegisterChange>, { name, version, value }: RegisterChange): void {
  registers.delete(name)
  // Copy the value, because it shares the batch's buffer and would keep the whole batch in memory.
  registers.set(name, { name, version, value: new Uint8Array(value) })
}
