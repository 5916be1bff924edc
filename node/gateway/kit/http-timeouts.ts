/** Timeout options for Node's HTTP servers, so that a silent or very slow client is disconnected. */
import { limits } from '../../base/limits.ts'

export const httpTimeouts = {
  handshakeTimeout: limits.clientLoginMs,
  headersTimeout: limits.httpHeadersMs,
  requestTimeout: limits.httpRequestMs,
  // By default, Node checks these timeouts only every 30 seconds.
  connectionsCheckingInterval: 1_000,
}
