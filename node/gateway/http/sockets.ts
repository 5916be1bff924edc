/** Gives each WebSocket of `api/` its handler, and closes a socket whose login or permission has ended. */
import type { FastifyInstance } from 'fastify'
import type { WebSocket } from 'ws'
import { limits } from '../../base/limits.ts'
import type { Connected } from '../../broker/consumer.ts'
import type { Broker } from '../contract.ts'
import type { Connection, Served } from '../served.ts'
import { sockets } from './api/api.ts'
import type { SocketDefinition } from './api/definition.ts'
import type { ApiBroker } from './broker.ts'
import type { Caller } from './caller.ts'
import { serveConsume } from './consume.ts'
import { serveEvents, serveGroupEvents } from './events.ts'
import { serveAppend } from './log-append.ts'
import { serveRead } from './log-read.ts'
import type { ApiLogins } from './logins.ts'
import { servePublish } from './publish.ts'
import { serveRespond } from './respond.ts'
import { SocketGate } from './socket-gate.ts'
import { serveSubjects } from './subject.ts'
import { serveSubscribe } from './subscribe.ts'

type Serve = (
  socket: WebSocket,
  broker: ApiBroker,
  query: object,
  connection: Connection,
  client: Connected & { caller: Caller },
) => void

const handlers: Record<keyof typeof sockets, Serve> = {
  '/v1/publish': (socket, broker, query, _, { caller }) => servePublish(socket, broker, query, caller),
  '/v1/subscribe': serveSubscribe,
  '/v1/consume': serveConsume,
  '/v1/subject/subscribe': serveSubjects,
  '/v1/log/appends': serveAppend,
  '/v1/log/read': serveRead,
  '/v1/respond': serveRespond,
  '/v1/events': serveEvents,
  '/v1/group-events': serveGroupEvents,
}

interface Parts {
  broker: ApiBroker
  local: Broker | undefined
  logins: ApiLogins
  served: Served
}

export function addSockets(app: FastifyInstance, { broker, local, logins, served }: Parts): void {
  const checks = new Set<() => void>()
  const checkAll = () => {
    for (const check of checks) check()
  }
  const unwatch = local?.users.accounts.watch(checkAll)
  const timer = setInterval(checkAll, limits.apiSessionCheckMs).unref()
  app.addHook('onClose', async () => {
    unwatch?.()
    clearInterval(timer)
  })
  for (const [path, definition] of Object.entries<SocketDefinition>(sockets)) {
    const needs = typeof definition.needs === 'string' ? definition.needs : 'login'
    app.get(path, { websocket: true, config: { needs } }, (socket, { raw, query, apiCaller }) => {
      const connection = served.connectionOf(raw, apiCaller.account?.name)
      connection.did(shortNameOf(path))
      socket.on('message', () => connection.did(shortNameOf(path)))
      const { remoteAddress: remoteHost = '', remotePort = 0 } = raw.socket
      const describe = () => ({ protocol: 'grapevine', remoteHost, remotePort, user: apiCaller.account?.name ?? '' })
      handlers[path as keyof typeof sockets](socket, broker, Object(query), connection, { describe, caller: apiCaller })
      const takesAnswers = path === '/v1/log/appends' || 'batches' in Object(query)
      const gate = apiCaller.account && new SocketGate(socket, definition, apiCaller, takesAnswers)
      const check = () => (logins.stillHolds(raw) ? gate?.recheck() : socket.terminate())
      checks.add(check)
      socket.once('close', () => checks.delete(check))
    })
  }
}

/** Turns `/v1/queue/receive` into `queue/receive`. */
export function shortNameOf(path = ''): string {
  return path.slice('/v1/'.length)
}
