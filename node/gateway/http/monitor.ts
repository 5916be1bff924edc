/** Serves the routes for metrics and health checks on a separate read-only address. */
import type { IncomingHttpHeaders } from 'node:http'
import { type FastifyInstance, fastify } from 'fastify'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { behindFront } from '../kit/http-front.ts'
import { monitorApi } from './api/monitor.ts'
import { failureOf } from './failures.ts'
import { hostRefusalOf, parseHostPort } from './guard.ts'
import { monitorHandlers } from './handlers/monitor.ts'
import { register, withoutSchemas } from './route.ts'

/** The server that `startMonitor()` opens. */
export interface Monitor extends AsyncDisposable {
  readonly address: string
  close(): Promise<void>
}

/**
 * Serves the monitoring routes on `HOST:PORT`, without requiring a token. Port 0 picks a free port. Throws
 * `InvalidOption` or `ListenFailed`.
 */
export async function startMonitor({ peer, listen }: { peer: Peer; listen: string }): Promise<Monitor> {
  const [address = '', advertise] = listen.split('?advertise=')
  const where = parseHostPort(address, 'monitor')
  const app = fastify({ ...withoutSchemas, ...behindFront({ connectionsMax: limits.clientConnectionsMax }) })
  app.addHook('onRequest', async ({ headers }, reply) => {
    const refusal = isScraper(headers) ? undefined : hostRefusalOf(headers, [where.host, advertise])
    if (refusal !== undefined) await reply.code(refusal.status).send(`${refusal.message}\n`)
  })
  register(app, monitorApi, monitorHandlers(peer))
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

/** Scrapers and probes may use any name. A web page can change `User-Agent`, but cannot remove `Accept-Language`. */
function isScraper(headers: IncomingHttpHeaders): boolean {
  const agents = /^(prometheus|kube-probe|vm_?promscrape|vmagent|alloy|grafana|otel|opentelemetry|datadog|telegraf)/i
  return agents.test(headers['user-agent'] ?? '') && headers['accept-language'] === undefined
}

/** Returns the `HOST:PORT` on which `app` listens. If port 0 was requested, the result has the assigned port. */
export function addressOf(app: FastifyInstance, host: string): string {
  const bound = app.server.address()
  const port = typeof bound === 'object' && bound ? bound.port : 0
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
