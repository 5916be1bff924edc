/** HTTP requests and WebSockets to the local API, and their errors. */
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { basename } from 'node:path'
import { PassThrough, type Readable } from 'node:stream'
import { json, text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import WebSocket from 'ws'
import { GrapevineError } from '../errors.ts'
import { Channel, type ChannelHandler } from '../gateway/http/channel.ts'
import { frameType, parseFailure } from '../gateway/http/frame.ts'
import { limits } from '../limits.ts'
import type { PeerStatus } from '../types.ts'
import { version } from '../version.ts'
import { reasonOf } from '../wire/reason.ts'

export interface ApiEndpoint {
  url: string
  token: string
}

/** Tells people which program it is. */
const program = basename(process.argv[1] ?? 'node').replace(/[^\w.-]/g, '_')
const agent = `grapevine/${version} app/${program}`

const readMsMax = 300_000
/** A busy peer answers within a second (guess). */
const identifyMs = 5_000
/** Later connections may meet a busy peer (guess). */
const handshakeMs = 30_000

export function endpointOf(api: string, token: string): ApiEndpoint {
  for (const [option, given] of Object.entries({ api, token }))
    if (typeof given !== 'string' || given.trim() === '')
      throw new GrapevineError('InvalidOption', `${option} is ${given === '' ? 'empty' : `no text`}: ${wanted}`, {
        option,
      })
  const url = /^https?:\/\//.test(api) ? api : `http://${api}`
  if (!URL.canParse(url) || (url !== api && !/:\d+(\/|$)/.test(api))) {
    throw new GrapevineError('InvalidOption', `api ${JSON.stringify(api)} is not HOST:PORT`, { option: 'api' })
  }
  // The token file may end with a newline.
  return { url: url.replace(/\/+$/, ''), token: token.trim() }
}

const wanted = 'give the HOST:PORT that `grapevine up` prints, and what the file `token` in its data folder has'

export function connectionLost(
  what = 'the connection to the local API was lost',
  cause?: unknown,
): GrapevineError<'ApiFailed'> {
  return new GrapevineError('ApiFailed', `${what}: is the peer still running?`, { status: 0 }, cause)
}

export function connectionClosed(): GrapevineError<'PeerClosed'> {
  return new GrapevineError('PeerClosed', 'this connection to the peer is closed: open another with connectPeer', {})
}

function connectFailure({ url }: ApiEndpoint, error: unknown): GrapevineError<'ApiFailed'> {
  const { code = '' } = error as { code?: string }
  if (code === 'ECONNREFUSED') return connectionLost(`nothing listens at ${url}`, error)
  if (/^(HPE_|EPROTO|ERR_SSL)/.test(code)) return notAPeer({ url }, 'it does not speak HTTP', error)
  return connectionLost(`the local API at ${url} does not answer (${reasonOf(error)})`, error)
}

function notAPeer({ url }: Pick<ApiEndpoint, 'url'>, why: string, cause?: unknown): GrapevineError<'ApiFailed'> {
  const sentence = `what listens at ${url} is not the local API of a peer (${why}): \`grapevine up\` prints where that is, as \`api\``
  return new GrapevineError('ApiFailed', sentence, { status: 0 }, cause)
}

/** Checks that a peer answers. Rejects with `ApiFailed`, which describes anything else that listens there. */
export async function identifyPeer(endpoint: ApiEndpoint): Promise<PeerStatus> {
  const late = AbortSignal.timeout(identifyMs)
  const status = await askJson<Partial<PeerStatus> | null>(endpoint, '/v1/status', undefined, late).catch((error) => {
    if (late.aborted)
      throw connectionLost(`what listens at ${endpoint.url} has said nothing for ${identifyMs / 1_000} s`, error)
    // The port for other peers does this.
    if ((error.cause as { code?: string } | undefined)?.code === 'ECONNRESET')
      throw notAPeer(endpoint, 'it hangs up', error)
    throw error
  })
  if (typeof status?.id === 'string') return status as PeerStatus
  throw notAPeer(endpoint, 'it answers with something else')
}

/** Sends GET, or POST with `body`. Rejects with the peer's error, or `ApiFailed`. */
export async function askJson<T>(endpoint: ApiEndpoint, path: string, body?: object, signal?: AbortSignal): Promise<T> {
  return jsonIn<T>(endpoint, await ask(endpoint, path, body, signal))
}

/** As `askJson`, but resolves with the bytes of a frame if the peer answers with one. */
export async function askFrame<T>(
  endpoint: ApiEndpoint,
  path: string,
  body: object,
  signal?: AbortSignal,
): Promise<T | Buffer> {
  const response = await ask(endpoint, path, body, signal)
  if (response.headers['content-type'] !== frameType) return jsonIn<T>(endpoint, response)
  const chunks: Buffer[] = []
  try {
    for await (const chunk of response) chunks.push(chunk)
  } catch (error) {
    throw connectFailure(endpoint, error)
  }
  return Buffer.concat(chunks)
}

/** Sends POST. The stream fails with `ApiFailed` if the answer ends early. */
export async function askStream(endpoint: ApiEndpoint, path: string, body: object): Promise<Readable> {
  const response = await ask(endpoint, path, body)
  const stream = new PassThrough()
  response.on('error', (error) => stream.destroy(connectionLost('the peer has not sent all of its answer', error)))
  // The caller may begin to read after a failure, and is told of it then.
  stream.on('error', () => undefined).once('close', () => response.destroy())
  return response.pipe(stream)
}

async function jsonIn<T>(endpoint: ApiEndpoint, response: IncomingMessage): Promise<T> {
  return (await json(response).catch((error) => {
    throw error instanceof SyntaxError
      ? notAPeer(endpoint, 'it answers with something else')
      : connectFailure(endpoint, error)
  })) as T
}

export async function askText(endpoint: ApiEndpoint, path: string): Promise<string> {
  const response = await ask(endpoint, path)
  return text(response).catch((error) => Promise.reject(connectFailure(endpoint, error)))
}

async function ask(endpoint: ApiEndpoint, path: string, body?: object, signal?: AbortSignal): Promise<IncomingMessage> {
  const headers = { authorization: `Bearer ${endpoint.token}`, 'user-agent': agent }
  const post = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' } }
  const end = signal ?? (body === undefined ? AbortSignal.timeout(readMsMax) : undefined)
  const options = { ...(body === undefined ? { headers } : post), ...(end && { signal: end }) }
  // `fetch` gives up after five minutes; some answers take longer.
  const { request } = endpoint.url.startsWith('https:') ? https : http
  let response: IncomingMessage
  // Serialized before the first await, since the caller may change `body`.
  const text = JSON.stringify(body)
  // After a long block, lets Node notice closed connections before it reuses one.
  for (let turn = 0; turn < 2; turn++) await setImmediate()
  try {
    response = await new Promise((resolve, reject) => {
      request(endpoint.url + path, options, resolve)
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

export function openChannel(endpoint: ApiEndpoint, path: string, handler: ChannelHandler): Promise<Channel> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(endpoint.url.replace(/^http/, 'ws') + path, {
      headers: { authorization: `Bearer ${endpoint.token}`, 'user-agent': agent },
      perMessageDeflate: false,
      maxPayload: limits.apiBodyBytesMax,
      handshakeTimeout: handshakeMs,
    })
    const channel = new Channel(socket, handler)
    socket.on('unexpected-response', (request, response) => {
      void refusalOf(endpoint, response).then((refusal) => {
        request.destroy()
        reject(refusal)
      })
    })
    socket.on('error', (error) => reject(connectFailure(endpoint, error)))
    socket.on('open', () => resolve(channel))
  })
}

/** Returns the peer's reason. Reads little of an answer that is not from a peer. */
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
    // Not JSON.
  }
  return notAPeer(endpoint, `it answers with status ${status}`)
}
