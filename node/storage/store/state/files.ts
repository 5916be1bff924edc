/**
 * Keeps and replaces LevelDB's files in `state/`. A replacement passes through subdirectories whose names say how far
 * it has come, so that the next start can finish it:
 *
 *     draft      the new database is being written
 *     rebuilt    it is complete, and the old files move to the directory that its file `kept-in` names
 *     arriving   its files move to `state/`
 */
import { cp, link, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expecting, isSystemError } from '../../../base/tasks.ts'
import { makeFolder, syncFolder } from '../disk.ts'
import { isTableIntact } from './table.ts'

const levelFile = /^(\d+\.(log|ldb|sst)|MANIFEST-\d+|CURRENT)$/
/** `lost` has the files that LevelDB's repair has given up. */
const byProduct = /^(LOG|LOG\.old|lost)$/
/** Has links to the files as a start found them, because LevelDB deletes a damaged log as soon as it has read it. */
const found = 'found'

/** Call this before LevelDB opens. Without links, which some file systems lack, only the report is less complete. */
export async function linkFiles(path: string): Promise<void> {
  const names = await levelFilesIn(path)
  if (names.length > 0) await mkdir(join(path, found)).catch(expecting(isSystemError))
  for (const name of names) await link(join(path, name), join(path, found, name)).catch(expecting(isSystemError))
}

/**
 * Some damage in a table makes LevelDB abort the process. If an earlier start has ended before its check did, the
 * damaged tables are therefore removed. Their links remain, and the check then finds the missing rows.
 */
export async function removeFatalTables(path: string): Promise<void> {
  const linked = (await readdir(join(path, found)).catch(expecting('ENOENT'))) ?? []
  for (const name of linked.filter((each) => /\.(ldb|sst)$/.test(each))) {
    const table = await readFile(join(path, name)).catch(expecting(isSystemError))
    if (table !== undefined && !isTableIntact(table)) await rm(join(path, name))
  }
}

export async function unlinkFiles(path: string): Promise<void> {
  await rm(join(path, found), { recursive: true, force: true })
}

/** Without `CURRENT`, LevelDB would begin a new database, and delete the tables. */
export async function lacksCurrent(path: string): Promise<boolean> {
  const names = await levelFilesIn(path)
  return !names.includes('CURRENT') && names.some((name) => /^\d/.test(name))
}

/** Returns the path of an empty directory for the new database. */
export async function newDraft(path: string): Promise<string> {
  const draft = join(path, 'draft')
  await rm(draft, { recursive: true, force: true })
  return draft
}

/** Both databases must be closed. `keptIn` is relative to the data directory. */
export async function replaceWithDraft(path: string, keptIn: string): Promise<void> {
  const draft = join(path, 'draft')
  await writeFile(join(draft, 'kept-in'), keptIn, { flush: true })
  await syncFolder(draft)
  await move(draft, join(path, 'rebuilt'), path)
  await finishReplacing(path)
}

export async function finishReplacing(path: string): Promise<void> {
  const [rebuilt, arriving] = [join(path, 'rebuilt'), join(path, 'arriving')]
  const names = await readdir(path)
  if (names.includes('rebuilt')) {
    const kept = join(path, '..', await readFile(join(rebuilt, 'kept-in'), 'utf8'))
    await makeFolder(kept)
    for (const name of names.filter((each) => levelFile.test(each) || byProduct.test(each) || each === found))
      await keep(join(path, name), join(kept, name))
    await syncFolder(path)
    await move(rebuilt, arriving, path)
  } else if (!names.includes('arriving')) return
  for (const name of await levelFilesIn(arriving)) await rename(join(arriving, name), join(path, name))
  await syncFolder(path)
  await rm(arriving, { recursive: true })
}

/** `state/` may be a mount of its own, from which no file can be moved. */
async function keep(from: string, to: string): Promise<void> {
  await rename(from, to).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EXDEV') throw error
    await cp(from, to, { recursive: true })
    await rm(from, { recursive: true })
  })
}

async function move(from: string, to: string, parent: string): Promise<void> {
  await rename(from, to)
  await syncFolder(parent)
}

async function levelFilesIn(path: string): Promise<string[]> {
  return (await readdir(path)).filter((name) => levelFile.test(name))
}
