/**
 * Creates every HTTP server of a peer, so that all have the same TLS, timeouts, limits and handling of upgrades.
 * `../http/guard.ts` has their checks of origins and proxies.
 */
import { createServer, IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer, type ServerOptions } from 'node:https'
import type { FastifyServerOptions } from 'fastify'
import { limits } from '../../base/limits.ts'
import type { Access } from '../access.ts'
import { trackSockets } from './listener.ts'

export interface FrontOptions {
  readonly certificate?: Access['certificate']
  readonly connectionsMax: number
  /** Replaces the usual timeouts, or adds options of TLS. */
  readonly options?: ServerOptions | undefined
}

export interface HttpFront extends Server {
  /** Also closes upgraded connections, and those in their TLS handshake. */
  closeAllConnections(): void
}

/**
 * Java's HTTP client and `curl --http2` offer an upgrade to HTTP/2 with ordinary requests, which must be answered as
 * usual. Node's parser asks the request itself, whereas `shouldUpgradeCallback` is missing before Node 22.21.
 */
class Request extends IncomingMessage {
  declare offersUpgrade: boolean | null

  get upgrade(): boolean {
    const isWanted = () => this.method === 'CONNECT' || this.headers.upgrade?.toLowerCase() === 'websocket'
    return this.offersUpgrade === true && isWanted()
  }

  set upgrade(offers: boolean | null) {
    this.offersUpgrade = offers
  }
}

export function createFront({ certificate, connectionsMax, options }: FrontOptions, act?: RequestListener): HttpFront {
  const all = {
    IncomingMessage: Request as typeof IncomingMessage,
    handshakeTimeout: limits.clientLoginMs,
    headersTimeout: limits.httpHeadersMs,
    requestTimeout: limits.httpRequestMs,
    keepAliveTimeout: limits.httpIdleMs,
    maxHeaderSize: limits.httpHeaderBytesMax,
    // By default, Node checks these timeouts only every 30 seconds.
    connectionsCheckingInterval: 1_000,
    ...options,
  }
  const server =
    certificate === undefined ? createServer(all, act) : createSecureServer({ ...all, ...certificate }, act)
  server.maxConnections = connectionsMax
  const [closeKnown, destroySockets] = [server.closeAllConnections.bind(server), trackSockets(server)]
  server.closeAllConnections = () => {
    closeKnown()
    destroySockets()
  }
  return server
}

/** Returns the options that put a Fastify application behind the front. */
export function behindFront(
  front: FrontOptions,
): Pick<FastifyServerOptions, 'serverFactory' | 'forceCloseConnections'> {
  return { serverFactory: (act) => createFront(front, act), forceCloseConnections: true }
}

/** Stops listening, and closes all connections after `before` has ended. */
export async function closeFront(server: HttpFront, before?: () => Promise<void> | void): Promise<void> {
  const closed = new Promise((resolve) => server.close(resolve))
  if (before !== undefined) await before()
  server.closeAllConnections()
  await closed
}
