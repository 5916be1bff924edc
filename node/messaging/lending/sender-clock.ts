/** A message's delay and expiry are times on its sender's clock. The leader converts them to its own clock. */

import { sendHeaders } from '../../base/message/headers.ts'
import type { Clock } from '../../base/ports.ts'
import type { Headers } from '../../base/types/common.ts'
import type { RecordInput } from '../../base/wire/body.ts'

/** This header only travels to the leader, which removes it. */
const clockHeader = 'grapevine-sender-clock'
const timeHeaders = [sendHeaders.notBefore, sendHeaders.expires, sendHeaders.expiresDead]
/** A smaller difference may just show the latency of the network. This is a guess. */
const skewMsMin = 1_000

export function withSenderClock(record: RecordInput, clock: Pick<Clock, 'now'>): RecordInput {
  const { headers } = record
  if (headers === undefined || !timeHeaders.some((name) => name in headers)) return record
  return { ...record, headers: { ...headers, [clockHeader]: String(Math.floor(clock.now())) } }
}

/**
 * Returns what to add to the times of another clock, which has shown `then` some time ago. `behindMs` is how far that
 * clock is known to be behind, because the mere passing of time looks the same.
 */
export function skewOf(then: number, now: number, behindMs: number): number {
  const skewMs = Math.min(now - then, behindMs)
  return Math.abs(skewMs) < skewMsMin ? 0 : skewMs
}

export function onLeaderClock(given: Headers, now: number, behindMs: number): Headers {
  if (given[clockHeader] === undefined) return given
  const { [clockHeader]: sentAt, ...headers } = given
  const skewMs = skewOf(Number(sentAt), now, behindMs)
  if (skewMs === 0) return headers
  const names = timeHeaders.filter((name) => Number(headers[name]) > 0)
  const times = names.map((name) => [name, String(Math.ceil(Number(headers[name]) + skewMs))])
  return { ...headers, ...Object.fromEntries(times) }
}
