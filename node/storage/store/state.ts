/**
 * Opens the state database, which holds a peer's metadata: LevelDB in the data directory, or an in-memory database.
 * LevelDB's lock also serves as the lock for the whole data directory.
 */
import { open, readdir, readFile, realpath, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateFiles, StateLevel } from '../../base/ports.ts'
import { awaitedElsewhere, expecting, isSystemError } from '../../base/tasks.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { makeFolder } from './disk.ts'
import { folderNotCreated } from './folder-access.ts'
import { isDiskFull } from './log-tail.ts'
import { freeBytesAt, keepReserve, spendReserve } from './reserve.ts'
import {
  finishReplacing,
  lacksCurrent,
  linkFiles,
  newDraft,
  removeFatalTables,
  replaceWithDraft,
  unlinkFiles,
} from './state/files.ts'
import { compactCleared, compactWhenQuiet, tableBytesMax } from './state-compaction.ts'
import { StateRoom } from './state-room.ts'

type Level = ClassicLevel<string, Uint8Array>

/**
 * Opens the state database, in memory if `folder` is null. LevelDB repairs files that it cannot open, which
 * can lose rows. If a `clock` is given, the database is compacted after each burst of writes. Rejects with
 * `FolderInUse` or `StorageFailed`.
 */
export async function openState(folder: string | null, clock?: Clock): Promise<StateLevel> {
  if (folder === null) {
    const { MemoryLevel } = await import('memory-level')
    // As a `Buffer`, each key would keep a pool of 64 KiB alive.
    const memory = new MemoryLevel<string, Uint8Array>({ valueEncoding: 'view', storeEncoding: 'view' })
    await memory.open()
    return withClosedError(memory as unknown as StateLevel)
  }
  await levelDb()
  const path = resolve(folder, 'state')
  const place = await makeFolder(path)
    .then(() => folderIdentity(path))
    .catch((error) => {
      throw folderNotCreated(folder, error)
    })
  if (openFolders.has(place)) throw await inUse(folder, { code: 'LEVEL_LOCKED', message: 'already held by process' })
  openFolders.add(place)
  // Hold the directory open, so that its inode is not reused if it is deleted. On Windows the open fails, but Windows
  // does not delete a directory that is in use.
  const handle = await open(path).catch(() => undefined)
  const release = () => {
    openFolders.delete(place)
    // The handle only pins the inode, so nothing depends on how closing it ends.
    handle?.close().catch(() => undefined)
  }
  try {
    const level = await openFiles(path)
    await keepReserve(path, limits.diskReserveBytesMin)
    const freeBytes = () => freeBytesAt(path)
    const stopCompacting = clock && compactWhenQuiet(level, clock, freeBytes)
    if (clock) compactCleared(level, clock, freeBytes)
    const room = new StateRoom(path, clock)
    const state = reopenAfterFailure(level as unknown as StateLevel, room.isEnoughToReopen, room)
    return withClosedError(state, () => {
      stopCompacting?.()
      release()
    })
  } catch (error) {
    release()
    if (reasonOf(error).code === 'LEVEL_LOCKED') throw await inUse(folder, error)
    throw new GrapevineError(
      'StorageFailed',
      `The state in ${path} cannot be opened: ${reasonOf(error)}`,
      { path },
      error,
    )
  }
}

async function openFiles(path: string): Promise<Level & { files: StateFiles }> {
  await finishReplacing(path)
  await removeFatalTables(path)
  await linkFiles(path)
  let wasRepaired = false
  const repair = async () => {
    await assertReadable(path)
    await (await levelDb()).repair(path)
    wasRepaired = true
  }
  if (await lacksCurrent(path)) await repair()
  const level = await openLevel(path).catch(async (error) => {
    if (reasonOf(error).code === 'LEVEL_LOCKED') await unlinkFiles(path)
    return openAgain(path, error, repair)
  })
  const replace: StateFiles['replace'] = async (keptIn, fill) => {
    const fresh = await openLevel(await newDraft(path))
    await fill(fresh as unknown as StateLevel).finally(() => fresh.close())
    await level.close()
    await replaceWithDraft(path, keptIn)
    await level.open()
  }
  return Object.assign(level, { files: { wasRepaired, replace, release: () => unlinkFiles(path) } })
}

