/** Collects frames, and prefixes each with its length. Each layer below handles one buffer much faster than many. */
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import { pooled } from '../../base/wire/bytes.ts'
import { varintSize, writeVarint } from '../../base/wire/varint.ts'
import type { FrameBytes } from './frame-splitting.ts'

export class FrameQueue {
  /** The size of the frames with their prefixes. */
  length = 0
  #frames: FrameBytes[] = []

  add(frame: FrameBytes): void {
    this.#frames.push(frame)
    this.length += varintSize(frame.length) + frame.length
  }

  /** Empties the queue. Only the last frame can be large, and it is then not copied. */
  take(): FrameBytes {
    const frames = this.#frames
    const last = frames.at(-1) as FrameBytes
    const large = last.length >= limits.joinedBytesMax ? last : undefined
    const joined = pooled(this.length - (large?.length ?? 0))
    let at = 0
    for (const frame of frames) {
      at = writeVarint(joined, at, frame.length)
      if (frame === large) break
      joined.set(frame instanceof Uint8Array ? frame : frame.subarray(), at)
      at += frame.length
    }
    this.#frames = []
    this.length = 0
    return large === undefined ? joined : new Uint8ArrayList(joined, large)
  }
}
