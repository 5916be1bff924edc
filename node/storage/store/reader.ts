/** Reads a log's batches from the cache or the disk. Never returns a batch that fails its checksum. */
import { GrapevineError } from '../../base/errors.ts'
import type { FeedId } from '../../base/types.ts'
import { plain } from '../../base/wire/bytes.ts'
import { type Batch, headSigned, type SignedHead } from '../../base/wire/head.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { frameHeaderBytes, isIntact, parseHead, readFrameHeader } from './frame.ts'
import type { LogIndex } from './log-index.ts'
import type { LogParts } from './log-parts.ts'
import type { LogRepair } from './log-repair.ts'
import { storageError } from './log-tail.ts'

/** For a frame above this size, `head` reads only the head and verifies its signature instead of the frame's CRC. */
const wholeBytesMax = 64 * 1024
const forgottenMax = 100
const aheadBytesMax = 512 * 1024
const aheadFramesMax = 64
const readersMax = 16
const readAhead = new WeakSet<Batch>()

export class BatchReader {
  readonly #parts: LogParts
  readonly #logIndex: LogIndex
  readonly #repairs: Pick<LogRepair, 'markDamaged'>
  readonly #cachePrefix: string
  /** The rows after the latest reads from the disk. A queue reads its log at several places at once. */
  #nextRows: number[] | undefined
  /** The running reads by offset, which the consumers of one batch share. */
  #reading: Map<number, Promise<Batch | undefined>> | undefined
  #closed = false

  constructor(parts: LogParts, logIndex: LogIndex, repairs: Pick<LogRepair, 'markDamaged'>) {
    this.#parts = parts
    this.#logIndex = logIndex
    this.#repairs = repairs
    this.#cachePrefix = parts.cache.newPrefix()
  }

  recent(row: number): Batch | undefined {
    return this.#parts.cache.peek(this.#cacheKey(this.#logIndex.rows.firstOffset(row)))
  }

  async batch(row: number): Promise<Batch | undefined> {
    const firstOffset = this.#logIndex.rows.firstOffset(row)
    const cached = this.#parts.cache.get(this.#cacheKey(firstOffset))
    if (cached !== undefined) return cached
    this.#reading ??= new Map()
    const forget = () => this.#reading?.delete(firstOffset)
    return getOrAdd(this.#reading, firstOffset, () => this.#load(row, firstOffset).finally(forget))
  }

  async #load(row: number, firstOffset: number): Promise<Batch | undefined> {
    const { cache } = this.#parts
    const isInOrder = this.#nextRows?.includes(row)
    if (isInOrder) {
      const first = await this.#readAhead(row)
      if (first !== undefined || !this.#logIndex.hasBatchAt(firstOffset)) return first
    }
    // Read twice before declaring damage, because the first read may have been corrupted on its way from the disk.
    for (let tries = 0; tries < 2; tries++) {
      // Look the row up again after an earlier read, because thinning may have moved the frame.
      const at = tries === 0 && !isInOrder ? row : this.#logIndex.rows.find(firstOffset)
      this.#onRead(at, 1)
      const { position, length } = this.#logIndex.rows.get(at)
      const batch = this.#parse(await this.#readAt(this.#logIndex.segment(at).path, position, length), firstOffset)
      if (batch !== undefined) {
        cache.put(this.#cacheKey(firstOffset), batch)
        return batch
      }
      if (!this.#logIndex.hasBatchAt(firstOffset)) return undefined
    }
    await this.#repairs.markDamaged(firstOffset)
    return undefined
  }

  /**
   * Reads a batch and the batches after it into the cache, with one system call. Returns the first batch, unless it is
   * damaged. Most clients of gateways write small batches, and reading them one at a time takes twice as long.
   */
  async #readAhead(row: number): Promise<Batch | undefined> {
    const { rows } = this.#logIndex
    const segment = this.#logIndex.segment(row)
    const first = rows.get(row)
    const frames = [first]
    let end = first.position + first.length
    for (let at = row + 1; at < rows.end && frames.length < aheadFramesMax; at++) {
      const frame = rows.get(at)
      const isNext = frame.position === end && this.#logIndex.segment(at) === segment
      if (!isNext || end + frame.length - first.position > aheadBytesMax) break
      if (this.#parts.cache.get(this.#cacheKey(frame.firstOffset)) !== undefined) break
      frames.push(frame)
      end += frame.length
    }
    this.#onRead(row, frames.length)
    const bytes = await this.#readAt(segment.path, first.position, end - first.position)
    return frames.map(({ position, length, firstOffset }) => {
      const from = position - first.position
      const batch = this.#parse(
        frames.length === 1 ? bytes : new Uint8Array(bytes.subarray(from, from + length)),
        firstOffset,
      )
      if (batch === undefined) return undefined
      this.keep(firstOffset, batch)
      readAhead.add(batch)
      return batch
    })[0]
  }

  #onRead(row: number, count: number): void {
    const others = this.#nextRows?.filter((next) => next !== row) ?? []
    this.#nextRows = [row + count, ...others.slice(0, readersMax - 1)]
  }

  async head(row: number, feed: FeedId, seq: number): Promise<SignedHead | undefined> {
    const { firstOffset, length, position, headBytes } = this.#logIndex.rows.get(row)
    const cached = this.#parts.cache.get(this.#cacheKey(firstOffset))
    if (cached !== undefined) return cached.head
    if (length > wholeBytesMax) {
      const bytes = await this.#readAt(this.#logIndex.segment(row).path, position + frameHeaderBytes, headBytes)
      const head = parseHead(bytes)
      if (head?.feed === feed && head.fields.seq === seq && headSigned(head)) return head
    }
    // Look the row up again, because rows may have been renumbered during the read.
    const now = this.#logIndex.feeds.get(feed)?.row(seq)
    return now === undefined ? undefined : (await this.batch(now))?.head
  }

  keep(offset: number, batch: Batch): void {
    this.#parts.cache.put(this.#cacheKey(offset), batch)
  }

  release(row: number, batch: Batch): void {
    if (readAhead.has(batch)) this.#parts.cache.delete(this.#cacheKey(this.#logIndex.rows.firstOffset(row)))
  }

  /** Evicts the log's newest batches from the cache. Older batches expire from the cache within a minute. */
  forgetRecent(): void {
    const { rows } = this.#logIndex
    for (let row = Math.max(rows.first, rows.end - forgottenMax); row < rows.end; row++)
      this.#parts.cache.delete(this.#cacheKey(rows.firstOffset(row)))
  }

  /** Refuses further reads, because opening a removed file would create it again. */
  close(): void {
    this.#closed = true
  }

  async #readAt(path: string, position: number, length: number): Promise<Uint8Array> {
    if (this.#closed) throw new GrapevineError('PeerClosed', 'This log is closed.', {})
    const bytes = plain(Buffer.allocUnsafeSlow(length))
    try {
      return bytes.subarray(0, await this.#parts.files.use(path, (file) => file.read(bytes, position)))
    } catch (error) {
      throw storageError(error, path)
    }
  }

  #parse(frame: Uint8Array, offset: number): Batch | undefined {
    const header = readFrameHeader(frame)
    if (header?.kind !== 'batch' || header.firstOffset !== offset) return undefined
    if (!this.#parts.disk.isMemory && !isIntact(frame, header)) return undefined
    const bodyAt = frameHeaderBytes + header.headBytes
    const head = parseHead(frame.subarray(frameHeaderBytes, bodyAt))
    return head && { head, body: frame.subarray(bodyAt) }
  }

  #cacheKey(offset: number): string {
    return this.#cachePrefix + offset
  }
}
