/**
 * Decompresses an LZ4 frame block by block, because the library's function for whole frames has no size limit. Refuses
 * every frame that Kafka's consumers would refuse, because a stored frame that they cannot read would stop them.
 */
import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)
const magic = 0x184d2204
const flags = { hasBlockSums: 0x10, hasSize: 0x08, hasContentSum: 0x04 } as const
/** The other flags must say: version 1, independent blocks, no dictionary. */
const fixedFlags = 0x60
const [flagsAt, blockSizeAt] = [4, 5]

/** Passes each decompressed block to `add`, and calls `whole` to get all of them. Throws if the frame is malformed. */
export function readLz4Frame(data: Buffer, chunks: { add(chunk: Buffer): void; whole(): Buffer }): Buffer {
  const { uncompressSync } = require('lz4-napi') as typeof import('lz4-napi')
  const { given, blockBytesMax, headerBytes } = headerOf(data)
  const room = Buffer.alloc(4)
  room.writeUInt32LE(blockBytesMax)
  let at = headerBytes
  const next = () => {
    at += 4
    return data.readUInt32LE(at - 4)
  }
  for (let size = next(); size !== 0; size = next()) {
    const stored = data.subarray(at, at + (size & 0x7fffffff))
    at += size & 0x7fffffff
    expect(stored.length <= blockBytesMax && (!(given & flags.hasBlockSums) || next() === xxHash32(stored)))
    // Copy the result, which occupies the frame's maximum block size however short it is.
    chunks.add(size >>> 31 ? stored : Buffer.from(uncompressSync(Buffer.concat([room, stored]))))
  }
  const whole = chunks.whole()
  expect(!(given & flags.hasSize) || data.readBigUInt64LE(blockSizeAt + 1) === BigInt(whole.length))
  expect((!(given & flags.hasContentSum) || next() === xxHash32(whole)) && at === data.length)
  return whole
}

function headerOf(data: Buffer): { given: number; blockBytesMax: number; headerBytes: number } {
  const [given, blockSize] = [data.readUInt8(flagsAt), data.readUInt8(blockSizeAt)]
  const sumAt = blockSizeAt + (given & flags.hasSize ? 9 : 1)
  const optional = flags.hasBlockSums | flags.hasSize | flags.hasContentSum
  expect(data.readUInt32LE(0) === magic && (given & ~optional) === fixedFlags && (blockSize & ~0x30) === 0x40)
  expect(data.readUInt8(sumAt) === ((xxHash32(data.subarray(flagsAt, sumAt)) >>> 8) & 255))
  return { given, blockBytesMax: 2 ** (8 + 2 * (blockSize >> 4)), headerBytes: sumAt + 1 }
}

function expect(isValid: boolean): void {
  if (!isValid) throw new Error('the LZ4 frame has an invalid field or checksum')
}

const [prime1, prime2, prime3, prime4, prime5] = [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1]
const rotated = (word: number, bits: number) => (word << bits) | (word >>> (32 - bits))
const mixed = (lane: number, word: number) => Math.imul(rotated((lane + Math.imul(word, prime2)) | 0, 13), prime1)

/** The checksum of LZ4 frames: xxHash with 32 bits and the seed 0. */
function xxHash32(bytes: Buffer): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let [a, b, c, d, at] = [(prime1 + prime2) | 0, prime2 | 0, 0, -prime1 | 0, 0]
  for (; at + 16 <= bytes.length; at += 16) {
    a = mixed(a, view.getInt32(at, true))
    b = mixed(b, view.getInt32(at + 4, true))
    c = mixed(c, view.getInt32(at + 8, true))
    d = mixed(d, view.getInt32(at + 12, true))
  }
  let hash = (at === 0 ? prime5 : rotated(a, 1) + rotated(b, 7) + rotated(c, 12) + rotated(d, 18)) + bytes.length
  for (; at + 4 <= bytes.length; at += 4)
    hash = Math.imul(rotated(hash + Math.imul(view.getInt32(at, true), prime3), 17), prime4)
  for (; at < bytes.length; at++) hash = Math.imul(rotated(hash + Math.imul(view.getUint8(at), prime5), 11), prime1)
  hash = Math.imul(hash ^ (hash >>> 15), prime2)
  hash = Math.imul(hash ^ (hash >>> 13), prime3)
  return (hash ^ (hash >>> 16)) >>> 0
}
