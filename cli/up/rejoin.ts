import { mkdtemp, readdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { tell } from '../output.ts'

/**
 * Makes the data directory of a removed peer count as new, which it does if all names begin with a dot. Nothing is
 * deleted, because the peer may have records that never reached the cluster.
 */
export async function setAside(folder: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => !name.startsWith('.') && name !== 'lost+found')
  const aside = await mkdtemp(join(folder, '.removed-'))
  // After a crash in between, the directory must still say that its peer was removed.
  const last = ['state', 'state-mark', 'key', 'format']
  for (const name of names.toSorted((a, b) => last.indexOf(a) - last.indexOf(b)))
    await rename(join(folder, name), join(aside, name))
  tell(`This peer was removed from its cluster, and joins as a new peer. Its old files are in ${aside}.`)
}
