/** Byte and hash helpers for all codecs. Results are plain `Uint8Array`s, because `Buffer.slice` does not copy. */
import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import { sodium } from './sodium.ts'

/**
 * Up to this size, libsodium saves 20 µs over node:crypto with cold caches, and costs 1 µs more with warm caches. Above
 * it, the one-shot `hash` takes half the time of `createHash`.
 */
const smallMax = 512

/**
 * Native code writes its results here. V8 keeps a copy of up to 64 bytes on its heap, which is several times cheaper
 * than an array with memory of its own.
 */
const digest = new Uint8Array(new ArrayBuffer(32))
const digestText = buffer(digest)

export function sha256(data: Uint8Array): Uint8Array {
  if (data.length > smallMax) digestText.write(hash('sha256', data, 'binary'), 'binary')
  else sodium().crypto_hash_sha256(digest, data)
  return new Uint8Array(digest)
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0
}

/** `plain` and `buffer` convert between the two array types without copying the memory. */
export function plain(bytes: Uint8Array): Uint8Array {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
}

export function buffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Like `subarray`, but returns a plain array, which is faster to create than a `Buffer`. */
export function viewOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from)
}

export function bytesOf(pieces: readonly Uint8Array[]): number {
  let bytes = 0
  for (const piece of pieces) bytes += piece.length
  return bytes
}

const poolBytes = 16 * 1024
let pool = new ArrayBuffer(0)
let pooledBytes = 0

/** Like `Buffer.allocUnsafe`, but returns a plain array. A short one shares its memory, so copy it to keep it. */
export function pooled(length: number): Uint8Array {
  if (length > poolBytes / 4) return plain(Buffer.allocUnsafe(length))
  if (pooledBytes + length > pool.byteLength) {
    pool = Buffer.allocUnsafeSlow(poolBytes).buffer
    pooledBytes = 0
  }
  pooledBytes += length
  return new Uint8Array(pool, pooledBytes - length, length)
}
