/**
 * The HTTP routes for queues. Message values are encoded as base64. A client settles a message by sending its receipt,
 * and may do so on any connection.
 */
import type { FastifyReply } from 'fastify'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Message, PlainMessage, QueueOptions } from '../../base/types.ts'
import type { Served } from '../served.ts'
import {
  type ApiBroker,
  type BrokerGroup,
  type BrokerQueue,
  type BrokerRecord,
  browseMax,
  returnUnused,
} from './broker.ts'
import { type Failure, failureOf, fieldsOf, frameType, type GroupOpening, packReceived } from './frame.ts'
import { base64Of } from './respond.ts'
import { type Route, route } from './route.ts'

const options = z.record(z.string(), z.unknown()).transform((given) => given as Omit<QueueOptions, 'codec'>)
const queueRef = z.strictObject({ queue: z.string(), options })
const receiveBody = queueRef.extend({
  max: z.number(),
  waitMs: z.number().max(limits.apiPollMs),
  runs: z.boolean().optional(),
  where: z.string().optional(),
})
/** The query parameter `batches` requests a binary response instead of JSON. Older peers ignore the parameter. */
const receiveQuery = z.object({ batches: z.string().optional() })
const ackBody = queueRef.extend({ receipts: z.array(z.string()).max(limits.groupConcurrencyMax) })
const settleBody = queueRef.extend({
  receipt: z.string(),
  act: z.enum(['ack', 'nack', 'reject', 'extend', 'release']),
  ms: z.number().optional(),
})
const redriveBody = queueRef.extend({ max: z.number().optional(), to: z.string().optional() })
const purgeBody = queueRef.extend({ keepInFlight: z.boolean().optional() })
const browseBody = queueRef.extend({
  max: z.number().default(browseMax),
  offset: z.int().min(0).default(0),
  where: z.string().optional(),
})

export type QueueRecordJson = Omit<PlainMessage<string>, 'topic' | 'id'> & {
  receipt?: string
  attempt?: number
  firstReceivedAt?: number | undefined
  fencingToken?: number
}

export interface BrowsedJson {
  records: QueueRecordJson[]
  /** The offset at which the next page begins. Undefined on the last page. */
  next?: number
}

