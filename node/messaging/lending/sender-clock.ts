/** A message's delay and expiry are times on its sender's clock. The leader converts them to its own clock. */

import { sendHeaders } from '../../base/message/headers.ts'
import type { Headers } from '../../base/types/common.ts'
import type { RecordInput } from '../../base/wire/body.ts'

/** This header only travels to the leader, which removes it. */
const clockHeader = 'grapevine-sender-clock'
const timeHeaders = [sendHeaders.notBefore, sendHeaders.expires, sendHeaders.expiresDead]
/** A smaller difference may just show the latency of the network. This is a guess. */
const skewMsMin = 1_000

export function withSenderClock(record: RecordInput, now: number): RecordInput {
  const { headers } = record
  if (headers === undefined || !timeHeaders.some((name) => name in headers)) return record
  return { ...record, headers: { ...headers, [clockHeader]: String(Math.floor(now)) } }
}

/** `behindMs` is how far the sender's clock is known to be behind. A message that has only waited looks the same. */
export function onLeaderClock(given: Headers, now: number, behindMs: number): Headers {
  if (given[clockHeader] === undefined) return given
  const { [clockHeader]: sentAt, ...headers } = given
  const skewMs = Math.min(now - Number(sentAt), behindMs)
  if (Math.abs(skewMs) < skewMsMin) return headers
  const names = timeHeaders.filter((name) => Number(headers[name]) > 0)
  const times = names.map((name) => [name, String(Math.ceil(Number(headers[name]) + skewMs))])
  return { ...headers, ...Object.fromEntries(times) }
}
