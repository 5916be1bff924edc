/**
 * Splits a stream into length-prefixed frames. The decoder of it-length-prefixed needs several promises and a list of
 * buffers for each frame, and a peer under everyday load reads thousands of small frames in a second.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'

export type FrameBytes = Uint8Array | Uint8ArrayList

export class OversizeFrame extends Error {}

const prefixBytesMax = 4

/** Yields the frames that each chunk completes. The caller must read them all before it asks for more. */
export async function* splitFrames(chunks: AsyncIterable<FrameBytes>): AsyncGenerator<Iterable<FrameBytes>> {
  const unread = new Uint8ArrayList()
  let neededBytes = 0

  function* complete(): Generator<FrameBytes> {
    const flat = unread.length <= limits.joinedBytesMax ? unread.subarray() : undefined
    let at = 0
    for (;;) {
      let [from, length, byte] = [at, 0, 128]
      while (byte >= 128 && from < unread.length) {
        byte = flat?.[from] ?? unread.get(from)
        length += (byte & 127) * 128 ** (from++ - at)
        if (length > limits.frameBytesMax || (byte >= 128 && from - at === prefixBytesMax))
          throw new OversizeFrame('a frame is too large')
      }
      neededBytes = byte >= 128 ? from - at + 1 : from - at + length
      if (at + neededBytes > unread.length) break
      at += neededBytes
      yield flat?.subarray(from, at) ?? unread.sublist(from, at)
    }
    unread.consume(at)
  }

  for await (const chunk of chunks) {
    unread.append(chunk)
    if (unread.length >= neededBytes) yield complete()
  }
  if (unread.length > 0) throw new Error('the stream ends inside a frame')
}
