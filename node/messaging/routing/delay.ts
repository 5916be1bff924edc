/** Reads the header `x-delay`, by which a delayed exchange holds a message back. */
import { limits } from '../../base/limits.ts'
import { scheduleHeaders } from '../../base/message/headers.ts'
import { applicationProperty } from '../../base/message/properties.ts'
import type { Headers } from '../../base/types.ts'

/** Returns 0 if the message has no valid delay, or has had its delay. */
export function exchangeDelayMsOf(headers: Headers): number {
  if (headers['x-delay'] === undefined || headers[scheduleHeaders.id] !== undefined) return 0
  const ms = Number(applicationProperty(headers, 'x-delay')?.text)
  return ms > 0 && ms <= limits.exchangeDelayMsMax ? Math.ceil(ms) : 0
}
