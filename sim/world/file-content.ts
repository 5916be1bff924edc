import type { Rng } from './random.ts'

/** An unsynced write, with the data needed to undo it. */
interface Unsynced {
  at: number
  position: number
  /** The written bytes, or undefined if the operation truncated the file to `position`. */
  bytes: Uint8Array | undefined
  before: Uint8Array
  sizeBefore: number
}

/** Contents are stored in pages of this size, so that a growing file is not copied repeatedly. */
const pageBytes = 64 * 1024
/** The unit that a disk writes atomically. */
const sectorBytes = 512
/** The maximum number of zero bytes that are preallocated at the end of a growing file. */
export const aheadMax = 8 * 1024

/** A file with a write cache. A power cut may lose the cached writes. */
export class FileContent {
  #pages: Uint8Array[] = []
  #size = 0
  #unsynced: Unsynced[] = []
  #changedFrom = 0

  get size(): number {
    return this.#size
  }

  read(into: Uint8Array, position: number): number {
    const length = Math.max(0, Math.min(into.length, this.#size - position))
    for (const { page, from, to, at } of this.#parts(position, length)) into.set(page.subarray(from, to), at)
    return length
  }

  slice(from = 0, to = this.#size): Uint8Array {
    const copy = new Uint8Array(Math.max(0, Math.min(to, this.#size) - from))
    this.read(copy, from)
    return copy
  }

  /** Like `slice`, but may return the file's own memory, which the next write changes. */
  view(from: number): Uint8Array {
    const page = this.#pages[Math.floor(from / pageBytes)]
    const [start, length] = [from % pageBytes, this.#size - from]
    return page !== undefined && length > 0 && start + length <= pageBytes
      ? page.subarray(start, start + length)
      : this.slice(from)
  }

  /** The end of the written data, excluding the preallocated zeros. */
  get end(): number {
    const from = Math.max(0, this.#size - aheadMax)
    return from + this.slice(from).findLastIndex((byte) => byte !== 0) + 1
  }

  /** Returns the lowest position that has changed since the previous call. */
  takeChange(): number {
    const from = Math.min(this.#changedFrom, this.#size)
    this.#changedFrom = Number.POSITIVE_INFINITY
    return from
  }

  /** Whether the range would survive a power cut. */
  isSynced(from: number, to: number): boolean {
    return !this.#unsynced.some(({ position, bytes }) => position < to && position + (bytes?.length ?? 0) > from)
  }

  flip(position: number, bits: number): void {
    this.#changedFrom = Math.min(this.#changedFrom, position)
    for (const { page, from } of this.#parts(position, 1)) page[from] = (page[from] as number) ^ bits
  }

  /** Writes to the cache. `at` is the current time, from which `writeBack` determines the age of the write. */
  write(position: number, bytes: Uint8Array, at = 0): void {
    // Small buffers come from Node's pool, which is several times faster than memory of their own.
    const before = Buffer.allocUnsafe(Math.max(0, Math.min(bytes.length, this.#size - position)))
    this.read(before, position)
    this.#unsynced.push({ at, position, bytes, before, sizeBefore: this.#size })
    this.#put(position, bytes)
  }

  truncate(size: number, at = 0): void {
    this.#unsynced.push({ at, position: size, bytes: undefined, before: this.slice(size), sizeBefore: this.#size })
    this.#size = size
  }

  sync(): void {
    this.#unsynced = []
  }

  /** Makes the writes up to the time `since` durable, as the kernel's background writeback does. */
  writeBack(since: number): void {
    const young = this.#unsynced.findIndex(({ at }) => at > since)
    this.#unsynced.splice(0, young < 0 ? this.#unsynced.length : young)
  }

  /**
   * Simulates a power cut, in which each unsynced write is lost, kept or torn. A torn write is cut short or, if it
   * overwrote existing data, survives only in random sectors.
   */
  losePower(random: Rng): void {
    const writes = this.#unsynced.splice(0)
    for (const { position, before, sizeBefore } of [...writes].reverse()) {
      this.#put(position, before)
      this.#size = sizeBefore
    }
    for (const { position, bytes } of writes) {
      const fate = random.float()
      if (fate < 0.4) continue
      if (bytes === undefined) this.#size = Math.min(this.#size, position)
      else if (fate < 0.8) this.#put(position, bytes)
      else if (fate < 0.9 || position + bytes.length > this.#size)
        this.#put(position, bytes.slice(0, random.int(0, bytes.length)))
      else this.#putSectors(position, bytes, random)
    }
  }

  #putSectors(position: number, bytes: Uint8Array, random: Rng): void {
    for (let at = position; at < position + bytes.length; ) {
      const end = Math.min(position + bytes.length, (Math.floor(at / sectorBytes) + 1) * sectorBytes)
      if (random.float() < 0.5) this.#put(at, bytes.subarray(at - position, end - position))
      at = end
    }
  }

  #put(position: number, bytes: Uint8Array): void {
    this.#changedFrom = Math.min(this.#changedFrom, position, this.#size)
    const end = position + bytes.length
    while (this.#pages.length * pageBytes < end) this.#pages.push(Buffer.allocUnsafeSlow(pageBytes))
    // A gap in the file must read as zeros, even if the page still holds data from before a truncation.
    for (const { page, from, to } of this.#parts(this.#size, position - this.#size)) page.fill(0, from, to)
    for (const { page, from, to, at } of this.#parts(position, bytes.length))
      page.set(bytes.subarray(at, at + to - from), from)
    this.#size = Math.max(this.#size, end)
  }

  /** Splits a byte range at page boundaries. `at` is the offset of each part within the range. */
  *#parts(position: number, length: number): Iterable<{ page: Uint8Array; from: number; to: number; at: number }> {
    for (let at = 0; at < length; ) {
      const from = (position + at) % pageBytes
      const to = Math.min(pageBytes, from + length - at)
      yield { page: this.#pages[Math.floor((position + at) / pageBytes)] as Uint8Array, from, to, at }
      at += to - from
    }
  }
}
