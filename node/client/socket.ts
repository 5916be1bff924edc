/** Sends HTTP requests and opens WebSockets to the local API, and converts their failures to `GrapevineError`s. */
import type { IncomingMessage } from 'node:http'
import { basename } from 'node:path'
import { PassThrough, type Readable } from 'node:stream'
import { json, text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import WebSocket from 'ws'
import { GrapevineError, isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { PeerStatus } from '../base/types.ts'
import { version } from '../base/version.ts'
import { reasonOf } from '../base/wire/reason.ts'
import type { Answer, Input, Route, RouteOf, SocketPath } from '../gateway/http/api/api.ts'
import { Channel, type ChannelHandler } from '../gateway/http/channel.ts'
import { parseFailure } from '../gateway/http/failures.ts'
import { frameType } from '../gateway/http/frame.ts'
import type { ApiEndpoint } from './endpoint.ts'

/** The name of the application's script. It is sent in the user agent, so that operators can identify the client. */
const program = basename(process.argv[1] ?? 'node').replace(/[^\w.-]/g, '_')
const agent = `grapevine/${version} app/${program}`

const readMsMax = 300_000
/** The timeout for the first request. Even a busy peer responds within a second (guess). */
const identifyMs = 5_000
/** The timeout for opening a WebSocket. It is generous, because the peer may be very busy by then (guess). */
const handshakeMs = 30_000

export function connectionLost(
  what = 'the connection to the local API was lost',
  cause?: unknown,
): GrapevineError<'ApiFailed'> {
  return new GrapevineError('ApiFailed', `${what}: is the peer still running?`, { status: 0 }, cause)
}

class ClosedHere extends GrapevineError<'PeerClosed'> {}

export function connectionClosed(): GrapevineError<'PeerClosed'> {
  return new ClosedHere('PeerClosed', 'this connection to the peer is closed: open another with connectPeer', {})
}

/** Whether the error says that this client has closed, and not that its peer has. */
export function isClosedHere(error: unknown): boolean {
  return error instanceof ClosedHere
}

/** Whether the request cannot have reached a peer. */
export function wasNotSent(error: unknown): boolean {
  return isError(error, 'ApiFailed') && Object(error.cause).syscall === 'connect'
}

function connectFailure({ url }: ApiEndpoint, error: unknown): GrapevineError<'ApiFailed'> {
  const { code = '' } = error as { code?: string }
  if (code === 'ECONNREFUSED') return connectionLost(`nothing listens at ${url}`, error)
  if (/CERT|SIGNATURE/.test(code)) {
    const sentence = `the certificate of ${url} is not trusted (${reasonOf(error)}): use a host name that it lists, and give its authority in GRAPEVINE_CA or the option \`ca\``
    return new GrapevineError('ApiFailed', sentence, { status: 0 }, error)
  }
  if (/^(EPROTO|ERR_SSL)/.test(code)) {
    const sentence = `the server at ${url} does not speak TLS: if its API is plain, begin the address with http://`
    return new GrapevineError('ApiFailed', sentence, { status: 0 }, error)
  }
  if (code.startsWith('HPE_')) return notAPeer({ url }, 'it does not speak HTTP', error)
  return connectionLost(`the local API at ${url} does not answer (${reasonOf(error)})`, error)
}

function notAPeer({ url }: Pick<ApiEndpoint, 'url'>, why: string, cause?: unknown): GrapevineError<'ApiFailed'> {
  const sentence = `the server at ${url} is not the local API of a peer (${why}): use the address that \`grapevine up\` prints as \`api\``
  return new GrapevineError('ApiFailed', sentence, { status: 0 }, cause)
}

/** Checks that a peer responds at the endpoint. Otherwise rejects with an `ApiFailed` that says what responded. */
export async function identifyPeer(endpoint: ApiEndpoint): Promise<PeerStatus> {
  const late = AbortSignal.timeout(identifyMs)
  const status = await askJson(endpoint, 'GET /v1/status', undefined, late).catch((error) => {
    if (late.aborted)
      throw connectionLost(`the server at ${endpoint.url} did not respond within ${identifyMs / 1_000} s`, error)
    // A peer's libp2p port resets HTTP connections, so the user may have given that port by mistake.
    if ((error.cause as { code?: string } | undefined)?.code === 'ECONNRESET')
      throw notAPeer(endpoint, 'it closed the connection', error)
    throw error
  })
  if (typeof status?.id === 'string') return status
  throw notAPeer(endpoint, 'it sent an unexpected response')
}

/** The arguments that follow the name of a route. */
export type Asked<R extends Route> =
  undefined extends Input<R> ? [input?: Input<R>, signal?: AbortSignal] : [input: Input<R>, signal?: AbortSignal]
/** Calls a route. Rejects with the peer's error or with `ApiFailed`. */
export type Ask = <R extends Route>(route: R, ...asked: Asked<R>) => Promise<Answer<R>>

export async function askJson<R extends Route>(
  endpoint: ApiEndpoint,
  route: R,
  ...[input, signal]: Asked<R>
): Promise<Answer<R>> {
  return jsonIn(endpoint, await ask(endpoint, route, input, signal))
}

/** Like `askJson`, but resolves with a Buffer if the peer responds with a binary message instead of JSON. */
export async function askFrame<R extends Route>(
  endpoint: ApiEndpoint,
  route: R,
  ...[input, signal]: Asked<R>
): Promise<Answer<R> | Buffer> {
  const response = await ask(endpoint, `${route}?batches`, input, signal)
  if (response.headers['content-type'] !== frameType) return jsonIn(endpoint, response)
  const chunks: Buffer[] = []
  try {
    for await (const chunk of response) chunks.push(chunk)
  } catch (error) {
    throw connectFailure(endpoint, error)
  }
  return Buffer.concat(chunks)
}

/** Sends a POST request and returns the response body. The stream fails with `ApiFailed` if the body is cut off. */
export async function askStream(endpoint: ApiEndpoint, route: RouteOf<Readable>): Promise<Readable> {
  const response = await ask(endpoint, route)
  const stream = new PassThrough()
  response.on('error', (error) => stream.destroy(connectionLost('the response from the peer was cut off', error)))
  // Avoid an unhandled `error` event. A caller that starts to read after the failure still gets the error.
  stream.on('error', () => undefined).once('close', () => response.destroy())
  return response.pipe(stream)
}

async function jsonIn<T>(endpoint: ApiEndpoint, response: IncomingMessage): Promise<T> {
  return (await json(response).catch((error) => {
    throw error instanceof SyntaxError
      ? notAPeer(endpoint, 'it sent an unexpected response')
      : connectFailure(endpoint, error)
  })) as T
}

export async function askText(endpoint: ApiEndpoint, route: RouteOf<string>): Promise<string> {
  const response = await ask(endpoint, route)
  return text(response).catch((error) => Promise.reject(connectFailure(endpoint, error)))
}

async function ask(
  endpoint: ApiEndpoint,
  route: string,
  input: unknown = {},
  signal?: AbortSignal,
): Promise<IncomingMessage> {
  const [method, path] = route.split(' ')
  const [body, query] = method === 'GET' ? [undefined, queryOf(Object(input))] : [input, '']
  const headers = { authorization: endpoint.authorization, 'user-agent': agent }
  const post = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' } }
  const own = signal ?? (body === undefined ? AbortSignal.timeout(readMsMax) : undefined)
  const end = own && endpoint.left ? AbortSignal.any([own, endpoint.left]) : (own ?? endpoint.left)
  const options = { ...(body === undefined ? { headers } : post), ...(end && { signal: end }), ca: endpoint.ca }
  // Use `node:http`, because `fetch` gives up after five minutes and some responses take longer.
  // An import of it would also load `fetch`, which slows the start of every command.
  const { request } = process.getBuiltinModule(endpoint.url.startsWith('https:') ? 'node:https' : 'node:http')
  let response: IncomingMessage
  // Serialise before the first await, because the caller may modify `body` afterwards.
  const text = JSON.stringify(body)
  // If the event loop was blocked for long, pooled connections may have closed. Let Node notice before it reuses one.
  for (let turn = 0; turn < 2; turn++) await setImmediate()
  try {
    response = await new Promise((resolve, reject) => {
      request(endpoint.url + path + query, options, resolve)
        .on('error', reject)
        .end(text)
    })
  } catch (error) {
    signal?.throwIfAborted()
    throw connectFailure(endpoint, error)
  }
  const { statusCode: status = 0 } = response
  if (status < 200 || status > 299) throw await refusalOf(endpoint, response)
  return response
}

function queryOf(input: object): string {
  const given = Object.entries(input).filter(([, value]) => value !== undefined)
  return given.length === 0 ? '' : `?${new URLSearchParams(given)}`
}

/** `handler` hears of the close only if the socket has opened. */
export function openChannel(endpoint: ApiEndpoint, path: SocketPath, handler: ChannelHandler): Promise<Channel> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(endpoint.url.replace(/^http/, 'ws') + path, {
      headers: { authorization: endpoint.authorization, 'user-agent': agent },
      ca: endpoint.ca,
      perMessageDeflate: false,
      maxPayload: limits.apiBodyBytesMax,
      handshakeTimeout: handshakeMs,
    })
    const destroy = (): void => socket.terminate()
    endpoint.left?.addEventListener('abort', destroy)
    socket.on('close', () => endpoint.left?.removeEventListener('abort', destroy))
    socket.on('unexpected-response', (request, response) => {
      refusalOf(endpoint, response)
        .then(reject, reject)
        .finally(() => request.destroy())
    })
    socket.on('error', (error) => reject(connectFailure(endpoint, error)))
    socket.on('open', () => resolve(new Channel(socket, handler)))
  })
}

/** Converts an error response to the peer's error. Reads only a limited amount, in case the server is not a peer. */
async function refusalOf(endpoint: ApiEndpoint, response: IncomingMessage): Promise<GrapevineError> {
  const status = response.statusCode ?? 0
  let text = ''
  try {
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk
      if (text.length > limits.apiWindowBytes) break
    }
    const told = parseFailure(JSON.parse(text))
    if (told !== undefined) return told
  } catch {
    // The body is not readable JSON, so the server is not a peer.
  }
  return notAPeer(endpoint, `it responded with status ${status}`)
}
