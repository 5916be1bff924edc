/** An in-memory `Disk`. Large buffers are kept without copying, to reduce garbage collection. */
import type { Disk, DiskFile } from '../../base/ports.ts'
import { bisect } from '../../base/wire/bisect.ts'
import { getOrAdd } from '../../base/wire/maps.ts'

const uncopiedBytesMin = 4096
const roomBytesMax = 1024 * 1024

/**
 * Creates an in-memory disk. Each write awaits `sync`, which should yield to the event loop, so that a busy publisher's
 * records collect into one batch instead of one batch each.
 *
 * A peer that runs in memory passes `bytesMax`, which marks the disk as living only as long as that peer. Tests that
 * reopen a disk leave it out.
 */
export function memoryDisk(sync: () => Promise<void> = async () => undefined, bytesMax?: number): Disk {
  const files = new Map<string, Content>()

  return {
    ...(bytesMax !== undefined && { bytesMax, isMemory: true }),
    async open(path) {
      const content = getOrAdd(files, path, () => new Content())
      return new MemoryFile(content, sync)
    },
    async list(folder) {
      const prefix = folder === '' ? '' : `${folder}/`
      const names = new Set<string>()
      for (const path of files.keys()) {
        if (path.startsWith(prefix)) names.add(path.slice(prefix.length).replace(/\/.*/, ''))
      }
      return [...names].sort()
    },
    async remove(path) {
      for (const file of [...files.keys()]) if (file === path || file.startsWith(`${path}/`)) files.delete(file)
    },
  }
}

class MemoryFile implements DiskFile {
  readonly #content: Content
  readonly sync: () => Promise<void>

  constructor(content: Content, sync: () => Promise<void>) {
    this.#content = content
    this.sync = sync
  }

  async size(): Promise<number> {
    return this.#content.size
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    return this.#content.read(into, position)
  }

  async write(pieces: readonly Uint8Array[], position: number): Promise<void> {
    let at = position
    for (const piece of pieces) {
      this.#content.write(piece, at)
      at += piece.length
    }
    await this.sync()
  }

  async truncate(size: number): Promise<void> {
    this.#content.resize(size)
  }

  async close(): Promise<void> {}
}

interface Extent {
  at: number
  bytes: Uint8Array
  used: number
  /** False if `bytes` is the caller's buffer, which must be copied before it is modified. */
  isOwned: boolean
}

class Content {
  readonly #extents: Extent[] = []

  get size(): number {
    const last = this.#extents.at(-1)
    return last === undefined ? 0 : last.at + last.used
  }

  read(into: Uint8Array, position: number): number {
    const end = Math.min(position + into.length, this.size)
    for (let at = position, i = this.#find(at); at < end; i++) {
      const extent = this.#extents[i] as Extent
      const part = extent.bytes.subarray(at - extent.at, Math.min(extent.used, end - extent.at))
      into.set(part, at - position)
      at += part.length
    }
    return Math.max(0, end - position)
  }

  write(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0) return
    if (position > this.size) this.resize(position)
    const over = Math.min(bytes.length, this.size - position)
    this.#overwrite(bytes.subarray(0, over), position)
    const rest = bytes.subarray(over)
    if (rest.length === 0) return
    // Keep the caller's buffer only if the data fills at least half of it. A small view would pin a large buffer.
    if (rest.length >= uncopiedBytesMin && rest.length >= rest.buffer.byteLength / 2)
      this.#extents.push({ at: this.size, bytes: rest, used: rest.length, isOwned: false })
    else this.#append(rest)
  }

  resize(size: number): void {
    if (size > this.size) {
      this.#append(new Uint8Array(size - this.size))
      return
    }
    while ((this.#extents.at(-1)?.at ?? -1) >= size) this.#extents.pop()
    const last = this.#extents.at(-1)
    if (last !== undefined) last.used = size - last.at
  }

  #overwrite(bytes: Uint8Array, position: number): void {
    for (let done = 0, i = this.#find(position); done < bytes.length; i++) {
      const extent = this.#extents[i] as Extent
      if (!extent.isOwned) extent.bytes = new Uint8Array(extent.bytes)
      extent.isOwned = true
      const from = position + done - extent.at
      const part = bytes.subarray(done, done + extent.used - from)
      extent.bytes.set(part, from)
      done += part.length
    }
  }

  #append(bytes: Uint8Array): void {
    const last = this.#extents.at(-1)
    const used = last?.isOwned ? last.used : 0
    if (last?.isOwned && used + bytes.length <= Math.max(last.bytes.length, roomBytesMax)) {
      last.bytes = grown(last.bytes, used, used + bytes.length)
      last.bytes.set(bytes, used)
      last.used += bytes.length
    } else this.#extents.push({ at: this.size, bytes: new Uint8Array(bytes), used: bytes.length, isOwned: true })
  }

  #find(position: number): number {
    return bisect(1, this.#extents.length, (at) => (this.#extents[at] as Extent).at <= position) - 1
  }
}

function grown(bytes: Uint8Array, used: number, wanted: number): Uint8Array {
  if (wanted <= bytes.length) return bytes
  const room = new Uint8Array(Math.max(wanted, Math.min(2 * used, roomBytesMax)))
  room.set(bytes.subarray(0, used))
  return room
}