async function openAgain(path: string, error: unknown, repair: () => Promise<void>): Promise<Level> {
  if (isOutOfSpace(error, await freeBytesAt(path))) {
    if (!(await spendReserve(path, tableBytes))) throw error
    return openLevel(path).catch((next) => openAgain(path, next, repair))
  }
  if (!isRepairable(error)) throw error
  await repair()
  return openLevel(path)
}

/**
 * Whether the error means a full disk. Also checks the free space, because LevelDB uses one code for all I/O failures
 * and Windows localises the messages.
 */
export function isOutOfSpace(error: unknown, freeBytes: number): boolean {
  const reason = reasonOf(error)
  return isDiskFull(reason) || (reason.code === 'LEVEL_IO_ERROR' && freeBytes < tableBytes)
}

/**
 * Rejects if we lack access to a database file, because a LevelDB repair would silently omit that file. An I/O error
 * (EIO) is accepted, because it is damage that the repair should handle.
 */
async function assertReadable(path: string): Promise<void> {
  for (const entry of await readdir(path, { withFileTypes: true })) {
    if (entry.isDirectory()) continue
    const file = await open(join(path, entry.name), 'r+').catch(expecting('EIO'))
    await file?.close()
  }
}

/** Whether a LevelDB repair is safe. After a failure such as a full disk, a repair would discard LevelDB's log. */
export function isRepairable(error: unknown): boolean {
  const { code = '', message } = reasonOf(error)
  const isRefused = /no space left|quota exceeded|too many open files|permission denied/i.test(message)
  return !isRefused && ['LEVEL_CORRUPTION', 'LEVEL_IO_ERROR'].includes(code)
}

/** Loads LevelDB on demand. Its native code has no build for some platforms, which can still run in-memory peers. */
async function levelDb(): Promise<typeof ClassicLevel> {
  try {
    return (await import('classic-level')).ClassicLevel
  } catch (error) {
    const sentence = `classic-level, which a data directory needs, cannot be loaded on ${process.platform}-${process.arch}. Keep everything in memory (\`--ephemeral\`, \`data: null\`), or install Grapevine again with a Node that it has a build for, such as one for x64.`
    throw new GrapevineError('StorageFailed', sentence, { path: 'classic-level' }, error)
  }
}

async function openLevel(path: string): Promise<Level> {
  const level: Level = new (await levelDb())(path, { valueEncoding: 'view', maxFileSize: tableBytesMax })
  await level.open()
  return level
}

/**
 * The state directories that this process has open, by inode, shared by all loaded copies of this module. LevelDB's own
 * check is not enough. It would open the same directory again under another path. When it does refuse, it closes its
 * lock file, and the operating system then releases the lock for the whole process.
 */
const openFolders: Set<string> = processWide('grapevine folders', () => new Set())

function processWide<T>(name: string, make: () => T): T {
  const all = globalThis as unknown as Record<symbol, T | undefined>
  const key = Symbol.for(name)
  all[key] ??= make()
  return all[key]
}

async function folderIdentity(path: string): Promise<string> {
  const { dev, ino } = await stat(path, { bigint: true })
  // Some network drives have no inodes.
  return ino === 0n ? await realpath(path) : `${dev}:${ino}`
}

/** Exceeds the size of the largest table that LevelDB writes when it opens. */
const tableBytes = 5 * 2 ** 20
const writes = new Set<string | symbol>(['put', 'del', 'batch', 'clear'])

/**
 * Serialises writes, and reopens the database after a failed write, because LevelDB would otherwise lose later writes.
 * See docs/internals/store.md, "Writing and syncing".
 */
