/**
 * A pool of buffers for large frames, which reduces garbage collection. A buffer returns to the pool when its frame has
 * been written to the socket. Small frames, and buffers that never return, are garbage-collected as usual.
 */
import { plain } from '../../base/wire/bytes.ts'

const frameBytesMax = 2 + 0xffff
const largeMin = 4_096
const spareMax = 64

const spare: ArrayBuffer[] = []
const lent = new WeakMap<ArrayBufferLike, number>()

export function frameMemory(bytes: number): Uint8Array {
  if (bytes < largeMin) return plain(Buffer.allocUnsafe(bytes))
  const memory = spare.pop() ?? new ArrayBuffer(frameBytesMax)
  lent.set(memory, bytes)
  return new Uint8Array(memory, 0, bytes)
}

/** Returns the buffer of a written piece to the pool, but only if the piece is the entire frame in that buffer. */
export function onWritten({ buffer, byteOffset, length }: Uint8Array): void {
  if (!(buffer instanceof ArrayBuffer) || byteOffset !== 0 || lent.get(buffer) !== length) return
  lent.delete(buffer)
  if (spare.length < spareMax) spare.push(buffer)
}
