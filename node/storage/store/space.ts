/**
 * Watches the free space of the disk, and decides which writes may use what is left. See docs/internals/store.md, "A
 * full disk".
 */

import { singleFlight } from '../../base/async.ts'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, DiskRoom, Timer } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'
import { paced } from '../feed/paced.ts'

/**
 * - `bulk`: records that the cluster can store elsewhere. They are refused while the disk is tight.
 * - `needed`: records that block consumers until they are stored here. They may use half of the reserve.
 * - `urgent`: acknowledgements, heartbeats and elections. They may use the whole reserve.
 */
export type Need = 'bulk' | 'needed' | 'urgent'

export interface SpaceOptions {
  room: DiskRoom | undefined
  clock: Clock
  /** The watermark. The default depends on the size of the disk. */
  freeBytesMin: number | undefined
  storedBytes(): number
}

/** Publishers go on when this multiple of the watermark is free, so that they are not blocked again at once. */
const liftFactor = 1.25

export class DiskSpace {
  /** Undefined if the disk cannot be measured. */
  freeBytes: number | undefined
  freeBytesMin = 0
  /** Whether the free space is below the watermark. Publishers must then wait. */
  isLow = false
  /** Whether the free space is below half of the watermark. */
  isTight = false
  /** The layers above know what a topic is for. */
  needOf: (topic: TopicName, batches: readonly Batch[]) => Need = () => 'bulk'
  /** The topics of which a write was refused since the disk became tight. */
  readonly refused = new Set<TopicName>()
  readonly #options: SpaceOptions
  readonly #listeners = new Set<() => void>()
  readonly #timer: Timer | undefined
  readonly #countBytes: () => number | undefined
  #storedBytes = 0
  #writtenBytes = 0
  #overQuota: Timer | undefined

  constructor(options: SpaceOptions) {
    const { room, clock } = options
    this.#options = options
    this.#countBytes = paced(clock, () => options.storedBytes())
    this.#timer = room && clock.every(limits.diskMeasureMs, () => clock.tasks.run('watch the disk', this.#tend(room)))
  }

  /** Whether a write has just failed although the disk has room, as it does at a quota of the file system. */
  get isOverQuota(): boolean {
    return this.#overQuota !== undefined
  }

  /** Calls `act` when `isLow` or `isOverQuota` changes. */
  onChange(act: () => void): void {
    this.#listeners.add(act)
  }

  readonly measure = singleFlight(this.#measure.bind(this))

  /** Runs a write that can be repeated after `StorageFull`. Rejects with that error if the write may have no room. */
  write<T>(topic: TopicName, batches: readonly Batch[], bytes: number, write: () => Promise<T>): Promise<T> {
    const { room, clock } = this.#options
    // A write without batches starts a new segment, so that the previous one can be removed.
    const needOf = () => (batches.length === 0 ? 'urgent' : this.needOf(topic, batches))
    const refuse = (error: unknown) => {
      if (this.isTight) this.refused.add(topic)
      return Promise.reject(error)
    }
    if (this.isTight && needOf() === 'bulk') return refuse(this.refusal(topic))
    this.#writtenBytes += bytes
    const marginBytes = (this.freeBytes ?? Number.POSITIVE_INFINITY) - this.freeBytesMin / (this.isLow ? 2 : 1)
    if (!this.isTight && this.#writtenBytes > marginBytes) clock.tasks.run('measure the disk', this.measure())
    const attempt = (number: number): Promise<T> =>
      write().catch(async (error) => {
        if (!isError(error, 'StorageFull')) throw error
        await this.measure()
        if (!this.isLow) this.#onOverQuota()
        const need = needOf()
        const keptBytes = need === 'needed' ? this.#reserveBytes / 2 : 0
        if (need === 'bulk' || number === limits.diskAttemptsMax || !(await room?.spendReserve(bytes, keptBytes)))
          return refuse(error)
        return attempt(number + 1)
      })
    return attempt(1)
  }

  /** A disk that cannot be measured, such as the memory, is told when it is tight. */
  setTight(isTight: boolean): void {
    this.isTight = isTight
    if (!isTight) this.refused.clear()
  }

  refusal(path: string): GrapevineError<'StorageFull'> {
    const sentence = 'The disk is nearly full. Consume or delete messages, or free some space, and then send again.'
    return new GrapevineError('StorageFull', sentence, { path })
  }

  close(): void {
    this.#timer?.cancel()
    this.#overQuota?.cancel()
    this.#listeners.clear()
  }

  /** A larger backlog needs more acknowledgements before its first file can be removed. */
  get #reserveBytes(): number {
    this.#storedBytes = this.#countBytes() ?? this.#storedBytes
    const share = this.#storedBytes * limits.diskReserveShare
    return Math.min(limits.diskReserveBytesMax, Math.max(limits.diskReserveBytesMin, share))
  }

  async #tend(room: DiskRoom): Promise<void> {
    await room.keepReserve(this.#reserveBytes)
    await this.measure()
  }

  async #measure(): Promise<void> {
    this.#writtenBytes = 0
    const measured = await this.#options.room?.measure().catch(expecting(...diskErrors))
    if (measured === undefined) return
    const { freeBytes, totalBytes } = measured
    const usual = Math.min(limits.diskFreeBytesMin, Math.floor(totalBytes * limits.diskFreeShareMin))
    this.freeBytes = freeBytes
    this.freeBytesMin = this.#options.freeBytesMin ?? usual
    this.setTight(freeBytes < this.freeBytesMin / 2)
    const isLow = freeBytes < this.freeBytesMin * (this.isLow ? liftFactor : 1)
    if (isLow === this.isLow) return
    this.isLow = isLow
    this.#tell()
  }

  #onOverQuota(): void {
    this.#overQuota ??= this.#options.clock.after(limits.clientBlockedMs, () => {
      this.#overQuota = undefined
      this.#tell()
    })
    this.#tell()
  }

  #tell(): void {
    for (const act of this.#listeners) act()
  }
}
