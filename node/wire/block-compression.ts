/**
 * Decompresses the records of a block. Every method stops at `limits.blockRawBytesMax`, so that a small block cannot
 * make a peer allocate more. The libraries for Snappy and LZ4 are loaded on first use.
 */
import { createRequire } from 'node:module'
import { gunzipSync, zstdDecompressSync } from 'node:zlib'
import { limits } from '../limits.ts'
import { WireError } from './error.ts'

/** The methods, in the order of their numbers in a block's attributes. */
export const blockCompressions = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
export type BlockCompression = (typeof blockCompressions)[number]

export class BlockTooLarge extends WireError {
  constructor() {
    super(`the records of a batch may have ${limits.blockRawBytesMax} bytes when they are decompressed`)
  }
}

const require = createRequire(import.meta.url)
const maxOutputLength = limits.blockRawBytesMax

/** Throws `BlockTooLarge`, or `WireError` if the data is malformed. */
export function decompressBlock(compression: BlockCompression, data: Buffer): Buffer {
  try {
    return methods[compression](data)
  } catch (cause) {
    if (cause instanceof BlockTooLarge || Object(cause).code === 'ERR_BUFFER_TOO_LARGE') throw new BlockTooLarge()
    if (Object(cause).code === 'MODULE_NOT_FOUND') throw cause
    throw new WireError(`the records of a batch are not valid ${compression} data`, { cause })
  }
}

const methods: Record<BlockCompression, (data: Buffer) => Buffer> = {
  none: (data) => data,
  gzip: (data) => gunzipSync(data, { maxOutputLength }),
  snappy: fromSnappy,
  lz4: fromLz4,
  zstd: (data) => zstdDecompressSync(data, { maxOutputLength }),
}

/** Java's Snappy library writes this prefix and two version numbers, and then chunks that each have a length. */
const javaSnappyMark = Buffer.from('\x82SNAPPY\0', 'latin1')
const javaSnappyHeaderBytes = 16

function fromSnappy(data: Buffer): Buffer {
  const { uncompressSync } = require('snappy') as typeof import('snappy')
  const chunks: Buffer[] = []
  let total = 0
  const add = (chunk: Buffer) => {
    total += snappyLengthOf(chunk)
    if (total > maxOutputLength) throw new BlockTooLarge()
    chunks.push(uncompressSync(chunk, { asBuffer: true }) as Buffer)
  }
  if (!data.subarray(0, javaSnappyMark.length).equals(javaSnappyMark)) add(data)
  else
    for (let at = javaSnappyHeaderBytes; at < data.length; ) {
      const end = at + 4 + data.readUInt32BE(at)
      add(data.subarray(at + 4, end))
      at = end
    }
  return joined(chunks)
}

/** A Snappy chunk begins with its decompressed length, as a varint. */
function snappyLengthOf(chunk: Buffer): number {
  let length = 0
  for (let at = 0; at < 5; at++) {
    const byte = chunk.readUInt8(at)
    length += (byte & 127) * 128 ** at
    if (byte < 128) break
  }
  return length
}

const lz4Magic = 0x184d2204
const lz4Flags = { isIndependent: 0x20, hasBlockSums: 0x10, hasSize: 0x08 } as const
const lz4WindowBytes = 64 * 1024

/** Decompresses an LZ4 frame block by block, because the library's function for whole frames has no size limit. */
function fromLz4(data: Buffer): Buffer {
  const { uncompressSync } = require('lz4-napi') as typeof import('lz4-napi')
  if (data.readUInt32LE(0) !== lz4Magic) throw new Error('not an LZ4 frame')
  const flags = data.readUInt8(4)
  const room = Buffer.alloc(4)
  room.writeUInt32LE(2 ** (8 + 2 * ((data.readUInt8(5) >> 4) & 7)))
  const chunks: Buffer[] = []
  let total = 0
  for (let at = flags & lz4Flags.hasSize ? 15 : 7, size = data.readUInt32LE(at); size !== 0; ) {
    const end = at + 4 + (size & 0x7fffffff)
    const stored = data.subarray(at + 4, end)
    const window = flags & lz4Flags.isIndependent ? undefined : chunks.at(-1)?.subarray(-lz4WindowBytes)
    // Copy the result, which occupies the frame's maximum block size however short it is.
    const chunk = size >>> 31 ? stored : Buffer.from(uncompressSync(Buffer.concat([room, stored]), window))
    total += chunk.length
    if (total > maxOutputLength || chunks.push(chunk) > limits.blockChunksMax) throw new BlockTooLarge()
    at = end + (flags & lz4Flags.hasBlockSums ? 4 : 0)
    size = data.readUInt32LE(at)
  }
  return joined(chunks)
}

function joined(chunks: readonly Buffer[]): Buffer {
  return chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks)
}
