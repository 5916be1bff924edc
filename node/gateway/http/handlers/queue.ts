/** Handles the routes for queues. */
import type { FastifyReply } from 'fastify'
import { limits } from '../../../base/limits.ts'
import { namespaceOf } from '../../../base/wire/namespace.ts'
import { parseTopic } from '../../../base/wire/topic.ts'
import { hasLeft } from '../../kit/stalls.ts'
import type { Served } from '../../served.ts'
import { type queueApi, setsPush } from '../api/queue.ts'
import { type ApiBroker, type BrokerRecord, returnUnused } from '../broker.ts'
import { packReceived } from '../delivery-frame.ts'
import { badRequest, type Failure, failureOf } from '../failures.ts'
import { frameType } from '../frame.ts'
import { countFitting, jsonOf, type QueueRecordJson } from '../record-json.ts'
import type { Body, Handlers } from '../route.ts'
import { valueBytes } from '../value.ts'

/** When messages are moved to another queue, this many are received and resent at a time. */
const partRecords = 100

export function queueHandlers(broker: ApiBroker, served: Served): Handlers<typeof queueApi> {
  const queueOf = ({ queue, options }: Body<'POST /v1/queue/stats'>) => broker.queue(queue, options)
  return {
    'GET /v1/queues': ({ query, request: { apiCaller } }) =>
      broker.queues((name) => name === (query.name ?? name) && apiCaller.sees(namespaceOf(name))),
    'POST /v1/queue/receive': async ({ query, body, request, reply, recheck }) => {
      const { max, waitMs, runs, where } = body
      const connection = served.connectionOf(request.raw, request.apiCaller.account?.name)
      const hangUp = hangUpSignal(reply)
      connection.wait(1)
      const asked = { max, waitMs, runs, where, signal: hangUp }
      const received = queueOf(body).receive(asked, { holder: connection.holder })
      const records = await received.finally(() => connection.wait(-1))
      requireStill(recheck, records)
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
    'POST /v1/queue/ack': async ({ body }) => {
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
    'POST /v1/queue/settle': async ({ body }) => {
      const { receipt, act, ms, backoffMs, pauseMs, reason, progress, result } = body
      const record = queueOf(body).byReceipt(receipt)
      if (act === 'nack') await record.nack({ delayMs: ms, backoffMs, pauseMs, reason })
      else if (act === 'extend') await record.extend(ms ?? Number.NaN, { progress })
      else if (act === 'reject') await record.reject({ reason })
      else if (act === 'ack') await record.ack({ result })
      else await record.nack({ reason })
    },
    'POST /v1/queue/job': async ({ body, recheck }) => {
      const answer = await queueOf(body).jobs.status(body.id, body.waitMs)
      recheck()
      return answer
    },
    'POST /v1/queue/job/children': ({ body }) => queueOf(body).jobs.children(body.id, body.from),
    'POST /v1/queue/job/cancel': async ({ body }) => ({ isCancelled: await queueOf(body).job(body.id).cancel() }),
    'POST /v1/queue/job/retry': async ({ body }) => ({ isRetried: await queueOf(body).job(body.id).retry() }),
    'POST /v1/queue/browse': async ({ body }) => {
      const { max, offset, where } = body
      const found = await queueOf(body).browsePart({ max, offset, where, bytesMax: limits.apiAnswerBytes })
      const shown = found.slice(0, countFitting(found))
      const last = shown.at(-1)
      const mayBeMore = shown.length < found.length || shown.length >= max
      return { records: shown.map(jsonOf), ...(last && mayBeMore && { next: last.offset + 1 }) }
    },
    'POST /v1/queue/redrive': async ({ body }) => ({
      count: await queueOf(body).redrive({ max: body.max, to: body.to, ids: body.ids }),
    }),
    'POST /v1/queue/purge': async ({ body, request }) => ({
      count: await queueOf(body).purge({ keepInFlight: body.keepInFlight }, () => !hasLeft(request.raw)),
    }),
    'POST /v1/queue/configure': ({ body }) => queueOf(body).configure(body.change),
    'POST /v1/queue/delete': ({ body }) => broker.queue(body.queue, {}).delete(),
    'POST /v1/queue/push': ({ body, request }) => queueOf(body).push(body.url, body.push, request.apiCaller.pushOwner),
    'GET /v1/queue/push': async ({ query, request }) => {
      const push = await broker.pushes.status(parseTopic(query.queue))
      return {
        push: push && !request.apiCaller.meets(setsPush, query) ? { ...push, url: new URL(push.url).origin } : push,
      }
    },
    'POST /v1/queue/unpush': async ({ body }) => ({ stopped: await broker.pushes.stop(parseTopic(body.queue)) }),
    'POST /v1/queue/room': async ({ body }) => ({ hasRoom: await queueOf(body).hasRoom() }),
    'POST /v1/queue/mark': async ({ body }) => ({ fifo: (await queueOf(body).open()).settings.type === 'key-shared' }),
    'POST /v1/queue/stats': ({ body }) => queueOf(body).stats(),
    'POST /v1/queue/send': ({ body: { queue, options, value, encoding, ...how } }) =>
      broker.queue(queue, options).send(valueBytes(value, encoding), how),
    'POST /v1/queue/move': async ({ body, recheck }) => ({ count: await move(broker, body, recheck) }),
  }
}

/** Puts the messages back and throws, if the caller has lost its permission while it waited for them. */
function requireStill(recheck: () => void, records: readonly BrokerRecord[]): void {
  try {
    recheck()
  } catch (error) {
    for (const record of records) returnUnused(record)
    throw error
  }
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

/**
 * Moves messages to the queue `to`, and returns how many were moved. Each message is sent to the destination before it
 * is acknowledged in the source queue. A crash between the two steps leaves the message in both queues.
 */
async function move(
  broker: ApiBroker,
  { queue, options, to, max }: Body<'POST /v1/queue/move'>,
  recheck: () => void,
): Promise<number> {
  if (to === queue) throw badRequest('a queue cannot be moved to itself')
  const from = broker.queue(queue, options)
  const target = broker.queue(to, {})
  const isFifo = (await target.open()).settings.type === 'key-shared'
  const resend = async (record: BrokerRecord) => {
    // A FIFO queue requires a message group for every message.
    const groupId = isFifo ? (record.key ?? record.id) : undefined
    try {
      await target.send(record.value, { headers: record.headers, ...(groupId !== undefined && { groupId }) })
    } catch (error) {
      returnUnused(record)
      throw error
    }
    await record.ack()
  }
  let count = 0
  while (count < max) {
    const records = await from.receive({ max: Math.min(partRecords, max - count) })
    if (records.length === 0) break
    requireStill(recheck, records)
    const moved = await Promise.allSettled(records.map(resend))
    count += moved.filter(({ status }) => status === 'fulfilled').length
    const failed = moved.find((each) => each.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }
  return count
}
