/**
 * Joins the frames that a connection sends in one turn of the event loop. Every write to a connection costs an
 * encryption and a system call on both sides, however small the frame is. The first frames of a turn are sent
 * immediately, so a quiet connection has no extra latency.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'

export interface FrameSender {
  status: string
  /** Returns false if the connection's buffer is full. */
  send(frames: Uint8Array | Uint8ArrayList): boolean
}

const immediateFrames = 3

export function joinFrames(muxer: FrameSender, clock: Pick<Clock, 'after'>): void {
  const send = muxer.send.bind(muxer)
  let waiting = new Uint8ArrayList()
  let framesInTurn = 0
  const flush = () => {
    const frames = waiting
    waiting = new Uint8ArrayList()
    return send(frames)
  }
  const endTurn = () => {
    framesInTurn = 0
    try {
      if (waiting.length > 0) flush()
    } catch {
      // The connection has closed in the meantime, and has reported that to its streams.
    }
  }
  muxer.send = (frames) => {
    const isClosing = muxer.status !== 'open'
    if (framesInTurn++ === 0) clock.after(0, endTurn)
    if (waiting.length === 0 && (framesInTurn <= immediateFrames || isClosing)) return send(frames)
    waiting.append(frames)
    return isClosing || waiting.length >= limits.joinedBytesMax ? flush() : true
  }
}
