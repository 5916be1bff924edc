/** A simulated disk that fails in the ways real disks do. See docs/internals/simulator.md, "The simulated world". */
import type { Disk, DiskFile, DiskRoom } from '../../node/base/ports.ts'
import { aheadMax, FileContent } from './file-content.ts'
import type { Rng } from './random.ts'
import type { VirtualTime } from './time.ts'

export interface DiskTiming {
  operationMs: number
  syncMs: number
}

/** Linux writes unsynced data to disk once the data is 30 s old, and checks for such data every 5 s. */
const writeBackMs = 35_000

/** What a disk without a `capacity` reports as its size and its free space. */
const roomyBytes = 2 ** 40
const spareBytes = 4_096

const healthy: DiskTiming = { operationMs: 0.05, syncMs: 2 }

export class SimDisk implements Disk {
  readonly #time: VirtualTime
  readonly #random: Rng
  #files = new Map<string, FileContent>()
  /** The active slowdowns. Only the most recent one takes effect. */
  readonly #slow = new Set<DiskTiming>()
  /** The size of the disk in bytes. Writes that do not fit fail with ENOSPC. */
  capacity = Number.POSITIVE_INFINITY
  /** The space that the peer has reserved. It is not part of `capacity` until the peer releases it. */
  #reserveBytes = 0
  /** Released space does not count as free, so that even a watermark of one byte holds. */
  #spentBytes = 0
  readonly room: DiskRoom = {
    measure: async () => ({
      freeBytes: Math.min(Math.max(0, this.freeBytes - this.#spentBytes), roomyBytes),
      totalBytes: roomyBytes,
    }),
    spendReserve: async (bytes, keptBytes) => this.spendReserve(bytes, keptBytes),
    keepReserve: async (bytes) => {
      const addedBytes = Math.max(0, Math.min(bytes - this.#reserveBytes, this.freeBytes - spareBytes))
      this.#reserveBytes += addedBytes
      this.#spentBytes = Math.max(0, this.#spentBytes - addedBytes)
      this.capacity -= addedBytes
    },
  }
  /** Called when a process has synced or removed a file. */
  onSettled: ((path: string) => void) | undefined
  writes = 0
  syncs = 0
  /** Incremented by a crash, so that pending operations never complete. */
  #generation = 0

  constructor(time: VirtualTime, random: Rng) {
    this.#time = time
    this.#random = random
  }

  /** Slows the disk until the returned function is called. */
  slow(timing: DiskTiming): () => void {
    const own = { ...timing }
    this.#slow.add(own)
    return () => this.#slow.delete(own)
  }

  get timing(): DiskTiming {
    let latest = healthy
    for (const timing of this.#slow) latest = timing
    return latest
  }

  get used(): number {
    let used = 0
    for (const content of this.#files.values()) used += content.size
    return used
  }

  get freeBytes(): number {
    return Number.isFinite(this.capacity) ? Math.max(0, this.capacity - this.used) : this.capacity
  }

  spendReserve(bytes: number, keptBytes = 0): boolean {
    const spentBytes = Math.max(0, Math.min(bytes + spareBytes, this.#reserveBytes - keptBytes))
    this.#reserveBytes -= spentBytes
    this.#spentBytes += spentBytes
    this.capacity += spentBytes
    return spentBytes > 0
  }

  /** Spends as much of the reserve as a small write needs. Returns false if that is not enough. */
  makeRoom(): boolean {
    if (this.freeBytes === 0) this.spendReserve(this.used - this.capacity)
    return this.freeBytes > 0
  }

  paths(): string[] {
    return [...this.#files.keys()].sort()
  }

  contentOf(path: string): FileContent | undefined {
    return this.#files.get(path)
  }

  size(path: string): number {
    return this.#files.get(path)?.size ?? 0
  }

  /** Simulates a crash. Unsynced writes survive `killed`, but may be lost with `power`. */
  crash(how: 'killed' | 'power'): void {
    this.#generation++
    if (how === 'killed') return
    for (const content of this.#files.values()) {
      content.writeBack(this.#time.now() - writeBackMs)
      content.losePower(this.#random)
    }
  }

  /**
   * Flips a bit in the byte that is `back` bytes before the end of the data. By default, the byte is chosen at random.
   * Does nothing unless `isAllowed` accepts the byte's position.
   */
  flipBit(path: string, back?: number, isAllowed = (_position: number) => true): { position: number } | undefined {
    const content = this.#files.get(path)
    if (content === undefined || content.end === 0) return undefined
    const position = back === undefined ? this.#random.int(0, content.end - 1) : content.end - back
    if (!isAllowed(position)) return undefined
    content.flip(position, 1 << this.#random.int(0, 7))
    return { position }
  }

  cutEnd(path: string, count: number): void {
    const content = this.#files.get(path)
    content?.truncate(Math.max(0, content.end - count))
    content?.sync()
  }

  wipe(): void {
    this.#generation++
    this.#files = new Map()
  }

  snapshot(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.#files].map(([path, content]) => [path, content.slice()]))
  }

  restore(snapshot: ReadonlyMap<string, Uint8Array>): void {
    this.wipe()
    for (const [path, bytes] of snapshot) {
      const content = new FileContent()
      content.write(0, bytes.slice())
      content.sync()
      this.#files.set(path, content)
    }
  }

  async open(path: string, { grows = false } = {}): Promise<DiskFile> {
    await this.#takes('operation')
    let content = this.#files.get(path)
    if (content === undefined) {
      content = new FileContent()
      this.#files.set(path, content)
    }
    return this.#file(path, content, grows)
  }

  async list(folder: string): Promise<string[]> {
    await this.#takes('operation')
    const prefix = folder === '' ? '' : `${folder}/`
    const names = new Set<string>()
    for (const path of this.#files.keys())
      if (path.startsWith(prefix)) names.add(path.slice(prefix.length).split('/')[0] as string)
    return [...names].sort()
  }

  async remove(path: string): Promise<void> {
    await this.#takes('operation')
    this.removeNow(path)
  }

  removeNow(path: string): void {
    const inside = `${path}/`
    const paths = this.#files.has(path) ? [path] : [...this.#files.keys()].filter((known) => known.startsWith(inside))
    for (const known of paths) {
      this.#files.delete(known)
      this.onSettled?.(known)
    }
  }

  #file(path: string, content: FileContent, grows: boolean): DiskFile {
    /** The end of the written data. In a growing file, preallocated zeros may follow. */
    let end = content.size
    let isBehind = false
    const holdsRecords = /^(topics|journal)\//.test(path)
    const openedIn = this.#generation
    const takes = (what: 'operation' | 'sync') => this.#takes(what, openedIn)
    const sync = () => {
      content.sync()
      this.onSettled?.(path)
    }
    return {
      size: async () => (grows ? end : content.size),
      read: async (into, position) => {
        await takes('operation')
        return content.read(grows ? into.subarray(0, Math.max(0, end - position)) : into, position)
      },
      write: async (pieces, position, { isSynced = true } = {}) => {
        // The caller may reuse its buffers, so copy them now.
        const bytes = Buffer.concat(pieces)
        if (bytes.length > 0) this.writes++
        if (holdsRecords) this.#time.onActivity()
        await takes('operation')
        // On a full disk, appending fails even within the preallocated zeros.
        const grown = Math.max(0, position + bytes.length - (grows ? end : content.size))
        const room = this.freeBytes
        const fits = grown <= room ? bytes : bytes.slice(0, Math.max(0, bytes.length - (grown - room)))
        const isLonger = grows && position + bytes.length > content.size
        const now = this.#time.now()
        content.writeBack(now - writeBackMs)
        const ahead = isLonger ? Math.min(position + bytes.length, aheadMax, Math.max(0, room - grown)) : 0
        if (fits.length > 0)
          content.write(position, ahead > 0 ? Buffer.concat([fits, new Uint8Array(ahead)]) : fits, now)
        if (fits.length < bytes.length)
          throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
        if (isSynced) {
          await takes('sync')
          sync()
        }
        isBehind = !isSynced
        end = Math.max(end, position + bytes.length)
      },
      truncate: async (size) => {
        await takes('operation')
        end = size
        const now = this.#time.now()
        if (size < content.size) content.truncate(size, now)
        else if (size > content.size) content.write(content.size, new Uint8Array(size - content.size), now)
      },
      sync: async () => {
        await takes('sync')
        sync()
      },
      close: async () => {
        if (openedIn !== this.#generation) return
        if (grows && end < content.size) content.truncate(end)
        if (isBehind) sync()
      },
    }
  }

  /** Waits for the duration of a disk operation. Never resolves if the process crashes first. */
  #takes(what: 'operation' | 'sync', generation = this.#generation): Promise<void> {
    if (what === 'sync') this.syncs++
    const ms = (what === 'sync' ? this.timing.syncMs : this.timing.operationMs) * (0.5 + this.#random.float())
    return new Promise((resolve) => {
      this.#time.set(() => {
        if (generation === this.#generation) resolve()
      }, ms)
    })
  }
}
