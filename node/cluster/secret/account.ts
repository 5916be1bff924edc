/**
 * The secret of an account, which its peers use if they are given no cluster secret. It is in a private file, so peers
 * of one account find each other, and other accounts of the machine stay out.
 */
import { link, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { GrapevineError } from '../../base/errors.ts'
import type { Random } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import { keyShape } from './keyring.ts'

/** Returns `$XDG_DATA_HOME/grapevine`, or undefined if the variable is unset and the user has no home directory. */
export function accountFolder(): string | undefined {
  if (process.env.XDG_DATA_HOME) return join(process.env.XDG_DATA_HOME, 'grapevine')
  const home = homeFolder()
  return home && join(home, '.local', 'share', 'grapevine')
}

export function homeFolder(): string | undefined {
  try {
    return isAbsolute(homedir()) ? homedir() : undefined
  } catch {
    // In a container, the user may be a numeric id without an account.
    return undefined
  }
}

export function newSecret(random: Random): string {
  return Buffer.from(random.bytes(32)).toString('base64url')
}

/**
 * Resolves with the account's secret. If the account has none yet, `first` becomes its secret. Resolves with undefined
 * if the account cannot keep a private file. Rejects with `FolderInvalid` if the file is damaged.
 */
export async function accountSecret(random: Random, first?: string): Promise<string | undefined> {
  const folder = accountFolder()
  if (folder === undefined) return undefined
  // With its dot, the file does not stop this directory from being a data directory.
  const path = join(folder, '.account-secret')
  let secret = await readPrivate(path)
  if (secret === undefined && first !== undefined) {
    await create(path, `${path}.${newSecret(random)}`, first).catch(expecting(isSystemError))
    secret = await readPrivate(path)
  }
  if (secret === undefined || keyShape.safeParse(secret).success) return secret
  const sentence = `${path}, the cluster secret of this account, is damaged. Delete the file, and start your peers with data directories first, because they restore it.`
  throw new GrapevineError('FolderInvalid', sentence, { folder })
}

async function readPrivate(path: string): Promise<string | undefined> {
  const found = await stat(path).catch(expecting(isSystemError))
  if (found === undefined) return undefined
  const { uid, mode } = found
  // Windows has no user ids, but keeps a user's profile private.
  const isPrivate = process.getuid === undefined || (uid === process.getuid() && (mode & 0o077) === 0)
  return isPrivate ? (await readFile(path, 'utf8')).trim() : undefined
}

/** A link never replaces a file, so peers that start together agree on one secret, and never read half of it. */
async function create(path: string, draft: string, secret: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  try {
    await writeFile(draft, `${secret}\n`, { flag: 'wx', mode: 0o600, flush: true })
    await link(draft, path)
  } finally {
    await rm(draft, { force: true })
  }
}
