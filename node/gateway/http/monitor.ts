/**
 * The routes for metrics and health checks. On the local API, these routes need the token. `startMonitor` also serves
 * them on a separate read-only address, where they need no token.
 */
import { type FastifyInstance, fastify } from 'fastify'
import { GrapevineError } from '../../base/errors.ts'
import type { Peer } from '../../base/types.ts'
import { failureOf } from './frame.ts'
import { parseHostPort } from './guard.ts'
import { type Route, register, route, withoutSchemas } from './route.ts'

export interface Monitor extends AsyncDisposable {
  readonly address: string
  close(): Promise<void>
}

export function monitorRoutes(peer: Peer): Route[] {
  return [
    route({
      method: 'GET',
      path: '/metrics',
      summary: 'Returns the metrics of the peer for Prometheus.',
      answers: "Prometheus's text format",
      type: 'text/plain; version=0.0.4; charset=utf-8',
      handle: () => peer.metrics(),
    }),
    route({
      method: 'GET',
      path: '/healthz',
      summary: 'Returns 200 while the process is able to respond.',
      answers: '{ status }',
      handle: () => ({ status: 'ok' }),
    }),
    route({
      method: 'GET',
      path: '/readyz',
      summary:
        'Returns 200 while the peer accepts records, and 503 while it drains, is closed, or its disk is full or failing.',
      answers: '{ state, friends }',
      async handle({ reply }) {
        const { state, friends } = await peer.status().catch(() => ({ state: 'closed' as const, friends: 0 }))
        if (state !== 'open') reply.code(503)
        return { state, friends }
      },
    }),
  ]
}

/**
 * Serves the monitoring routes on `HOST:PORT`, without requiring a token. Port 0 picks a free port. Throws
 * `InvalidOption` or `ListenFailed`.
 */
export async function startMonitor({ peer, listen }: { peer: Peer; listen: string }): Promise<Monitor> {
  const where = parseHostPort(listen, 'monitor')
  const app = fastify({ ...withoutSchemas, logger: false, forceCloseConnections: true })
  register(app, monitorRoutes(peer))
  app.setErrorHandler((error, _request, reply) => reply.code(500).send(failureOf(error)))
  try {
    await app.listen(where)
  } catch (error) {
    await app.close()
    const message = `the monitor cannot listen on ${listen}: is it in use, or not an address of this machine?`
    throw new GrapevineError('ListenFailed', message, { addresses: [listen] }, error)
  }
  const close = () => app.close()
  return { address: addressOf(app, where.host), close, [Symbol.asyncDispose]: close }
}

/** Returns the `HOST:PORT` on which `app` listens. If port 0 was requested, the result has the assigned port. */
export function addressOf(app: FastifyInstance, host: string): string {
  const bound = app.server.address()
  const port = typeof bound === 'object' && bound ? bound.port : 0
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
