/** The routes that send a message to a queue and move messages from one queue to another. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { QueueOptions } from '../../base/types.ts'
import { type ApiBroker, type BrokerRecord, returnUnused } from './broker.ts'
import { badRequest } from './frame.ts'
import { type Route, route } from './route.ts'
import { publishedValue, valueBytes } from './value.ts'

const options = z.record(z.string(), z.unknown()).transform((given) => given as Omit<QueueOptions, 'codec'>)
const sendBody = publishedValue(
  z.strictObject({
    queue: z.string(),
    options,
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    headers: z.record(z.string(), z.string()).optional(),
    delayMs: z.number().optional(),
    priority: z.number().optional(),
    tenant: z.string().optional(),
    groupId: z.string().optional(),
    dedupId: z.string().optional(),
    dedupScope: z.enum(['group', 'queue']).optional(),
    expiresMs: z.number().optional(),
    expiresDead: z.union([z.boolean(), z.number()]).optional(),
  }),
)
const moveBody = z.strictObject({
  queue: z.string(),
  options,
  to: z.string(),
  max: z.int().min(1).max(limits.groupConcurrencyMax).default(limits.groupConcurrencyMax),
})

/** When messages are moved to another queue, this many are received and resent at a time. */
const partRecords = 100

export function sendRoutes(broker: ApiBroker): Route[] {
  return [
    route({
      method: 'POST',
      path: '/v1/queue/send',
      summary: 'Sends one message to a queue.',
      answers: 'Receipt',
      body: sendBody,
      handle: ({ body: { queue, options, value, encoding, ...how } }) =>
        broker.queue(queue, options).send(valueBytes(value, encoding), how),
    }),
    route({
      method: 'POST',
      path: '/v1/queue/move',
      summary: 'Moves up to `max` ready messages to another queue. Repeat the request until the count is 0.',
      answers: '{ count }',
      body: moveBody,
      handle: async ({ body }) => ({ count: await move(broker, body) }),
    }),
  ]
}

/**
 * Moves messages to the queue `to`, and returns how many were moved. Each message is sent to the destination before it
 * is acknowledged in the source queue. A crash between the two steps leaves the message in both queues.
 */
async function move(broker: ApiBroker, { queue, options, to, max }: z.infer<typeof moveBody>): Promise<number> {
  if (to === queue) throw badRequest('a queue cannot be moved to itself')
  const from = broker.queue(queue, options)
  const settings = (await broker.peer.queues()).find(({ name }) => name === to)?.settings
  const isFifo = settings?.type === 'key-shared'
  const target = broker.queue(to, { fifo: isFifo, quorum: settings?.quorum ?? false })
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
    const moved = await Promise.allSettled(records.map(resend))
    count += moved.filter(({ status }) => status === 'fulfilled').length
    const failed = moved.find((each) => each.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }
  return count
}
