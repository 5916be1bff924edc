/** Defines the routes for transactions, commits and schedules. */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import { messageShape } from '../../../base/message/addressed.ts'
import type { ScheduleSummary, TransactionSummary } from '../../../base/types.ts'
import { defaultNamespace, nameOf, namespaceOf } from '../../../base/wire/namespace.ts'
import type { LogShape, ProducerCalls } from '../broker.ts'
import { answer, type Definitions } from './definition.ts'
import { all, fieldsOf, on, type Rule, seenBy, sendsMessage, sendsTo } from './need.ts'

type StepResult<S extends keyof ProducerCalls> = Awaited<ReturnType<ProducerCalls[S]>>

/** The client holds a producer's state, so it may repeat each step of a transaction. */
const producerRef = z.strictObject({
  // The prefix of a namespace, and escaping, make an id longer.
  id: z
    .string()
    .min(1)
    .max(10 * limits.kafkaNameCharsMax),
  producer: z.int().min(-1),
  epoch: z.int().min(-1),
})
const partition = z.string().regex(/^[0-9a-f]{16}\.(0|[1-9]\d{0,3})$/)

const job = messageShape
  .omit({ codec: true, children: true })
  .extend({ value: z.base64(), headers: z.record(z.string(), z.string()).optional() })
/** Each child has the shape of a message. The handler checks that, because a recursive shape has no limit of depth. */
export const messageJson = job.extend({ children: z.array(z.looseObject({})).optional() })
const schedule = z.strictObject({
  delayMs: z.number().optional(),
  repeat: z.number().optional(),
  periodMs: z.number().optional(),
  cron: z.string().optional(),
  timeZone: z.string().optional(),
  missed: z.enum(['once', 'skip', 'all']).optional(),
  name: z.string().optional(),
})

/** Kafka's clients need the same permission for a transactional id. */
const ownsTransaction: Rule = ({ id }, permit) =>
  permit.requireIn('write', namespaceOf(String(id)), `transaction:${nameOf(String(id))}`)

const commits: Rule = ({ send = [], ack = [] }, permit) => {
  for (let level = [send].flat().map(fieldsOf); level.length > 0; ) {
    for (const message of level) sendsMessage(message, permit)
    level = level.flatMap(({ children = [] }) => children).map(fieldsOf)
  }
  for (const message of [ack].flat()) permit.require('read', fieldsOf(message).topic)
}

export const transactionApi = {
  'GET /v1/transactions': {
    summary: 'Lists the transactions that have not ended, including those of Kafka clients.',
    needs: 'login',
    shows: seenBy('id'),
    answers: answer<TransactionSummary[]>('TransactionSummary[]'),
  },
  'POST /v1/transactions/abort': {
    summary: 'Aborts the open transaction that has this transactional id.',
    needs: ownsTransaction,
    body: z.strictObject({ id: z.string() }),
  },
  'POST /v1/producer/log': {
    summary: 'Returns the id and the partitioning of a log, which a producer needs to append in a transaction.',
    needs: on('write', 'log'),
    isRoutine: true,
    body: z.strictObject({ log: z.string() }),
    answers: answer<LogShape>('{ id, partitions, keyHash, compact, keyless }'),
  },
  'POST /v1/producer/start': {
    summary: 'Returns the epoch for a new transaction. A `producer` and `epoch` of -1 fence the earlier producers.',
    needs: ownsTransaction,
    isRoutine: true,
    body: producerRef.extend({ timeoutMs: z.int().min(1).max(limits.kafkaTransactionMsMax) }),
    answers: answer<StepResult<'start'>>('{ producer, epoch }'),
  },
  'POST /v1/producer/append': {
    summary: "Appends a batch in Kafka's format, as base64, to the partition `LOG_ID.NUMBER` in a transaction.",
    needs: all(ownsTransaction, ({ partition }, permit) =>
      sendsTo('log')({ log: permit.logNameOf(partition) }, permit),
    ),
    publishes: true,
    body: producerRef.extend({ partition, block: z.base64() }),
    answers: answer<StepResult<'append'>>('{ offset }'),
  },
  'POST /v1/producer/verify': {
    summary: 'Checks that a transaction is still open.',
    needs: ownsTransaction,
    isRoutine: true,
    body: producerRef,
    answers: answer<StepResult<'verify'>>('{ transaction }'),
  },
  'POST /v1/producer/end': {
    summary: 'Commits or aborts a transaction.',
    needs: all(ownsTransaction, ({ partitions }, permit) => {
      for (const each of [partitions].flat()) permit.require('write', permit.logNameOf(each))
    }),
    isRoutine: true,
    body: producerRef.extend({ outcome: z.enum(['commit', 'abort']), partitions: z.array(partition) }),
    answers: answer<StepResult<'end'>>('{ producer, epoch }'),
  },
  'POST /v1/commit': {
    summary:
      'Sends messages and acknowledges received messages, either all or none. Values are in base64. `children` are messages too.',
    needs: commits,
    isRoutine: true,
    body: z.strictObject({
      send: z.array(messageJson).default([]),
      ack: z.array(z.strictObject({ topic: z.string(), receipt: z.string() })).default([]),
    }),
  },
  'GET /v1/schedules': {
    summary: 'Lists the schedules that have not ended.',
    needs: 'login',
    shows: (all: ScheduleSummary[], permit) => all.filter(({ namespace = defaultNamespace }) => permit.sees(namespace)),
    answers: answer<ScheduleSummary[]>('ScheduleSummary[]'),
  },
  'POST /v1/schedule/add': {
    summary: 'Stores a message that is sent later, once or repeatedly. The value is in base64.',
    needs: ({ message }, permit) => sendsMessage(fieldsOf(message), permit),
    publishes: true,
    isRoutine: false,
    body: z.strictObject({ message: messageJson, schedule }),
    answers: answer<{ id: string }>('{ id }'),
  },
  'POST /v1/schedule/cancel': {
    summary:
      'Cancels the schedule with this id or name. Only an administrator can cancel the schedules of others. `isCancelled` is false if there is no such schedule.',
    needs: 'login',
    body: z.strictObject({ id: z.string() }),
    answers: answer<{ isCancelled: boolean }>('{ isCancelled }'),
  },
} satisfies Definitions
