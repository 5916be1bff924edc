/**
 * Compresses bodies with deflate-raw at level 1, at 290 MB/s. The one-shot zstd of node:zlib sets up a context for each
 * call, and reaches 17 MB/s.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { limits } from '../limits.ts'
import { plain } from './bytes.ts'
import { WireError } from './error.ts'
import type { Compression, Head } from './head.ts'

export interface PackedBody {
  readonly body: Uint8Array
  readonly compression: Compression
}

/** Deflate's maximum compression ratio, from zlib's technical notes. A head that claims a higher ratio is invalid. */
const deflateRatioMax = 1032
const tryEvery = 64
/** If the previous body did not compress, a sample of this size from the middle of a large body is tried first. */
const sampleBytes = 32 * 1024

/** Returns `raw` itself if compression would save less than an eighth. */
export function compressBody(raw: Uint8Array): PackedBody {
  if (raw.length >= limits.compressBytesMin) {
    const body = plain(deflateRawSync(raw, { level: 1 }))
    // Copy the result, because node:zlib returns a view of a larger buffer.
    if (body.length <= raw.length - raw.length / 8) return { body: body.slice(), compression: 'deflate-raw' }
  }
  return { body: raw, compression: 'none' }
}

/**
 * Compresses bodies, with exponential back-off for incompressible data such as images or ciphertext: each consecutive
 * failure doubles the number of bodies that are sent without an attempt. Saving less than a third is a failure too,
 * because deflate is at its slowest on such data: base64, or headers between incompressible values.
 */
export class Compressor {
  #failures = 0
  #skip = 0

  compress(raw: Uint8Array): PackedBody {
    if (raw.length < limits.compressBytesMin) return { body: raw, compression: 'none' }
    if (this.#skip > 0) {
      this.#skip--
      return { body: raw, compression: 'none' }
    }
    const packed =
      this.#failures === 0 || mayShrink(raw) ? compressBody(raw) : ({ body: raw, compression: 'none' } as const)
    this.#failures = packed.body.length > raw.length - raw.length / 3 ? this.#failures + 1 : 0
    this.#skip = Math.min(2 ** this.#failures, tryEvery) - 1
    return packed
  }
}

function mayShrink(raw: Uint8Array): boolean {
  if (raw.length <= 2 * sampleBytes) return true
  const from = (raw.length - sampleBytes) >>> 1
  return compressBody(raw.subarray(from, from + sampleBytes)).compression !== 'none'
}

/** Decompresses a body, allocating at most `head.rawBytes`. Throws `WireError` if the result has any other size. */
export function expandBody(head: Head, body: Uint8Array): Uint8Array {
  if (body.length !== head.bodyBytes) throw new WireError('a body has another size than its head says')
  if (head.compression === 'none') return body
  if (head.rawBytes > body.length * deflateRatioMax)
    throw new WireError('a body cannot decompress to what its head says')
  const raw = inflate(body, head.rawBytes)
  if (raw.length !== head.rawBytes) throw new WireError('a body decompresses to another size than its head says')
  return raw
}

function inflate(body: Uint8Array, rawBytes: number): Uint8Array {
  try {
    // The chunk is one byte larger than needed. Otherwise zlib allocates a second chunk only to detect the end.
    return plain(inflateRawSync(body, { maxOutputLength: rawBytes, chunkSize: Math.max(rawBytes + 1, 64) }))
  } catch (cause) {
    throw new WireError('a body does not decompress', { cause })
  }
}
