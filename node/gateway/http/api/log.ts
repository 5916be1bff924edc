/** Defines the routes for logs and their groups. */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type {
  LogChange,
  LogGroupStatus,
  LogKeeping,
  LogOptions,
  LogPlace,
  LogRecord,
  LogStatus,
  LogSummary,
  RecoveredPartition,
  StartPosition,
} from '../../../base/types.ts'
import { nameOf } from '../../../base/wire/namespace.ts'
import { positionOf } from '../frame.ts'
import type { ShownLogRecord } from '../log-search.ts'
import type { DeadLettersJson } from '../record-json.ts'
import type { Found, Range } from '../scan.ts'
import { publishedValue } from '../value.ts'
import { answer, type Definitions, given } from './definition.ts'
import { all, on, onAny, seenBy, sendsTo } from './need.ts'
import { scanQuery, whole } from './topic.ts'

const logRef = z.strictObject({ log: z.string() })
/**
 * The codec of the records. Compaction needs the codec to recognise tombstones. With the JSON codec, a record with the
 * value `null` is a tombstone.
 */
const codec = z.enum(['json', 'text', 'bytes']).default('json')
const createBody = logRef.extend({
  options: given<Omit<LogOptions, 'codec'>>().default({}),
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

const logQuery = scanQuery.extend({ log: z.string(), partition: whole.default(0) })

type LogRecordJson = Omit<LogRecord<string>, 'key'> & { key?: string | undefined }

const bindsLog = all(
  on('read', 'log'),
  onAny('write', 'queue'),
  onAny('write', 'exchange'),
  ({ log, exchange, route = nameOf(String(log)) }, permit) => {
    if (exchange !== undefined) permit.requireRoute('write', exchange, route)
  },
)

const readsDeadLetters = all(onAny('read', 'deadLetter'), ({ log, deadLetter }, permit) => {
  if (deadLetter !== undefined) permit.requireDeadLetters(deadLetter, log)
})

export const logApi = {
  'GET /v1/logs': {
    summary: 'Lists all known logs.',
    needs: 'login',
    shows: seenBy('name'),
    answers: answer<LogSummary[]>('LogSummary[]'),
  },
  'POST /v1/log/create': {
    summary:
      'Creates a log on all peers. Succeeds if the log exists with the same settings, and fails if the settings differ.',
    needs: on('configure', 'log'),
    body: createBody,
  },
  'POST /v1/log/append': {
    summary:
      'Appends one record, and responds when a quorum has it on disk. With `expect`, the append succeeds only if that is the last offset of the key, or of the partition if there is no key. `null` expects no earlier record.',
    needs: sendsTo('log'),
    publishes: true,
    body: appendBody,
    answers: answer<LogPlace>('LogPlace'),
  },
  'POST /v1/log/append-many': {
    summary:
      'Appends records with base64 values. The append is atomic within each partition. With `atomic`, it fails unless all records fit into one batch of one partition.',
    needs: sendsTo('log'),
    publishes: true,
    body: appendManyBody,
    answers: answer<{ appended: number }>('{ appended }'),
  },
  'POST /v1/log/recover': {
    summary: 'Recovers partitions that have permanently lost their quorum, from the most complete surviving replica.',
    needsNoMajority: true,
    needs: 'administrator',
    body: logRef.extend({ dryRun: z.boolean().optional() }),
    answers: answer<RecoveredPartition[]>('RecoveredPartition[]'),
  },
  'POST /v1/log/latest': {
    summary: 'Returns the newest record with a key. With `linearizable`, a quorum of the voters confirms the result.',
    needs: on('read', 'log'),
    isRoutine: true,
    delivers: true,
    body: logRef.extend({ key: z.string(), linearizable: z.boolean().optional(), timeoutMs: z.number().optional() }),
    answers: answer<{ record?: LogRecordJson }>('{ record }, with its value as base64, or {} if there is none'),
  },
  'POST /v1/log/settings': {
    summary: 'Returns the retention and compaction settings of a log.',
    needs: on('see', 'log'),
    isRoutine: true,
    body: logRef,
    answers: answer<LogKeeping>('{ retention, compact }'),
  },
  'POST /v1/log/configure': {
    summary: 'Changes the retention and compaction settings of a log. Omitted settings are not changed.',
    needs: on('configure', 'log'),
    body: logRef.extend({
      settings: given<LogChange>(),
      codec,
    }),
    answers: answer<LogKeeping>('{ retention, compact }'),
  },
  'GET /v1/log': {
    summary: 'Returns the leader, the voters and the replicas of each partition of a log.',
    needs: on('see', 'log'),
    query: logRef,
    answers: answer<LogStatus>('LogStatus'),
  },
  'GET /v1/log/group': {
    summary: 'Returns the members and the progress of a group on a log.',
    needs: on('see', 'log'),
    query: groupRef,
    answers: answer<LogGroupStatus>('LogGroupStatus'),
  },
  'POST /v1/log/group/seek': {
    summary: 'Moves a group on a log to another position, in one partition or in all partitions.',
    needs: on('read', 'log'),
    body: groupRef.extend({ to: positionOf<StartPosition>(), partition: z.int().optional() }),
  },
  'POST /v1/log/group/delete': {
    summary: 'Deletes a group on a log.',
    needs: on('configure', 'log'),
    body: groupRef,
  },
  'POST /v1/log/group/dead': {
    summary: 'Returns the dead letters of a group on a log without removing them.',
    needs: all(on('read', 'log'), readsDeadLetters),
    isRoutine: true,
    delivers: true,
    body: deadBody,
    answers: answer<DeadLettersJson>('{ records }, each with its value as base64 and the topic that it is on'),
  },
  'POST /v1/log/group/redrive': {
    summary:
      'Redelivers the dead letters of a group on a log to that group. Other readers of the log are not affected.',
    needs: all(on('read', 'log'), on('write', 'log'), readsDeadLetters),
    body: deadBody.extend({ ids: z.array(z.string()).optional() }),
    answers: answer<{ count: number }>('{ count }'),
  },
  'POST /v1/log/grow': {
    summary: 'Adds partitions to a log, until the log has `partitions` of them.',
    needs: on('configure', 'log'),
    body: logRef.extend({ partitions: z.number() }),
  },
  'POST /v1/log/terminate': {
    summary: 'Makes a log refuse all further records, and returns the end offset of each partition.',
    needs: on('configure', 'log'),
    body: logRef,
    answers: answer<{ ends: number[] }>('{ ends }'),
  },
  'POST /v1/log/trim': {
    summary: 'Removes the records before an offset from one partition of a log.',
    needs: on('configure', 'log'),
    body: logRef.extend({ partition: z.int().optional(), before: z.number() }),
  },
  'POST /v1/log/bind': {
    summary: "Sends a log's records to a queue or an exchange. `from` is `earliest`, `latest` or a time in ms.",
    needs: all(bindsLog, ({ queue }, permit) => {
      if (queue !== undefined) permit.requireTarget(queue)
    }),
    body: targetBody.extend({
      route: z.string().optional(),
      from: z.union([z.enum(['earliest', 'latest']), z.number()]).optional(),
    }),
  },
  'POST /v1/log/unbind': {
    summary: 'Removes the binding from a log to a queue or an exchange.',
    needs: bindsLog,
    body: targetBody,
  },
  'POST /v1/log/delete': {
    summary: 'Deletes a log on all peers.',
    needs: on('configure', 'log'),
    body: logRef,
  },
  'GET /v1/log/records': {
    summary: 'Returns records of one partition of a log. The filters and the paging are those of `/v1/records`.',
    needs: on('read', 'log'),
    query: logQuery,
    answers: answer<Found<ShownLogRecord> & Range>('{ records, next, looked, lookedTo, startOffset, endOffset }'),
  },
} satisfies Definitions
