/**
 * Writes refetched batches back into a log's damaged regions. Repair steps run one at a time, concurrently with
 * appends. A region is a damaged byte range in a segment, and a hole is a run of missing batches in a feed.
 * See docs/internals/store.md, "Damage and repair".
 */

import { Serial } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'
import { type BoundedHole, mayHaveHeld } from './bounded-hole.ts'
import { canHold, saveDamaged, writeSkipFrame } from './damage.ts'
import { frameBytes, frameHeaderBytes, frameOf, skipFrame } from './frame.ts'
import type { LogIndex, StoredFrame } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import { storageError } from './log-tail.ts'
import { type Candidates, chooseBatches, fillsExactly } from './region-fill.ts'
import { type FeedRepairs, RepairBuffer } from './repair-buffer.ts'
import type { DamagedRegion, Segment } from './segment.ts'
import { dropIndex } from './segment-index.ts'
import type { Hole } from './topic-log.ts'

export interface LogRepairEffects {
  appendUnordered(batches: readonly Batch[]): Promise<void>
  changed(): void
}

export class LogRepair {
  readonly #parts: LogParts
  readonly #logIndex: LogIndex
  readonly #effects: LogRepairEffects
  #repairBuffer: RepairBuffer | undefined
  /** Regions that cannot be repaired until another batch arrives or another region is repaired. */
  readonly #incomplete = new Set<DamagedRegion>()
  readonly #turns = new Serial()

  constructor(parts: LogParts, logIndex: LogIndex, effects: LogRepairEffects) {
    this.#parts = parts
    this.#logIndex = logIndex
    this.#effects = effects
  }

  get isWhole(): boolean {
    return this.#hasNothingToGiveUp && !this.#logIndex.hasHoles
  }