export function reopenAfterFailure(level: StateLevel, hasRoom: () => Promise<boolean>, room?: StateRoom): StateLevel {
  let last: Promise<unknown> = Promise.resolve()
  let failed: unknown
  let isClosed = false
  const reopen = async () => {
    if (!(await hasRoom())) throw failed
    await level.close()
    await level.open()
    failed = undefined
  }
  const attempt = async (act: () => Promise<unknown>, bytes: number): Promise<unknown> => {
    // Never reopen after `close`, because that would lock the directory again.
    const making = isClosed ? undefined : failed === undefined ? room?.beforeWrite(bytes) : room?.beforeReopening()
    if (making !== undefined) await making
    if (failed !== undefined && !isClosed) await reopen()
    return act().catch(async (error) => {
      if (reasonOf(error).code === 'LEVEL_IO_ERROR') {
        failed = error
        if (!(await hasRoom())) error.code = 'ENOSPC'
      }
      throw error
    })
  }
  const write = (act: () => Promise<unknown>, changes: unknown): Promise<unknown> => {
    const written: Promise<unknown> = last.then(async () => {
      for (let tries = 1; ; tries++) {
        try {
          return await attempt(act, bytesOf(changes))
        } catch (error) {
          if (
            room === undefined ||
            isClosed ||
            tries === limits.diskAttemptsMax ||
            ![error, reasonOf(error)].some(isDiskFull)
          )
            throw error
        }
      }
    })
    last = written.catch(awaitedElsewhere)
    return written
  }
  return new Proxy(level, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name, target)
      if (typeof value !== 'function') return value
      if (name === 'close') isClosed = true
      return writes.has(name)
        ? (...given: unknown[]) => write(() => value.apply(target, given), given[0])
        : value.bind(target)
    },
  })
}

function bytesOf(changes: unknown): number {
  const all: { key: string; value?: Uint8Array }[] = Array.isArray(changes) ? changes : []
  return all.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/** Makes calls after `close` fail with `PeerClosed`. A database that failed to reopen keeps its original error. */
function withClosedError(state: StateLevel, onClosed = () => {}): StateLevel {
  let isClosed = false
  const fail = (error: unknown) => {
    const isLate = isClosed && (error as NodeJS.ErrnoException).code === 'LEVEL_DATABASE_NOT_OPEN'
    throw isLate ? closedError(error) : error
  }
  return new Proxy(state, {
    get(target, asked) {
      const name = asked === Symbol.asyncDispose ? 'close' : asked
      const value: unknown = Reflect.get(target, name, target)
      if (typeof value !== 'function') return value
      return (...given: unknown[]) => {
        const isFirstClose = name === 'close' && !isClosed
        if (name === 'close') isClosed = true
        try {
          const result: unknown = value.apply(target, given)
          if (isFirstClose) void Promise.resolve(result).then(onClosed, onClosed)
          return result instanceof Promise ? result.catch(fail) : result
        } catch (error) {
          return fail(error)
        }
      }
    },
  })
}

/** Returns the underlying error. abstract-level wraps every failure to open in an error of its own. */
function reasonOf(error: unknown): NodeJS.ErrnoException {
  return ((error as Error).cause ?? error) as NodeJS.ErrnoException
}

async function inUse(folder: string, cause: unknown): Promise<GrapevineError> {
  // This is LevelDB's message for a lock that the current process holds.
  const isOurs = reasonOf(cause).message.includes('already held by process')
  const pid = isOurs ? process.pid : await holderOf(folder)
  const holder = pid === 0 ? 'another process' : `process ${pid}`
  const sentence = isOurs
    ? `${folder} is in use by another peer of this process. Close that peer first, or choose another directory.`
    : `${folder} is in use by ${holder}. Stop that process, or choose another directory.`
  return new GrapevineError('FolderInUse', sentence, { folder, pid }, cause)
}

async function holderOf(folder: string): Promise<number> {
  const text = await readFile(join(folder, 'peer.json')).catch(expecting(isSystemError))
  const { pid = 0 } = jsonOf<{ pid?: number }>(text) ?? {}
  // If the file names our own pid, the lock holder is a peer in another container, so the pid is of no use.
  return Number.isSafeInteger(pid) && pid > 0 && pid !== process.pid && isAlive(pid) ? pid : 0
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    // EPERM: the process exists but belongs to another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
