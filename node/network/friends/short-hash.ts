/** Hashes peer ids and topic names to 32 bits. All peers must compute the same values. */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'

const hashes = new Map<string, number>()

export function shortHash(name: string): number {
  const known = hashes.get(name)
  if (known !== undefined) return known
  const value = hash('sha256', name, 'buffer').readUInt32BE(0)
  if (hashes.size >= limits.ringHashesMax) hashes.clear()
  hashes.set(name, value)
  return value
}
