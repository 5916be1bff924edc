/** A fast hash that every peer computes alike. Stored data depends on its results. */
import { mixed } from '../../network/friends/short-hash.ts'

/**
 * Computes the 32-bit FNV-1a hash of the UTF-16 code units. The result is then mixed, so that its low bits are as
 * random as its high bits.
 */
export function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return mix(hash)
}

/** The finalizer of MurmurHash3. */
export function mix(hash: number): number {
  return mixed(hash) >>> 0
}
