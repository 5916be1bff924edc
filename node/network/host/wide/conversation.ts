/** A short exchange of JSON messages on a stream of its own, as the dial-back and hole punching protocols use. */
import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import type { z } from 'zod'
import { limits } from '../../../base/limits.ts'

export interface Conversation {
  send(message: object): Promise<void>
  /** Rejects if the next message does not have the shape. */
  receive<T>(shape: z.ZodType<T>): Promise<T>
}

/** Runs `act` on the stream, and then closes the stream. Resets the stream if `act` fails. */
export async function converse<T>(
  stream: Stream,
  signal: AbortSignal,
  act: (conversation: Conversation) => Promise<T>,
): Promise<T> {
  const messages = lpStream(stream, {
    maxDataLength: limits.conversationBytesMax,
    maxLengthLength: 2,
    maxBufferSize: 2 * limits.conversationBytesMax,
  })
  try {
    const result = await act({
      send: (message) => messages.write(Buffer.from(JSON.stringify(message)), { signal }),
      receive: async (shape) => {
        const bytes = await messages.read({ signal })
        return shape.parse(JSON.parse(Buffer.from(bytes.subarray()).toString()))
      },
    })
    await stream.close({ signal }).catch((error) => stream.abort(error))
    return result
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}
