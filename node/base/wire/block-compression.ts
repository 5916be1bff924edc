/**
 * Decompresses the records of a block. Every method stops at `limits.blockRawBytesMax`, so that a small block cannot
 * make a peer allocate more. The libraries for Snappy and LZ4 are loaded on first use.
 */
import { createRequire } from 'node:module'
import { constants, gunzipSync, inflateSync } from 'node:zlib'
import { limits } from '../limits.ts'
import { readLz4Frame } from './block-lz4.ts'
import { decompressZstd } from './block-zstd.ts'
import { WireError } from './error.ts'

/** The methods, in the order of their numbers in a block's attributes. */
export const blockCompressions = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
export type BlockCompression = (typeof blockCompressions)[number]

export class BlockTooLarge extends WireError {
  constructor(what = 'the records of a batch', bytesMax: number = limits.blockRawBytesMax) {
    super(`${what} may have ${bytesMax} bytes after decompression`)
  }
}

const require = createRequire(import.meta.url)
const maxOutputLength = limits.blockRawBytesMax

/** Throws `BlockTooLarge`, or `WireError` if the data is malformed. */
export function decompressBlock(compression: BlockCompression, data: Buffer): Buffer {
  return decompress(compression, () => methods[compression](data))
}

/** Decompresses the payload of a Pulsar entry, which has `bytes` bytes afterwards. Throws as `decompressBlock` does. */
export function decompressEntry(compression: number, data: Buffer, bytes: number): Buffer {
  const method = entryMethods[compression]
  if (method === undefined) throw new WireError(`the compression ${compression} is unknown`)
  if (bytes < 0 || bytes > maxOutputLength) throw new BlockTooLarge()
  const whole = decompress('compressed', () => method(data, bytes))
  if (compression !== 0 && whole.length < bytes) throw new WireError('a compressed entry is incomplete')
  return whole
}

function decompress(compression: string, method: () => Buffer): Buffer {
  try {
    return method()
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
  lz4: (data) => readLz4Frame(data, new Chunks()),
  zstd: (data) => decompressZstd(data, maxOutputLength),
}

/** In the order of their numbers in Pulsar's protocol. */
const entryMethods: readonly ((data: Buffer, bytes: number) => Buffer)[] = [
  methods.none,
  fromLz4Block,
  // Pulsar's Java client ends its stream with a flush, and writes no final block.
  (data) => inflateSync(data, { maxOutputLength, finishFlush: constants.Z_SYNC_FLUSH }),
  methods.zstd,
  fromSnappy,
]

function fromLz4Block(data: Buffer, bytes: number): Buffer {
  const { uncompressSync } = require('lz4-napi') as typeof import('lz4-napi')
  const size = Buffer.alloc(4)
  size.writeUInt32LE(bytes)
  return uncompressSync(Buffer.concat([size, data]))
}

/** Java's Snappy library writes this prefix and two version numbers, and then chunks that each have a length. */
const javaSnappyMark = Buffer.from('\x82SNAPPY\0', 'latin1')
const javaSnappyHeaderBytes = 16

function fromSnappy(data: Buffer): Buffer {
  const { uncompressSync } = require('snappy') as typeof import('snappy')
  const chunks = new Chunks()
  const add = (chunk: Buffer) => {
    chunks.expect(snappyLengthOf(chunk))
    chunks.add(uncompressSync(chunk, { asBuffer: true }) as Buffer)
  }
  if (!data.subarray(0, javaSnappyMark.length).equals(javaSnappyMark)) add(data)
  else
    for (let at = javaSnappyHeaderBytes; at < data.length; ) {
      const end = at + 4 + data.readUInt32BE(at)
      if (end > data.length) throw new Error('a chunk is incomplete')
      add(data.subarray(at + 4, end))
      at = end
    }
  return chunks.whole()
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

/** Collects the decompressed parts of a block, up to the limits. */
class Chunks {
  readonly #all: Buffer[] = []
  #bytes = 0

  /** Throws `BlockTooLarge` unless there is room for one more chunk of this size. */
  expect(bytes: number): void {
    if (this.#bytes + bytes > maxOutputLength || this.#all.length >= limits.blockChunksMax) throw new BlockTooLarge()
  }

  add(chunk: Buffer): void {
    this.expect(chunk.length)
    this.#bytes += chunk.length
    this.#all.push(chunk)
  }

  whole(): Buffer {
    return this.#all.length === 1 ? (this.#all[0] as Buffer) : Buffer.concat(this.#all)
  }
}
