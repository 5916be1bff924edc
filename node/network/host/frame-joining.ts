/**
 * Joins the frames that a connection sends in one turn of the event loop. Every write to a connection costs an
 * encryption and a system call on both sides, however small the frame is. Links join their own frames first.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import { atEndOfTurn, stages, type TurnClock } from '../../base/turn.ts'

export interface FrameSender {
  status: string
  /** Returns false if the connection's buffer is full. */
  send(frames: Uint8Array | Uint8ArrayList): boolean
}

export function joinFrames(muxer: FrameSender, clock: TurnClock): void {
  const send = muxer.send.bind(muxer)
  let waiting = new Uint8ArrayList()
  const flush = () => {
    const frames = waiting
    waiting = new Uint8ArrayList()
    return send(frames)
  }
  const endTurn = () => {
    try {
      if (waiting.length > 0) flush()
    } catch {
      // The connection has closed in the meantime, and has reported that to its streams.
    }
  }
  muxer.send = (frames) => {
    const isFirst = waiting.length === 0
    waiting.append(frames)
    if (muxer.status !== 'open' || waiting.length >= limits.joinedBytesMax) return flush()
    if (isFirst) atEndOfTurn(clock, stages.connection, endTurn)
    return true
  }
}