  get #hasNothingToGiveUp(): boolean {
    return this.#logIndex.regions.length === 0 && !this.#repairBuffer?.feeds.size
  }

  holes(): Hole[] {
    return this.#logIndex.holes().flatMap((hole) => this.#repairBuffer?.missingOf(hole) ?? hole)
  }

  buffered(feed: FeedId, seq: number): Batch | undefined {
    return this.#repairBuffer?.get(feed, seq)
  }

  repair(batches: readonly Batch[]): Promise<boolean> {
    return this.inTurn(async () => {
      const wanted = batches.filter(({ head: { feed, fields: head } }) => {
        const held = this.#logIndex.feeds.get(feed)
        return held?.isMissing(head.seq) && held.canIndex(head.seq)
      })
      if (wanted.length === 0) return false
      this.#repairBuffer ??= new RepairBuffer()
      this.#repairBuffer.add(wanted, this.#parts.clock.now())
      await this.#applyBuffered(this.#repairBuffer)
      return true
    })
  }

  giveUp(now: number): Promise<number> {
    if (this.#hasNothingToGiveUp) return Promise.resolve(0)
    return this.inTurn(async () => {
      this.#repairBuffer ??= new RepairBuffer()
      const repairBuffer = this.#repairBuffer
      // Uses the absolute difference, because the clock may have been set back.
      const isOld = (since: number) => Math.abs(now - since) >= limits.repairWaitMs
      const isLate = ({ startedAt }: FeedRepairs) => isOld(startedAt)
      const old = this.#logIndex.regions.filter(({ foundAt }) => isOld(foundAt))
      for (const region of old) if (!(await this.#repairRegion(region, true))) await this.#abandon(region)
      if (old.length > 0 || [...repairBuffer.feeds.values()].some(isLate))
        await this.#applyBuffered(repairBuffer, isLate)
      return old.length
    })
  }

  inTurn<T>(act: () => Promise<T>): Promise<T> {
    return this.#turns.run(act)
  }

  markDamaged(offset: number): Promise<void> {
    return this.inTurn(async () => {
      const { topic, disk, folder, files, onDamage } = this.#parts
      if (!this.#logIndex.hasBatchAt(offset)) return
      const row = this.#logIndex.rows.find(offset)
      const { position, length } = this.#logIndex.rows.get(row)
      const segment = this.#logIndex.segment(row)
      const isSaved = await files
        .use(segment.path, (file) => saveDamaged(disk, folder, { segment, position, length }, file))
        .catch(this.#parts.clock.tasks.reporting('save damaged bytes', diskErrors))
      // Drop the index file. If the batch is repaired at another position, the stale index would list it a second time.
      await this.#dropIndex(segment).catch(expecting(...diskErrors))
      // `row` is still valid: only appends can have changed the log, because all other changes go through `inTurn`.
      this.#logIndex.markDamaged(row, isSaved === true)
      onDamage({ type: 'damage-found', topic, file: segment.path, position, bytes: length, kind: 'damaged' })
      this.#effects.changed()
    })
  }

  async idle(): Promise<void> {
    await this.#turns.idle
  }

  /**
   * Writes buffered batches into their regions, and appends the batches that fit no region. A batch is not appended
   * while the previous batch of its feed is missing, unless `isLate` says that the feed has waited long enough.
   */
  async #applyBuffered(
    repairBuffer: RepairBuffer,
    isLate: (repairs: FeedRepairs) => boolean = () => false,
  ): Promise<void> {
    // Discard batches that are no longer missing. Retention may have removed the part of the feed with their hole.
    for (const [feed, repairs] of repairBuffer.feeds)
      repairBuffer.drop(
        [...repairs.values()].filter(({ head }) => !this.#logIndex.feeds.get(feed)?.isMissing(head.fields.seq)),
      )
    this.#incomplete.clear()
    const { regions } = this.#logIndex
    const [known, others] = [regions.filter(({ batch }) => batch), regions.filter(({ batch }) => !batch)]
    // `others` is visited twice, because repairing a later region may unblock an earlier region.
    for (const region of [...known, ...others, ...others])
      if (this.#logIndex.regions.includes(region)) await this.#repairRegion(region)
    const isFull = repairBuffer.bytes > limits.repairBytesMax
    if (isFull) for (const region of [...this.#logIndex.regions]) await this.#abandon(region)
    const withoutRegion = this.#withoutRegion(repairBuffer, isFull ? () => true : isLate)
    if (withoutRegion.length === 0) return
    try {
      await this.#effects.appendUnordered(withoutRegion)
    } finally {
      repairBuffer.drop(withoutRegion)
    }
    this.#tellRepaired(withoutRegion)
  }

  #withoutRegion(repairBuffer: RepairBuffer, isLate: (repairs: FeedRepairs) => boolean): Batch[] {
    const withRegion = new Set<Batch>()
    for (const region of repairBuffer.feeds.size === 0 ? [] : this.#logIndex.regions) {
      const own = region.batch && this.buffered(region.batch.feed, region.batch.seq)
      if (own !== undefined) withRegion.add(own)
      if (region.batch !== undefined) continue
      for (const { feed, first, last } of this.#logIndex.holesOf(region))
        for (const [seq, batch] of repairBuffer.feeds.get(feed) ?? [])
          if (first <= seq && seq <= last && canHold(region, batch)) withRegion.add(batch)
    }
    const withoutRegion: Batch[] = []
    for (const [feed, repairs] of repairBuffer.feeds) {
      const held = this.#logIndex.feeds.get(feed)
      const all = isLate(repairs)
      let taken = 0
      for (const seq of repairs.numbers()) {
        const batch = repairs.get(seq) as Batch
        if (withRegion.has(batch) || (!all && held?.isMissing(seq - 1) && taken !== seq - 1)) continue
        withoutRegion.push(batch)
        taken = seq
      }
    }
    return withoutRegion
  }

  async #repairRegion(region: DamagedRegion, isLastChance = false): Promise<boolean> {
    const batches = this.#batchesFor(region, isLastChance)
    if (batches === undefined) return false
    if (batches.length === 0) {
      await this.#abandon(region)
      return true
    }
    const onFailed = this.#parts.clock.tasks.reporting('repair a log', diskErrors)
    return (await this.#restore(region, batches).then(() => true, onFailed)) ?? false
  }

  /** Returns the batches to write into the region, or undefined if the region must wait for more batches. */
  #batchesFor(region: DamagedRegion, isLastChance: boolean): Batch[] | undefined {
    if (region.batch !== undefined) {
      const { feed, seq } = region.batch
      if (!this.#logIndex.feeds.get(feed)?.isMissing(seq)) return []
      const batch = this.buffered(feed, seq)
      return batch && [batch]
    }
    const batches = this.#exclusiveBatchesOf(region) ?? this.#sharedBatchesOf(region, isLastChance)
    // If the damaged bytes could not be saved, they may be overwritten only by batches that fill the region exactly.
    return batches === undefined || region.isSaved || batches.length === 0 || fillsExactly(region, batches)
      ? batches
      : undefined
  }

  /**
   * Returns the batches that can belong only to this region, if they fill it exactly. The region can then be repaired
   * without waiting for other regions.
   */
  #exclusiveBatchesOf(region: DamagedRegion): Batch[] | undefined {
    const others = this.#logIndex.regions.filter((other) => other !== region)
    const own = this.#logIndex.holesOf(region).filter((hole) => !others.some((other) => mayHaveHeld(other, hole)))
    if (own.some((hole) => this.#isIncomplete(hole))) return undefined
    const batches = own.flatMap((hole) => this.#bufferedOf(hole))
    return fillsExactly(region, batches) ? batches : undefined
  }

  /**
   * Distributes batches over all regions that share holes with this region, directly or through other regions. Returns
   * this region's share.
   */
  #sharedBatchesOf(region: DamagedRegion, isLastChance: boolean): Batch[] | undefined {
    if (!isLastChance && this.#incomplete.has(region)) return undefined
    const regions = new Set([region])
    const holes = new Set<BoundedHole>()
    // The loop adds to `regions`, and visits the added regions too.
    for (const related of regions) {
      const more = this.#logIndex.holesOf(related).filter((hole) => !holes.has(hole))
      if (!isLastChance && more.some((hole) => this.#isIncomplete(hole))) {
        for (const each of regions) this.#incomplete.add(each)
        return undefined
      }
      for (const hole of more) {
        holes.add(hole)
        for (const other of this.#logIndex.regions) if (!other.batch && mayHaveHeld(other, hole)) regions.add(other)
      }
    }
    const sorted = [...regions].sort((a, b) => a.offset - b.offset)
    const candidates = [...holes].map((hole): Candidates => {
      const mayBeIn = (each: DamagedRegion) => mayHaveHeld(each, hole)
      return { batches: this.#bufferedOf(hole), first: sorted.findIndex(mayBeIn), last: sorted.findLastIndex(mayBeIn) }
    })
    return chooseBatches(sorted, candidates, sorted.indexOf(region))
  }

  #isIncomplete({ feed, first, last }: Hole): boolean {
    const repairs = this.#repairBuffer?.feeds.get(feed)
    let seq = first
    while (seq <= last && repairs?.has(seq)) seq++
    return seq <= last
  }

  #bufferedOf({ feed, first, last }: Hole): Batch[] {
    const repairs = this.#repairBuffer?.feeds.get(feed)
    const numbers = repairs?.numbers().filter((seq) => first <= seq && seq <= last) ?? []
    return numbers.map((seq) => repairs?.get(seq) as Batch)
  }

  async #restore(region: DamagedRegion, batches: readonly Batch[]): Promise<void> {
    const { segment } = region
    const frames: StoredFrame[] = []
    const pieces: Uint8Array[] = []
    let { position, offset } = region
    const end = position + region.length
    for (const batch of batches) {
      const length = frameBytes(batch)
      frames.push({ segment, position, length, offset, head: batch.head })
      pieces.push(...frameOf(batch, offset))
      position += length
      offset += batch.head.fields.count
    }
    const isWhole = offset === region.nextOffset && (region.endsSegment || position === end)
    if (!isWhole) {
      const length = region.endsSegment ? frameHeaderBytes : end - position
      pieces.push(skipFrame(length, offset, region.nextOffset - offset))
      position += length
    }
    await this.#dropIndex(segment)
      .then(() =>
        this.#parts.files.use(segment.path, async (file) => {
          if (region.endsSegment) await file.truncate(region.position)
          await file.write(pieces, region.position)
        }),
      )
      .catch((error) => {
        throw storageError(error, segment.path)
      })
    // Retention may have dropped the segment during the write.
    if (!this.#logIndex.regions.includes(region)) return
    if (region.endsSegment) segment.bytes = position
    this.#logIndex.removeRegion(region)
    this.#logIndex.insert(frames)
    this.#incomplete.clear()
    this.#repairBuffer?.drop(batches)
    this.#tellRepaired(batches)
    if (!isWhole) this.#tellLost(region)
    this.#effects.changed()
  }

  #tellRepaired(batches: readonly Batch[]): void {
    const { topic, onDamage } = this.#parts
    for (const { head } of batches) onDamage({ type: 'damage-repaired', topic, feed: head.feed, seq: head.fields.seq })
  }

  #tellLost({ segment, length }: DamagedRegion): void {
    const { topic, onDamage } = this.#parts
    onDamage({ type: 'damage-lost', topic, file: segment.path, bytes: length })
  }

  async #abandon(region: DamagedRegion): Promise<void> {
    const { files } = this.#parts
    const { segment } = region
    this.#logIndex.removeRegion(region)
    this.#tellLost(region)
    this.#effects.changed()
    // Never overwrite bytes that were not saved. The next start finds the region again, as it does if the write below
    // fails.
    if (!region.isSaved) return
    await this.#dropIndex(segment)
      .then(() => files.use(segment.path, (file) => writeSkipFrame(file, region)))
      .catch(expecting(...diskErrors))
  }

  async #dropIndex(segment: Segment): Promise<void> {
    if (!segment.hasIndex) return
    await dropIndex(this.#parts.disk, segment)
    segment.hasIndex = false
  }
}
