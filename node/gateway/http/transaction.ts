/** The routes for transactions. The client holds a producer's state, so it may repeat each step of a transaction. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { blockHeaderOf, checkBlock } from '../../base/wire/block.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { ApiBroker } from './broker.ts'
import { badRequest } from './frame.ts'
import { type Route, route } from './route.ts'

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

export function transactionRoutes(broker: ApiBroker): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/transactions',
      summary: 'Lists the transactions that have not ended, including those of Kafka clients.',
      answers: 'TransactionSummary[]',
      handle: () => broker.peer.transactions(),
    }),
    route({
      method: 'POST',
      path: '/v1/transactions/abort',
      summary: 'Aborts the open transaction that has this transactional id.',
      answers: '{}',
      body: z.strictObject({ id: z.string() }),
      async handle({ body }) {
        await broker.peer.abortTransaction(body.id)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/producer/log',
      summary: 'Returns the id and the partitioning of a log, which a producer needs to append in a transaction.',
      answers: '{ id, partitions, keyHash, compact, keyless }',
      body: z.strictObject({ log: z.string() }),
      handle: ({ body }) => broker.log(body.log).transactionTarget.shape(),
    }),
    route({
      method: 'POST',
      path: '/v1/producer/start',
      summary: 'Returns the epoch for a new transaction. A `producer` and `epoch` of -1 fence the earlier producers.',
      answers: '{ producer, epoch }',
      body: producerRef.extend({ timeoutMs: z.int().min(1).max(limits.kafkaTransactionMsMax) }),
      handle: ({ body }) => broker.producerCalls().start(body),
    }),
    route({
      method: 'POST',
      path: '/v1/producer/append',
      summary: "Appends a batch in Kafka's format, as base64, to the partition `LOG_ID.NUMBER` in a transaction.",
      answers: '{ offset }',
      body: producerRef.extend({ partition, block: z.base64() }),
      handle: ({ body }) => broker.producerCalls().append({ ...body, block: blockOf(body) }),
    }),
    route({
      method: 'POST',
      path: '/v1/producer/verify',
      summary: 'Checks that a transaction is still open.',
      answers: '{ transaction }',
      body: producerRef,
      handle: ({ body }) => broker.producerCalls().verify(body),
    }),
    route({
      method: 'POST',
      path: '/v1/producer/end',
      summary: 'Commits or aborts a transaction.',
      answers: '{ producer, epoch }',
      body: producerRef.extend({ outcome: z.enum(['commit', 'abort']), partitions: z.array(partition) }),
      handle: ({ body }) => broker.producerCalls().end(body),
    }),
  ]
}

/** A block of another producer would open a transaction that no marker ever ends. */
function blockOf({ block: text, producer, epoch }: z.infer<typeof producerRef> & { block: string }): Buffer {
  const block = Buffer.from(text, 'base64')
  try {
    checkBlock(block)
  } catch (error) {
    throw badRequest(reasonOf(error))
  }
  const header = blockHeaderOf(block)
  if (!header.isTransactional || header.producer !== producer || header.epoch !== epoch)
    throw badRequest('the batch does not belong to the transaction')
  return block
}
