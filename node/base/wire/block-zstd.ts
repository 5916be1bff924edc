/** Decompresses one zstd frame. node:zlib sets up a context for each call, which doubles the time of a small block. */
import { createRequire } from 'node:module'
import { zstdDecompressSync } from 'node:zlib'

type Decompress = (data: Buffer) => Buffer | undefined

const scratchBytes = 256 * 1024
const magic = 0xfd2fb528
/** Consumers refuse a window above 128 MiB, but a one-shot decoder ignores it. See RFC 8878, 3.1.1.1. */
const [singleSegment, windowDescriptorMax] = [0x20, 17 << 3]

let withKeptContext: Decompress | undefined

export function decompressZstd(data: Buffer, maxOutputLength: number): Buffer {
  withKeptContext ??= bindLibrary()
  const quick = isSmallAndUsual(data) ? withKeptContext(data) : undefined
  if (quick !== undefined) return quick
  const result: unknown = zstdDecompressSync(data, { maxOutputLength, info: true })
  const { buffer, engine } = result as { buffer: Buffer; engine: { bytesWritten: number } }
  // Node.js stops after the first frame, but consumers would also read the bytes that follow it.
  if (engine.bytesWritten !== data.length) throw new Error('there are bytes after the frame')
  return buffer
}

function isSmallAndUsual(data: Buffer): boolean {
  if (data.length < 6 || data.length > scratchBytes / 4 || data.readUInt32LE() !== magic) return false
  return (data.readUInt8(4) & singleSegment) !== 0 || data.readUInt8(5) <= windowDescriptorMax
}

/** Calls the zstd inside Node. The function leaves every error and every large result to node:zlib. */
function bindLibrary(): Decompress {
  try {
    const library = (createRequire(import.meta.url)('koffi') as typeof import('koffi').default).load(null)
    const frameBytesOf = library.func('intptr_t ZSTD_findFrameCompressedSize(void *from, size_t bytes)')
    const decompress = library.func('intptr_t ZSTD_decompressDCtx(void *, void *to, size_t, void *from, size_t)')
    const [context, scratch] = [library.func('void *ZSTD_createDCtx()')(), Buffer.alloc(scratchBytes)]
    return (data) => {
      if (frameBytesOf(data, data.length) !== data.length) return undefined
      const bytes = decompress(context, scratch, scratchBytes, data, data.length)
      return bytes < 0 ? undefined : Buffer.from(scratch.subarray(0, bytes))
    }
  } catch {
    // koffi has no build for this platform, or the runtime does not export these functions.
    return () => undefined
  }
}
