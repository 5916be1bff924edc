/** Defines the routes for topics, their groups and requests. */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type {
  GroupPosition,
  GroupStatus,
  GroupSummary,
  Receipt,
  TopicChange,
  TopicSettings,
} from '../../../base/types.ts'
import type { SubscriptionSummary } from '../broker.ts'
import { groupOpening, positionOf } from '../frame.ts'
import type { DeadLettersJson } from '../record-json.ts'
import type { ShownRecords } from '../search.ts'
import { publishedValue } from '../value.ts'
import { answer, type Definitions, given } from './definition.ts'
import { all, on, onAny, onGroup, onTopic, seenBy, sendsTo } from './need.ts'

export const whole = z.coerce.number().int().min(0)

export const scanQuery = z.strictObject({
  /**
   * Where a scan with the order `oldest` starts. `offset` takes precedence over `time` (in ms). Without either, the
   * scan starts at the earliest record.
   */
  offset: whole.optional(),
  time: whole.optional(),
  order: z.enum(['oldest', 'newest']).default('oldest'),
  /** With the order `newest`, only records before this offset are returned. */
  before: whole.optional(),
  key: z.string().optional(),
  /** A header that the record must have: `NAME` for any value, or `NAME=VALUE`. */
  header: z.string().optional(),
  /** Text that the value must contain, as UTF-8. */
  text: z.string().optional(),
  max: whole.min(1).max(limits.apiRecordsMax).default(50),
  /** Returns only one record, but all of its value. */
  whole: z.literal('true').optional(),
})

export type ScanQuery = z.infer<typeof scanQuery>

const topicRef = z.strictObject({ topic: z.string() })
/** The schema accepts any object as `settings`, because `Topic.configure` validates the fields. */
const configureBody = topicRef.extend({
  settings: given<TopicChange>(),
  codec: z.enum(['json', 'text', 'bytes']).default('json'),
})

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

const groupSeek = groupOpening.extend({ to: positionOf<GroupPosition>() })
const groupsQuery = z.strictObject({ topic: z.string().optional() })
const limitedOpening = groupOpening.extend({ max: z.number().optional() })

const requestBody = z.strictObject({
  topic: z.string(),
  value: z.base64(),
  timeoutMs: z.number().optional(),
  headers: z.record(z.string(), z.string()).optional(),
})

export const topicApi = {
  'POST /v1/topic/settings': {
    summary: 'Returns the settings of a topic, which all peers share.',
    needs: on('see', 'topic'),
    isRoutine: true,
    body: topicRef,
    answers: answer<TopicSettings>('TopicSettings'),
  },
  'POST /v1/topic/configure': {
    summary: 'Changes the settings of a topic, and creates the topic if necessary. Omitted settings stay unchanged.',
    needs: onTopic('configure'),
    body: configureBody,
    answers: answer<TopicSettings>('TopicSettings'),
  },
  'POST /v1/topic/delete': {
    summary: 'Deletes a topic or queue on all peers, with its records and groups.',
    needs: on('configure', 'topic'),
    body: topicRef,
  },
  'POST /v1/subscription/delete': {
    summary: 'Deletes a named subscription on all peers.',
    needs: on('read', 'topic'),
    body: topicRef.extend({ name: z.string() }),
  },
  'GET /v1/records': {
    summary:
      'Returns records of a topic, in the order in which this peer stored them or newest first. `key`, `header` (NAME or NAME=VALUE) and `text` (a part of the value) filter the records. Long values are cut, but `whole=true` returns one whole record.',
    needs: onTopic('read'),
    query: recordsQuery,
    answers: answer<ShownRecords>(
      '{ records, next, looked, lookedTo, startOffset, endOffset }: for the next page, pass `next` as `offset`, or as `before` if the order is `newest`. `lookedTo` is the time of the last scanned record',
    ),
  },
  'POST /v1/records': {
    summary: 'Publishes one record.',
    needs: sendsTo('topic'),
    publishes: true,
    body: publishBody,
    answers: answer<Receipt>('Receipt'),
  },
  'GET /v1/subscriptions': {
    summary: 'Lists the named subscriptions of a topic, each with its approximate number of unacknowledged records.',
    needs: on('see', 'topic'),
    query: z.strictObject({ topic: z.string() }),
    answers: answer<SubscriptionSummary[]>('{ name, lag }[]. `lag` is missing if this peer does not store the topic'),
  },
  'GET /v1/groups': {
    summary: 'Lists the consumer groups of one topic, or of all topics.',
    needs: onAny('see', 'topic'),
    shows: seenBy('topic'),
    query: groupsQuery,
    answers: answer<GroupSummary[]>('GroupSummary[]'),
  },
  'POST /v1/group': {
    summary: 'Returns the settings, members and lag of one group, as this peer knows them.',
    needs: onGroup('see'),
    isRoutine: true,
    body: groupOpening,
    answers: answer<GroupStatus>('GroupStatus'),
  },
  'POST /v1/group/seek': {
    summary: 'Moves a group to a position.',
    needs: onGroup('read'),
    body: groupSeek,
  },
  'POST /v1/group/delete': {
    summary: 'Deletes a group on all peers.',
    needs: onGroup('configure'),
    body: groupOpening,
  },
  'POST /v1/group/dead': {
    summary: 'Returns the dead letters of a group without removing them.',
    needs: onGroup('read'),
    isRoutine: true,
    delivers: true,
    body: limitedOpening,
    answers: answer<DeadLettersJson>('{ records }, each with its value as base64 and the name of its topic'),
  },
  'POST /v1/group/redrive': {
    summary: 'Sends the dead letters of a group back to that group. Other readers of the topic do not receive them.',
    needs: all(onGroup('read'), on('write', 'topic')),
    body: limitedOpening.extend({ ids: z.array(z.string()).optional() }),
    answers: answer<{ count: number }>('{ count }'),
  },
  'POST /v1/request': {
    summary: 'Sends a request to one responder of a topic, and returns the reply. Values are base64.',
    needs: sendsTo('topic'),
    publishes: true,
    delivers: true,
    body: requestBody,
    answers: answer<{ value: string }>('{ value }'),
  },
} satisfies Definitions
