/** Read-only routes that summarise the cluster for the web console. */
import { setTimeout as sleep } from 'node:timers/promises'
import { z } from 'zod'
import { type Finding, findingsOf, gatherFacts, logStatusesOf } from '../../base/diagnosis/diagnosis.ts'
import type { LogGroupStatus, LogStatus, Peer, Shortfall } from '../../base/types.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { brokerOf } from '../contract.ts'
import type { History } from './history.ts'
import { type Route, route } from './route.ts'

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

export type { Rules }

/**
 * How long to wait for the status of a group on a log. A log without a quorum cannot report that status, and must not
 * delay the response about the other logs.
 */
const groupStatusMs = 2_000

export function healthRoutes(peer: Peer, history: History): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/health',
      summary: 'Runs the checks of `grapevine doctor`. Takes three seconds longer while replicas are missing.',
      answers: '{ findings, shortfalls }',
      async handle(): Promise<HealthJson> {
        const facts = await gatherFacts(peer, { now: Date.now, sleep })
        return { findings: findingsOf(facts), shortfalls: facts.shortfalls ?? [] }
      },
    }),
    route({
      method: 'GET',
      path: '/v1/logs/status',
      summary: 'Returns the status of every log and of every group on a log.',
      answers: '{ logs, groups }. A group has only `log` and `name` if its status is unavailable',
      async handle(): Promise<LogsJson> {
        const logs = await logStatusesOf(peer)
        const groups = await Promise.all(logs.flatMap((log) => log.groups.map((name) => groupOf(peer, log.name, name))))
        history.addLogs({ logs, groups })
        return { logs, groups }
      },
    }),
    route({
      method: 'GET',
      path: '/v1/queue/rules',
      summary:
        'Returns the rules of a queue, including those from AMQP arguments and policies. Does not open the queue.',
      answers: 'the rules that the queue has, by name',
      query: z.strictObject({ queue: z.string() }),
      handle: async ({ query }): Promise<Rules> => rulesOf(peer, query.queue),
    }),
  ]
}

async function groupOf(peer: Peer, log: string, name: string): Promise<LogGroupJson> {
  const status = peer.log(log).group(name).status()
  const late = sleep(groupStatusMs, undefined, { ref: false })
  return (await Promise.race([status, late]).catch(() => undefined)) ?? { log, name }
}

/**
 * Returns the rules of a queue. If `peer` is only a client of a peer in another process, the rules are not accessible,
 * and the result is an empty object.
 */
function rulesOf(peer: Peer, queue: string): Rules {
  const name = parseTopic(queue)
  return ('broker' in peer ? brokerOf(peer, 'api').catalog.rulesOf(name) : undefined) ?? {}
}
