/**
 * Applies a change of SQS's retention period to the messages that already wait. A message stores its expiry as an
 * absolute time, and this file derives the present expiry from it. See docs/internals/queues.md.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders, fifoSequenceHeader, retainedIn, sendHeaders } from '../../base/message/headers.ts'
import type { Headers } from '../../base/types.ts'
import { originalIn } from '../topic/compaction-copy.ts'

export const storedRetention = z.object({
  ms: z.number(),
  /** When the period was set. This also identifies the change. */
  since: z.number(),
  /** The earlier periods, by which a message without the header `retained` is recognised. */
  earlierMs: z.array(z.number()),
  /** The messages that were stored before this time had expired by the time of a change, and stay expired. */
  expiredBefore: z.number(),
  /** The time to live from the queue's policy. It is never stored. */
  policyMs: z.number().optional(),
})
export type Retention = Readonly<z.infer<typeof storedRetention>>

/** The start of a message's life, and the length that the message was given. */
interface Life {
  start: number
  ms: number
  ownMs?: number | undefined
  /** Set if `ms` is no earlier retention period, so that only the start changes. */
  isFixed?: boolean
}

/** `beforeMs` is the period that new messages have got until now, or undefined for a new queue. */
export function changedRetention(
  known: Retention | undefined,
  { ms, beforeMs, now }: { ms: number; beforeMs: number | undefined; now: number },
): Retention {
  if (beforeMs === undefined) return { ms, since: now, earlierMs: [], expiredBefore: 0 }
  if (known?.ms === ms && beforeMs === ms) return known
  const earlierMs = [...(known?.earlierMs ?? []).filter((each) => each !== beforeMs), beforeMs]
  // If an application has changed the time to live, some waiting messages may have a longer life than `beforeMs`.
  const isUniform = (known?.ms ?? beforeMs) === beforeMs
  return {
    ms,
    since: Math.max(now, (known?.since ?? 0) + 1),
    earlierMs: earlierMs.slice(-limits.queueRetentionsMax),
    expiredBefore: Math.max(known?.expiredBefore ?? 0, isUniform ? now - beforeMs : 0),
  }
}

/** Returns when a message expires. `until` is the expiry in its headers, and `storedAt` is the time of its record. */
export function expiryUnder(
  retention: Retention | undefined,
  { headers, until, storedAt }: { headers: Headers; until: number; storedAt: number },
): number {
  const isDead = headers[deadLetterHeaders.reason] !== undefined
  if (retention === undefined && !isDead) return until
  const time = originalIn(headers)?.time ?? storedAt
  const life = isDead ? lifeOfDead(retention, headers, until, time) : lifeOf(retention, headers, until, time)
  if (life === undefined) return until
  if (life.isFixed) return life.start + life.ms
  const expires = life.start + Math.min(retention?.ms ?? life.ms, life.ownMs ?? Number.POSITIVE_INFINITY)
  const hadExpired = retention !== undefined && Math.max(time, life.start) < retention.expiredBefore
  return hadExpired ? Math.min(expires, retention.since) : expires
}

function lifeOf(retention: Retention | undefined, headers: Headers, until: number, time: number): Life | undefined {
  const retained = retainedIn(headers)
  if (retained === undefined) return earlierLife(retention, until, time)
  if (retained.since === retention?.since) return undefined
  // A stored message may have kept the header when it was sent again with a new expiry.
  const start = Math.max(until - retained.ms, time - limits.queueStoredLateMs)
  return { start, ms: retained.ms, ownMs: retained.ownMs }
}

/** A dead letter's expiry was computed from the retention period that the dead-letter queue had at the send. */
function lifeOfDead(retention: Retention | undefined, headers: Headers, until: number, time: number): Life | undefined {
  if (headers[sendHeaders.expiresDead] === 'true') return undefined
  const expires = Number(headers[sendHeaders.expires])
  if (headers[fifoSequenceHeader] !== undefined && until > expires) {
    // In a FIFO queue, a dead letter's age starts again. The sender has allowed for the latest possible move, but
    // could not foresee a longer retention period of the source queue.
    const known = earlierLife(retention, until, expires)
    const isLowered = known !== undefined && retention !== undefined && retention.ms < known.ms
    return { start: isLowered ? time : Math.max(time, expires), ms: until - expires, isFixed: known === undefined }
  }
  const retained = retainedIn(headers)
  const sentAt = retained === undefined ? Number(headers[deadLetterHeaders.time]) : expires - retained.ms
  return earlierLife(retention, until, sentAt) ?? earlierLife(retention, until, time)
}

/** Recognises an expiry that an earlier period has caused. `time` may be a little later than the send. */
function earlierLife(retention: Retention | undefined, until: number, time: number): Life | undefined {
  const distance = (ms: number) => Math.abs(time - (until - ms))
  const [ms] = (retention?.earlierMs ?? [])
    .filter((each) => distance(each) <= Math.min(limits.queueStoredLateMs, each / 20))
    .sort((a, b) => distance(a) - distance(b))
  return ms === undefined ? undefined : { start: until - ms, ms }
}
