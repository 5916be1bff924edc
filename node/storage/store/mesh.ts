/**
 * Refuses to start a data directory with a changed or missing cluster secret, because the peer would then share all its
 * records with a different cluster.
 *
 * The directory stores only a salted hash of a secret that the user gave. It stores a secret that it adopted from the
 * account, so that it opens after a move. The file is in `state/`, where LevelDB ignores it. Its name has no leading
 * dot, because `mv old/* new` would leave such a file behind.
 */
import { type ScryptOptions, scrypt } from 'node:crypto'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { GrapevineError } from '../../base/errors.ts'
import type { Disk, Random } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import { syncFolder } from './disk.ts'
import { hasRecords } from './folder.ts'
import { isDiskFull, storageError } from './log-tail.ts'

const markPath = 'state/mesh-hash'
const markPattern = /^(?:open|scrypt ([\w-]+) [\w-]{43}|adopted ([\w-]{43}))\n$/
/**
 * These parameters cost 4 MiB and about 10 ms at each start. A higher cost would add no protection, because peers
 * discover each other by a plain hash of the secret.
 */
const cost: ScryptOptions = { N: 4_096, r: 8, p: 1 }
const hashOf = promisify<string, string, number, ScryptOptions, Buffer>(scrypt)

export interface Claim {
  folder: string
  disk: Disk
  random: Random
  mesh: string
  /** Whether `mesh` is the secret that the peer uses if it is given none. */
  isDefault: boolean
  mayChange: boolean
}

/** Resolves with the secret that the directory has adopted, if any. */
export async function adoptedSecretIn(folder: string): Promise<string | undefined> {
  const text = await readFile(join(folder, markPath), 'utf8').catch(expecting(isSystemError))
  return adoptedIn(intactMarkIn(text ?? ''))
}

/**
 * Records the cluster secret's hash in the data directory. Rejects with `MeshChanged` if the directory holds records
 * from a cluster with another secret, unless `mayChange` is set.
 */
export async function claimFolder({ folder, disk, random, mesh, isDefault, mayChange }: Claim): Promise<void> {
  const salt = Buffer.from(random.bytes(16)).toString('base64url')
  try {
    const kept = await read(join(folder, markPath))
    const mark = intactMarkIn(kept) ?? (await markFromSecretFile(folder, salt))
    const hadSecret = saltOf(mark) !== ''
    const hashed = await markOf(mesh, saltOf(mark) || salt)
    // A directory that was never given a secret may change between the default secret and `open`.
    const isSame = hadSecret ? mark === hashed : isDefault || mesh === ''
    if (mark !== undefined && !isSame && !mayChange && (await hasRecords(disk)))
      throw new GrapevineError('MeshChanged', refusalOf(folder, hadSecret, !isDefault && mesh !== ''), { folder })
    const asked = isDefault ? `adopted ${mesh}\n` : hashed
    if (withSum(asked) !== kept) await write(folder, withSum(asked))
  } catch (error) {
    throw storageError(error, folder)
  }
}

/** Without the checksum in the second line, damage would look like another secret. A stored mark can lack it. */
function withSum(mark: string): string {
  return `${mark}${crc32(mark)}\n`
}

function intactMarkIn(text: string): string | undefined {
  const mark = text.slice(0, text.indexOf('\n') + 1)
  return markPattern.test(mark) && (text === mark || text === withSum(mark)) ? mark : undefined
}

/** Derives the hash from the `mesh` file, in which a killed peer leaves its secret. */
async function markFromSecretFile(folder: string, salt: string): Promise<string | undefined> {
  const secret = await read(join(folder, 'mesh'))
  return secret === '' ? undefined : markOf(secret, salt)
}

async function markOf(mesh: string, salt: string): Promise<string> {
  if (mesh === '') return 'open\n'
  return `scrypt ${salt} ${(await hashOf(mesh, salt, 32, cost)).toString('base64url')}\n`
}

function adoptedIn(mark = ''): string | undefined {
  return markPattern.exec(mark)?.[2]
}

function saltOf(mark = ''): string {
  return markPattern.exec(mark)?.[1] ?? ''
}

/** Writes a temporary file and renames it, so that a crash leaves either the old hash or the new hash. */
async function write(folder: string, mark: string): Promise<void> {
  const path = join(folder, markPath)
  try {
    await writeFile(`${path}.new`, mark, { mode: 0o600, flush: true })
    await rename(`${path}.new`, path)
    await syncFolder(dirname(path))
  } catch (error) {
    // A full disk must not prevent the start. The next start writes the hash.
    if (!isDiskFull(error)) throw error
  }
}

function refusalOf(folder: string, hadSecret: boolean, hasSecret: boolean): string {
  const was = hadSecret ? (hasSecret ? 'another cluster secret' : 'a cluster secret') : 'no cluster secret'
  const is = hadSecret && hasSecret ? 'this one' : hasSecret ? 'one' : 'none'
  const remedy = hadSecret
    ? 'Give the previous secret (GRAPEVINE_MESH, `mesh`)'
    : 'Leave out the secret, or the invite that brings it'
  return `${folder} was used with ${was}, and now with ${is}: its records would be shared with a different cluster. ${remedy}, or choose another directory. If the change is intended, start the peer once with \`grapevine up --change-mesh\`, or \`changeMesh: true\`.`
}

async function read(path: string): Promise<string> {
  return (await readFile(path, 'utf8').catch(expecting('ENOENT'))) ?? ''
}
