/**
 * Backups: the door of this room. See docs/backup.md.
 *
 *     snapshot   a running peer as an archive      pins    keeps removed files readable meanwhile
 *     archive    the format, and its checks        state   the state database, without old promises
 *     restore    an archive as a data folder
 *
 * Refuses peers in memory. A file under the asked name is always a whole backup.
 */
import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { GrapevineError } from '../errors.ts'
import { syncFolder } from '../store/disk.ts'
import { storageError } from '../store/log-tail.ts'
import type { BackupInfo, BackupOptions, Peer } from '../types.ts'
import { checkObject, invalidArgument, invalidOption } from '../validate.ts'
import { readArchive } from './archive.ts'

/** Embedded peers and clients of the local API both implement this interface. */
export interface Archiver {
  archive(): Promise<Readable>
}

/** Tells apart the drafts of one process. */
let drafts = 0

export async function createBackup(options: BackupOptions): Promise<BackupInfo> {
  checkObject('options', options)
  const { signal } = options
  const peer: (Peer & Partial<Archiver>) | undefined = options.peer
  if (peer?.archive === undefined) throw invalidOption('peer', 'takes what `createPeer` or `connectPeer` returned')
  const file = pathOf('file', options.file)
  if ((await stat(file).catch(() => undefined))?.isFile() === false)
    throw invalidOption('file', `is ${file}, which is a folder or a device: name a file`)
  const draft = `${file}.${process.pid}-${drafts++}.part`
  const handle = await open(draft, 'w', 0o600).catch((error: Error) => {
    throw new GrapevineError('InvalidOption', `${file} cannot be written: ${error.message}`, { option: 'file' }, error)
  })
  try {
    await save(await peer.archive(), handle, signal)
    const info = await verifyBackup({ file: draft, signal })
    await rename(draft, file)
    await syncFolder(dirname(file))
    return info
  } catch (error) {
    await handle.close()
    await rm(draft, { force: true })
    throw signal?.aborted ? signal.reason : storageError(error, file)
  }
}

export async function verifyBackup(options: Omit<BackupOptions, 'peer'>): Promise<BackupInfo> {
  checkObject('options', options)
  return readArchive(pathOf('file', options.file), async () => undefined, options.signal)
}

/** Throws `InvalidOption`. */
export function pathOf(option: string, path: unknown): string {
  if (typeof path !== 'string' || path === '' || path.includes('\0')) throw invalidArgument(option, path, 'a path')
  return resolve(path)
}

function save(archive: Readable, handle: FileHandle, signal: AbortSignal | undefined): Promise<void> {
  return pipeline(archive, handle.createWriteStream({ flush: true }), { signal })
}
