/**
 * A server for RabbitMQ's management API. Its routes reuse the queue and exchange code in `amqp091/`. If users are
 * configured, each request needs the password of a user with a tag. Requests from web pages of other origins are
 * rejected. See docs/protocols/amqp.md.
 */

import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fastify } from 'fastify'
import { ZodError, z } from 'zod'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { parseCounted } from '../../base/wire/json.ts'
import { isReadOnly } from '../../broker/accounts.ts'
import { anybody } from '../../broker/permissions.ts'
import { Access } from '../access.ts'
import { AmqpError, amqpErrorOf } from '../amqp091/errors.ts'
import { loginRefusal } from '../amqp091/login.ts'
import { adoptQueues } from '../amqp091/queues.ts'
import type { AmqpOptions, AmqpServer } from '../amqp091/server.ts'
import { type Broker, brokerOf } from '../contract.ts'
import { reportChange } from '../http/changes.ts'
import { basicCredentialsIn, isForeignPage } from '../http/guard.ts'
import { withoutSchemas } from '../http/route.ts'
import { behindFront } from '../kit/http-front.ts'
import { beforeRequest, hasLeft, Stalls } from '../kit/stalls.ts'
import { Served } from '../served.ts'
import { addClusterRoutes } from './cluster-routes.ts'
import { addConnectionRoutes } from './connections.ts'
import { tagsOf } from './parameters.ts'
import { type Caller, hasRole, type Router, routerOf } from './router.ts'
import { addRoutes } from './routes.ts'
import { addUserRoutes } from './user-routes.ts'
import { addVhostRoutes } from './vhost-routes.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** The authenticated user of a management API request. */
    caller: Caller
  }
}

/**
 * Starts the management API. To listen on an address other than loopback, the API needs both users and a TLS
 * certificate. Throws `InvalidOption` if either is missing, or if the users file or a TLS file is invalid. Throws
 * `ListenFailed` if the address is in use.
 */
export async function serveRabbitmqApi(options: AmqpOptions): Promise<AmqpServer> {
  const { peer, listen = '127.0.0.1:15672' } = options
  const broker = brokerOf(peer, 'amqp')
  const access = await Access.openWithTls('The management API', { ...options, listen, tokenKey: undefined }, broker)
  const { where, certificate } = access
  adoptQueues(broker)
  const served = new Served(broker, 'rabbitmq-api')
  const app = fastify({
    ...withoutSchemas,
    bodyLimit: limits.apiBodyBytesMax,
    ...behindFront({ certificate, connectionsMax: limits.rabbitmqConnectionsMax }),
    // A name has up to 255 bytes, and percent-encoding needs up to three characters for each byte.
    routerOptions: { maxParamLength: 3 * limits.routeBytesMax, ignoreTrailingSlash: true },
  })
  app.removeAllContentTypeParsers()
  // Parse every body as JSON, regardless of its content type. Some clients send JSON without a content type, and some
  // declare a content type for an empty body.
  app.addContentTypeParser('*', { parseAs: 'string' }, async (_request: unknown, body: string) => jsonIn(body))
  app.decorateRequest('caller')
  const stalls = new Stalls(broker.clock)
  app.addHook('onRequest', async (request) => {
    const { raw, method, routeOptions } = request
    if (await beforeRequest(broker.view, stalls, !isRoutine(request))?.then(() => hasLeft(raw)))
      throw new AmqpError('CONNECTION_FORCED', 'the client has left')
    request.caller = await callerOf(access, broker, raw)
    served
      .connectionOf(raw, access.isOpen ? undefined : request.caller.user.name)
      .did(`${method} ${routeOptions.url ?? ''}`)
  })
  app.addHook('onSend', async (request, { statusCode }) => {
    const { raw, method, url, caller } = request
    if (isRoutine(request) || statusCode >= 400 || caller.user === anybody) return
    reportChange(broker, raw, { protocol: 'rabbitmq-api', user: caller.user.name, action: `${method} ${url}` })
  })
  app.setErrorHandler(async (error, _request, reply) => {
    const { status, ...failure } = failureOf(error)
    if (status === 401) reply.header('www-authenticate', 'Basic realm="Grapevine"')
    await reply.code(status).send(failure)
  })
  app.setNotFoundHandler(async (_request, reply) => {
    await reply.code(404).send({ error: 'Object Not Found', reason: 'Not Found' })
  })
  addAllRoutes(routerOf(app, peer), access)
  const close = async () => {
    served.close()
    stalls.close()
    access.close()
    const closed = app.close()
    app.server.closeAllConnections()
    await closed
  }
  await app.listen(where).catch(async (error) => {
    await close()
    const sentence = `the management API cannot listen on ${listen}: check that the port is free and that the address belongs to this machine`
    throw new GrapevineError('ListenFailed', sentence, { addresses: [listen] }, error)
  })
  access.watch(app.server, broker)
  const { port } = app.server.address() as AddressInfo
  const address = where.host.includes(':') ? `[${where.host}]:${port}` : `${where.host}:${port}`
  const endpoint = `${certificate === undefined ? 'http' : 'https'}://${address}`
  served.open(endpoint, access)
  return { address, endpoint, close, [Symbol.asyncDispose]: close }
}

