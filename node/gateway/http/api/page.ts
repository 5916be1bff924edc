/** Defines the routes for the web console. */
import { z } from 'zod'
import type { Finding } from '../../../base/diagnosis/diagnosis.ts'
import { limits } from '../../../base/limits.ts'
import type { LogGroupStatus, LogStatus, PeerEvent, Shortfall, UserSummary } from '../../../base/types.ts'
import type { Rules } from '../../../broker/queue-catalog.ts'
import { answer, type Definitions } from './definition.ts'
import { type Level, on, type Rule, seenBy, seesNamespace } from './need.ts'

export interface CallerJson {
  /** Missing for the token of the peer. */
  user?: string | undefined
  level: Level
}

export interface HealthJson {
  findings: Finding[]
  /** The topics, log partitions and other objects that have been under-replicated for several seconds. */
  shortfalls: Shortfall[]
}

/**
 * A consumer group on a log. If the group's status did not arrive in time, only the fields `log` and `name` are set.
 */
export type LogGroupJson = Pick<LogGroupStatus, 'log' | 'name'> & Partial<LogGroupStatus>

export interface LogsJson {
  logs: LogStatus[]
  groups: LogGroupJson[]
}

export interface HistoryJson {
  everyMs: number
  /** When the last sample was taken. */
  time: number
  /** The samples of each metric, oldest first. A missing sample is null. */
  values: Record<string, (number | null)[]>
}

/** `total` and `peer` cover all namespaces. */
const seesHistory: Rule = ({ of }, permit) => {
  if (!permit.has('read-only')) permit.require('see', String(of).split('/')[1])
}

export const pageApi = {
  'POST /v1/link': {
    summary: 'Creates a link that signs one browser in to the web console, and that works only once.',
    needs: 'login',
    isRoutine: true,
    answers: answer<{ path: string }>('{ path }, to be appended to the address of the API'),
  },
  'POST /v1/session': {
    summary: 'Exchanges a password, or the one-time code `word` of a sign-in link, for a token that expires.',
    needs: 'nothing',
    isRoutine: true,
    body: z.union([z.strictObject({ word: z.string() }), z.strictObject({ user: z.string(), password: z.string() })]),
    answers: answer<{ token: string }>('{ token }'),
  },
  'POST /v1/session/end': {
    summary: 'Ends the session whose token the request carries.',
    needs: 'login',
    isRoutine: true,
  },
  'GET /v1/whoami': {
    summary: 'Returns the user and the role of the caller.',
    needs: 'login',
    answers: answer<CallerJson>('{ user, level }. `level` is `login`, `read-only`, `administrator` or `token`'),
  },
  'GET /v1/rights': {
    summary: "Returns the caller's own permissions. A caller with a token has no such list.",
    needs: 'login',
    answers: answer<Partial<Pick<UserSummary, 'rights'>>>('{ rights }'),
  },
  'POST /v1/may': {
    summary: 'Says for each request, such as `POST /v1/queue/purge`, whether the permissions allow it. Runs none.',
    needs: 'login',
    isRoutine: true,
    body: z.strictObject({
      requests: z.array(z.strictObject({ route: z.string(), input: z.unknown() })).max(limits.apiRecordsMax),
    }),
    answers: answer<boolean[]>('boolean[]'),
  },
  'GET /v1/stored-name': {
    summary: 'Returns the name that the other routes take for a queue, topic, exchange or log in a namespace.',
    needs: seesNamespace,
    query: z.strictObject({ namespace: z.string(), name: z.string() }),
    answers: answer<{ storedName: string }>('{ storedName }'),
  },
  'GET /v1/history': {
    summary:
      'Returns the last hour of `peer`, `total`, `topic/NAME`, `queue/NAME`, `group/TOPIC/NAME`, `log/NAME` or `log/NAME/GROUP`. Topics, queues and groups are sampled if this peer stores them. Logs are sampled when `/v1/logs/status` is requested.',
    needs: seesHistory,
    query: z.strictObject({ of: z.string() }),
    answers: answer<HistoryJson>(
      '{ everyMs, time, values }: the samples of each value, oldest first. The last sample was taken at `time`, and a missing sample is null. `published`, `appended`, `sent` and `received` are per second',
    ),
  },
  'GET /v1/events/recent': {
    summary: 'Returns the latest events of the peer, oldest first.',
    needs: 'read-only',
    answers: answer<readonly PeerEvent[]>('PeerEvent[]'),
  },
  'GET /v1/health': {
    summary: 'Runs the checks of `grapevine doctor`. Takes three seconds longer while replicas are missing.',
    needs: 'read-only',
    answers: answer<HealthJson>('{ findings, shortfalls }'),
  },
  'GET /v1/logs/status': {
    summary: 'Returns the status of every log and of every group on a log.',
    needs: 'login',
    shows: ({ logs, groups }: LogsJson, permit) => ({
      logs: seenBy('name')(logs, permit),
      groups: seenBy('log')(groups, permit),
    }),
    answers: answer<LogsJson>('{ logs, groups }. A group has only `log` and `name` if its status is unavailable'),
  },
  'POST /v1/connection/close': {
    summary: "Closes a client's connection, given by its `peer` and `name` in the inventory.",
    needsNoMajority: true,
    needs: 'administrator',
    body: z.strictObject({ peer: z.string(), name: z.string() }),
  },
  'GET /v1/queue/rules': {
    summary: 'Returns the rules of a queue, including those from AMQP arguments and policies. Does not open the queue.',
    needs: on('see', 'queue'),
    query: z.strictObject({ queue: z.string() }),
    answers: answer<Rules>('the rules that the queue has, by name'),
  },
} satisfies Definitions
