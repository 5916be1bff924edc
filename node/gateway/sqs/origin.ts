/**
 * Protects against cross-site requests. If no users are configured, any process on this machine may use SQS, but a web
 * page must not be able to do so through a browser.
 */
import type { IncomingMessage } from 'node:http'
import { refusalOf } from '../http/guard.ts'
import { SqsError } from './error.ts'

/** Throws `AccessDenied` for a request that a web page from another origin may have triggered. */
export function checkOrigin({ method, headers }: Pick<IncomingMessage, 'method' | 'headers'>): void {
  const refusal = refusalOf(headers, undefined)
  if (refusal) throw new SqsError('AccessDeniedException', refusal.message)
  // For images, links and redirects, a browser sends a GET without `Origin`. Detect such a request by its
  // `Sec-Fetch-Site` and `User-Agent` headers, because a web page cannot alter them in that request.
  const isBrowser = headers['sec-fetch-site'] !== undefined || headers['user-agent']?.startsWith('Mozilla/')
  if (method === 'GET' && (isBrowser || headers.referer !== undefined))
    throw new SqsError(
      'AccessDeniedException',
      'GET requests from browsers are rejected unless users are configured. Send a POST.',
    )
}
