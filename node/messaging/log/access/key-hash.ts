/** Chooses the partition for a key. */
import { crc32 } from 'node:zlib'
import type { LogSettings } from '../../../base/types.ts'
import { mixed } from '../../../network/friends/short-hash.ts'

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

/** Austin Appleby's MurmurHash3 with 32 bits, the seed 0, and without the sign bit, as Pulsar hashes keys. */
export function murmur3(bytes: Uint8Array): number {
  const scrambled = (word: number) => Math.imul(rotated(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593)
  let [hash, word] = [0, 0]
  for (let at = 0; at < bytes.length; at++) {
    word |= (bytes[at] as number) << (8 * (at % 4))
    if (at % 4 < 3) continue
    hash = (Math.imul(rotated(hash ^ scrambled(word), 13), 5) + 0xe6546b64) | 0
    word = 0
  }
  return mixed(hash ^ scrambled(word) ^ bytes.length) & 0x7fffffff
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}
