/** Without users, anybody on this machine may ask. A web page must not be able to make a browser do it. */
import type { IncomingMessage } from 'node:http'
import { refusalOf } from '../http/guard.ts'
import { SqsError } from './error.ts'

/** Throws `AccessDenied` for a request that a page of another origin may have caused. */
export function checkOrigin({ method, headers }: Pick<IncomingMessage, 'method' | 'headers'>): void {
  const refusal = refusalOf(headers, undefined)
  if (refusal) throw new SqsError('AccessDeniedException', refusal.message)
  // Images, links and redirects cause a GET without an Origin. Pages can change neither of these two headers then.
  const isBrowser = headers['sec-fetch-site'] !== undefined || headers['user-agent']?.startsWith('Mozilla/')
  if (method === 'GET' && (isBrowser || headers.referer !== undefined))
    throw new SqsError('AccessDeniedException', 'A GET from a browser is refused without users: send a POST.')
}
