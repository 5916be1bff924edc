/** Delay, priority, expiry and deduplication in a record's headers, applied by the holder of its slot. */
import type { SendAttributes } from '../group/delivery/send-attributes.ts'
import { limits } from '../limits.ts'
import { deadLetterHeaders, deathsHeader, earlierPrefix, sendHeaders } from '../message/headers.ts'
import type { Headers } from '../types.ts'
import type { RecordBatch } from '../wire/record.ts'

const { notBefore, expires, expiresDead, priority, level, tenant: tenantHeader, dedup, dedupScope } = sendHeaders

/** As `notBefore`, from a program in another process: the delay of the queue does not apply. The peer removes it. */
export const noDelay = '0'

export interface RequestedAttributes {
  delayMs?: number | undefined
  priority?: number | undefined
  /** Replaces `priority` in a queue with more than ten priorities. */
  level?: number | undefined
  tenant?: string | undefined
  expiresMs?: number | undefined
  expiresDead?: boolean | number | undefined
  dedupId?: string | undefined
  dedupScope?: 'group' | 'queue' | undefined
}

/** Times are absolute. Where the sender's clock is ahead, by up to a minute, records wait and live longer. */
export function headersOf(wishes: RequestedAttributes, now: number): Headers {
  const { delayMs = 0, priority: urgency = limits.queuePriority, expiresMs, dedupId, dedupScope: scope } = wishes
  return {
    ...(delayMs > 0 && { [notBefore]: String(Math.ceil(now + delayMs)) }),
    ...(expiresMs !== undefined && { [expires]: String(Math.ceil(now + expiresMs)) }),
    ...(typeof wishes.expiresDead === 'number' && { [expiresDead]: String(Math.ceil(now + wishes.expiresDead)) }),
    ...(expiresMs !== undefined && wishes.expiresDead === true && { [expiresDead]: 'true' }),
    ...(urgency !== limits.queuePriority && { [priority]: String(urgency) }),
    ...(wishes.level !== undefined && { [level]: String(wishes.level) }),
    ...(wishes.tenant !== undefined && { [tenantHeader]: wishes.tenant }),
    ...(dedupId !== undefined && { [dedup]: dedupId }),
    ...(dedupId !== undefined && scope === 'queue' && { [dedupScope]: scope }),
  }
}

/** Ignores invalid values. A dead letter is there at once, is no duplicate, and expires only if its sender said so. */
export function attributesOf(records: RecordBatch, at: number): SendAttributes {
  const headers = records.headers(at, 'grapevine-')
  if (headers !== last.headers) last = { headers, attributes: readAttributes(headers) }
  return last.attributes
}

/** Most neighbours have the same headers, and then the same object. */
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
    ...(headers[dedupScope] === 'queue' && { isForAllKeys: true }),
  }
}

/** Attributes that end when a record is sent again: it is neither too late nor its own duplicate. */
const once: string[] = [notBefore, expires, expiresDead, dedup, dedupScope]
const over = new Set<string>([...Object.values(deadLetterHeaders), deathsHeader, level, ...once])

export function headersToResend(headers: Headers): Headers {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !over.has(name) && !name.startsWith(earlierPrefix)),
  )
}

/** As `headersToResend`, but restores an earlier death, for a dead letter that had died before. */
export function headersBeforeDeath(headers: Headers): Headers {
  const had = Object.entries(headers).filter(([name]) => name.startsWith(earlierPrefix))
  return {
    ...headersToResend(headers),
    ...Object.fromEntries(had.map(([name, value]) => [name.slice(earlierPrefix.length), value])),
  }
}

export function headersWithoutTimes(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !once.includes(name)))
}

function numberIn(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

function upTo(max: number, text: string | undefined): number | undefined {
  const value = numberIn(text)
  return value !== undefined && value <= max ? value : undefined
}
