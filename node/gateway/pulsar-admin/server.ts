/**
 * A server for Pulsar's admin API. If users are configured, each request needs a login. Requests from web
 * pages of other origins are rejected. The other files of this folder have the routes, and `websocket/` serves
 * Pulsar's WebSocket API on the same port. See docs/protocols/pulsar-admin.md.
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { parseCounted } from '../../base/wire/json.ts'
import { isReadOnly } from '../../broker/accounts.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { reportChange } from '../http/changes.ts'
import { isForeignPage } from '../http/guard.ts'
import { readBody, serveHttpApi } from '../kit/http-server.ts'
import type { Login } from '../kit/login.ts'
import { certifiedNameOf } from '../kit/stream.ts'
import { messageBytesMaxOf } from '../pulsar/session.ts'
import { Served } from '../served.ts'
import { whyAbsent } from './absent.ts'
import { BinaryResponse, type Call, decodeName, httpErrorOf, parseQuery, refuse } from './call.ts'
import { clusterRoutes } from './cluster.ts'
import { messageRoutes } from './messages.ts'
import { namespaceRoutes } from './namespaces.ts'
import { queryParameters } from './options.ts'
import { permissionRoutes, topicPermissionRoutes } from './permissions.ts'
import { policyRoutes } from './policies.ts'
import { schemaRoutes } from './schemas.ts'
import { statsRoutes } from './stats.ts'
import { namespaceSubscriptionRoutes, subscriptionRoutes } from './subscriptions.ts'
import { tenantRoutes } from './tenants.ts'
import { namespaceTopicRoutes, topicRoutes } from './topics.ts'
import { WebSockets } from './websocket/server.ts'

/** The options of `servePulsarAdmin()`. */
export interface PulsarAdminOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
  /** Pulsar's `maxMessageSize`, from 64 KiB to 5 MiB, which is the default. */
  maxMessageBytes?: number | undefined
}

/** The server that `servePulsarAdmin()` opens. */
export interface PulsarAdminServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The service URL for admin clients: `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly endpoint: string
  close(): Promise<void>
}

const routesIn = (domain: string) => ({
  ...topicRoutes(domain),
  ...subscriptionRoutes(domain),
  ...statsRoutes(domain),
  ...topicPermissionRoutes(domain),
})
export const routes = Object.entries({
  ...clusterRoutes,
  ...tenantRoutes,
  ...permissionRoutes,
  ...namespaceRoutes,
  ...namespaceTopicRoutes,
  ...namespaceSubscriptionRoutes,
  ...routesIn('persistent'),
  ...routesIn('non-persistent'),
  ...messageRoutes,
  ...policyRoutes,
  ...schemaRoutes,
}).map(([key, handle]) => ({ key, pattern: key.split(/[ /]/), handle }))

/** An address other than loopback needs users and a TLS certificate. Throws `InvalidOption` or `ListenFailed`. */
export async function servePulsarAdmin(options: PulsarAdminOptions): Promise<PulsarAdminServer> {
  const { peer, listen = '127.0.0.1:8080' } = options
  const broker = brokerOf(peer, 'pulsar-admin')
  const messageBytesMax = messageBytesMaxOf(options.maxMessageBytes)
  const access = await Access.openWithTls("Pulsar's admin API", { ...options, listen }, broker)
  const served = new Served(broker, 'pulsar-admin')
  const answer = async (request: IncomingMessage) => {
    const own = await loginOf(access, request)
    const base = `http://${request.headers.host}`
    const url = URL.parse(request.url ?? '', base) ?? refuse(400, 'The URL is not valid')
    const [, api, path = ''] = /^\/(admin|lookup)\/v2\/(.*?)\/?$/.exec(url.pathname) ?? []
    const words = [request.method, ...(api === 'lookup' ? [api] : []), ...path.split('/')]
    const fits = (pattern: string[]) =>
      pattern.length === words.length && pattern.every((word, at) => word === '*' || word === words[at])
    const route = routes.find(({ pattern }) => fits(pattern)) ?? refuse(501, whyAbsent(request.method, url.pathname))
    served.connectionOf(request, access.isOpen ? undefined : own.user.name).did(route.key)
    const names = words
      .filter((_, at) => route.pattern[at] === '*')
      .map((word = '', at) => decodeName(word, at === 2 && !path.startsWith('namespaces/')))
    const bytesMax = path.startsWith('schemas/') ? 2 * limits.schemaBytesMax : limits.registryEntryBytesMax
    const asked = { names, host: url.hostname, body: await bodyOf(request, bytesMax) }
    const options = parseQuery(queryParameters, url.searchParams, broker, 412)
    const login = isReadOnly(own.user) ? viewerOf(own, route.key, options) : own
    const { isOpen, name: listener } = access
    const answered = await route.handle({ ...asked, options, peer, broker, login, isOpen, listener })
    const action = `${request.method} ${url.pathname}`
    if (request.method !== 'GET' && !isOpen)
      reportChange(broker, request, { protocol: 'pulsar-admin', user: login.user.name, action })
    return answered
  }
  const onRequest = (request: IncomingMessage, response: ServerResponse) => {
    answer(request)
      .then((body) => respond(response, body === undefined ? 204 : 200, body))
      .catch((error) => {
        const { status, message: reason } = httpErrorOf(error)
        respond(response, status, { reason })
      })
  }
  const webSockets = new WebSockets({ broker, access, served }, messageBytesMax)
  return serveHttpApi({
    ...{ broker, access, served, onRequest },
    unavailable: (reason) => ({ reason }),
    connectionsMax: limits.clientConnectionsMax,
    // A client certificate is optional, because clients without one log in with a password.
    options: { requestCert: access.certificate?.ca !== undefined, rejectUnauthorized: false },
    prepare: (server) =>
      server.on('upgrade', (request, socket, head) => webSockets.accept(request, socket as Socket, head)),
    close: () => webSockets.close(),
  })
}

