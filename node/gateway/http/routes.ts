/** All routes of the local API. */

import type { WebSocket } from 'ws'
import { version } from '../../base/version.ts'
import type { Connection, Served } from '../served.ts'
import { backupRoute } from './backup.ts'
import type { ApiBroker } from './broker.ts'
import { commitRoutes } from './commit.ts'
import { serveConsume } from './consume.ts'
import { serveEvents, serveGroupEvents } from './events.ts'
import { exchangeRoutes } from './exchange.ts'
import { meshQuery, whyQuery } from './frame.ts'
import { groupRoutes } from './group.ts'
import { healthRoutes } from './health.ts'
import { type History, historyRoutes } from './history.ts'
import { logRoutes } from './log.ts'
import { serveAppend } from './log-append.ts'
import { serveRead } from './log-read.ts'
import { logRecordsRoute } from './log-search.ts'
import { monitorRoutes } from './monitor.ts'
import { describeApi } from './openapi.ts'
import { peerRoutes } from './peers.ts'
import { servePublish } from './publish.ts'
import { queueRoutes } from './queue.ts'
import { recordRoutes } from './records.ts'
import { requestRoute, serveRespond } from './respond.ts'
import { type Route, route } from './route.ts'
import { schemaRoutes } from './schemas.ts'
import { sendRoutes } from './send.ts'
import { type Sessions, sessionRoutes } from './session.ts'
import { serveSubjects, subjectRoutes } from './subject.ts'
import { serveSubscribe } from './subscribe.ts'
import { subscriptionsRoute } from './subscriptions.ts'
import { topicRoutes } from './topic.ts'
import { transactionRoutes } from './transaction.ts'
import { userRoutes } from './users.ts'

export function routesOf(broker: ApiBroker, sessions: Sessions, history: History, served: Served): Route[] {
  const { peer } = broker
  const routes: Route[] = [
    ...sessionRoutes(sessions),
    route({
      method: 'GET',
      path: '/v1/status',
      summary: 'Returns the identity, the settings and the state of the peer.',
      answers: 'PeerStatus',
      handle: () => peer.status(),
    }),
    route({
      method: 'GET',
      path: '/v1/friends',
      summary: 'Lists the peers that this peer is connected to.',
      answers: 'FriendStatus[]',
      handle: () => peer.friends(),
    }),
    route({
      method: 'GET',
      path: '/v1/topics',
      summary: 'Lists all known topics, and how much of each this peer stores.',
      answers: 'TopicStatus[]',
      handle: () => peer.topics(),
    }),
    route({
      method: 'GET',
      path: '/v1/mesh',
      summary: 'Lists all peers of the cluster that respond, this peer first.',
      answers: 'MeshPeer[]',
      query: meshQuery,
      handle: ({ query }) => peer.mesh(query),
    }),
    route({
      method: 'GET',
      path: '/v1/why',
      summary: 'Traces a record: which peers store it, where each received it from, and its state in each group.',
      answers: 'RecordSight[]',
      query: whyQuery,
      handle: ({ query: { id, timeoutMs } }) => peer.why(id, { timeoutMs }),
    }),
    ...peerRoutes(peer),
    ...userRoutes(peer),
    ...schemaRoutes(peer),
    ...topicRoutes(broker),
    ...groupRoutes(broker),
    ...queueRoutes(broker, served),
    ...exchangeRoutes(broker),
    ...subjectRoutes(broker),
    ...logRoutes(broker),
    logRecordsRoute(broker),
    ...transactionRoutes(broker),
    ...commitRoutes(broker),
    requestRoute(broker),
    backupRoute(peer),
    ...recordRoutes(broker),
    ...sendRoutes(broker),
    subscriptionsRoute(broker),
    ...historyRoutes(history),
    ...healthRoutes(peer, history),
    ...monitorRoutes(peer),
    route({
      method: 'GET',
      path: '/v1/openapi.json',
      summary: 'Returns this description.',
      answers: 'an OpenAPI 3.1 document',
      handle: () => describeApi(routes, socketRoutes, version),
    }),
  ]
  return routes
}

interface SocketRoute {
  path: string
  summary: string
  serve(socket: WebSocket, broker: ApiBroker, query: object, connection: Connection): void
}

export const socketRoutes: SocketRoute[] = [
  { path: '/v1/publish', summary: 'Publishes a stream of records.', serve: servePublish },
  {
    path: '/v1/subscribe',
    summary: 'Delivers the records of a topic, or of all topics that match a pattern.',
    serve: serveSubscribe,
  },
  {
    path: '/v1/consume',
    summary:
      'Consumes as a member of a group, or from a queue. Send `taken` before you process a record, because a delivery counts as an attempt only if the record was taken. If a client never sends `taken`, its deliveries count unless it still answers pings.',
    serve: serveConsume,
  },
  {
    path: '/v1/subject/subscribe',
    summary: 'Delivers the messages of the subjects that match a filter.',
    serve: serveSubjects,
  },
  { path: '/v1/log/appends', summary: 'Appends a stream of records to logs.', serve: serveAppend },
  {
    path: '/v1/log/read',
    summary: 'Delivers the records of a log, in order within each partition.',
    serve: serveRead,
  },
  {
    path: '/v1/respond',
    summary: 'Registers a responder, which receives requests and sends replies.',
    serve: serveRespond,
  },
  { path: '/v1/events', summary: 'Streams the events of the peer.', serve: serveEvents },
  { path: '/v1/group-events', summary: 'Streams the events of a group.', serve: serveGroupEvents },
]
