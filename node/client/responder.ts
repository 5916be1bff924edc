/** Implements a responder over the local API. The responder resumes when the peer restarts. */

import { z } from 'zod'
import { limits } from '../base/limits.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type { PeerId, RequestHandler, Responder, RespondOptions, TopicName } from '../base/types.ts'
import { reasonOf } from '../base/wire/reason.ts'
import { badRequest, errorOf } from '../gateway/http/failures.ts'
import { parseJson } from '../gateway/http/frame.ts'
import { base64Of } from '../gateway/http/value.ts'
import { codeOf } from '../messaging/request/calls.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import type { Link } from './link.ts'
import { Stream } from './stream.ts'
import { runTask } from './tasks.ts'

const peerMessage = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('request'),
    id: z.number(),
    value: z.string(),
    headers: z.record(z.string(), z.string()),
    publisher: z.string().transform((text) => text as PeerId),
    time: z.number(),
    attempt: z.number(),
  }),
  z.object({ type: z.literal('ready') }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])
type Asked = Extract<z.infer<typeof peerMessage>, { type: 'request' }>

export interface ResponderParts {
  link: Link
  topic: TopicName
  codec: Codec
  handler: RequestHandler
}

export class RemoteResponder implements Responder {
  readonly ready: Promise<void>
  readonly ended: Promise<void>
  readonly #parts: ResponderParts
  readonly #ready = Promise.withResolvers<void>()
  readonly #ended = Promise.withResolvers<void>()
  readonly #stream: Stream
  #isClosing = false

  constructor(parts: ResponderParts, { concurrency }: RespondOptions) {
    this.#parts = parts
    this.ended = this.#ended.promise
    //  The application also gets the error from `close()`.
    this.ended.catch(awaitedElsewhere)
    this.ready = Promise.race([this.#ready.promise, this.ended])
    this.ready.catch(awaitedElsewhere)
    this.#stream = new Stream(parts.link, {
      opening: () => ({ path: '/v1/respond?ready', first: { topic: parts.topic, concurrency } }),
      onText: (text) => this.#onText(text),
      onFrame: () => {
        throw badRequest('a request is a text message')
      },
      onLost: () => this.#isClosing && this.#end(),
      onFailed: (error) => this.#ended.reject(error),
    })
  }

  /** Finishes the accepted requests and stops. If an error has ended the responder, rejects with that error. */
  async close(): Promise<void> {
    this.#isClosing = true
    // After `end`, the peer closes the connection as soon as all accepted requests have their replies.
    if (this.#stream.isOpen) this.#stream.send({ type: 'end' })
    else this.#end()
    await this.ended
  }

  /** Stops immediately. The unanswered requests are redelivered to other responders. */
  abandon(): void {
    this.#end()
  }

  #end(): void {
    this.#stream.close()
    this.#ended.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #onText(text: string): void {
    const message = parseJson(text, peerMessage)
    if (message.type === 'ready') this.#ready.resolve()
    else if (message.type === 'error') this.#stream.fail(errorOf(message, 500))
    else runTask('answer a request', this.#answer(message))
  }

  async #answer({ id, value, headers, publisher, time, attempt }: Asked): Promise<void> {
    const { codec, handler } = this.#parts
    const { connection } = this.#stream
    // Send the reply only on the connection that brought the request. If that is lost, the request is redelivered.
    const isAsked = () => connection === this.#stream.connection
    try {
      const asked = codec.decode(Buffer.from(value, 'base64'))
      const given = await handler(asked, { headers, publisher, time, attempt })
      const answer = codec.encode(given ?? null)
      // Fail only this request, because the peer would respond to an oversized reply by closing the connection.
      if (answer.length > limits.recordBytesMax)
        throw new Error(
          `the reply has ${answer.length} bytes, but a record may have at most ${limits.recordBytesMax} bytes`,
        )
      if (isAsked()) this.#stream.sendValue({ id, value: base64Of(answer) })
    } catch (error) {
      if (isAsked()) this.#stream.send({ id, failure: reasonOf(error), code: codeOf(error) })
    }
  }
}
