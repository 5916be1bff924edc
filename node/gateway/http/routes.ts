/** Gives each route and each WebSocket of `api/` its handler. */

import type { WebSocket } from 'ws'
import type { Connection, Served } from '../served.ts'
import type { Api, sockets } from './api/api.ts'
import type { ApiBroker } from './broker.ts'
import { serveConsume } from './consume.ts'
import { serveEvents, serveGroupEvents } from './events.ts'
import { accessHandlers } from './handlers/access.ts'
import { exchangeHandlers } from './handlers/exchange.ts'
import { logHandlers } from './handlers/log.ts'
import { monitorHandlers } from './handlers/monitor.ts'
import { pageHandlers } from './handlers/page.ts'
import { peerHandlers } from './handlers/peer.ts'
import { queueHandlers } from './handlers/queue.ts'
import { schemaHandlers } from './handlers/schema.ts'
import { subjectHandlers } from './handlers/subject.ts'
import { topicHandlers } from './handlers/topic.ts'
import { transactionHandlers } from './handlers/transaction.ts'
import type { History } from './history.ts'
import { serveAppend } from './log-append.ts'
import { serveRead } from './log-read.ts'
import { servePublish } from './publish.ts'
import { serveRespond } from './respond.ts'
import type { Handlers } from './route.ts'
import type { Sessions } from './session.ts'
import { serveSubjects } from './subject.ts'
import { serveSubscribe } from './subscribe.ts'

export function handlersOf(broker: ApiBroker, sessions: Sessions, history: History, served: Served): Handlers<Api> {
  const { peer } = broker
  return {
    ...peerHandlers(peer),
    ...pageHandlers(peer, sessions, history),
    ...monitorHandlers(peer),
    ...accessHandlers(peer),
    ...schemaHandlers(peer),
    ...topicHandlers(broker),
    ...queueHandlers(broker, served),
    ...exchangeHandlers(broker),
    ...subjectHandlers(broker),
    ...logHandlers(broker),
    ...transactionHandlers(broker),
  }
}

type Serve = (socket: WebSocket, broker: ApiBroker, query: object, connection: Connection) => void

export const socketHandlers: Record<keyof typeof sockets, Serve> = {
  '/v1/publish': servePublish,
  '/v1/subscribe': serveSubscribe,
  '/v1/consume': serveConsume,
  '/v1/subject/subscribe': serveSubjects,
  '/v1/log/appends': serveAppend,
  '/v1/log/read': serveRead,
  '/v1/respond': serveRespond,
  '/v1/events': serveEvents,
  '/v1/group-events': serveGroupEvents,
}
