/** The HTTP API of a peer. See docs/internals/gateways.md, "Local API and client". */

import { randomBytes } from 'node:crypto'
import websocket from '@fastify/websocket'
import fastify, { type FastifyInstance } from 'fastify'
import { afterBoth } from '../../base/async.ts'
import { GrapevineError, isError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { isWithinCount } from '../../base/wire/json.ts'
import { brokerOf } from '../contract.ts'
import { behindFront } from '../kit/http-front.ts'
import { hasLeft, Stalls } from '../kit/stalls.ts'
import { Served } from '../served.ts'
import type { OidcOptions } from '../token/options.ts'
import { verifiersOf } from '../token/verifiers.ts'
import { api } from './api/api.ts'
import { pageRoutes } from './assets.ts'
import { apiBrokerOf } from './broker.ts'
import { actionOf, reportChange } from './changes.ts'
import { failureOf } from './failures.ts'
import { isLoopback, parseListen, reachableHostOf, refusalOf, socketProtocol } from './guard.ts'
import { History } from './history.ts'
import { ApiLogins, isEncrypted, isRemote } from './logins.ts'
import { addressOf } from './monitor.ts'
import { register, withoutSchemas } from './route.ts'
import { handlersOf } from './routes.ts'
import { addSockets, shortNameOf } from './sockets.ts'

/** The options of `startGateway()`. */
export interface GatewayOptions {
  peer: Peer
  /** The loopback address to listen on, as `HOST:PORT`. Port 0 picks a free port. Default: `127.0.0.1:0`. */
  listen?: string
  /** If true, `listen` may be any address. The token and the messages are not encrypted. */
  plain?: boolean
  /**
   * Adds a listener with TLS on any `HOST:PORT`, for other machines. `tls` has the paths of the PEM files, which may be
   * renewed without a restart. The peer must run in this process.
   */
  remote?: { listen: string; tls: { cert: string; key: string } } | undefined
  /** The bearer token that clients must send. Default: 32 random bytes in hex. */
  token?: string
  /** Also accepts the access tokens of this provider. The peer must run in this process. */
  oidc?: OidcOptions | undefined
  /** Adds routes before the server listens. These routes also require the token. */
  decorate?: (app: FastifyInstance) => void | Promise<void>
  /** @internal Like `decorate`, for routes without schemas, whose compilers take long to load. */
  routes?: (app: FastifyInstance) => void
}

/** The server that `startGateway()` opens. */
export interface Gateway extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The URL of the listener with TLS, as `https://HOST:PORT`. */
  readonly remote?: string | undefined
  readonly token: string
  /**
   * Returns a new sign-in link for the web console. The link works once and only over loopback, so a log may hold it.
   * With `anywhere`, it also works from other machines that reach a `plain` listener.
   */
  link(options?: { anywhere?: boolean }): string
  /** Closes the API and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Security headers for the web console. They forbid inline scripts, and any content from other sites. They also prevent
 * other pages from embedding the console in a frame.
 */
const policy = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
}

/**
 * Starts the local API. Throws `InvalidOption` if the address is not a loopback address, and `ListenFailed` if the
 * address is in use.
 */
