/** Creates the HTTP or HTTPS server for SQS, with timeouts for slow clients. */
import type { RequestListener, Server } from 'node:http'
import { limits } from '../../base/limits.ts'
import type { Access } from '../access.ts'
import { closeFront, createFront } from '../kit/http-front.ts'

type Timeouts = Record<'sqsHeadersMs' | 'sqsRequestMs' | 'sqsIdleMs', number>

export function serverFor(
  { certificate }: Pick<Access, 'certificate'>,
  listener: RequestListener,
  { sqsHeadersMs, sqsRequestMs, sqsIdleMs }: Timeouts = limits,
): { server: Server; close(): Promise<void> } {
  const options = {
    handshakeTimeout: sqsHeadersMs,
    headersTimeout: sqsHeadersMs,
    requestTimeout: sqsRequestMs,
    keepAliveTimeout: sqsIdleMs,
  }
  const server = createFront({ certificate, connectionsMax: limits.sqsConnectionsMax, options }, listener)
  // This timeout closes a connection whose client does not read its response.
  server.timeout = sqsIdleMs
  return { server, close: () => closeFront(server) }
}
