/**
 * The entry point of the `backup` module. See docs/operate/backup.md.
 *
 * - `snapshot.ts` streams a running peer's data as an archive, and `pins.ts` keeps removed files readable meanwhile.
 * - `archive.ts` defines and verifies the format. `state.ts` backs up and filters the state database.
 * - `restore.ts` creates a data directory from an archive. `damage.ts` treats a damaged peer like a restored peer.
 *
 * An in-memory peer cannot be backed up. A backup gets its final file name only after it is complete and verified.
 */
import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { GrapevineError } from '../../base/errors.ts'
import type { BackupInfo, BackupOptions, Peer } from '../../base/types.ts'
import { checkObject, invalidArgument, invalidOption } from '../../base/validate.ts'
import { syncFolder } from '../../storage/store/disk.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import { readArchive } from './archive.ts'

/** The source of a backup. Both embedded peers and clients of the local API implement this interface. */
export interface Archiver {
  archive(isWhole?: boolean): Promise<Readable>
}

/** A counter that makes the temporary file names of one process unique. */
let drafts = 0

export async function createBackup(options: BackupOptions): Promise<BackupInfo> {
  checkObject('options', options)
  const { signal, cluster = false } = options
  if (typeof cluster !== 'boolean') throw invalidArgument('cluster', cluster, 'true or false')
  const peer: (Peer & Partial<Archiver>) | undefined = options.peer
  if (peer?.archive === undefined) throw invalidOption('peer', 'takes what `createPeer` or `connectPeer` returned')
  const file = pathOf('file', options.file)
  // If the path is unusable for any reason, opening the draft reports that.
  if ((await stat(file).catch(() => undefined))?.isFile() === false)
    throw invalidOption('file', `is ${file}, which is a folder or a device: name a file`)
  const draft = `${file}.${process.pid}-${drafts++}.part`
  const handle = await open(draft, 'w', 0o600).catch((error: Error) => {
    throw new GrapevineError('InvalidOption', `${file} cannot be written: ${error.message}`, { option: 'file' }, error)
  })
  try {
    await save(await peer.archive(cluster), handle, signal)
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

export async function verifyBackup(options: Omit<BackupOptions, 'peer' | 'cluster'>): Promise<BackupInfo> {
  checkObject('options', options)
  return readArchive(pathOf('file', options.file), async () => undefined, options.signal)
}

/** Returns the absolute path. Throws `InvalidOption` if the value is not a path. */
export function pathOf(option: string, path: unknown): string {
  if (typeof path !== 'string' || path === '' || path.includes('\0')) throw invalidArgument(option, path, 'a path')
  return resolve(path)
}

function save(archive: Readable, handle: FileHandle, signal: AbortSignal | undefined): Promise<void> {
  return pipeline(archive, handle.createWriteStream({ flush: true }), { signal })
}