export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  const { peer, listen = '127.0.0.1:0', token = randomBytes(32).toString('hex'), decorate } = options
  const where = parseListen(listen, options.plain)
  const broker = apiBrokerOf(peer)
  const local = (options.remote ?? options.oidc) !== undefined || 'broker' in peer ? brokerOf(peer, 'api') : undefined
  const app = fastify({
    ...(decorate === undefined && withoutSchemas),
    logger: false,
    bodyLimit: limits.apiBodyBytesMax,
    ...behindFront({ connectionsMax: limits.clientConnectionsMax }),
  })

  // A request without a token would match an empty one.
  if (typeof token !== 'string' || token.trim() === '') throw optionError('token', 'token is empty: leave it out')
  const logins = new ApiLogins(token, local, local && (await verifiersOf({ oidc: options.oidc }, local)).provider)

  // Register the WebSocket plugin before the `onRequest` hook below, which checks the token. In the opposite order, the
  // socket of a rejected upgrade request would stay open.
  await app.register(websocket, {
    options: {
      maxPayload: limits.apiBodyBytesMax,
      // A browser sends its token as the name of a second subprotocol. Never select that subprotocol, because the
      // response would then contain the token.
      handleProtocols: (protocols) => protocols.has(socketProtocol) && socketProtocol,
    },
    preClose: (done) => {
      // A closing Fastify refuses an upgrade without closing its socket, and would then wait for that socket for ever.
      app.server.removeAllListeners('upgrade')
      for (const client of app.websocketServer.clients) client.terminate()
      app.websocketServer.close(() => done())
    },
    // Each WebSocket handler deals with its own errors.
    errorHandler: () => {},
  })
  const parseJson = app.getDefaultJsonParser('error', 'error')
  app.addContentTypeParser('application/json', { parseAs: 'string' }, (request, body: string, done) => {
    if (isWithinCount(body)) parseJson.call(app, request, body, done)
    else done(new GrapevineError('ApiFailed', `the body has more than ${limits.jsonValuesMax} values`, { status: 413 }))
  })
  app.decorateRequest('apiCaller')
  const stalls = local && new Stalls(local.clock)
  app.addHook('onRequest', async (request) => {
    const { raw, headers, is404 } = request
    const { needs = is404 ? 'login' : 'token', publishes, isChange, isForRepair } = request.routeOptions.config
    const refusal = refusalOf(headers, isLoopback(where.host) && !isEncrypted(raw))
    if (refusal) throw new GrapevineError('ApiFailed', refusal.message, { status: refusal.status })
    const stalled = stalls?.afterwards()
    if (needs !== 'nothing') {
      // Monitoring must go on while the cluster has no majority.
      request.apiCaller = await logins.callerOf(raw, { needsView: needs !== 'read-only', isForRepair })
      request.apiCaller.check(typeof needs === 'string' ? needs : 'login')
    }
    const waiting = afterBoth(stalled, isChange ? local?.view.barrier() : undefined)
    if (await waiting?.then(() => hasLeft(raw)))
      throw new GrapevineError('ApiFailed', 'the client has left', { status: 408 })
    if (publishes) await local?.pressure.admitRequest()
    if (request.ws && app.websocketServer.clients.size >= limits.apiSocketsMax)
      throw new GrapevineError('ApiFailed', `${limits.apiSocketsMax} connections are open`, { status: 503 })
  })
  app.addHook('onSend', async (_request, reply) => {
    reply.headers(policy)
  })
  app.setErrorHandler(async (error, _request, reply) => {
    const status = statusOf(error)
    await reply.code(status).send(failureOf(error, status))
  })
  app.setNotFoundHandler(async (request, reply) => {
    const failure = failureOf(new GrapevineError('ApiFailed', `there is no ${request.url} here`, { status: 404 }))
    await reply.code(404).send(failure)
  })

  const served = new Served(broker, 'api')
  app.addHook('preHandler', async ({ method, routeOptions: { url, config }, raw, apiCaller }) => {
    // A client that only reads with GET requests is not listed in the peer's status.
    if (method === 'POST' && config.needs !== 'nothing')
      served.connectionOf(raw, apiCaller.account?.name).did(shortNameOf(url))
  })
  app.addHook('onSend', async ({ method, routeOptions: { url, config }, raw, apiCaller, body }, reply) => {
    if (local === undefined || method !== 'POST' || config.isRoutine || reply.statusCode >= 400) return
    const user = apiCaller.account?.name ?? (isRemote(raw) ? '(token)' : undefined)
    if (user !== undefined) reportChange(local, raw, { protocol: 'api', user, action: actionOf(`POST ${url}`, body) })
  })
  const history = new History(broker)
  app.addHook('onClose', async () => {
    served.close()
    history.close()
    stalls?.close()
    logins.close()
  })
  register(app, api, handlersOf(broker, logins, history, served), logins)
  pageRoutes(app)
  addSockets(app, { broker, local, logins, served })
  options.routes?.(app)
  await decorate?.(app)

  try {
    await app.listen(where)
  } catch (error) {
    await app.close()
    throw new GrapevineError(
      'ListenFailed',
      `the local API cannot listen on ${listen}: is it in use?`,
      { addresses: [listen] },
      error,
    )
  }
  const address = addressOf(app, reachableHostOf(where.host))
  const { remote } = options
  const secure = await (async () =>
    remote && local && (await import('./remote.ts')).listenForRemote(app.server, remote, local))().catch(
    async (error) => {
      await app.close()
      throw error
    },
  )
  served.open(`http://${address}`)
  const close = () => {
    secure?.close()
    return app.close()
  }
  return {
    address,
    remote: secure?.endpoint,
    token,
    link: ({ anywhere = false } = {}) =>
      `http://${address}${anywhere || isLoopback(reachableHostOf(where.host)) ? logins.ownerLink(anywhere) : '/'}`,
    close,
    [Symbol.asyncDispose]: close,
  }
}

function statusOf(error: unknown): number {
  if (isError(error, 'ApiFailed')) return error.data.status || 500
  if (isError(error, 'RegistryFull')) return 507
  if (isError(error, 'StorageFull') || (isError(error, 'NoMajority') && error.data.log === '')) return 503
  if (isError(error)) return 400
  // Fastify sets `statusCode` for malformed requests.
  return (error as { statusCode?: number }).statusCode ?? 500
}
