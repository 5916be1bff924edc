/** Chooses the partition for a key. */
import { crc32 } from 'node:zlib'
import type { LogSettings } from '../types.ts'

export function partitionOfKey(
  key: string | Uint8Array,
  { partitions, keyHash }: Pick<LogSettings, 'partitions' | 'keyHash'>,
): number {
  return (keyHash === 'murmur2' ? murmur2(Buffer.from(key)) & 0x7fffffff : crc32(key)) % partitions
}

const [seed, multiplier] = [0x9747b28c, 0x5bd1e995]

/** Austin Appleby's MurmurHash2, with the seed that Kafka's Java client uses. */
function murmur2(bytes: Buffer): number {
  const whole = bytes.length & ~3
  let hash = seed ^ bytes.length
  for (let at = 0; at < whole; at += 4) {
    const word = Math.imul(bytes.readInt32LE(at), multiplier)
    hash = Math.imul(hash, multiplier) ^ Math.imul(word ^ (word >>> 24), multiplier)
  }
  if (whole < bytes.length) hash = Math.imul(hash ^ bytes.readUIntLE(whole, bytes.length - whole), multiplier)
  hash = Math.imul(hash ^ (hash >>> 13), multiplier)
  return hash ^ (hash >>> 15)
}
