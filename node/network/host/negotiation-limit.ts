/**
 * Limits the bytes that libp2p reads from a new stream before the stream's protocol is negotiated. libp2p parses a
 * length prefix without any bound, so 64 KiB of bytes above 0x7f kept a peer busy for 0.4 s.
 */
import { StreamMessageEvent } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import { requireParts } from './library.ts'

export interface NewStream {
  protocol: string
  readBuffer: Uint8ArrayList
  dispatchReadBuffer: () => void
  listenerCount(type: string): number
  dispatchEvent(event: Event): boolean
  abort(error: Error): void
}

export function limitNegotiation(stream: NewStream): void {
  requireParts('@libp2p/utils', stream, ['protocol', 'readBuffer', 'dispatchReadBuffer'])
  const handOn = stream.dispatchReadBuffer.bind(stream)
  let room: number = limits.greetingBytesMax
  stream.dispatchReadBuffer = () => {
    const { protocol, readBuffer } = stream
    if (protocol !== '' || stream.listenerCount('message') === 0) handOn()
    else if (readBuffer.byteLength <= room) {
      room -= readBuffer.byteLength
      handOn()
    } else if (readBuffer.byteLength > limits.unnamedBytesMax)
      stream.abort(new Error('says too much without a protocol'))
    else if (room > 0) {
      const names = readBuffer.sublist(0, room)
      readBuffer.consume(room)
      room = 0
      stream.dispatchEvent(new StreamMessageEvent(names))
    }
  }
}
