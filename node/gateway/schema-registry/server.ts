/** A server for Confluent's Schema Registry API. A user works in the same namespace as through Kafka's protocol. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { BrokerError } from '../../broker/errors.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { GrapevineError, isError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { defaultNamespace } from '../../wire/namespace.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { isLoopback, refusalOf } from '../http/guard.ts'
import { httpTimeouts } from '../kit/http-timeouts.ts'
import { trackSockets } from '../kit/listener.ts'
import { Served } from '../served.ts'
import { answer, fail, RegistryError, SchemaText } from './routes.ts'

export interface SchemaRegistryOptions extends Partial<AccessOptions> {
  peer: Peer
}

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
  const access = await Access.open('The schema registry', { ...options, listen }, broker)
  const { where, certificate } = access
  if (certificate === undefined && !isLoopback(where.host)) {
    access.close()
    const sentence = `the schema registry cannot listen on ${listen} without a certificate: set --tls-cert and --tls-key`
    throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
  }
  const served = new Served(broker, 'schema-registry')
  const handle = async (request: IncomingMessage) => {
    const { method = '', url = '' } = request
    const user = await userOf(access, request)
    served.connectionOf(request, access.isOpen ? undefined : user.name).did(method)
    const namespace = user.mayEnter(defaultNamespace) ? defaultNamespace : (user.namespaces[0] ?? defaultNamespace)
    const schemas = await broker.enter(user, namespace).schemas()
    const { pathname, searchParams: query } = new URL(`http://localhost${url}`)
    const path = pathname.split('/').filter(Boolean).map(decodeURIComponent)
    return answer(schemas, { method, path, query, body: await bodyOf(request) })
  }
  const onRequest = (request: IncomingMessage, response: ServerResponse) => {
    const send = (status: number, body: unknown) => {
      if (status === 401) response.setHeader('www-authenticate', 'Basic realm="Grapevine"')
      // The rest of an oversized request is not read, so the connection cannot be used again.
      if (status === 413) response.setHeader('connection', 'close')
      const text = body instanceof SchemaText ? body.text : JSON.stringify(body)
      response.writeHead(status, { 'content-type': 'application/vnd.schemaregistry.v1+json' }).end(text)
    }
    handle(request).then(
      (body) => send(200, body),
      (error) => send(Number(String(codeOf(error)).slice(0, 3)), { error_code: codeOf(error), message: error.message }),
    )
  }
  const server =
    certificate === undefined
      ? createServer(httpTimeouts, onRequest)
      : createSecureServer({ ...httpTimeouts, ...certificate }, onRequest)
  server.maxConnections = limits.schemaRegistryConnectionsMax
  const destroySockets = trackSockets(server)
  const close = async () => {
    served.close()
    access.close()
    const closed = new Promise((resolve) => server.close(resolve))
    destroySockets()
    await closed
  }
  const address = await access.listen(server).catch(async (error) => {
    await close()
    throw error
  })
  access.watch(server, broker)
  const endpoint = `${certificate === undefined ? 'http' : 'https'}://${address}`
  served.open(endpoint)
  return { address, endpoint, close, [Symbol.asyncDispose]: close }
}

async function userOf(access: Access, { headers, socket }: IncomingMessage): Promise<User> {
  if (access.isOpen) {
    const refusal = refusalOf(headers, undefined)
    return refusal === undefined ? anybody : fail(403, refusal.message)
  }
  // A browser that remembers the password also sends it with requests that other sites trigger.
  if (headers.origin !== undefined) fail(403, 'requests from web pages are refused')
  const login =
    headers.authorization && (await access.logins.logInWithHeader(headers.authorization, socket.remoteAddress ?? ''))
  return login ? login.user : fail(401, 'Unauthorized')
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length
    if (bytes > 2 * limits.schemaBytesMax) fail(413, 'The request is too large')
    chunks.push(chunk)
  }
  return bytes === 0 ? undefined : JSON.parse(Buffer.concat(chunks).toString())
}

function codeOf(error: unknown): number {
  if (error instanceof RegistryError) return error.code
  if (error instanceof BrokerError) return 40301
  if (error instanceof SyntaxError || error instanceof URIError) return 400
  if (isError(error, 'NoSchema')) return { subject: 40401, version: 40402, schema: 40403 }[error.data.missing]
  if (isError(error, 'IncompatibleSchema')) return 409
  if (isError(error, 'InvalidSchema') || isError(error, 'InvalidOption')) return 42201
  if (isError(error, 'SchemaRefused')) return error.data.reason === 'referenced' ? 42206 : 42205
  return 50001
}
