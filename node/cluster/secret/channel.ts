/** Carries the messages of an admission. Each message is JSON, preceded by its length as a 32-bit number. */
import type { MessageStream } from '@libp2p/interface'
import { type ByteStream, byteStream } from '@libp2p/utils'
import type { z } from 'zod'
import { limits } from '../../base/limits.ts'

export interface Channel {
  write(message: object): Promise<void>
  /** Rejects if the stream ends, or if the message is too large or does not match the schema. */
  read<T>(shape: z.ZodType<T>, bytesMax?: number): Promise<T>
}

const lengthBytes = 4

/** Runs `act` on the stream. Bytes that `act` has not read remain in the stream for the next protocol. */
export async function withChannel<T>(
  stream: MessageStream,
  signal: AbortSignal | undefined,
  act: (channel: Channel) => Promise<T>,
): Promise<T> {
  const bytes = byteStream(stream)
  try {
    return await act(channelOn(bytes, signal))
  } finally {
    bytes.unwrap()
  }
}

function channelOn(bytes: ByteStream<MessageStream>, signal: AbortSignal | undefined): Channel {
  return {
    write(message) {
      const frame = Buffer.concat([new Uint8Array(lengthBytes), Buffer.from(JSON.stringify(message))])
      frame.writeUInt32BE(frame.length - lengthBytes)
      return bytes.write(frame, { signal })
    },
    async read(shape, bytesMax = limits.admissionBytesMax) {
      const length = (await bytes.read({ bytes: lengthBytes, signal })).getUint32(0)
      if (length > bytesMax) throw new Error('a message of the admission is too large')
      const text = await bytes.read({ bytes: length, signal })
      return shape.parse(JSON.parse(Buffer.from(text.subarray()).toString()))
    },
  }
}
