/**
 * Protects against cross-site requests. If no users are configured, any process on this machine may use SQS, but a web
 * page must not be able to do so through a browser.
 */
import type { IncomingMessage } from 'node:http'
import type { Refusal } from '../http/guard.ts'
import { SqsError } from './error.ts'

/** Throws `AccessDenied` for a request that a web page from another origin may have triggered. */
export function checkOrigin(
  { method, headers }: Pick<IncomingMessage, 'method' | 'headers'>,
  refusal: Refusal | undefined,
): void {
  if (refusal) throw new SqsError('AccessDeniedException', refusal.message)
  // A browser sends no `Origin` header when it loads an image or follows a link or redirect. Recognise such a GET by
  // `Sec-Fetch-Site` and `User-Agent` instead. A web page cannot alter those headers in such a request.
  const isBrowser = headers['sec-fetch-site'] !== undefined || headers['user-agent']?.startsWith('Mozilla/')
  if (method === 'GET' && (isBrowser || headers.referer !== undefined))
    throw new SqsError(
      'AccessDeniedException',
      'GET requests from browsers are rejected unless users are configured. Send a POST.',
    )
}
