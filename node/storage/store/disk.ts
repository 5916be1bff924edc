/**
 * Implements `Disk` on the real file system. Operations reject with Node's error codes.
 * See docs/internals/store.md, "Writing and syncing".
 */

import { constants, writevSync } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Disk, DiskFile, Timer, WriteOptions } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import { bytesOf } from '../../base/wire/bytes.ts'
import { SystemRoom } from './reserve.ts'

/** O_DSYNC is used only on Linux. On macOS it may leave data in the drive's cache, and Windows has no such flag. */
const writesThrough = process.platform === 'linux'
/** Buffers below this size are joined before a write: an extra `writev` entry costs more than copying a few KiB. */
const smallBytes = 4 * 1024
const copyBytesMax = 256 * 1024
const blockBytes = 4_096
const inlineBytesMax = 256 * 1024
const zeros = new Uint8Array(limits.roomBytesMax)

export interface SyncPolicy {
  /**
   * The delay between a write and its sync. If 0, a write resolves only after its sync. Otherwise a write resolves as
   * soon as the kernel has the data.
   */
  everyMs: number
  clock: Clock
  turn(): Promise<void>
}

/**
 * Returns a `Disk` for the files below `root`, which must be an existing directory. Without a `policy`, every write is
 * performed and synced on a worker thread.
 */
export function systemDisk(root: string, policy?: SyncPolicy): Disk {
  // Resolved once, because the application may change its working directory.
  const top = resolve(root)
  const at = (path: string) => join(top, path)
  const syncsLate = policy !== undefined && policy.everyMs > 0
  // With O_DSYNC, one system call both writes and syncs.
  const flags = constants.O_RDWR | (writesThrough && !syncsLate ? constants.O_DSYNC : 0)
  const writer = new Writer(syncsLate ? undefined : policy)
  const room = new SystemRoom(at('state'))
  return {
    syncsLate,
    room,
    async open(path, { grows = false } = {}) {
      const full = at(path)
      const handle = (await open(full, flags).catch(expecting('ENOENT'))) ?? (await create(full, flags, top))
      if (syncsLate) return new DelayedSyncFile({ handle, writer, path: full }, policy)
      return new SystemFile({ handle, writer, room, path: full, size: grows ? (await handle.stat()).size : undefined })
    },
    async list(folder) {
      const names = await readdir(at(folder)).catch(expecting('ENOENT'))
      return (names ?? []).sort()
    },
    async remove(path) {
      await rm(at(path), { recursive: true, force: true })
      await room.onFreed()
    },
  }
}

/** Creates a file and syncs its directory. Without that sync, a power cut could lose the directory entry. */
async function create(path: string, flags: number, root: string): Promise<FileHandle> {
  const folder = dirname(path)
  await makeFolder(folder, root)
  const handle = await open(path, flags | constants.O_CREAT, 0o600)
  try {
    await syncFolder(folder)
    return handle
  } catch (error) {
    await handle.close()
    throw error
  }
}

/**
 * Creates a directory and its parents durably. Node's recursive `mkdir` is avoided because it loops forever in
 * directories such as /proc, which refuse new entries with ENOENT.
 */
export async function makeFolder(path: string, root?: string): Promise<void> {
  if ((await stat(path).catch(expecting('ENOENT'))) !== undefined) return
  // Do not recreate a deleted data directory. It would contain only the new file, so the next start would refuse it as
  // not being a Grapevine directory.
  if (path === root) throw Object.assign(new Error(`the folder ${root} is gone`), { code: 'ENOENT' })
  const above = dirname(path)
  if (above !== path) await makeFolder(above, root)
  await mkdir(path, 0o700).catch(expecting('EEXIST'))
  await syncFolder(above).catch(async (error) => {
    // The next attempt would find the directory, and would not sync it.
    await rmdir(path).catch(expecting(isSystemError))
    throw error
  })
}

export async function syncFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return
  // A directory may allow us to create entries but not to open it for reading. The sync is skipped in that case.
  const handle = await open(path, constants.O_RDONLY).catch(expecting('EACCES'))
  try {
    await handle?.sync()
  } finally {
    await handle?.close()
  }
}

/**
 * Performs small writes on the main thread while the disk is fast, which saves up to half of a write's latency. See
 * docs/internals/store.md, "Writing and syncing".
 */
class Writer {
  readonly #policy: SyncPolicy | undefined
  #isQuick = false

  constructor(policy: SyncPolicy | undefined) {
    this.#policy = policy
  }

  async write(
    handle: FileHandle,
    pieces: readonly Uint8Array[],
    position: number,
    isEndOfTurn = false,
  ): Promise<number> {
    const policy = this.#policy
    if (policy === undefined) return (await handle.writev(pieces, position)).bytesWritten
    const isInline = this.#isQuick && bytesOf(pieces) <= inlineBytesMax
    this.#isQuick = false
    if (isInline && !isEndOfTurn) await sleep(policy.clock, 0)
    const began = policy.clock.now()
    const bytesWritten = isInline
      ? writevSync(handle.fd, pieces, position)
      : (await handle.writev(pieces, position)).bytesWritten
    this.#isQuick = policy.clock.now() - began <= limits.diskQuickMs
    return bytesWritten
  }

