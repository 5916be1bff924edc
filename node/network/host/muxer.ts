/**
 * Tunes the yamux stream multiplexer. It adds limits, sends fewer window updates, grows receive windows, splits large
 * frames, and gives every stream a turn to send. See docs/internals/mesh.md, "Connections and encryption".
 */
import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { type EventSource, skipUnheardEvents } from './events.ts'
import { type FrameSender, joinFrames } from './frame-joining.ts'
import { requireParts } from './library.ts'
import { limitNegotiation, type NewStream } from './negotiation-limit.ts'

type Yamux = ReturnType<typeof yamux>

interface WindowedStream extends NewStream, EventSource {
  state: number
  recvWindow: number
  recvWindowCapacity: number
  sendWindowUpdate(): void
  handleWindowUpdate(frame: unknown): void
  /** yamux sets this field to the space that is left in the remote side's receive window. */
  maxMessageSize: number
  sendFrame(header: FrameHeader, body?: Uint8ArrayList): boolean
  onMuxerDrain(): void
  onMuxerNeedsDrain(): void
}

interface FrameHeader {
  type: number
  flag: number
  streamID: number
  length: number
}

const partsOfStream = [
  'state',
  'recvWindow',
  'recvWindowCapacity',
  'sendWindowUpdate',
  'handleWindowUpdate',
  'maxMessageSize',
  'sendFrame',
  'onMuxerDrain',
  'onMuxerNeedsDrain',
]

interface Internals extends FrameSender {
  _newStream: (...args: unknown[]) => WindowedStream
}

/** The value of `state` once both sides have opened the stream. */
const established = 3

/** With a `clock`, the small frames of a busy connection are joined. */
export function tunedYamux(
  clock?: Clock,
  { streamsMax = limits.streamsPerConnectionMax as number, enableKeepAlive = true } = {},
): Yamux {
  const make: (...components: unknown[]) => ReturnType<Yamux> = yamux({
    maxInboundStreams: streamsMax,
    maxOutboundStreams: streamsMax,
    maxEarlyStreams: streamsMax,
    enableKeepAlive,
    streamOptions: {
      maxStreamWindowSize: limits.windowBytesMax,
      // A paused reader buffers at most one window. A peer that sends more is violating flow control.
      maxReadBufferLength: limits.windowBytesMax + limits.frameBytesMax,
    },
  })
  return (...components: unknown[]) => {
    const factory = make(...components)
    const create = factory.createStreamMuxer.bind(factory)
    const tuned: StreamMuxerFactory['createStreamMuxer'] = (...args) => tuneStreams(create(...args), clock)
    return Object.assign(factory, { createStreamMuxer: tuned as typeof factory.createStreamMuxer })
  }
}

function tuneStreams(muxer: StreamMuxer, clock: Clock | undefined): StreamMuxer {
  const inner = muxer as unknown as Internals
  requireParts('@libp2p/yamux', muxer, ['_newStream', 'send', 'status'])
  if (clock !== undefined) joinFrames(inner, clock)
  const open = inner._newStream.bind(muxer)
  inner._newStream = (...args) => {
    const stream = open(...args)
    requireParts('@libp2p/yamux', stream, partsOfStream)
    limitNegotiation(stream)
    limitBurst(stream)
    skipUnheardEvents(stream)
    keepSendingTurn(stream)
    stream.sendFrame = splitFrames(stream.sendFrame, (frames) => inner.send(frames))
    const update = stream.sendWindowUpdate.bind(stream)
    // yamux answers every data frame with an update, which doubles the frames of small messages. It also grows the
    // window only while latency stays low, which held a busy receiver at 7 of 40 MB/s.
    stream.sendWindowUpdate = () => {
      if (stream.state === established) {
        if (stream.recvWindowCapacity > stream.recvWindow / 2) return
        stream.recvWindow = Math.min(2 * stream.recvWindow, limits.windowBytesMax)
      }
      update()
    }
    return stream
  }
  return muxer
}

/** An accessor would be simpler, but V8 would then keep the stream's fields in a dictionary, which is much slower. */
function limitBurst(stream: WindowedStream): void {
  const limit = () => {
    stream.maxMessageSize = Math.min(stream.maxMessageSize, limits.streamBurstBytesMax)
  }
  const handle = stream.handleWindowUpdate.bind(stream)
  stream.handleWindowUpdate = (frame) => {
    handle(frame)
    limit()
  }
  limit()
}

/**
 * When the connection drains, lets this stream send once, even if earlier streams have already filled the connection
 * again. Otherwise a busy stream would starve the streams after it.
 */
function keepSendingTurn(stream: WindowedStream): void {
  const [drain, wait] = [stream.onMuxerDrain.bind(stream), stream.onMuxerNeedsDrain.bind(stream)]
  let isTurn = false
  let isFull = false
  stream.onMuxerDrain = () => {
    isTurn = true
    isFull = false
    // `drain` sends in a microtask, so the turn ends in the microtask after that.
    drain()
    queueMicrotask(() => {
      isTurn = false
      if (isFull) wait()
    })
  }
  stream.onMuxerNeedsDrain = () => {
    isFull = true
    if (!isTurn) wait()
  }
}

/** One frame could fill a whole window, and the receiver can use none of a frame until all of it has arrived. */
function splitFrames(sendFrame: WindowedStream['sendFrame'], send: Internals['send']): WindowedStream['sendFrame'] {
  return (header, body) => {
    if (body === undefined || body.byteLength <= limits.streamFrameBytesMax) return sendFrame(header, body)
    const frames = new Uint8ArrayList()
    for (let at = 0; at < body.byteLength; at += limits.streamFrameBytesMax) {
      const piece = body.sublist(at, Math.min(at + limits.streamFrameBytesMax, body.byteLength))
      // Only the first piece has the flags of the original frame.
      frames.append(encodeHeader({ ...header, flag: at === 0 ? header.flag : 0, length: piece.byteLength }))
      frames.append(piece)
    }
    return send(frames)
  }
}

function encodeHeader({ type, flag, streamID, length }: FrameHeader): Uint8Array {
  const bytes = Buffer.alloc(12)
  bytes.writeUInt8(type, 1)
  bytes.writeUInt16BE(flag, 2)
  bytes.writeUInt32BE(streamID, 4)
  bytes.writeUInt32BE(length, 8)
  return bytes
}
