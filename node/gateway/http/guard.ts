/**
 * Reads the addresses of HTTP ports and the headers of their requests. Listening on loopback is not enough protection,
 * because any website can make a browser send requests there. A request must therefore meet two conditions:
 * - Its `Host` header names a loopback address, which prevents DNS rebinding. Beyond loopback, a port without logins
 *   accepts the names that nobody on the internet can point at it.
 * - Its `Origin` header, if present, does not name another site than the peer or its reverse proxy.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { optionError } from '../../base/errors.ts'

export interface ListenAddress {
  host: string
  port: number
  /** Without this flag, workers of `node:cluster` would share the port, and a request could reach any worker. */
  exclusive: true
}

/** Parses `HOST:PORT`. If the text is malformed, throws an `InvalidOption` error that names `option` as the cause. */
export function parseHostPort(listen: string, option: string): ListenAddress {
  const match = /^(?:\[(?<six>[^\]]+)\]|(?<host>[^:]+)):(?<port>\d{1,5})$/.exec(listen)
  const host = match?.groups?.six ?? match?.groups?.host
  const port = Number(match?.groups?.port)
  if (host === undefined || port > 65_535)
    throw optionError(option, `${option} ${JSON.stringify(listen)} is not HOST:PORT, such as 127.0.0.1:0`)
  return { host, port, exclusive: true }
}

/** Like `parseHostPort`, but accepts only loopback addresses unless `isPlain`. */
export function parseListen(listen: string, isPlain = false): ListenAddress {
  const where = parseHostPort(listen, 'api')
  if (!isPlain && !isLoopback(where.host)) {
    const sentence = `api ${listen} is not on loopback: use 127.0.0.1, ::1 or localhost, set --tls-cert and --tls-key, or add \`?plain\` to send the token unencrypted`
    throw optionError('api', sentence)
  }
  return where
}

export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'))
}

/** Like `isLoopback`, for the address of a client. A listener on `::` sees IPv4 addresses with a prefix. */
export function isLoopbackClient(address: string): boolean {
  return isLoopback(address.replace(/^::ffff:/, ''))
}

const proxyHeaders = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip']

/** Whether the client is on this machine. Headers can only lower the trust, by revealing a proxy on this machine. */
export function isLocal({ socket, headers }: IncomingMessage): boolean {
  const isForwarded = proxyHeaders.some((name) => name in headers) || namesOtherHost(headers)
  const host = hostNameOf(headers.host) ?? ''
  return isLoopbackClient(socket.remoteAddress ?? '') && isLoopback(host) && !isForwarded
}

export interface Refusal {
  status: number
  message: string
}

export interface RequestHeaders {
  host?: string | undefined
  origin?: string | undefined
  authorization?: string | undefined
  'sec-fetch-site'?: string | undefined
  'x-forwarded-host'?: string | string[] | undefined
  'sec-websocket-protocol'?: string | undefined
}

/**
 * The WebSocket subprotocol that browsers request. A browser cannot set an `Authorization` header on a WebSocket. It
 * therefore also requests a second subprotocol, whose name contains the API token.
 */
export const socketProtocol = 'grapevine'
const tokenProtocol = 'token.'

/** Returns the reason for refusing a request, or undefined if the request is allowed. */
export function refusalOf(headers: RequestHeaders, isOnLoopback: boolean): Refusal | undefined {
  const host = hostNameOf(headers.host)
  if (!host || (isOnLoopback && !isLoopback(host)))
    return { status: 403, message: 'the Host header names no loopback address' }
  if (!isForeignPage(headers)) return undefined
  const advice = "A reverse proxy must pass on the browser's host and port in X-Forwarded-Host"
  return { status: 403, message: `requests from pages of other origins are refused. ${advice}` }
}

/** One label, as the service of a container has, or a domain that exists only in private networks. */
const privateName = /^[^.]+$|\.(localhost|local|localdomain|internal|lan|home\.arpa|svc|docker|podman|consul)$/

/** For a port without logins or TLS. `own` are further hosts of the port, with or without a port number. */
export function hostRefusalOf(headers: RequestHeaders, own: readonly (string | undefined)[]): Refusal | undefined {
  const host = hostNameOf(headers.host)?.replace(/\.$/, '') ?? ''
  if (isIP(host) !== 0 || privateName.test(host)) return undefined
  if ([hostname(), ...own].some((name) => name?.replace(/:\d+$/, '').toLowerCase() === host)) return undefined
  const advice = 'Use an IP address or a private name, or add `?advertise=NAME` to the address of the listener'
  return { status: 403, message: `this port needs no login, and the Host header does not name it. ${advice}` }
}

/**
 * Whether a page of another site has caused the request. A reverse proxy changes `Host`, so two other headers count
 * too. Such a page cannot set `Sec-Fetch-Site`, and would need a permission by CORS to set `X-Forwarded-Host`.
 */
export function isForeignPage(headers: RequestHeaders): boolean {
  if (!namesOtherHost(headers) || headers['sec-fetch-site'] === 'same-origin') return false
  const [host] = headers['x-forwarded-host']?.toString().split(',') ?? []
  return namesOtherHost({ origin: headers.origin, host })
}

/** The origin's scheme decides which port is the default. */
function namesOtherHost({ origin, host = '' }: RequestHeaders): boolean {
  if (origin === undefined) return false
  const page = URL.parse(origin)
  return page === null || page.host !== URL.parse(`${page.protocol}//${host.trim()}`)?.host
}

/** The last `Host` header that was parsed, and the result. They are cached because most requests have the same host. */
let lastRead: { host: string; name: string | undefined } | undefined

function hostNameOf(host = ''): string | undefined {
  if (lastRead?.host !== host) lastRead = { host, name: URL.parse(`http://${host}`)?.hostname.replace(/^\[|\]$/g, '') }
  return lastRead.name
}

export function basicCredentialsIn(authorization = ''): { name: string; password: string } | undefined {
  const encoded = /^Basic +(.*)$/i.exec(authorization)?.[1]
  if (encoded === undefined) return undefined
  const [, name = '', password = ''] = /^([^:]*):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? []
  return { name, password }
}

export function tokenOf({ authorization = '', 'sec-websocket-protocol': protocols = '' }: RequestHeaders): string {
  const bearer = /^Bearer (.+)$/i.exec(authorization)?.[1]
  const protocol = protocols.split(/, */).find((each) => each.startsWith(tokenProtocol))
  return bearer ?? protocol?.slice(tokenProtocol.length) ?? ''
}

export function isEqualInConstantTime(a: string, b: string): boolean {
  const digest = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(digest(a), digest(b))
}

/** Returns a host at which this machine reaches a server that listens on `host`. */
export function reachableHostOf(host: string): string {
  return { '0.0.0.0': '127.0.0.1', '::': '::1' }[host] ?? host
}
