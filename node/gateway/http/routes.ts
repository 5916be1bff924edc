/** Gives each route of `api/` its handler. */

import type { Served } from '../served.ts'
import type { Api } from './api/api.ts'
import type { ApiBroker } from './broker.ts'
import { accessHandlers } from './handlers/access.ts'
import { exchangeHandlers } from './handlers/exchange.ts'
import { linkHandlers } from './handlers/link.ts'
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
import type { ApiLogins } from './logins.ts'
import type { Handlers } from './route.ts'

export function handlersOf(broker: ApiBroker, logins: ApiLogins, history: History, served: Served): Handlers<Api> {
  const { peer } = broker
  return {
    ...peerHandlers(peer),
    ...pageHandlers(peer, logins, history),
    ...monitorHandlers(peer),
    ...accessHandlers(peer),
    ...linkHandlers(peer),
    ...schemaHandlers(peer),
    ...topicHandlers(broker),
    ...queueHandlers(broker, served),
    ...exchangeHandlers(broker),
    ...subjectHandlers(broker),
    ...logHandlers(broker),
    ...transactionHandlers(broker),
  }
}
