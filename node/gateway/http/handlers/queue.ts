/** Handles the routes for queues. */
import type { FastifyReply } from 'fastify'
import { limits } from '../../../base/limits.ts'
import { namespaceOf } from '../../../base/wire/namespace.ts'
import { isTopicName, parseTopic } from '../../../base/wire/topic.ts'
import { hasLeft } from '../../kit/stalls.ts'
import type { Served } from '../../served.ts'
import { on } from '../api/need.ts'
import { type queueApi, setsPush } from '../api/queue.ts'
import { type ApiBroker, type BrokerQueue, type BrokerRecord, type Moved, movedBy, returnUnused } from '../broker.ts'
import type { Caller } from '../caller.ts'
import { packReceived } from '../delivery-frame.ts'
import { type Failure, failureOf } from '../failures.ts'
import { frameType } from '../frame.ts'
import { countFitting, jsonOf, type QueueRecordJson } from '../record-json.ts'
import type { Body, Handlers } from '../route.ts'
import { valueBytes } from '../value.ts'

export function queueHandlers(broker: ApiBroker, served: Served): Handlers<typeof queueApi> {
  const queueOf = ({ queue, options }: Body<'POST /v1/queue/stats'>) => broker.queue(queue, options)
  return {
    'GET /v1/queues': async ({ query, request: { apiCaller } }) => {
      const isWanted = (name: string): boolean => name === (query.name ?? name) && apiCaller.sees(namespaceOf(name))
      const durable = await broker.queues(isWanted)
      const { name = '' } = query
      if (durable.length > 0 || !isTopicName(name) || !isWanted(name)) return durable
      const temporary = await broker.temporarySummary(name)
      return temporary === undefined ? [] : [temporary]
    },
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
    'POST /v1/queue/jobs': ({ body: { queue, options, ...request } }) => broker.queue(queue, options).listJobs(request),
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
    'POST /v1/queue/redrive': ({ body }) =>
      movedBy(queueOf(body).redrive({ max: body.max, to: body.to, ids: body.ids })),
    'POST /v1/queue/redrive-to-source': ({ body, request }) => redriveToSources(queueOf(body), body, request.apiCaller),
    'POST /v1/queue/dead-summary': ({ body }) => queueOf(body).deadSummary(),
    'POST /v1/queue/purge': async ({ body, request }) => ({
      count: await queueOf(body).purge({ keepInFlight: body.keepInFlight }, () => !hasLeft(request.raw)),
    }),
    'POST /v1/queue/configure': async ({ body }) => {
      if (!body.isNew) return queueOf(body).configure(body.change)
      await broker.requireUnusedName(parseTopic(body.queue))
      // An empty change would only read.
      return queueOf(body).configure({ paused: null, ...body.change })
    },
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
    'POST /v1/queue/move': ({ body, recheck }) => queueOf(body).move({ to: body.to, max: body.max, recheck }),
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

/** Dead letters stay if the caller may not write to their source. If nothing else was moved, the caller learns why. */
async function redriveToSources(
  queue: BrokerQueue,
  { max, ids }: Body<'POST /v1/queue/redrive-to-source'>,
  caller: Caller,
): Promise<Moved> {
  const writes = on('write', 'source')
  const refused = new Set<string>()
  const mayWrite = (source: string): boolean => {
    if (!refused.has(source) && !caller.meets(writes, { source })) refused.add(source)
    return !refused.has(source)
  }
  const moved = await queue.redriveToSources({ max, ids, mayWrite })
  const [source] = refused
  if (moved.count === 0 && moved.stoppedBy === undefined && source !== undefined) caller.check(writes, { source })
  return moved
}
