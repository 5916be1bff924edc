/** Loads or creates the private key that identifies a peer. */
import { createHmac } from 'node:crypto'
import { GrapevineError } from '../../base/errors.ts'
import type { Ports, StateDb } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import { sameBytes } from '../../base/wire/bytes.ts'

export const keyCheckKey = 'key-check'

/** Whether the key differs from that of the last start. Any 32 bytes are a key, so its file cannot show damage. */
export async function hasKeyChanged(state: StateDb, seed: Uint8Array): Promise<boolean> {
  const check = createHmac('sha256', seed).update('grapevine key check 1').digest().subarray(0, 8)
  const before = await state.get(keyCheckKey)
  if (before !== undefined && sameBytes(before, check)) return false
  await state.put(keyCheckKey, check).catch(expecting(...diskErrors))
  return before !== undefined
}

/** Returns the Ed25519 seed stored in the data directory. Creates the seed on the first start. */
export async function identityOf(
  { disk, random }: Ports,
  data: string | null,
): Promise<{ seed: Uint8Array; isNew: boolean }> {
  const file = await disk.open('key').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EACCES') throw error
    const folder = data ?? 'memory'
    const sentence = `This user may not read and write the key in ${folder}. Start the peer as the owner of the key file, with read and write permission (chmod 600), or choose another directory.`
    throw new GrapevineError('FolderInvalid', sentence, { folder }, error)
  })
  try {
    const seed = new Uint8Array(32)
    // After a power cut, the file may have its full length but contain only zeros. Such a key would not be secret.
    const isWhole = (await file.read(seed, 0)) === seed.length && seed.some((byte) => byte !== 0)
    if (isWhole) return { seed, isNew: false }
    const fresh = random.bytes(32)
    await file.write([fresh], 0)
    return { seed: fresh, isNew: true }
  } finally {
    await file.close()
  }
}
