/** Serves request-reply. If a responder disconnects, its open requests go to other responders. */
import type { WebSocket } from 'ws'
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { RequestInfo, Responder } from '../../base/types.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest } from './failures.ts'
import { parseJson } from './frame.ts'
import { base64Of } from './value.ts'

const respondOpening = z.strictObject({ topic: z.string(), concurrency: z.number().optional() })
/** A responder sends a reply, a failure, or `end`. After `end`, it still answers the requests that it has received. */
const responderMessage = z.union([
  z.strictObject({ id: z.int().min(0), value: z.base64() }),
  // `failure` is not validated, because a client may omit it or send a value that is not a string.
  z.strictObject({ id: z.int().min(0), failure: z.unknown().optional(), code: z.unknown().optional() }),
  z.strictObject({ type: z.literal('end') }),
])

/**
 * Serves a client that answers requests over a WebSocket. The peer sends a `ready` message once the client can receive
 * requests. A client asks for that message with the query parameter `ready`.
 */
export function serveRespond(socket: WebSocket, broker: ApiBroker, query: object): void {
  const waiting = new Map<number, PromiseWithResolvers<Uint8Array>>()
  let responder: Responder | undefined
  let ids = 0
  const channel: Channel = new Channel(socket, {
    onText: (text) => {
      try {
        if (responder === undefined) begin(text)
        else onAnswer(parseJson(text, responderMessage))
      } catch (error) {
        channel.fail(error)
      }
    },
    onFrame: () => {
      throw badRequest('an answer is a text message')
    },
    onClose: () => {
      const gone = new GrapevineError('PeerClosed', 'the responder is gone', {})
      for (const { reject } of waiting.values()) reject(gone)
      responder?.close().catch(awaitedElsewhere)
    },
  })

  function begin(text: string): void {
    const { topic, concurrency } = parseJson(text, respondOpening)
    responder = broker.topic(topic).respond(ask, { concurrency })
    responder.ended.then(() => channel.close(), channel.fail)
    if ('ready' in query) responder.ready.then(() => channel.send({ type: 'ready' }), awaitedElsewhere)
  }

  async function ask(value: Uint8Array, { headers, publisher, time, attempt }: RequestInfo): Promise<Uint8Array> {
    const id = ids++
    const answered = Promise.withResolvers<Uint8Array>()
    waiting.set(id, answered)
    channel.sendValue({ type: 'request', id, value: base64Of(value), headers, publisher, time, attempt })
    try {
      return await answered.promise
    } finally {
      waiting.delete(id)
    }
  }

  function onAnswer(said: z.infer<typeof responderMessage>): void {
    if ('type' in said) {
      responder?.close().then(() => channel.close(), channel.fail)
      return
    }
    const waits = waiting.get(said.id)
    if ('value' in said) waits?.resolve(Buffer.from(said.value, 'base64'))
    else waits?.reject(Object.assign(new Error(reasonOf(said.failure)), { code: said.code }))
  }
}
