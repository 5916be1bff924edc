/** The routes for logs. The core validates the options. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Log, LogOptions, LogRecord, LogTarget, StartPosition } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { positionOf } from './frame.ts'
import { type DeadLettersJson, deadLettersJsonOf } from './group.ts'
import { base64Of } from './respond.ts'
import { type Route, route } from './route.ts'
import { publishedValue, valueBytes } from './value.ts'

const logRef = z.strictObject({ log: z.string() })
/**
 * The codec of the records. Compaction needs the codec to recognise tombstones. With the JSON codec, a record with the
 * value `null` is a tombstone.
 */
const codec = z.enum(['json', 'text', 'bytes']).default('json')
const createBody = logRef.extend({
  options: z
    .record(z.string(), z.unknown())
    .default({})
    .transform((options) => options as Omit<LogOptions, 'codec'>),
  codec,
})
const appendBody = publishedValue(
  logRef.extend({
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    key: z.string().optional(),
    headers: z.record(z.string(), z.string()).optional(),
    partition: z.int().optional(),
    expect: z.int().nullable().optional(),
    timeoutMs: z.number().positive().max(limits.apiPollMs).optional(),
  }),
)

const appendManyBody = logRef.extend({
  records: z.array(
    z.strictObject({
      value: z.base64(),
      key: z.string().optional(),
      headers: z.record(z.string(), z.string()).optional(),
      expect: z.int().nullable().optional(),
    }),
  ),
  partition: z.int().optional(),
  timeoutMs: z.number().optional(),
  atomic: z.boolean().optional(),
})

const targetBody = logRef.extend({ queue: z.string().optional(), exchange: z.string().optional() })
const groupRef = logRef.extend({ group: z.string() })
const deadBody = groupRef.extend({ deadLetter: z.string().optional(), max: z.number().optional() })

export type LogRecordJson = Omit<LogRecord<string>, 'key'> & { key?: string | undefined }