export function queueRoutes(broker: ApiBroker, served: Served): Route[] {
  const queueOf = ({ queue, options }: z.infer<typeof queueRef>) => broker.queue(queue, options)
  return [
    route({
      method: 'GET',
      path: '/v1/queues',
      summary: 'Lists all known queues without opening them.',
      answers: 'QueueSummary[]',
      handle: () => broker.peer.queues(),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/receive',
      summary: 'Receives up to `max` messages. If the queue is empty, waits for up to `waitMs`.',
      answers:
        '{ records }, each with its value as base64 and its receipt. With `batches` in the query, a non-empty result is a binary frame',
      query: receiveQuery,
      body: receiveBody,
      async handle({ query, body, request, reply }) {
        const { max, waitMs, runs, where } = body
        const connection = served.connectionOf(request.raw)
        const hangUp = hangUpSignal(reply)
        connection.wait(1)
        const asked = { max, waitMs, runs, where, signal: hangUp }
        const received = queueOf(body).receive(asked, connection.holder)
        const records = await received.finally(() => connection.wait(-1))
        const returnAll = () => {
          for (const record of records) returnUnused(record)
        }
        if (hangUp.aborted) returnAll()
        else if (records.length > 0) hangUp.addEventListener('abort', returnAll)
        const fitting = fitAnswer(records)
        if (query.batches === undefined || fitting.length === 0) return { records: fitting.map(receivedJsonOf) }
        reply.type(frameType)
        return packReceived(fitting, body.queue)
      },
    }),
    route({
      method: 'POST',
      path: '/v1/queue/ack',
      summary: 'Acknowledges the messages with these receipts.',
      answers: '{ failed }, each with its receipt and the failure',
      body: ackBody,
      async handle({ body }) {
        const queue = queueOf(body)
        const failed: { receipt: string; failure: Failure }[] = []
        const ack = async (receipt: string) => {
          try {
            await queue.byReceipt(receipt).ack()
          } catch (error) {
            failed.push({ receipt, failure: failureOf(error) })
          }
        }
        await Promise.all(body.receipts.map(ack))
        return { failed }
      },
    }),
    route({
      method: 'POST',
      path: '/v1/queue/settle',
      summary: 'Calls `ack`, `nack`, `reject`, `extend` or `release` for the message with this receipt.',
      answers: '{}',
      body: settleBody,
      async handle({ body }) {
        const { receipt, act, ms } = body
        const record = queueOf(body).byReceipt(receipt)
        if (act === 'nack') await record.nack({ delayMs: ms })
        else if (act === 'extend') await record.extend(ms ?? Number.NaN)
        else await record[act]()
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/queue/browse',
      summary: 'Returns messages of a queue without consuming them.',
      answers:
        '{ records, next }, each with its value as base64. `next` is the offset of the next page, if there may be one',
      body: browseBody,
      async handle({ body }): Promise<BrowsedJson> {
        const { max, offset, where } = body
        const found = await queueOf(body).browsePart({ max, offset, where, bytesMax: limits.apiAnswerBytes })
        const shown = found.slice(0, countFitting(found))
        const last = shown.at(-1)
        const mayBeMore = shown.length < found.length || shown.length >= max
        return { records: shown.map(jsonOf), ...(last && mayBeMore && { next: last.offset + 1 }) }
      },
    }),
    route({
      method: 'POST',
      path: '/v1/queue/redrive',
      summary: 'Moves the dead letters of a queue back to that queue, or to the queue `to`.',
      answers: '{ count }',
      body: redriveBody,
      handle: async ({ body }) => ({ count: await queueOf(body).redrive({ max: body.max, to: body.to }) }),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/purge',
      summary: 'Removes all messages from a queue. With `keepInFlight`, messages that are in flight remain.',
      answers: '{ count }',
      body: purgeBody,
      handle: async ({ body }) => ({ count: await queueOf(body).purge({ keepInFlight: body.keepInFlight }) }),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/configure',
      summary: 'Changes the rules that are named in `change`, and returns all rules of the queue.',
      answers: 'QueueRules',
      body: queueRef.extend({ change: z.record(z.string(), z.unknown()).default({}) }),
      handle: ({ body }) => queueOf(body).configure(body.change),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/room',
      summary: 'Reports whether a queue with a length limit and `reject-publish` accepts another message.',
      answers: '{ hasRoom }',
      body: queueRef,
      handle: async ({ body }) => ({ hasRoom: await queueOf(body).hasRoom() }),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/stats',
      summary: 'Counts the ready, in-flight and delayed messages and the dead letters of a queue.',
      answers: 'QueueStats',
      body: queueRef,
      handle: ({ body }) => queueOf(body).stats(),
    }),
  ]
}

/** Returns a signal that aborts if the client disconnects before the response is written. */
function hangUpSignal({ raw }: FastifyReply): AbortSignal {
  const hangUp = new AbortController()
  // Listen for `close` on the response, not on the socket. The socket is reused for further requests, so listeners
  // would accumulate on it. The response also emits `close` after a success, which is not a disconnect.
  raw.once('close', () => {
    if (!raw.writableFinished) hangUp.abort(new Error('the client has disconnected'))
  })
  return hangUp.signal
}

/** Selects as many messages as fit into one response. The remaining messages go back into the queue. */
function fitAnswer(records: readonly BrokerRecord[]): BrokerRecord[] {
  const count = countFitting(records)
  for (const record of records.slice(count)) returnUnused(record)
  return records.slice(0, count)
}

function receivedJsonOf(record: BrokerRecord): QueueRecordJson {
  const { receipt, attempt, fencingToken, firstReceivedAt } = record
  return { ...jsonOf(record), receipt, attempt, fencingToken, firstReceivedAt }
}

export function countFitting(messages: readonly Message<Uint8Array>[]): number {
  let bytes = 0
  const end = messages.findIndex(({ value }, i) => {
    bytes += value.byteLength
    return i > 0 && bytes > limits.apiAnswerBytes
  })
  return end < 0 ? messages.length : end
}

export function jsonOf(message: Message<Uint8Array>): QueueRecordJson {
  return { value: base64Of(message.value), ...fieldsOf(message) }
}

export function groupOf(broker: ApiBroker, { topic, group, options, queue }: GroupOpening): BrokerGroup | BrokerQueue {
  return queue ? broker.queue(topic, options) : broker.group(topic, group, options)
}
