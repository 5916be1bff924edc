/** Compresses the records of a block as Kafka's brokers do. Snappy and LZ4 are loaded on first use. */
import { createRequire } from 'node:module'
import { constants, gzipSync, zstdCompressSync } from 'node:zlib'
import type { BlockCompression } from './block-compression.ts'

const require = createRequire(import.meta.url)
/** The prefix of Java's Snappy library, and its two version numbers. */
const javaSnappyHeader = Buffer.from('\x82SNAPPY\0\0\0\0\x01\0\0\0\x01', 'latin1')

/** Only gzip and zstd have levels. */
export const blockCompressors: Record<BlockCompression, (raw: Buffer, level?: number) => Buffer> = {
  none: (raw) => raw,
  gzip: (raw, level = constants.Z_DEFAULT_COMPRESSION) => gzipSync(raw, { level }),
  snappy(raw) {
    const chunk = (require('snappy') as typeof import('snappy')).compressSync(raw)
    const length = Buffer.alloc(4)
    length.writeUInt32BE(chunk.length)
    return Buffer.concat([javaSnappyHeader, length, chunk])
  },
  lz4: (raw) => (require('lz4-napi') as typeof import('lz4-napi')).compressFrameSync(raw),
  zstd: (raw, level = constants.ZSTD_CLEVEL_DEFAULT) =>
    zstdCompressSync(raw, { params: { [constants.ZSTD_c_compressionLevel]: level } }),
}
