/** Defines the routes for queues. A client settles a message by its receipt, on any connection. */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type {
  ChildJob,
  JobStatus,
  Push,
  PushOptions,
  PushStatus,
  QueueOptions,
  QueueRules,
  QueueRulesChange,
  QueueStats,
  QueueSummary,
  Receipt,
} from '../../../base/types.ts'
import { browseMax, type DeadSummary, type JobsPage, type Moved } from '../broker.ts'
import type { Failure } from '../failures.ts'
import type { QueueRecordJson } from '../record-json.ts'
import { publishedValue } from '../value.ts'
import { answer, type Definitions, given } from './definition.ts'
import { all, choosesDeadLetters, isEmpty, on, onQueue, type Rule, sendsTo } from './need.ts'

const options = given<Omit<QueueOptions, 'codec'>>()
const queueRef = z.strictObject({ queue: z.string(), options })
const receiveBody = queueRef.extend({
  max: z.number(),
  waitMs: z.number().max(limits.apiPollMs),
  runs: z.boolean().optional(),
  where: z.string().optional(),
})
/** The query parameter `batches` requests a binary response instead of JSON. */
const receiveQuery = z.object({ batches: z.string().optional() })
const ackBody = queueRef.extend({ receipts: z.array(z.string()).max(limits.groupConcurrencyMax) })
const settleBody = queueRef.extend({
  receipt: z.string(),
  act: z.enum(['ack', 'nack', 'reject', 'extend', 'release']),
  ms: z.number().optional(),
  backoffMs: z.number().optional(),
  pauseMs: z.number().optional(),
  reason: z.string().optional(),
  progress: z.unknown().optional(),
  result: z.unknown().optional(),
})
const plainRef = queueRef.extend({ options: options.default({}) })
const jobRef = plainRef.extend({ id: z.string().min(1).max(1_024) })
const jobsBody = plainRef.extend({
  state: z.enum(['waiting', 'waiting-children', 'delayed', 'active', 'completed', 'failed', 'cancelled']),
  from: z.int().min(0).default(0),
  max: z.int().min(1).max(limits.jobsListedMax).default(browseMax),
})
const redriveBody = queueRef.extend({
  max: z.number().optional(),
  to: z.string().optional(),
  ids: z.array(z.string()).optional(),
})
const purgeBody = queueRef.extend({ keepInFlight: z.boolean().optional() })
const browseBody = queueRef.extend({
  max: z.number().default(browseMax),
  offset: z.int().min(0).default(0),
  where: z.string().optional(),
})

const sendBody = publishedValue(
  queueRef.extend({
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    headers: z.record(z.string(), z.string()).optional(),
    delayMs: z.number().optional(),
    priority: z.number().optional(),
    tenant: z.string().optional(),
    groupId: z.string().optional(),
    dedupId: z.string().optional(),
    jobId: z.string().optional(),
    dedupScope: z.enum(['group', 'queue']).optional(),
    expiresMs: z.number().optional(),
    expiresDead: z.union([z.boolean(), z.number()]).optional(),
  }),
)
const moveBody = queueRef.extend({
  to: z.string(),
  max: z.int().min(1).max(limits.groupConcurrencyMax).default(limits.groupConcurrencyMax),
})

export interface BrowsedJson {
  records: QueueRecordJson[]
  /** The offset at which the next page begins. Undefined on the last page. */
  next?: number
}

const moved = answer<Moved>(
  '{ count, stoppedBy }. `stoppedBy` is `full` if a destination had no room for the rest, or `paused` if a consumer has paused the source',
)

/** A push reads the queue, and with its secret a user could forge the queue's messages. */
export const setsPush: Rule = all(on('read', 'queue'), on('write', 'queue'), on('configure', 'queue'))

