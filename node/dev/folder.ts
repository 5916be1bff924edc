/** The directory of a development cluster. It has the cluster's secret, and one data directory for each peer. */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expecting } from '../base/tasks.ts'
import { invalidOption } from '../base/validate.ts'
import { closeFolder } from '../storage/store/folder-access.ts'

/** Returns the stored secret, or stores `fresh`. Rejects with `InvalidOption`. */
export async function secretIn(data: string, peers: number, fresh: string): Promise<string> {
  await mkdir(data, { recursive: true, mode: 0o700 })
  const names = (await readdir(data)).filter((name) => !name.startsWith('.') && name !== 'lost+found')
  if (names.length > 0 && !names.includes('secret'))
    throw invalidOption('data', `is ${data}, which has other files: give an empty directory`)
  const before = names.filter((name) => /^peer-\d+$/.test(name)).length
  if (before > peers) throw invalidOption('peers', `must be at least ${before}, because ${data} has as many peers`)
  await closeFolder(data)
  const file = join(data, 'secret')
  await writeFile(file, fresh, { flag: 'wx', mode: 0o600, flush: true }).catch(expecting('EEXIST'))
  const secret = await readFile(file, 'utf8')
  if (secret.length >= fresh.length && /^[\w-]+\n?$/.test(secret)) return secret
  throw invalidOption('data', `is ${data}, whose file \`secret\` is damaged: give an empty directory`)
}
