/** The local API of a peer. See docs/architecture/protocols.md, "Local API and client". */
import { randomBytes } from 'node:crypto'
import websocket from '@fastify/websocket'
import fastify, { type FastifyInstance } from 'fastify'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { httpTimeouts } from '../kit/http-timeouts.ts'
import { Served } from '../served.ts'
import { api } from './api/api.ts'
import { pageRoutes } from './assets.ts'
import { apiBrokerOf } from './broker.ts'
import { failureOf } from './failures.ts'
import { isEqualInConstantTime, isLoopback, parseListen, reachableHostOf, refusalOf, socketProtocol } from './guard.ts'
import { History } from './history.ts'
import { addressOf } from './monitor.ts'
import { register, withoutSchemas } from './route.ts'
import { handlersOf, socketHandlers } from './routes.ts'
import { linkOf, Sessions } from './session.ts'

export interface GatewayOptions {
  peer: Peer
  /** The loopback address to listen on, as `HOST:PORT`. Port 0 picks a free port. Default: `127.0.0.1:0`. */
  listen?: string
  /** If true, `listen` may be any address. The token and the messages are not encrypted. */
  plain?: boolean
  /** The bearer token that clients must send. Default: 32 random bytes in hex. */
  token?: string
  /** Adds routes before the server listens. These routes also require the token. */
  decorate?: (app: FastifyInstance) => void | Promise<void>
  /** @internal Like `decorate`, for routes without schemas, whose compilers take long to load. */
  routes?: (app: FastifyInstance) => void
}

export interface Gateway extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  readonly token: string
  /** Returns a new sign-in link for the web console. The link works once. */
  link(): string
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
  const app = fastify({
    ...(decorate === undefined && withoutSchemas),
    logger: false,
    bodyLimit: limits.apiBodyBytesMax,
    forceCloseConnections: true,
    http: httpTimeouts,
    requestTimeout: httpTimeouts.requestTimeout,
  })
  app.server.maxConnections = limits.clientConnectionsMax

  const sessions = new Sessions()
  const isToken = (given: string) => isEqualInConstantTime(given, token) || sessions.hasToken(given)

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
      for (const client of app.websocketServer.clients) client.terminate()
      app.websocketServer.close(() => done())
    },
    // Each WebSocket handler deals with its own errors.
    errorHandler: () => {},
  })
  app.addHook('onRequest', async (request, reply) => {
    const check = request.routeOptions.config?.isPublic ? undefined : isToken
    const refusal = refusalOf(request.headers, check, isLoopback(where.host))
    const full = request.headers.upgrade !== undefined && app.websocketServer.clients.size >= limits.apiSocketsMax
    const { status, message } = refusal ?? { status: 503, message: `${limits.apiSocketsMax} connections are open` }
    if (refusal || full) {
      await reply.code(status).send(failureOf(new GrapevineError('ApiFailed', message, { status })))
    }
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
  // List each client that sends a POST request in the peer's status. A client that only reads data with GET requests is
  // not listed.
  app.addHook('preHandler', async ({ method, routeOptions: { url, config }, raw }) => {
    if (method === 'POST' && !config?.isPublic) served.connectionOf(raw).did(actionOf(url))
  })
  const history = new History(broker)
  app.addHook('onClose', async () => {
    served.close()
    history.close()
  })
  register(app, api, handlersOf(broker, sessions, history, served))
  pageRoutes(app)
  for (const [path, serve] of Object.entries(socketHandlers))
    app.get(path, { websocket: true }, (socket, { raw, query }) => {
      const connection = served.connectionOf(raw)
      connection.did(actionOf(path))
      socket.on('message', () => connection.did(actionOf(path)))
      serve(socket, broker, query as object, connection)
    })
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
  served.open(`http://${address}`)
  const close = () => app.close()
  return {
    address,
    token,
    link: () => `http://${address}${linkOf(sessions)}`,
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** Turns `/v1/queue/receive` into `queue/receive`. */
function actionOf(path = ''): string {
  return path.slice('/v1/'.length)
}

function statusOf(error: unknown): number {
  if (isError(error, 'ApiFailed')) return error.data.status || 500
  if (isError(error, 'RegistryFull')) return 507
  if (isError(error)) return 400
  // Fastify sets `statusCode` for malformed requests.
  return (error as { statusCode?: number }).statusCode ?? 500
}
