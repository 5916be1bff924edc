/**
 * Encodes a record's delay, priority, expiry and deduplication id as headers, and decodes those headers. The queue's
 * leader enforces these attributes.
 */

import { limits } from '../../base/limits.ts'
import { flowHeadersToRetry } from '../../base/message/flow.ts'
import {
  deadLetterHeaders,
  deathsHeader,
  earlierPrefix,
  flowHeaders,
  linkHeaders,
  newJobHeader,
  ownPrefix,
  type Retained,
  redrivenHeader,
  retainedText,
  sendHeaders,
} from '../../base/message/headers.ts'
import type { Headers } from '../../base/types.ts'
import type { RecordBatch } from '../../base/wire/record.ts'

const { notBefore, expires, expiresDead, priority, level, tenant: tenantHeader, dedup, dedupScope } = sendHeaders
/** A record without any of these headers has no attributes. */
const attributeHeaders = Object.values(sendHeaders).filter((name) => name !== sendHeaders.rank)
const noHeaders: Headers = {}

/**
 * A special value of the `notBefore` header. A client in another process sends it to opt out of the queue's default
 * delay. The peer removes the header before it stores the record.
 */
export const noDelay = '0'

export interface SendAttributes {
  readonly notBefore?: number
  readonly expires?: number
  readonly priority?: number
  readonly tenant?: string
  /** The sticky group. */
  readonly group?: string
  readonly dedupId?: string
  readonly jobId?: string
  /** In a FIFO queue: whether messages with the same `dedupId` are duplicates even if their keys differ. */
  readonly isForAllKeys?: boolean
}

export interface RequestedAttributes {
  delayMs?: number | undefined
  priority?: number | undefined
  /** The exact priority in a queue with more than ten priority levels. If set, it overrides `priority`. */
  level?: number | undefined
  tenant?: string | undefined
  stickyGroup?: string | undefined
  expiresMs?: number | undefined
  expiresDead?: boolean | number | undefined
  retained?: Retained | undefined
  dedupId?: string | undefined
  jobId?: string | undefined
  dedupScope?: 'group' | 'queue' | undefined
}

/**
 * Encodes the attributes as headers. Delays and expiries are converted to absolute times, using the sender's clock.
 * The queue's leader converts them to its own clock.
 */
export function headersOf(requested: RequestedAttributes, now: number): Headers {
  const { delayMs = 0, priority: urgency = limits.queuePriority, expiresMs, dedupId, dedupScope: scope } = requested
  return {
    ...(delayMs > 0 && { [notBefore]: String(Math.ceil(now + delayMs)) }),
    ...(expiresMs !== undefined && { [expires]: String(Math.ceil(now + expiresMs)) }),
    ...(requested.retained !== undefined && { [sendHeaders.retained]: retainedText(requested.retained) }),
    ...(typeof requested.expiresDead === 'number' && { [expiresDead]: String(Math.ceil(now + requested.expiresDead)) }),
    ...(expiresMs !== undefined && requested.expiresDead === true && { [expiresDead]: 'true' }),
    ...(urgency !== limits.queuePriority && { [priority]: String(urgency) }),
    ...(requested.level !== undefined && { [level]: String(requested.level) }),
    ...(requested.tenant !== undefined && { [tenantHeader]: requested.tenant }),
    ...(requested.stickyGroup !== undefined && { [sendHeaders.group]: requested.stickyGroup }),
    ...(dedupId !== undefined && { [dedup]: dedupId }),
    ...(dedupId !== undefined && scope === 'queue' && { [dedupScope]: scope }),
    ...(requested.jobId !== undefined && { [sendHeaders.job]: requested.jobId, [newJobHeader]: '' }),
  }
}

/**
 * Decodes the send attributes of a record, and ignores invalid values. If the record is a dead letter, its delay and
 * deduplication id are ignored too. A dead letter expires only if it has the `expiresDead` header.
 */
export function attributesOf(records: RecordBatch, at: number): SendAttributes {
  return attributesIn(headersWithAttributes(records, at))
}

/** A queue examines each record several times, and most records have only the headers of their protocol. */
function headersWithAttributes(records: RecordBatch, at: number): Headers {
  return records.hasHeader(at, attributeHeaders) ? records.headers(at, ownPrefix) : noHeaders
}

/** `headers` must not be modified afterwards. */
export function attributesIn(headers: Headers): SendAttributes {
  if (headers !== last.headers) last = { headers, attributes: readAttributes(headers) }
  return last.attributes
}

/** The last decoded result. It is cached because consecutive records usually share one headers object. */
let last: { headers: Headers; attributes: SendAttributes } = { headers: {}, attributes: {} }

function readAttributes(headers: Headers): SendAttributes {
  const urgency = upTo(limits.queueLevelMax, headers[level]) ?? upTo(limits.queuePriorityMax, headers[priority])
  const isDead = headers[deadLetterHeaders.reason] !== undefined
  const hasOwnTime = isDead && headers[expiresDead] !== 'true'
  const until = numberIn(headers[hasOwnTime ? expiresDead : expires])
  const asked = {
    ...(urgency !== undefined && { priority: urgency }),
    ...(headers[tenantHeader] !== undefined && { tenant: headers[tenantHeader] }),
    ...(until !== undefined && { expires: until }),
  }
  if (isDead) return asked
  const from = numberIn(headers[notBefore])
  return {
    ...asked,
    ...(from !== undefined && { notBefore: from }),
    ...(headers[dedup] !== undefined && { dedupId: headers[dedup] }),
    ...(headers[sendHeaders.job] && { jobId: headers[sendHeaders.job] }),
    ...(headers[sendHeaders.group] && { group: headers[sendHeaders.group] }),
    ...(headers[dedupScope] === 'queue' && { isForAllKeys: true }),
  }
}

/**
 * Headers that are removed when a record is sent again. Otherwise the record could expire at its old time, or be
 * dropped as a duplicate of itself.
 */
const perSendHeaders: string[] = [notBefore, expires, expiresDead, sendHeaders.retained, dedup, dedupScope]
const headersNotResent = new Set<string>([
  ...Object.values(deadLetterHeaders),
  ...Object.values(flowHeaders),
  deathsHeader,
  redrivenHeader,
  linkHeaders.via,
  level,
  ...perSendHeaders,
])

/** With a new `priority`, the rank that the earlier sender gave is removed too. */
export function headersToResend(headers: Headers, priority?: number): Headers {
  const isKept = (name: string) => !headersNotResent.has(name) && (priority === undefined || name !== sendHeaders.rank)
  return Object.fromEntries(Object.entries(headers).filter(([name]) => isKept(name) && !name.startsWith(earlierPrefix)))
}

/**
 * Returns the headers that a dead letter gets when it is sent back to a queue. The record may already have been a dead
 * letter in that queue. Its dead-letter headers from that time were saved under the prefix `earlierPrefix`, and this
 * function restores their original names.
 */
export function headersBeforeDeath(headers: Headers): Headers {
  const had = Object.entries(headers).filter(([name]) => name.startsWith(earlierPrefix))
  return {
    ...headersToResend(headers),
    ...flowHeadersToRetry(headers),
    ...Object.fromEntries(had.map(([name, value]) => [name.slice(earlierPrefix.length), value])),
  }
}

export function headersWithoutTimes(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !perSendHeaders.includes(name)))
}

function numberIn(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

function upTo(max: number, text: string | undefined): number | undefined {
  const value = numberIn(text)
  return value !== undefined && value <= max ? value : undefined
}
