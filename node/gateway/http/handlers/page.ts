/** Handles the routes for the web console. */

import { setTimeout as sleep } from 'node:timers/promises'
import { findingsOf, gatherFacts, logStatusesOf } from '../../../base/diagnosis/diagnosis.ts'
import { GrapevineError, isError } from '../../../base/errors.ts'
import { expecting } from '../../../base/tasks.ts'
import type { Peer } from '../../../base/types.ts'
import { storedNameOf } from '../../../base/wire/namespace.ts'
import { parseTopic } from '../../../base/wire/topic.ts'
import type { Rules } from '../../../broker/queue-catalog.ts'
import { brokerOf } from '../../contract.ts'
import { api, type Route } from '../api/api.ts'
import type { LogGroupJson, pageApi } from '../api/page.ts'
import { badRequest } from '../failures.ts'
import { tokenOf } from '../guard.ts'
import type { History } from '../history.ts'
import { type ApiLogins, isRemote } from '../logins.ts'
import type { Handlers } from '../route.ts'

/**
 * How long to wait for the status of a group on a log. A log without a quorum cannot report that status, and must not
 * delay the response about the other logs.
 */
const groupStatusMs = 2_000

export function pageHandlers(peer: Peer, logins: ApiLogins, history: History): Handlers<typeof pageApi> {
  return {
    'POST /v1/link': ({ request: { raw, apiCaller } }) => ({ path: logins.link(raw, apiCaller) }),
    'POST /v1/session/end': ({ request: { raw } }) => logins.sessionsOf(raw).end(tokenOf(raw.headers)),
    'GET /v1/whoami': ({ request: { apiCaller } }) => ({ user: apiCaller.account?.name, level: apiCaller.level }),
    'GET /v1/rights': ({ request: { apiCaller } }) => {
      const { account } = apiCaller
      return account !== undefined && 'summary' in account ? { rights: account.summary().rights } : {}
    },
    'POST /v1/may': ({ body, request: { apiCaller } }) =>
      body.requests.map(
        ({ route, input }) => Object.hasOwn(api, route) && apiCaller.meets(api[route as Route].needs, input),
      ),
    'GET /v1/stored-name': ({ query }) => {
      const storedName = storedNameOf(query.namespace, query.name)
      if (storedName === undefined) throw badRequest('the name is empty or too long')
      return { storedName }
    },
    'POST /v1/session': async ({ body, request: { raw } }) => {
      const sessions = logins.sessionsOf(raw)
      const token =
        'word' in body
          ? sessions.redeem(body.word, isRemote(raw))
          : sessions.begin(await logins.logInAnew(raw, { name: body.user, password: body.password }))
      if (token !== undefined) return { token }
      const sentence =
        'the link was used already, or belongs to another peer or machine: `grapevine open` creates a new link'
      throw new GrapevineError('ApiFailed', sentence, { status: 401 })
    },
    'GET /v1/history': ({ query }) => history.of(query.of),
    'GET /v1/events/recent': () => history.events,
    'GET /v1/health': async () => {
      const facts = await gatherFacts(peer, { now: Date.now, sleep })
      return { findings: findingsOf(facts), shortfalls: facts.shortfalls ?? [] }
    },
    'GET /v1/logs/status': async () => {
      const logs = await logStatusesOf(peer)
      const groups = await Promise.all(logs.flatMap((log) => log.groups.map((name) => groupOf(peer, log.name, name))))
      history.addLogs({ logs, groups })
      return { logs, groups }
    },
    'POST /v1/connection/close': async ({ body }) => {
      const { connections } = brokerOf(peer, 'api')
      const found = (await connections.list()).find((each) => each.peer === body.peer && each.name === body.name)
      if (found === undefined || !(await connections.close(found, 'Closed by an operator')))
        throw badRequest('the connection has ended, or its peer does not answer')
    },
    'GET /v1/queue/rules': async ({ query }) => rulesOf(peer, query.queue),
  }
}

async function groupOf(peer: Peer, log: string, name: string): Promise<LogGroupJson> {
  const status = peer.log(log).group(name).status()
  const late = sleep(groupStatusMs, undefined, { ref: false })
  return (await Promise.race([status, late]).catch(expecting(isError))) ?? { log, name }
}

/**
 * Returns the rules of a queue. If `peer` is only a client of a peer in another process, the rules are not accessible,
 * and the result is an empty object.
 */
function rulesOf(peer: Peer, queue: string): Rules {
  const name = parseTopic(queue)
  return ('broker' in peer ? brokerOf(peer, 'api').catalog.rulesOf(name) : undefined) ?? {}
}
