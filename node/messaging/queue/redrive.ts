/**
 * Sends dead letters back to their source. An earlier version of Grapevine may have stored a dead letter without its
 * value or headers. The missing parts are then restored from the original record.
 */

import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders, recipientHeader } from '../../base/message/headers.ts'
import type { FeedId, Headers, ReceiveOptions, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { isLogFeed, isOwn, isTopicName } from '../../base/wire/topic.ts'
import type { DeliveredRecord } from '../lending/client/delivered-record.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import { headersBeforeDeath, headersWithoutTimes } from '../lending/headers.ts'
import { queueGroup } from '../lending/settings.ts'
import type { Sender } from '../topic/sender.ts'

/** The maximum number of dead letters that a redrive receives at a time. */
const redriveMax = 100
/**
 * Several queues may share a dead-letter queue. A redrive skips the dead letters of the other queues, and stops when it
 * has skipped this many.
 */
const foreignMax = 10_000
const redriveWaitMs = 100
/** The leader must first compare a new selector with all dead letters. */
const selectionTriesMax = 100

export interface RedriveParts {
  dead: { name: TopicName; backend: LogQueue; receive(options: ReceiveOptions): Promise<Letter[]> }
  /** Returns the destination of a dead letter, or undefined if this redrive must leave the dead letter alone. */
  targetOf(headers: Headers): Target | Resend | undefined
  /** A selector that chooses among the dead letters. */
  where?: string | undefined
  /** Builds the error for dead letters that cannot be resent because their original records were removed. */
  lostError?(lost: readonly Letter[], moved: number): GrapevineError
  /**
   * Finds the original record of a dead letter. Set `isNeeded` if the dead letter cannot be resent without the
   * original. The search then also fetches records from friends.
   */
  original(place: Place & { feed: FeedId; index: number }, isNeeded: boolean): Promise<RecordInput | undefined>
}

/** A custom way to resend a dead letter. Resolves with false if the original record no longer exists. */
export type Resend = (letter: Letter) => Promise<boolean>

export interface Target {
  topic: Sender<Uint8Array>
  /** The only group on the topic that receives the resent record. For a queue, this is `_queue`. */
  group: string
  /** Returns headers to add to the record. If this throws, the dead letter is not moved. */
  headers?(): Headers
}

export interface Place {
  name: TopicName
  group: string
}

export type Letter = DeliveredRecord<Uint8Array>

export async function redrive(parts: RedriveParts, asked: number, ids?: readonly string[]): Promise<number> {
  const { dead, where } = parts
  const chosen = ids && new Set(ids)
  const max = Math.min(asked, chosen?.size ?? asked)
  /**
   * The dead letters of other queues, and those that are not chosen. They stay in flight until the redrive ends, so
   * that the loop below does not receive them again.
   */
  const foreign: Letter[] = []
  const lost: Letter[] = []
  const isOurs = (headers: Headers) => parts.targetOf(headers) !== undefined
  let moved = 0
  let triesLeft = where === undefined ? 0 : selectionTriesMax
  try {
    while (moved < max && foreign.length < foreignMax && (await dead.backend.has(isOurs))) {
      const count = chosen === undefined ? Math.min(redriveMax, max - moved) : redriveMax
      const letters = await dead.receive({ max: count, waitMs: redriveWaitMs, where })
      if (letters.length === 0 && triesLeft-- === 0) break
      const ours: Letter[] = []
      const sending: Promise<boolean>[] = []
      for (const letter of letters) {
        const isChosen = chosen === undefined || (chosen.has(letter.id) && moved + ours.length < max)
        const target = isChosen ? parts.targetOf(letter.headers) : undefined
        if (target === undefined) foreign.push(letter)
        else sending.push(resend(parts, letter, target))
        if (target !== undefined) ours.push(letter)
      }
      const sent = await Promise.allSettled(sending)
      const failures = sent.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
      const missing = ours.filter((_, i) => (sent[i] as PromiseFulfilledResult<boolean>).value === false)
      lost.push(...missing)
      moved += ours.length - failures.length - missing.length
      if (failures.length > 0 && failures.length === ours.length) throw failures[0]
      // Stop after a timeout. The record may have been stored despite the timeout, so resending it could duplicate it.
      if (failures.some((error) => isError(error, 'ConfirmTimeout'))) break
    }
  } finally {
    for (const letter of [...foreign, ...lost]) letter.returnUnused()
  }
  if (lost.length > 0 && moved < max) throw parts.lostError?.(lost, moved) ?? valuesLost(parts, lost, moved)
  return moved
}

/** Returns the source of a dead letter, or undefined for a record that was sent directly to the dead-letter queue. */
export function placeOf(headers: Headers): Place | undefined {
  const { [deadLetterHeaders.topic]: name, [deadLetterHeaders.group]: group } = headers
  return name === undefined || group === undefined || !isTopicName(name) || isOwn(name) ? undefined : { name, group }
}

/**
 * Whether a dead letter came from the given topic and group. The group must be checked too, because by default all
 * groups of a topic share one dead-letter topic.
 */
export function isFrom({ name, group }: Place, headers: Headers): boolean {
  return headers[deadLetterHeaders.topic] === name && headers[deadLetterHeaders.group] === group
}

/**
 * Resends one dead letter and then acknowledges it. Returns false if the record's value is lost.
 *
 * Each dead letter is acknowledged separately. If a whole batch shared one acknowledgement, one failed resend would
 * cause the other dead letters of the batch to be sent again.
 */
async function resend(parts: RedriveParts, letter: Letter, target: Target | Resend): Promise<boolean> {
  try {
    await letter.extend(2 * limits.confirmTimeoutMs)
    const isSent = await (typeof target === 'function' ? target(letter) : publish(parts, letter, target))
    if (!isSent) return false
  } catch (error) {
    letter.returnUnused()
    throw error
  }
  await letter.ack()
  return true
}

async function publish(parts: RedriveParts, letter: Letter, target: Target): Promise<boolean> {
  const record = await recordIn(parts, letter)
  if (record === undefined) return false
  const { value, key } = record
  // Address the record to one group, so that the other groups on the topic do not receive it a second time.
  const headers: Headers = {
    ...record.headers,
    ...(target.group !== queueGroup && { [recipientHeader]: target.group }),
    ...target.headers?.(),
  }
  const timeoutMs = limits.confirmTimeoutMs
  await target.topic.publish(value, { ...(key !== undefined && { key }), headers, timeoutMs })
  return true
}

/**
 * Returns the record to resend. An oversized dead letter may have been stored without its headers or, by earlier
 * versions, without its value. This function then uses the original record. Returns undefined if the value is missing
 * and the original record has been removed.
 */
async function recordIn({ original }: RedriveParts, { value, key, headers }: Letter): Promise<RecordInput | undefined> {
  const letter = { value, key, headers: headersBeforeDeath(headers) }
  const place = placeOf(headers)
  const feed = headers[deadLetterHeaders.feed] as FeedId | undefined
  if (place === undefined || feed === undefined || Object.keys(letter.headers).length > 0) return letter
  const isNeeded = value.length === 0 && headers[deadLetterHeaders.isEmpty] === undefined
  if (!isNeeded && isLogFeed(feed)) return letter
  const found = await original({ ...place, feed, index: Number(headers[deadLetterHeaders.index]) }, isNeeded)
  if (found === undefined) return isNeeded ? undefined : letter
  return { ...found, headers: headersWithoutTimes(found.headers ?? {}) }
}

function valuesLost({ dead }: RedriveParts, lost: readonly Letter[], moved: number): GrapevineError<'RecordTooLarge'> {
  const topic = dead.name
  const sentence = `${lost.length} dead letters of ${lost[0]?.headers[deadLetterHeaders.topic]} have no value: an earlier version dropped the values because they were too large, and the original records are removed. ${moved} others were sent again. Remove the remaining dead letters from the queue ${topic}`
  const limitBytes = limits.recordBytesMax
  return new GrapevineError('RecordTooLarge', sentence, { bytes: limitBytes, limitBytes })
}
