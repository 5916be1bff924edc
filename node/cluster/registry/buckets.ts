/**
 * Peers compare their registries in buckets. The hash of an entry's name selects its bucket. The fingerprint ("print")
 * of a bucket is the XOR of the fingerprints of its entries.
 */
import { sha256 } from '../../base/wire/bytes.ts'

export const bucketCount = 256
export const printBytes = 8

export function bucketOf(name: string): number {
  return sha256(Buffer.from(name))[0] as number
}

export function mixInto(prints: Uint8Array, bucket: number, print: Uint8Array): void {
  const at = bucket * printBytes
  for (let i = 0; i < printBytes; i++) prints[at + i] = (prints[at + i] as number) ^ (print[i] as number)
}

/** Combines the fingerprints of all buckets into one fingerprint. */
export function totalOf(prints: Uint8Array): Uint8Array {
  return sha256(prints).slice(0, printBytes)
}

export function differingBuckets(mine: Uint8Array, theirs: Uint8Array): Set<number> {
  const differing = new Set<number>()
  for (let bucket = 0; bucket < bucketCount; bucket++) {
    const [from, to] = [bucket * printBytes, (bucket + 1) * printBytes]
    if (Buffer.compare(mine.subarray(from, to), theirs.subarray(from, to)) !== 0) differing.add(bucket)
  }
  return differing
}
