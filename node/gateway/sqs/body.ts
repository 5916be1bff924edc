/** Reads request bodies, and limits the memory used by each request and by all incomplete requests together. */
import type { IncomingMessage } from 'node:http'
import { limits } from '../../base/limits.ts'
import { SqsError } from './error.ts'

/**
 * Reads and discards the rest of a rejected request, up to the size limit. Call this before replying, because a client
 * that is still sending would miss the reply.
 */
export async function discard(request: IncomingMessage): Promise<void> {
  let bytes = 0
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length
    if (bytes > limits.sqsBodyBytesMax) return
  }
}

export class BodyReader {
  /** The total size of the requests that are still being received. */
  #pendingBytes = 0
  /**
   * One callback for each request whose body finished arriving in this turn of the event loop. Each callback resolves
   * the promise that `read` returned for its request.
   */
  #complete: (() => void)[] = []

  /**
   * Reads a request body, and stops if a size limit is exceeded. This method uses stream events rather than an async
   * iterator. An iterator would raise the cost of a small request by 10%.
   */
  read(request: IncomingMessage): Promise<Buffer> {
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
    const chunks: Buffer[] = []
    let bytes = 0
    const end = () => {
      this.#pendingBytes -= bytes
      bytes = 0
    }
    const onData = (chunk: Buffer) => {
      bytes += chunk.length
      this.#pendingBytes += chunk.length
      chunks.push(chunk)
      const refusal = this.#refusalOf(bytes)
      if (refusal === undefined) return
      request.off('data', onData).pause()
      end()
      reject(refusal)
    }
    request.on('data', onData)
    request.once('end', () => {
      end()
      if (this.#complete.length === 0) setImmediate(() => this.#resolveComplete())
      this.#complete.push(() => resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks)))
    })
    request.once('error', (error) => {
      end()
      reject(error)
    })
    return promise
  }

  /**
   * Resolves the pending `read` calls of all fully received requests together. These requests are then handled
   * together, so that their writes share one batch and one disk sync.
   */
  #resolveComplete(): void {
    const complete = this.#complete
    this.#complete = []
    for (const each of complete) each()
  }

  #refusalOf(bytes: number): SqsError | undefined {
    if (bytes > limits.sqsBodyBytesMax)
      return new SqsError('RequestEntityTooLarge', `The request has more than ${limits.sqsBodyBytesMax} bytes.`)
    if (this.#pendingBytes > limits.sqsPendingBytesMax)
      return new SqsError('ServiceUnavailable', 'Too many large requests are in progress. Try again.')
    return undefined
  }
}