/** A read-only user gets an administrator's answers, except from routes that change something or return messages. */
function viewerOf(login: Login, route: string, { checkAllowAutoCreation }: Call['options']): Login {
  const mayCreate = checkAllowAutoCreation === true || route.startsWith('GET lookup/')
  if (!route.startsWith('GET ') || mayCreate || route in messageRoutes) refuse(401, 'The user is read-only')
  return { ...login, isAdministrator: true }
}

async function loginOf(access: Access, { headers, socket }: IncomingMessage): Promise<Login> {
  const { authorization } = headers
  // Check the origin even with a password, because a browser sends a remembered password for other sites too.
  if (isForeignPage(headers)) refuse(403, 'Pages of other origins are refused')
  const refusal = access.isOpen ? access.refusalOf(headers) : undefined
  if (refusal !== undefined) refuse(refusal.status, refusal.message)
  const [name, address] = [authorization ? undefined : certifiedNameOf(socket), socket.remoteAddress ?? '']
  const login = await (name === undefined
    ? access.logInWithHeader(authorization, address)
    : access.logins.logIn({ name, password: undefined }, address))
  return login ?? refuse(401, 'Authentication required')
}

async function bodyOf(request: IncomingMessage, bytesMax: number): Promise<unknown> {
  const text = (await readBody(request, bytesMax)) ?? refuse(413, 'The request is too large')
  // Pulsar's Java client sends an empty text where a request has no body.
  const withoutEmpty = (key: string, value: unknown) =>
    key === '' && (value === '' || value === null) ? undefined : value
  return text === '' ? undefined : parseCounted(text, withoutEmpty)
}

function respond(response: ServerResponse, status: number, body: unknown): void {
  const closing = status === 413 && { connection: 'close' }
  if (body instanceof BinaryResponse) response.writeHead(status, body.headers).end(body.body)
  else response.writeHead(status, { 'content-type': 'application/json', ...closing }).end(JSON.stringify(body))
}