export function logRoutes(broker: ApiBroker): Route[] {
  const groupOf = ({ log, group, deadLetter }: Omit<z.infer<typeof deadBody>, 'max'>) =>
    broker.log(log).group(group, { ...(deadLetter !== undefined && { deadLetter }) })
  return [
    route({
      method: 'GET',
      path: '/v1/logs',
      summary: 'Lists all known logs.',
      answers: 'LogSummary[]',
      handle: () => broker.peer.logs(),
    }),
    route({
      method: 'POST',
      path: '/v1/log/create',
      summary:
        'Creates a log on all peers. Succeeds if the log exists with the same settings, and fails if the settings differ.',
      answers: '{}',
      body: createBody,
      async handle({ body: { log, options, codec } }) {
        await broker.log(log, options).create(codec)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/append',
      summary:
        'Appends one record, and responds when a quorum has it on disk. With `expect`, the append succeeds only if that is the last offset of the key, or of the partition if there is no key. `null` expects no earlier record.',
      answers: 'LogPlace',
      body: appendBody,
      handle: ({ body: { log, value, encoding, ...options } }) =>
        broker.log(log).append(valueBytes(value, encoding), options),
    }),
    route({
      method: 'POST',
      path: '/v1/log/append-many',
      summary:
        'Appends records with base64 values. The append is atomic within each partition. With `atomic`, it fails unless all records fit into one batch of one partition.',
      answers: '{ appended }',
      body: appendManyBody,
      handle: ({ body: { log, records, ...options } }) =>
        broker.log(log).appendMany(
          records.map((record) => ({ ...record, value: valueBytes(record.value, 'base64') })),
          options,
        ),
    }),
    route({
      method: 'POST',
      path: '/v1/log/recover',
      summary: 'Recovers partitions that have permanently lost their quorum, from the most complete surviving replica.',
      answers: 'RecoveredPartition[]',
      body: logRef.extend({ dryRun: z.boolean().optional() }),
      handle: ({ body: { log, ...options } }) => broker.log(log).recover(options),
    }),
    route({
      method: 'POST',
      path: '/v1/log/latest',
      summary: 'Returns the newest record with a key. With `linearizable`, a quorum of the voters confirms the result.',
      answers: '{ record }, with its value as base64, or {} if there is none',
      body: logRef.extend({ key: z.string(), linearizable: z.boolean().optional(), timeoutMs: z.number().optional() }),
      async handle({ body: { log, key, ...options } }): Promise<{ record?: LogRecordJson }> {
        const record = await broker.log(log).latest(key, options)
        return record === undefined ? {} : { record: { ...record, value: base64Of(record.value) } }
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/settings',
      summary: 'Returns the retention and compaction settings of a log.',
      answers: '{ retention, compact }',
      body: logRef,
      handle: ({ body }) => broker.log(body.log).settings(),
    }),
    route({
      method: 'POST',
      path: '/v1/log/configure',
      summary: 'Changes the retention and compaction settings of a log. Omitted settings are not changed.',
      answers: '{ retention, compact }',
      body: logRef.extend({
        settings: z
          .record(z.string(), z.unknown())
          .transform((given) => given as Parameters<Log<unknown>['configure']>[0]),
        codec,
      }),
      handle: ({ body }) => broker.log(body.log).configure(body.settings, body.codec),
    }),
    route({
      method: 'GET',
      path: '/v1/log',
      summary: 'Returns the leader, the voters and the replicas of each partition of a log.',
      answers: 'LogStatus',
      query: logRef,
      handle: ({ query }) => broker.log(query.log).status(),
    }),
    route({
      method: 'GET',
      path: '/v1/log/group',
      summary: 'Returns the members and the progress of a group on a log.',
      answers: 'LogGroupStatus',
      query: groupRef,
      handle: ({ query: { log, group } }) => broker.log(log).group(group).status(),
    }),
    route({
      method: 'POST',
      path: '/v1/log/group/seek',
      summary: 'Moves a group on a log to another position, in one partition or in all partitions.',
      answers: '{}',
      body: groupRef.extend({ to: positionOf<StartPosition>(), partition: z.int().optional() }),
      async handle({ body: { log, group, to, partition } }) {
        await broker
          .log(log)
          .group(group)
          .seek(to, { ...(partition !== undefined && { partition }) })
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/group/delete',
      summary: 'Deletes a group on a log.',
      answers: '{}',
      body: groupRef,
      async handle({ body: { log, group } }) {
        await broker.log(log).group(group).delete()
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/group/dead',
      summary: 'Returns the dead letters of a group on a log without removing them.',
      answers: '{ records }, each with its value as base64 and the topic that it is on',
      body: deadBody,
      handle: async ({ body: { max, ...group } }): Promise<DeadLettersJson> =>
        deadLettersJsonOf(await groupOf(group).deadLetters({ ...(max !== undefined && { max }) })),
    }),
    route({
      method: 'POST',
      path: '/v1/log/group/redrive',
      summary:
        'Redelivers the dead letters of a group on a log to that group. Other readers of the log are not affected.',
      answers: '{ count }',
      body: deadBody,
      handle: async ({ body: { max, ...group } }) => ({
        count: await groupOf(group).redrive({ ...(max !== undefined && { max }) }),
      }),
    }),
    route({
      method: 'POST',
      path: '/v1/log/grow',
      summary: 'Adds partitions to a log, until the log has `partitions` of them.',
      answers: '{}',
      body: logRef.extend({ partitions: z.number() }),
      async handle({ body }) {
        await broker.log(body.log).grow(body.partitions)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/terminate',
      summary: 'Makes a log refuse all further records, and returns the end offset of each partition.',
      answers: '{ ends }',
      body: logRef,
      handle: ({ body }) => broker.log(body.log).terminate(),
    }),
    route({
      method: 'POST',
      path: '/v1/log/trim',
      summary: 'Removes the records before an offset from one partition of a log.',
      answers: '{}',
      body: logRef.extend({ partition: z.int().optional(), before: z.number() }),
      async handle({ body: { log, ...place } }) {
        await broker.log(log).trim(place)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/bind',
      summary: "Sends a log's records to a queue or an exchange. `from` is `earliest`, `latest` or a time in ms.",
      answers: '{}',
      body: targetBody.extend({
        route: z.string().optional(),
        from: z.union([z.enum(['earliest', 'latest']), z.number()]).optional(),
      }),
      async handle({ body: { log, from, ...target } }) {
        await broker.log(log).bind({ ...(target as LogTarget), from: typeof from === 'number' ? new Date(from) : from })
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/unbind',
      summary: 'Removes the binding from a log to a queue or an exchange.',
      answers: '{}',
      body: targetBody,
      async handle({ body: { log, ...target } }) {
        await broker.log(log).unbind(target as LogTarget)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/log/delete',
      summary: 'Deletes a log on all peers.',
      answers: '{}',
      body: logRef,
      async handle({ body }) {
        await broker.log(body.log).delete()
        return {}
      },
    }),
  ]
}
