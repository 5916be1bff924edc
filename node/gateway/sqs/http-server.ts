/** Creates the HTTP or HTTPS server for SQS, with timeouts for slow clients. */
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { limits } from '../../base/limits.ts'
import type { Access } from '../access.ts'
import { httpTimeouts } from '../kit/http-timeouts.ts'
import { trackSockets } from '../kit/listener.ts'

export interface HttpServer {
  readonly server: Server
  /** Closes all connections, including connections that are still in their TLS handshake. */
  close(): Promise<void>
}

type Timeouts = Record<'sqsHeadersMs' | 'sqsRequestMs' | 'sqsIdleMs', number>

export function serverFor(
  { certificate }: Pick<Access, 'certificate'>,
  listener: RequestListener,
  { sqsHeadersMs, sqsRequestMs, sqsIdleMs }: Timeouts = limits,
): HttpServer {
  const options = { ...httpTimeouts, headersTimeout: sqsHeadersMs, requestTimeout: sqsRequestMs }
  const server =
    certificate === undefined
      ? createServer(options, listener)
      : createSecureServer({ ...options, ...certificate, handshakeTimeout: sqsHeadersMs }, listener)
  server.keepAliveTimeout = sqsIdleMs
  // This timeout closes a connection whose client does not read its response.
  server.timeout = sqsIdleMs
  server.maxConnections = limits.sqsConnectionsMax
  // `closeAllConnections` misses only the sockets that are in their TLS handshake.
  const destroySockets = certificate && trackSockets(server)
  const close = async () => {
    const closed = new Promise((resolve) => server.close(resolve))
    server.closeAllConnections()
    destroySockets?.()
    await closed
  }
  return { server, close }
}
