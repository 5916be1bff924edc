/**
 * Stores a sync mark for each log: the offset up to which the log is known to be synced. Recovery needs the mark to
 * distinguish damage at the end of a log from an unfinished write.
 *
 * A single file holds a 32-byte slot for each topic:
 *
 * slot = crc32 u32 | 0 u32 | start of the topic's sha256, 16 bytes | offset f64      (little endian)
 *
 * Only an ordered log's first mark is synced, since a replica without a mark distrusts its log. After a power cut,
 * a mark may be behind its log, but it is never ahead. See docs/internals/store.md, "The end of a log".
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { limits } from '../../base/limits.ts'
import type { Clock, Disk, DiskFile, Timer } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import { isDiskFull } from './log-tail.ts'

export const syncMarksPath = 'state/synced'
const slotBytes = 32
/** The whole file is written if the changed marks outnumber its pages. */
const slotsPerPage = 128
const keyAt = 8
const offsetAt = 24

interface Mark {
  readonly slot: number
  offset: number
}

export class SyncMarks {
  readonly #file: DiskFile | undefined
  readonly #clock: Pick<Clock, 'after'>
  /** Marks read from the file for topics that are not open yet, keyed by `keyOf(topic)` in hex. */
  readonly #found = new Map<string, Mark>()
  readonly #marks = new Map<TopicName, Mark>()
  readonly #freeSlots: number[] = []
  #slots: number
  /** A copy of the file's contents. It is cached because hashing a topic's name takes longer than writing its mark. */
  #content: Buffer
  readonly #changed = new Set<TopicName>()
  #isSyncDue = false
  #waiting: Timer | undefined
  #writing = Promise.resolve()

  private constructor(clock: Pick<Clock, 'after'>, file: DiskFile | undefined, content = Buffer.alloc(0)) {
    this.#clock = clock
    this.#file = file
    this.#slots = Math.ceil(content.length / slotBytes)
    this.#content = content
    for (let slot = 0; slot < this.#slots; slot++) {
      const bytes = this.#bytesOf(slot)
      if (isWhole(bytes))
        this.#found.set(bytes.toString('hex', keyAt, offsetAt), { slot, offset: bytes.readDoubleLE(offsetAt) })
      else this.#freeSlots.push(slot)
    }
  }

  static async open(disk: Disk, clock: Pick<Clock, 'after'>): Promise<SyncMarks> {
    if (disk.isMemory) return new SyncMarks(clock, undefined)
    const file = await disk.open(syncMarksPath).catch(expecting(isDiskFull))
    if (file === undefined) return new SyncMarks(clock, undefined)
    const content = Buffer.alloc(await file.size())
    return new SyncMarks(clock, file, content.subarray(0, await file.read(content, 0)))
  }

  /** Returns the topic's mark, or undefined if the topic has none. */
  get(topic: TopicName): number | undefined {
    return this.#find(topic)?.offset
  }

  /** Records that everything before `offset` is synced. A mark never moves back. */
  advance(topic: TopicName, offset: number): void {
    if (this.#file === undefined) return
    const known = this.#find(topic)
    if (known !== undefined && known.offset >= offset) return
    if (known !== undefined) known.offset = offset
    else this.#marks.set(topic, { slot: this.#take(topic), offset })
    this.#isSyncDue ||= known === undefined && isLogTopic(topic)
    this.#changed.add(topic)
    this.#waiting ??= this.#clock.after(limits.syncMarkMs, () => this.#flush())
  }

  /** Removes the mark durably. If a power cut restored it, it would be ahead of a new log with the same name. */
  async remove(topic: TopicName): Promise<void> {
    const mark = this.#find(topic)
    if (mark === undefined) return
    this.#marks.delete(topic)
    this.#changed.delete(topic)
    this.#bytesOf(mark.slot).fill(0)
    await this.#writing
    await this.#file?.write([new Uint8Array(slotBytes)], mark.slot * slotBytes)
    this.#freeSlots.push(mark.slot)
  }

  async close(): Promise<void> {
    this.#flush()
    await this.#writing
    await this.#file?.close()
  }

  #take(topic: TopicName): number {
    const slot = this.#freeSlots.pop() ?? this.#slots++
    const end = this.#slots * slotBytes
    if (this.#content.length < end) this.#content = Buffer.concat([this.#content], 2 * end)
    const bytes = this.#bytesOf(slot).fill(0)
    keyOf(topic).copy(bytes, keyAt)
    return slot
  }

  #bytesOf(slot: number): Buffer {
    return this.#content.subarray(slot * slotBytes, (slot + 1) * slotBytes)
  }

  #find(topic: TopicName): Mark | undefined {
    const known = this.#marks.get(topic)
    if (known !== undefined || this.#found.size === 0) return known
    const key = keyOf(topic).toString('hex')
    const found = this.#found.get(key)
    if (found === undefined) return undefined
    this.#found.delete(key)
    this.#marks.set(topic, found)
    return found
  }

  #flush(): void {
    this.#waiting?.cancel()
    this.#waiting = undefined
    this.#writing = this.#writing.then(() => this.#write())
  }

  /** Makes one write at a time, because a disk may complete concurrent writes in any order. */
  async #write(): Promise<void> {
    for (const topic of this.#changed) {
      const isDense = this.#changed.size > this.#slots / slotsPerPage
      const slots = (isDense ? [...this.#changed] : [topic]).map((each) => this.#encode(each))
      const [first, count] = isDense ? [0, this.#slots] : [slots[0] as number, 1]
      const bytes = this.#content.subarray(first * slotBytes, (first + count) * slotBytes)
      // A failure is harmless: the previous marks stay, as they would after a power cut.
      await this.#file?.write([bytes], first * slotBytes, { isSynced: false }).catch(() => undefined)
    }
    if (!this.#isSyncDue) return
    this.#isSyncDue = false
    await this.#file?.sync().catch(expecting(...diskErrors))
  }

  /** Brings the topic's slot up to date, and returns its number. */
  #encode(topic: TopicName): number {
    this.#changed.delete(topic)
    const { slot, offset } = this.#marks.get(topic) as Mark
    const bytes = this.#bytesOf(slot)
    bytes.writeDoubleLE(offset, offsetAt)
    bytes.writeUInt32LE(crc32(bytes.subarray(4)))
    return slot
  }
}

/** Whether the slot holds a valid mark. False for a free slot and for a partly written slot. */
function isWhole(slot: Buffer): boolean {
  return slot.length === slotBytes && slot.readUInt32LE() === crc32(slot.subarray(4))
}

function keyOf(topic: TopicName): Buffer {
  return createHash('sha256')
    .update(topic)
    .digest()
    .subarray(0, offsetAt - keyAt)
}
