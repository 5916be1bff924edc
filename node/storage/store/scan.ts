/** Splits a segment file into intact frames and the ranges between them. */
import { limits } from '../../base/limits.ts'
import type { DiskFile } from '../../base/ports.ts'
import type { SignedHead } from '../../base/wire/head.ts'
import {
  batchMagicBytes,
  type FrameHeader,
  fileHeaderBytes,
  frameHeaderBytes,
  isFileHeader,
  isIntact,
  paddingOf,
  readFrameHeader,
} from './frame.ts'

export type ScannedRange =
  | { kind: 'batch'; position: number; length: number; offset: number; head: SignedHead }
  | { kind: 'skip'; position: number; length: number; offset: number; records: number }
  | { kind: 'padding'; position: number; length: number }
  | { kind: 'preallocated'; position: number; length: number }
  /** `hasFrames` is true if the range contains an intact frame that `Accept` refused. */
  | { kind: 'damaged'; position: number; length: number; hasFrames: boolean }

/**
 * Returns the frame's head, or undefined if the frame does not belong at this position. `resumed` is true directly
 * after damage, where an apparent frame may be data that a publisher deliberately put into a record.
 */
export type Accept = (header: FrameHeader, frame: Uint8Array, resumed: boolean) => SignedHead | undefined

/** The size of the read buffer. The buffer is reused, because allocating one costs more than a read. */
const windowBytes = 4 * 1024 * 1024
const magicBytes = batchMagicBytes.subarray(0, 3)

export async function* scanSegment(file: DiskFile, size: number, accept: Accept): AsyncGenerator<ScannedRange> {
  const scan = new Scan(file, size, accept)
  let position = fileHeaderBytes
  let isAfterDamage = false
  if (!isFileHeader(await scan.bytes(0, fileHeaderBytes))) {
    position = await scan.findFrame(0)
    yield { kind: 'damaged', position: 0, length: position, hasFrames: scan.hasRefused }
    isAfterDamage = position !== fileHeaderBytes
  }
  while (position < size) {
    scan.hasRefused = false
    const found = (await scan.frameAt(position, isAfterDamage)) ?? (await scan.paddingAt(position))
    isAfterDamage = found === undefined
    if (found !== undefined) {
      yield found
      position += found.length
      continue
    }
    const end = await scan.findFrame(position + 1)
    const room = end < size ? 0 : await scan.preallocatedFrom(position)
    if (end - room > position)
      yield { kind: 'damaged', position, length: end - room - position, hasFrames: scan.hasRefused }
    if (room > 0) yield { kind: 'preallocated', position: end - room, length: room }
    position = end
  }
}

class Scan {
  readonly #file: DiskFile
  readonly #size: number
  readonly #accept: Accept
  hasRefused = false
  #window = new Uint8Array(0)
  #start = 0
  #length = 0

  constructor(file: DiskFile, size: number, accept: Accept) {
    this.#file = file
    this.#size = size
    this.#accept = accept
  }

  /** Returns a view of the file's bytes that is valid until the next call. */
  async bytes(position: number, length: number): Promise<Uint8Array> {
    const end = Math.min(position + length, this.#size)
    if (position < this.#start || end > this.#start + this.#length) await this.#read(position, end - position)
    return this.#window.subarray(position - this.#start, Math.min(end - this.#start, this.#length))
  }

  async #read(position: number, length: number): Promise<void> {
    const room = Math.max(0, Math.min(Math.max(length, windowBytes), this.#size - position))
    const old = this.#window
    if (old.length < room) this.#window = new Uint8Array(room)
    const from = position - this.#start
    const known = from >= 0 && from < this.#length ? this.#length - from : 0
    this.#window.set(old.subarray(from, from + known))
    this.#start = position
    this.#length = known + (await this.#file.read(this.#window.subarray(known, room), position + known))
  }

  async frameAt(position: number, isAfterDamage: boolean): Promise<ScannedRange | undefined> {
    const header = readFrameHeader(await this.bytes(position, frameHeaderBytes))
    if (header === undefined || position + header.length > this.#size) return undefined
    const { length, firstOffset: offset } = header
    if (header.kind === 'skip') {
      // A record's data can imitate a skip frame. After damage, accept a skip frame only if a valid batch or the end of
      // the file follows it.
      const end = position + length
      if (isAfterDamage && end < this.#size && (await this.#batchAt(end, true)) === undefined) return undefined
      return { kind: 'skip', position, length, offset, records: header.headBytes }
    }
    return this.#batchAt(position, isAfterDamage)
  }

  async #batchAt(position: number, isAfterDamage: boolean): Promise<ScannedRange | undefined> {
    const header = readFrameHeader(await this.bytes(position, frameHeaderBytes))
    if (header?.kind !== 'batch' || position + header.length > this.#size) return undefined
    const { length, firstOffset: offset } = header
    const frame = await this.bytes(position, length)
    if (!isIntact(frame, header)) return undefined
    const head = this.#accept(header, frame, isAfterDamage)
    if (head === undefined) this.hasRefused = true
    return head && { kind: 'batch', position, length, offset, head }
  }

  async paddingAt(position: number): Promise<ScannedRange | undefined> {
    const length = paddingOf(await this.bytes(position, frameHeaderBytes))
    if (length === 0) return undefined
    const ends = position + length === this.#size || (await this.frameAt(position + length, false)) !== undefined
    return ends ? { kind: 'padding', position, length } : undefined
  }

  /**
   * Returns the length of the preallocated zeros at the end of the file. A short run of zeros after damaged bytes is
   * not counted, because it may be part of the damaged frame.
   */
  async preallocatedFrom(position: number): Promise<number> {
    const most = Math.min(limits.roomBytesMax, this.#size - position)
    const bytes = await this.bytes(this.#size - most, most)
    const room = bytes.length - 1 - bytes.findLastIndex((byte) => byte !== 0)
    return room === this.#size - position || room >= frameHeaderBytes ? room : 0
  }

  async findFrame(from: number): Promise<number> {
    for (let position = from; position < this.#size; ) {
      const bytes = await this.bytes(position, windowBytes)
      const at = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(magicBytes)
      if (at < 0) {
        // The magic bytes may span two windows, so the windows overlap.
        position += Math.max(1, bytes.length - magicBytes.length + 1)
        continue
      }
      position += at
      if ((await this.frameAt(position, true)) !== undefined) return position
      position++
    }
    return this.#size
  }
}