function isRoutine({ method, url }: { method: string; url: string }): boolean {
  return method === 'GET' || method === 'HEAD' || (method === 'POST' && url.endsWith('/publish'))
}

export function addAllRoutes(router: Router, access: Access): void {
  for (const add of [addRoutes, addConnectionRoutes, addVhostRoutes, addUserRoutes]) add(router)
  addClusterRoutes(router, access)
}

/** Authenticates a request. Rejects with `AmqpError`. */
async function callerOf(access: Access, broker: Broker, { headers, socket }: IncomingMessage): Promise<Caller> {
  if (await access.logins.admitsAnybody()) {
    const refusal = access.refusalOf(headers)
    if (refusal) throw new AmqpError('ACCESS_REFUSED', refusal.message)
    return { user: anybody, tags: ['administrator'] }
  }
  // Check the origin even though a password is required. A browser that has remembered the password also sends it with
  // requests that other sites trigger.
  const { authorization = '' } = headers
  if (isForeignPage(headers)) throw new AmqpError('ACCESS_REFUSED', 'requests from pages of other origins are refused')
  // If the request has no credentials, reply with status 401. Many clients send their password only after a 401.
  if (authorization === '') throw loginRefusal('PLAIN')
  const { name = '', password = /^Bearer +(.*)$/i.exec(authorization)?.[1] ?? '' } =
    basicCredentialsIn(authorization) ?? {}
  const address = socket.remoteAddress ?? ''
  const login = await access.loginLimit.attempt(address, name, () => access.logins.logIn({ name, password }, address))
  if (login === undefined || !access.logins.mayUseApi(login.user, address)) throw loginRefusal('PLAIN')
  const isViewer = login.user.tags?.includes('read-only')
  const caller = {
    user: login.user,
    tags: [...(login.user.tags ?? tagsOf(broker, name, login.isAdministrator)), ...(isViewer ? ['monitoring'] : [])],
    isReadOnly: isReadOnly(login.user),
  }
  if (hasRole(caller, 'management')) return caller
  access.logins.reportRefusal(login.user.name, address, 'the user is not an administrator')
  throw new AmqpError('ACCESS_REFUSED', 'Not administrator user')
}

function jsonIn(body: string): unknown {
  if (body === '') return {}
  try {
    return parseCounted(body)
  } catch {
    throw new AmqpError('PRECONDITION_FAILED', 'not_json')
  }
}

function failureOf(error: unknown): { status: number; error: string; reason: string } {
  if (error instanceof ZodError) return { status: 400, error: 'bad_request', reason: z.prettifyError(error) }
  if (isError(error, 'ApiFailed') && error.data.status === 429)
    return { status: 429, error: 'too_many_requests', reason: error.message }
  if (isError(error, 'NoMajority')) return { status: 503, error: 'service_unavailable', reason: error.message }
  const { statusCode } = error as { statusCode?: number }
  const { code, message: reason } = amqpErrorOf(error)
  if (code === 'NOT_FOUND') return { status: 404, error: 'Object Not Found', reason }
  if (code === 'ACCESS_REFUSED' || code === 'NOT_ALLOWED') return { status: 401, error: 'not_authorised', reason }
  if (code === 'INTERNAL_ERROR') return { status: statusCode ?? 500, error: 'internal_error', reason }
  return { status: 400, error: 'bad_request', reason }
}
