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

/** The last step of MurmurHash3, in which each bit of the input affects each bit of the result. */
export function mixed(word: number): number {
  const first = Math.imul(word ^ (word >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return second ^ (second >>> 16)
}
