/** Creates a data directory from a backup. If the restore fails, the directory is returned to its previous state. */
import { mkdir, readdir, rename, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { GrapevineError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import type { BackupInfo, RestoreOptions } from '../../base/types.ts'
import { checkObject, invalidArgument } from '../../base/validate.ts'
import { WireError } from '../../base/wire/error.ts'
import { systemRandom } from '../../network/host/system.ts'
import { makeFolder, syncFolder, systemDisk } from '../../storage/store/disk.ts'
import { checkFolder } from '../../storage/store/folder.ts'
import { closeFolder } from '../../storage/store/folder-access.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import { migrate } from '../../storage/store/state/migrate.ts'
import { openState } from '../../storage/store/state.ts'
import { type ArchiveEntry, entryOf, invalidBackup, readArchive } from './archive.ts'
import { pathOf } from './backup.ts'
import { restoredRows, restorePiece } from './state.ts'

/**
 * The subdirectory into which the archive is unpacked first. A peer refuses to start in a directory that contains it
 * and has no `format` file.
 */
const staging = 'restoring'

export async function restoreBackup(options: RestoreOptions): Promise<BackupInfo> {
  checkObject('options', options)
  const { newId = false, signal } = options
  const [file, folder] = [pathOf('file', options.file), pathOf('data', options.data)]
  if (typeof newId !== 'boolean') throw invalidArgument('newId', newId, 'true or false')
  await checkEmpty(folder)
  const created = await missingFolders(folder)
  const draft = join(folder, staging)
  const written: string[] = []
  try {
    await makeFolder(folder)
    await mkdir(draft, 0o700).catch(async (error) => {
      // Another restore may have just started here. If so, `checkEmpty` throws a clearer error.
      await checkEmpty(folder)
      throw error
    })
    written.push(draft)
    await closeFolder(folder)
    const info = await unpack(file, draft, signal)
    if (newId) await replaceKey(systemDisk(draft))
    await checkEmpty(folder, staging)
    for (const name of [...(await readdir(draft)).filter((each) => each !== 'format'), 'format']) {
      if (name === 'format') await syncFolder(folder)
      await rename(join(draft, name), join(folder, name))
      written.push(join(folder, name))
    }
    await rmdir(draft)
    await syncFolder(folder)
    return info
  } catch (error) {
    for (const path of written.reverse()) await rm(path, { recursive: true, force: true })
    for (const path of created) await rmdir(path).catch(expecting(isSystemError))
    throw signal?.aborted ? signal.reason : storageError(error, folder)
  }
}

/** Rejects unless the directory is missing or empty. `lost+found`, found in the root of a volume, is ignored. */
async function checkEmpty(folder: string, allowed?: string): Promise<void> {
  const refusal = (why: string, cause?: unknown) =>
    new GrapevineError('FolderInvalid', `${folder} ${why}`, { folder }, cause)
  const all = await readdir(folder).catch((error: NodeJS.ErrnoException): string[] => {
    if (error.code === 'ENOENT') return []
    throw refusal(`cannot be used: ${error.message}`, error)
  })
  const names = all.filter((name) => name !== 'lost+found' && name !== allowed)
  if (names.includes(staging))
    throw refusal(
      'contains a restore that is still running or was killed. Empty the directory, or choose another directory.',
    )
  if (names.length > 0)
    throw refusal('is not empty, and a restore never overwrites files. Move it aside, or choose another directory.')
}

/** Returns the directory and its parents that do not exist yet, deepest first. */
async function missingFolders(folder: string): Promise<string[]> {
  const exists = (await stat(folder).catch(expecting(isSystemError))) !== undefined
  return exists || dirname(folder) === folder ? [] : [folder, ...(await missingFolders(dirname(folder)))]
}

async function unpack(file: string, folder: string, signal: AbortSignal | undefined): Promise<BackupInfo> {
  const disk = systemDisk(folder)
  const state = await openState(folder)
  const onEntry = async (entry: ArchiveEntry) =>
    entry.name.startsWith('state/rows-')
      ? restorePiece(state, await buffer(entry.content as AsyncIterable<Uint8Array>))
      : writeFile(disk, entry)
  try {
    const info = await readArchive(file, onEntry, signal)
    await checkFolder(disk, file)
    for (const [key, value] of restoredRows(info.peer)) await state.put(key, value)
    // A backup of any format has its rows without checksums.
    await migrate(state, disk)
    return info
  } catch (error) {
    // Damage can surface as a parse error, because the checksum is verified only at the end of the archive.
    throw error instanceof WireError ? invalidBackup(file, `is damaged (${error.message})`, error) : error
  } finally {
    await state.close()
  }
}

async function writeFile(disk: Disk, { name, content }: ArchiveEntry): Promise<void> {
  const file = await disk.open(name)
  try {
    let position = 0
    for await (const piece of content) {
      await file.write([piece], position)
      position += piece.length
    }
  } finally {
    await file.close()
  }
}

function replaceKey(disk: Disk): Promise<void> {
  return writeFile(disk, entryOf('key', systemRandom.bytes(32)))
}