  /** Yields to the event loop. Needed between synchronous writes, which would otherwise never yield. */
  async turn(): Promise<void> {
    await this.#policy?.turn()
  }
}

/**
 * Performs writes that are synced later. They need a separate file handle, because a handle with `O_DSYNC` syncs every
 * write at once, and syncs only the bytes of that write.
 */
class UnsyncedWriter {
  readonly #path: string
  #handle: FileHandle | undefined
  #writes = 0
  #syncedWrites = 0

  constructor(path: string) {
    this.#path = path
  }

  get isBehind(): boolean {
    return this.#writes > this.#syncedWrites
  }

  /** Returns undefined if the second handle is open already. */
  open(): Promise<void> | undefined {
    if (this.#handle !== undefined) return undefined
    return open(this.#path, constants.O_RDWR).then((handle) => {
      this.#handle = handle
    })
  }

  /** Resolves with the number of bytes written, or undefined if the second handle cannot be opened. */
  async write(pieces: readonly Uint8Array[], position: number): Promise<number | undefined> {
    if (this.#handle === undefined) await this.open()?.catch(expecting(isSystemError))
    const handle = this.#handle
    if (handle === undefined) return undefined
    const isSmall = bytesOf(pieces) <= inlineBytesMax
    const bytesWritten = isSmall
      ? writevSync(handle.fd, pieces, position)
      : (await handle.writev(pieces, position)).bytesWritten
    this.#writes++
    return bytesWritten
  }

  async sync(): Promise<void> {
    const writes = this.#writes
    if (this.#handle === undefined || writes === this.#syncedWrites) return
    // The sync runs on a worker thread, so that the main thread can keep delivering records.
    await this.#handle.datasync()
    this.#syncedWrites = Math.max(this.#syncedWrites, writes)
  }

  async close(): Promise<void> {
    try {
      await this.sync()
    } finally {
      await this.#handle?.close()
    }
  }
}

interface Preallocation {
  end: number
  allocatedEnd: number
  allocating: Promise<void> | undefined
}

interface SystemFileParts {
  handle: FileHandle
  writer: Writer
  path: string
  /** The current size of a file that is preallocated as it grows. Undefined for a file without preallocation. */
  size?: number | undefined
  room?: SystemRoom
}

class SystemFile implements DiskFile {
  protected readonly handle: FileHandle
  readonly #writer: Writer
  readonly #unsynced: UnsyncedWriter
  readonly #preallocation: Preallocation | undefined
  readonly #room: SystemRoom | undefined
  /** After a journaled write has failed, a replay can put the bytes beyond the end that this handle knows. */
  #isBehindJournal = false

  constructor({ handle, writer, path, size, room }: SystemFileParts) {
    this.#room = room
    this.handle = handle
    this.#writer = writer
    this.#unsynced = new UnsyncedWriter(path)
    this.#preallocation = size === undefined ? undefined : { end: size, allocatedEnd: size, allocating: undefined }
  }

  async size(): Promise<number> {
    return this.#preallocation?.end ?? (await this.handle.stat()).size
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    const length = Math.min(into.length, (this.#preallocation?.end ?? Number.POSITIVE_INFINITY) - position)
    let done = 0
    while (done < length) {
      const { bytesRead } = await this.handle.read(into, done, length - done, position + done)
      if (bytesRead === 0) break
      done += bytesRead
    }
    return done
  }

  async write(pieces: readonly Uint8Array[], position: number, options: WriteOptions = {}): Promise<void> {
    const { isSynced = true, isJournaled = false } = options
    this.#isBehindJournal ||= isJournaled
    if (isJournaled) await this.#unsynced.open()
    const end = position + bytesOf(pieces)
    const growing = this.#preallocation
    // Wait for the preallocation in progress, because its zeros could overwrite the new data.
    if (growing?.allocating !== undefined && end > growing.allocatedEnd) await growing.allocating
    let rest = pieces.length > 1 ? joinSmall(pieces) : pieces
    let at = position
    try {
      while (at < end) {
        const bytesWritten = await this.put(rest, at, options)
        at += bytesWritten
        rest = skipBytes(rest, bytesWritten)
      }
    } finally {
      if (growing !== undefined) growing.allocatedEnd = Math.max(growing.allocatedEnd, at)
    }
    if (isJournaled) this.#isBehindJournal = false
    else await this.finishWrite(isSynced)
    // An empty write only syncs. It can run beside an append, whose data the zeros would overwrite.
    if (growing === undefined || end === position) return
    growing.end = Math.max(growing.end, end)
    if (!isJournaled) growing.allocating ??= this.#preallocate(growing, end - position)
  }

  protected async put(pieces: readonly Uint8Array[], position: number, options: WriteOptions): Promise<number> {
    const { isSynced = true, isEndOfTurn } = options
    const isLate = !isSynced || this.#unsynced.isBehind
    const bytesWritten = isLate ? await this.#unsynced.write(pieces, position) : undefined
    return bytesWritten ?? this.#writer.write(this.handle, pieces, position, isEndOfTurn)
  }

  protected async finishWrite(isSynced: boolean): Promise<void> {
    if (!isSynced) await this.#writer.turn()
    else if (writesThrough) await this.#unsynced.sync()
    else await this.handle.datasync()
  }

  #preallocate(growing: Preallocation, written: number): Promise<void> | undefined {
    const ahead = preallocatedBytes(growing.end, written)
    const missing = growing.end + ahead - growing.allocatedEnd
    if (missing <= ahead / 2 || this.#room?.isShort) return undefined
    const make = async () => {
      try {
        growing.allocatedEnd += (await this.handle.write(zeros, 0, missing, growing.allocatedEnd)).bytesWritten
      } catch {
        // Preallocation is optional. If the disk is full, the next write reports the error.
      }
      growing.allocating = undefined
    }
    return make()
  }

  async truncate(size: number): Promise<void> {
    await this.#preallocation?.allocating
    await this.handle.truncate(size)
    if (this.#preallocation === undefined) return
    this.#preallocation.end = size
    this.#preallocation.allocatedEnd = size
  }

  async sync(): Promise<void> {
    await this.handle.datasync()
  }

  async close(): Promise<void> {
    await this.#preallocation?.allocating
    try {
      await this.#unsynced.close()
      const { end, allocatedEnd } = this.#preallocation ?? { end: 0, allocatedEnd: 0 }
      if (allocatedEnd > end && !this.#isBehindJournal) await this.handle.truncate(end)
    } finally {
      await this.handle.close()
    }
  }
}

class DelayedSyncFile extends SystemFile {
  readonly #policy: SyncPolicy
  #syncing: Timer | undefined
  #lateSync: Promise<void> | undefined
  #failed: unknown

  constructor(parts: SystemFileParts, policy: SyncPolicy) {
    super(parts)
    this.#policy = policy
  }

  protected override async put(pieces: readonly Uint8Array[], position: number): Promise<number> {
    // The kernel reports a failed sync only once, so the error is remembered and fails the next write. Any data that
    // the failed sync lost is detected as damage later.
    if (this.#failed !== undefined) throw this.#failed
    try {
      if (bytesOf(pieces) <= inlineBytesMax) return writevSync(this.handle.fd, pieces, position)
      return await super.put(pieces, position, {})
    } finally {
      // The timer is set after the write, so that the sync covers the whole write.
      this.#syncing ??= this.#policy.clock.after(this.#policy.everyMs, () => this.#syncLate())
    }
  }

  protected override finishWrite(): Promise<void> {
    return this.#policy.turn()
  }

  override async sync(): Promise<void> {
    await this.#lateSync
    await super.sync()
    if (this.#failed !== undefined) throw this.#failed
  }

  override async close(): Promise<void> {
    const isSynced = this.#syncing === undefined
    this.#syncing?.cancel()
    try {
      if (!isSynced) await this.sync()
    } finally {
      await super.close()
    }
  }

  #syncLate(): void {
    this.#syncing = undefined
    this.#lateSync = this.sync().catch((error: unknown) => {
      this.#failed = error
    })
  }
}

/**
 * Returns how many bytes to preallocate: about the file's current size, so that small files stay small. Returns 0 after
 * a large write, because preallocation does not speed up large writes.
 */
function preallocatedBytes(end: number, written: number): number {
  const room = Math.min(zeros.length, Math.ceil((2 * end) / blockBytes) * blockBytes - end)
  return written > room / 4 && room >= blockBytes ? 0 : room
}

function joinSmall(pieces: readonly Uint8Array[]): Uint8Array[] {
  const joined: Uint8Array[] = []
  let small: Uint8Array[] = []
  let bytes = 0
  const flush = () => {
    if (small.length > 0) joined.push(Buffer.concat(small, bytes))
    small = []
    bytes = 0
  }
  for (const piece of pieces) {
    if (piece.length === 0) continue
    if (piece.length >= smallBytes || bytes + piece.length > copyBytesMax) flush()
    if (piece.length >= smallBytes) joined.push(piece)
    else {
      small.push(piece)
      bytes += piece.length
    }
  }
  flush()
  return joined
}

function skipBytes(pieces: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let skip = bytes
  const from = pieces.findIndex((piece) => {
    if (skip < piece.length) return true
    skip -= piece.length
    return false
  })
  if (from < 0) return []
  return [(pieces[from] as Uint8Array).subarray(skip), ...pieces.slice(from + 1)]
}