export const queueApi = {
  'GET /v1/queues': {
    summary: 'Lists the first 1,000 queues, or the queue `name`, without opening them. `/v1/inventory` has all queues.',
    needs: 'login',
    query: z.object({ name: z.string().optional() }),
    answers: answer<QueueSummary[]>('QueueSummary[]'),
  },
  'POST /v1/queue/receive': {
    summary: 'Receives up to `max` messages. If the queue is empty, waits for up to `waitMs`.',
    needs: onQueue('read'),
    isRoutine: true,
    query: receiveQuery,
    body: receiveBody,
    answers: answer<{ records: QueueRecordJson[] } | Uint8Array>(
      '{ records }, each with its value as base64 and its receipt. With `batches` in the query, a non-empty result is a binary frame',
    ),
  },
  'POST /v1/queue/ack': {
    summary: 'Acknowledges the messages with these receipts.',
    needs: onQueue('read'),
    isRoutine: true,
    body: ackBody,
    answers: answer<{ failed: { receipt: string; failure: Failure }[] }>(
      '{ failed }, each with its receipt and the failure',
    ),
  },
  'POST /v1/queue/settle': {
    summary: 'Calls `ack`, `nack`, `reject`, `extend` or `release` for the message with this receipt.',
    needs: onQueue('read'),
    isRoutine: true,
    body: settleBody,
  },
  'POST /v1/queue/job': {
    summary:
      'Describes the job with this id. In a queue that keeps results, waits for up to `waitMs` until it has ended.',
    needs: onQueue('read'),
    isRoutine: true,
    body: jobRef.extend({ waitMs: z.number().min(0).max(limits.apiPollMs).default(0) }),
    answers: answer<{ status?: JobStatus | undefined; keepsResults: boolean }>(
      '{ status, keepsResults }, without `status` if the queue does not know the job',
    ),
  },
  'POST /v1/queue/jobs': {
    summary:
      'Lists the jobs with an id that are in `state`, oldest first. If the answer has `next`, ask again with that as `from`.',
    needs: onQueue('read'),
    isRoutine: true,
    delivers: true,
    body: jobsBody,
    answers: answer<JobsPage>('{ jobs, next }'),
  },
  'POST /v1/queue/job/children': {
    summary: 'Lists the children of a job that have ended. If the answer has `next`, ask again with that as `from`.',
    needs: onQueue('read'),
    isRoutine: true,
    body: jobRef.extend({ from: z.int().min(0).default(0) }),
    answers: answer<{ children?: readonly ChildJob[]; next?: number | undefined }>('{ children, next }'),
  },
  'POST /v1/queue/job/cancel': {
    summary: 'Cancels the job with this id. `isCancelled` is false if the job has ended or is unknown.',
    needs: onQueue('read'),
    body: jobRef,
    answers: answer<{ isCancelled: boolean }>('{ isCancelled }'),
  },
  'POST /v1/queue/job/retry': {
    summary: 'Moves the dead letter of a job back to its queue. `isRetried` is false if there is none.',
    needs: all(onQueue('read'), onQueue('write')),
    body: jobRef,
    answers: answer<{ isRetried: boolean }>('{ isRetried }'),
  },
  'POST /v1/queue/browse': {
    summary: 'Returns messages of a queue without consuming them.',
    needs: onQueue('read'),
    isRoutine: true,
    delivers: true,
    body: browseBody,
    answers: answer<BrowsedJson>(
      '{ records, next }, each with its value as base64. `next` is the offset of the next page, if there may be one',
    ),
  },
  'POST /v1/queue/redrive': {
    summary:
      'Moves the dead letters of a queue back to that queue, or to the existing queue `to`. `ids` chooses some, each as `FEED/INDEX`.',
    needs: all(onQueue('read'), ({ queue, to = queue }, permit) => permit.require('write', to)),
    body: redriveBody,
    answers: moved,
  },
  'POST /v1/queue/redrive-to-source': {
    summary:
      'Moves the dead letters that lie in `queue` back to the durable queue or the group on a topic that each came from. A dead letter stays if its source is gone, or if the user may not write to it.',
    needs: onQueue('read'),
    body: plainRef.extend({ max: z.number().optional(), ids: z.array(z.string()).optional() }),
    answers: moved,
  },
  'POST /v1/queue/dead-summary': {
    summary: 'Counts the dead letters that lie in `queue`, by source and reason.',
    needs: onQueue('read'),
    isRoutine: true,
    body: plainRef,
    answers: answer<DeadSummary>(
      '{ groups, isComplete }. `isComplete` is false if the groups cover only the oldest messages of a long queue',
    ),
  },
  'POST /v1/queue/purge': {
    summary: 'Removes all messages from a queue. With `keepInFlight`, messages that are in flight remain.',
    needs: onQueue('read'),
    body: purgeBody,
    answers: answer<{ count: number }>('{ count }'),
  },
  'POST /v1/queue/configure': {
    summary:
      'Changes the rules that are named in `change`, and returns all rules of the queue. With `isNew`, creates the queue, and fails if a queue or a topic in use has the name.',
    needs: all(choosesDeadLetters('queue', 'change'), (input, permit) =>
      onQueue(isEmpty(input.change) && !input.isNew ? 'see' : 'configure')(input, permit),
    ),
    body: queueRef.extend({ change: given<QueueRulesChange>().default({}), isNew: z.boolean().optional() }),
    answers: answer<QueueRules>('QueueRules'),
  },
  'POST /v1/queue/delete': {
    summary: 'Deletes a queue on all peers. A topic of the same name stays if it has subscriptions or groups.',
    needs: on('configure', 'queue'),
    body: queueRef.pick({ queue: true }),
  },
  'POST /v1/queue/push': {
    summary: 'Makes the cluster deliver a queue to `url`. Needs all three permissions, because it returns the secret.',
    needs: all(setsPush, onQueue('configure')),
    body: queueRef.extend({ url: z.string(), push: given<PushOptions>().default({}) }),
    answers: answer<Push>('Push'),
  },
  'GET /v1/queue/push': {
    summary:
      'Describes the push of a queue, without its secret. A user who may not set it sees only the origin of `url`.',
    needs: on('see', 'queue'),
    query: queueRef.pick({ queue: true }),
    answers: answer<{ push?: PushStatus | undefined }>('{ push }, or {} if the queue has no push'),
  },
  'POST /v1/queue/unpush': {
    summary: 'Ends the push of a queue.',
    needs: on('configure', 'queue'),
    body: queueRef.pick({ queue: true }),
    answers: answer<{ stopped: boolean }>('{ stopped }'),
  },
  'POST /v1/queue/room': {
    summary: 'Reports whether a queue with a length limit and `reject-publish` accepts another message.',
    needs: onQueue('write'),
    isRoutine: true,
    body: queueRef,
    answers: answer<{ hasRoom: boolean }>('{ hasRoom }'),
  },
  'POST /v1/queue/mark': {
    summary: 'Creates a queue unless it exists. Call this before sending to a queue through `/v1/publish`.',
    needs: onQueue('write'),
    isRoutine: true,
    body: plainRef,
    answers: answer<{ fifo: boolean }>('{ fifo }'),
  },
  'POST /v1/queue/stats': {
    summary: 'Counts the ready, in-flight and delayed messages and the dead letters of a queue.',
    needs: onQueue('see'),
    isRoutine: true,
    body: queueRef,
    answers: answer<QueueStats>('QueueStats'),
  },
  'POST /v1/queue/send': {
    summary: 'Sends one message to a queue.',
    needs: all(onQueue('write'), sendsTo('queue')),
    publishes: true,
    body: sendBody,
    answers: answer<Receipt>('Receipt'),
  },
  'POST /v1/queue/move': {
    summary:
      'Moves up to `max` ready messages to an existing queue, even from a paused queue. Repeat the request until the count is 0, or the answer has `stoppedBy`.',
    needs: all(onQueue('read'), on('write', 'to')),
    body: moveBody,
    answers: moved,
  },
} satisfies Definitions
