/** Creates the data directory, and turns access failures into errors that a user can act on. */
import { chmod, readdir, realpath, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { GrapevineError, isError } from '../../base/errors.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import { makeFolder } from './disk.ts'

/**
 * Creates the directory if it is missing, and returns its real path. A peer resolves the path once, when it opens,
 * because symbolic links and the working directory may change. Rejects with `FolderInvalid` or `StorageFailed`.
 */
export async function realFolder(folder: string): Promise<string> {
  let path: string
  try {
    path = resolve(folder)
    await makeFolder(path)
    path = await realpath(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') throw new Error('it is a link to a folder that is not there. Is its disk mounted?')
      // `realpath` fails on some Windows drives.
      return path
    })
  } catch (error) {
    throw folderNotCreated(folder, error)
  }
  if ((await stat(path)).isDirectory()) return path
  throw new GrapevineError('FolderInvalid', `${folder} is a file, not a directory. Choose another path.`, { folder })
}

/**
 * Keeps other accounts out of a data directory. Closes its subdirectories too, because the directory itself may be the
 * root of a volume, which belongs to another user.
 */
export async function closeFolder(folder: string): Promise<void> {
  const names = (await readdir(folder).catch(expecting(isSystemError))) ?? []
  for (const path of [folder, ...names.filter((name) => !name.startsWith('.')).map((name) => join(folder, name))]) {
    const found = await stat(path).catch(expecting(isSystemError))
    if (found?.isDirectory() && found.mode & 0o077)
      await chmod(path, found.mode & 0o700).catch(expecting(isSystemError))
  }
}

export function folderNotCreated(folder: string, cause: unknown): GrapevineError<'StorageFailed'> {
  const sentence = `The folder ${folder} cannot be made: ${(cause as Error).message}`
  return new GrapevineError('StorageFailed', sentence, { path: folder }, cause)
}

/** Turns a permission failure into `FolderInvalid`. Matches the message, because LevelDB has no code for it. */
export function explainStartError(folder: string, error: unknown): unknown {
  if (!isError(error, 'StorageFailed') || !/\b(EACCES|permission denied)\b/i.test(error.message)) return error
  const sentence = `This user may not read and write all files in ${folder}. Another user ran a peer there, perhaps with sudo. Run the peer as that user, or change the owner of the directory (chown -R).`
  return new GrapevineError('FolderInvalid', sentence, { folder }, error)
}
