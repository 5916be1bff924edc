/** The routes that browse the records of a topic and publish single records. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { ApiBroker } from './broker.ts'
import { type Route, route } from './route.ts'
import { scanQuery } from './scan.ts'
import { searchRecords } from './search.ts'
import { publishedValue, valueBytes } from './value.ts'

const recordsQuery = scanQuery.extend({ topic: z.string() })
const publishBody = publishedValue(
  z.strictObject({
    topic: z.string(),
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    key: z.string().optional(),
    headers: z.record(z.string(), z.string()).optional(),
    confirm: z.union([z.literal('auto'), z.int().min(0)]).optional(),
    timeoutMs: z.number().positive().max(limits.apiPollMs).optional(),
  }),
)

export function recordRoutes(broker: ApiBroker): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/records',
      summary:
        'Returns records of a topic, in the order in which this peer stored them or newest first. `key`, `header` (NAME or NAME=VALUE) and `text` (a part of the value) filter the records.',
      answers:
        '{ records, next, looked, lookedTo, startOffset, endOffset }: for the next page, pass `next` as `offset`, or as `before` if the order is `newest`. `lookedTo` is the time of the last scanned record',
      query: recordsQuery,
      handle: ({ query }) => searchRecords(broker, query),
    }),
    route({
      method: 'POST',
      path: '/v1/records',
      summary: 'Publishes one record.',
      answers: 'Receipt',
      body: publishBody,
      handle: ({ body: { topic, value, encoding, ...options } }) =>
        broker.topic(topic).publish(valueBytes(value, encoding), options),
    }),
  ]
}
