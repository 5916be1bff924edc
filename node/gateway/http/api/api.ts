/** All routes of the local API. The client imports only types from this folder. */
import type { z } from 'zod'
import { accessApi } from './access.ts'
import type { Answers, SocketDefinition } from './definition.ts'
import { exchangeApi } from './exchange.ts'
import { linkApi } from './link.ts'
import { logApi } from './log.ts'
import { monitorApi } from './monitor.ts'
import { on, onGroup, onTopic, readsSubjects, sendsTo } from './need.ts'
import { pageApi } from './page.ts'
import { peerApi } from './peer.ts'
import { queueApi } from './queue.ts'
import { schemaApi } from './schema.ts'
import { subjectApi } from './subject.ts'
import { topicApi } from './topic.ts'
import { transactionApi } from './transaction.ts'

export const api = {
  ...peerApi,
  ...pageApi,
  ...monitorApi,
  ...accessApi,
  ...linkApi,
  ...schemaApi,
  ...topicApi,
  ...queueApi,
  ...exchangeApi,
  ...subjectApi,
  ...logApi,
  ...transactionApi,
}

export type Api = typeof api
export type Route = keyof Api
/** The client only reads its input, so it takes read-only arrays too. */
type Sent<T> = { [K in keyof T]: T[K] | Readonly<T[K]> }
/** What a client sends: the body of a POST request, or the query of a GET request. */
export type Input<R extends Route> = Api[R] extends { body: infer S }
  ? Sent<z.input<S>>
  : Api[R] extends { query: infer S }
    ? Sent<z.input<S>>
    : undefined
export type Answer<R extends Route> = Api[R] extends { answers: Answers<infer T> } ? T : Record<string, never>
/** The routes that answer with a `T`. */
export type RouteOf<T> = { [R in Route]: Answer<R> extends T ? R : never }[Route]

/** The WebSockets. `frame.ts` has their messages. */
export const sockets = {
  '/v1/publish': {
    summary: 'Publishes a stream of records.',
    needs: onTopic('write'),
    records: sendsTo('topic'),
  },
  '/v1/subscribe': {
    summary: 'Delivers the records of a topic, or of all topics that match a pattern.',
    needs: onTopic('read'),
  },
  '/v1/consume': {
    summary:
      'Consumes as a member of a group, or from a queue. Send `taken` before you process a record, because a delivery counts as an attempt only if the record was taken. If a client never sends `taken`, its deliveries count unless it still answers pings.',
    needs: onGroup('read'),
  },
  '/v1/subject/subscribe': {
    summary: 'Delivers the messages of the subjects that match a filter.',
    needs: readsSubjects,
  },
  '/v1/log/appends': {
    summary: 'Appends a stream of records to logs.',
    needs: on('write', 'log'),
    records: sendsTo('log'),
  },
  '/v1/log/read': {
    summary: 'Delivers the records of a log, in order within each partition.',
    needs: on('read', 'log'),
  },
  '/v1/respond': {
    summary: 'Registers a responder, which receives requests and sends replies.',
    needs: onTopic('read'),
  },
  '/v1/events': {
    summary: 'Streams the events of the peer.',
    needs: 'read-only',
  },
  '/v1/group-events': {
    summary: 'Streams the events of a group.',
    needs: onGroup('read'),
  },
} satisfies Record<string, SocketDefinition>

export type SocketPath = `${keyof typeof sockets}${'' | `?${string}`}`
