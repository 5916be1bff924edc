/** A server for Confluent's Schema Registry API. A user works in the same namespace as through Kafka's protocol. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { parseCounted } from '../../base/wire/json.ts'
import { BrokerError, namespaceRefusal } from '../../broker/errors.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { readBody, serveHttpApi } from '../kit/http-server.ts'
import { Served } from '../served.ts'
import { fail, queryOf, RegistryError } from './request.ts'
import { answer, SchemaText } from './routes.ts'

/** The options of `serveSchemaRegistry()`. */
export interface SchemaRegistryOptions extends Partial<AccessOptions> {
  peer: Peer
}

/** The server that `serveSchemaRegistry()` opens. */
export interface SchemaRegistryServer extends AsyncDisposable {
  readonly address: string
  readonly endpoint: string
  close(): Promise<void>
}

/** Beyond loopback, the server needs users and a certificate. Rejects with `InvalidOption` or `ListenFailed`. */
export async function serveSchemaRegistry({
  peer,
  listen = '127.0.0.1:8081',
  ...options
}: SchemaRegistryOptions): Promise<SchemaRegistryServer> {
  const broker = brokerOf(peer, 'schema-registry')
  const access = await Access.openWithTls('The schema registry', { ...options, listen }, broker)
  const served = new Served(broker, 'schema-registry')
  const handle = async (request: IncomingMessage) => {
    const { method = '', url = '' } = request
    const user = await userOf(access, request)
    served.connectionOf(request, access.isOpen ? undefined : user.name).did(method)
    const namespace = broker.namespaceFor(user)
    if (!access.logins.mayEnter(user, namespace, request.socket.remoteAddress ?? '')) throw namespaceRefusal(namespace)
    const schemas = await broker.enter(user, namespace).schemas()
    const { pathname, searchParams } = new URL(`http://localhost${url}`)
    const path = pathname.split('/').filter(Boolean).map(decodeURIComponent)
    const { unmet } = broker
    return answer({ schemas, unmet, method, path, body: await bodyOf(request), query: queryOf(searchParams, unmet) })
  }
  const onRequest = (request: IncomingMessage, response: ServerResponse) => {
    const send = (status: number, body: unknown) => {
      if (status === 401) response.setHeader('www-authenticate', 'Basic realm="Grapevine"')
      // The rest of an oversized request is not read, so the connection cannot be used again.
      if (status === 413) response.setHeader('connection', 'close')
      const text = body instanceof SchemaText ? body.text : JSON.stringify(body)
      response.writeHead(status, { 'content-type': mediaTypeFor(request.headers.accept) }).end(text)
    }
    handle(request).then(
      (body) => send(200, body),
      (error) => send(Number(String(codeOf(error)).slice(0, 3)), { error_code: codeOf(error), message: error.message }),
    )
  }
  const close = () => {
    served.close()
    access.close()
  }
  return serveHttpApi({
    unavailable: (message) => ({ error_code: 50_003, message }),
    broker,
    access,
    served,
    onRequest,
    connectionsMax: limits.schemaRegistryConnectionsMax,
    close,
  })
}

const mediaTypes = ['vnd.schemaregistry.v1+json', 'vnd.schemaregistry+json', 'json'].map(
  (each) => `application/${each}`,
)

function mediaTypeFor(accept = ''): string | undefined {
  return mediaTypes.find((each) => accept.includes(each)) ?? mediaTypes[0]
}

async function userOf(access: Access, { headers, socket }: IncomingMessage): Promise<User> {
  if (await access.logins.admitsAnybody()) {
    const refusal = access.refusalOf(headers)
    return refusal === undefined ? anybody : fail(403, refusal.message)
  }
  // A browser that remembers the password also sends it with requests that other sites trigger.
  if (headers.origin !== undefined) fail(403, 'requests from web pages are refused')
  const login =
    headers.authorization && (await access.logInWithHeader(headers.authorization, socket.remoteAddress ?? ''))
  return login ? login.user : fail(401, 'Unauthorized')
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const text = (await readBody(request, limits.schemaRequestBytesMax)) ?? fail(413, 'The request is too large')
  return text === '' ? undefined : parseCounted(text)
}

function codeOf(error: unknown): number {
  if (error instanceof RegistryError) return error.code
  if (error instanceof BrokerError) return 40301
  if (isError(error, 'ApiFailed') && error.data.status === 429) return 429
  if (error instanceof SyntaxError || error instanceof URIError) return 400
  if (isError(error, 'IncompatibleSchema')) return 409
  if (isError(error, 'InvalidOption') && error.data.option === 'subject') return 42208
  if (isError(error, 'InvalidSchema') || isError(error, 'InvalidOption')) return 42201
  if (isError(error, 'SchemaRefused')) return error.data.reason === 'referenced' ? 42206 : 42205
  return 50001
}
