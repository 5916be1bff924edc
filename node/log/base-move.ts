/** Computes a replica's next base snapshot from the current snapshot and the batches that follow it. */
import { limits } from '../limits.ts'
import { isRemoval } from '../topic/compaction-scan.ts'
import type { FeedId, TopicName } from '../types.ts'
import { type BaseState, withOpening } from './base.ts'
import type { Removal } from './batch-notes.ts'
import type { Chain } from './chain.ts'
import { Contents } from './contents.ts'
import { type KeptPart, type KeptRecord, partOf } from './log-part.ts'
import type { Opening } from './opening.ts'
import { beginning, type Position } from './position.ts'
import type { RegisterChange } from './registers.ts'
import { describe, type PartitionLog } from './stored-chain.ts'

export interface BaseMoveOptions {
  readonly topic: TopicName
  readonly base: BaseState | undefined
  readonly chain: Chain
  readonly log: Pick<PartitionLog, 'read'>
  /** The offsets up to which the leader has applied retention and compaction, as of the newest commit. */
  readonly removal: Removal
  /** The position of the last batch that the new snapshot covers. That batch must be committed. */
  readonly to: Position
  breathe(): Promise<void> | undefined
}

interface Step {
  readonly feed: FeedId
  readonly seq: number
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

  constructor(options: BaseMoveOptions) {
    this.#options = options
    const { chain, base, to } = options
    this.#steps = chain.between(base?.position ?? beginning, to).map(({ term, seq }) => {
      return { feed: chain.feed(term) as FeedId, seq, opening: seq === 1 ? chain.opening(term) : undefined }
    })
  }

  /**
   * Computes the new snapshot's metadata. Call this before the method `kept`, which yields the snapshot's records.
   * Returns undefined if a batch is damaged. The caller can try again after the batch is repaired.
   */
  async state(): Promise<BaseState | undefined> {
    const { topic, base, log, removal, to, breathe } = this.#options
    const contents = new Contents(limits.logPublishersMax, base && { ...base, keys: noKeys })
    const registers = new Map(base?.registers.map((register) => [register.name, register]))
    let openings = base?.openings ?? []
    for (const { feed, seq, opening } of this.#steps) {
      if (opening !== undefined) openings = withOpening(topic, openings, opening)
      const batch = await log.read(feed, seq)
      const described = batch && describe(batch)
      if (described === undefined) return undefined
      const { notes, keys } = described
      this.#endTime = Math.max(this.#endTime, batch?.head.fields.time ?? 0)
      for (const [at, key] of (removal.compacted > 0 && keys ? keys : []).entries())
        if (key !== undefined) this.#newest.set(key, contents.end + at)
      contents.addBatch({ offset: contents.end, runs: notes.runs, keys: undefined })
      contents.settle(contents.end)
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
      // Leave out deleted registers, which have an empty value. But always keep the last entry, because it has the
      // highest version number, and the snapshot must preserve that number.
      registers: changes.filter(({ value }, at) => value.length > 0 || at === changes.length - 1),
    }
  }

  /**
   * Yields the records that survive compaction, in offset order. The parameter `before` supplies the records of the
   * current snapshot. Throws if a batch is damaged.
   */
  async *kept(before: AsyncIterable<KeptPart>): AsyncGenerator<KeptRecord> {
    const { log, removal, breathe } = this.#options
    // A snapshot contains records only if the log is compacted.
    if (removal.compacted === 0) return
    for await (const part of before) yield* this.#keptOf(part)
    let offset = this.#options.base?.offset ?? 0
    for (const { feed, seq } of this.#steps) {
      const batch = await log.read(feed, seq)
      const part = batch && partOf(batch, offset)
      if (part === undefined) throw new Error('a batch cannot be read')
      yield* this.#keptOf(part)
      offset = part.next
      await breathe()
    }
  }

  *#keptOf(part: KeptPart): Generator<KeptRecord> {
    const { start, keylessStart, isJson } = this.#options.removal
    const { records } = part
    for (let at = part.indexFrom(start); at < part.count; at++) {
      const [offset, time, key, value] = [part.offsetOf(at), part.timeOf(at), records.key(at), records.value(at)]
      if (key === undefined ? offset < keylessStart : (this.#newest.get(key) ?? offset) > offset) continue
      const isOver = time < this.#endTime - limits.logRemovalMsMin
      if (key !== undefined && isOver && isRemoval(value, isJson ? 'json' : 'bytes')) {
        this.forgotten.push({ key, offset })
        continue
      }
      yield { offset, time, key, headers: records.headers(at), value }
    }
  }
}

/** Moves the changed register to the end of the map, so that the map stays ordered by version. */
function addChange(registers: Map<string, RegisterChange>, { name, version, value }: RegisterChange): void {
  registers.delete(name)
  // Copy the value, because it shares the batch's buffer and would keep the whole batch in memory.
  registers.set(name, { name, version, value: value.slice() })
}
