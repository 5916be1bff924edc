/**
 * Sends dead letters back to their source. An earlier version of Grapevine may have stored a dead letter without its
 * value or headers. The missing parts are then restored from the original record.
 */

import { singleFlight } from '../../base/async.ts'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { withRouteBeforeDeath } from '../../base/message/deaths.ts'
import { deadLetterHeaders, recipientHeader, redrivenHeader } from '../../base/message/headers.ts'
import type { FeedId, Headers, ReceiveOptions, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { isLogFeed, isOwn, isTopicName } from '../../base/wire/topic.ts'
import type { DeliveredRecord } from '../lending/client/delivered-record.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import { headersBeforeDeath, headersWithoutTimes } from '../lending/headers.ts'
import { queueGroup, stoppedByFull } from '../lending/settings.ts'
import { redrivenText } from '../topic/recipient.ts'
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
  dead: {
    name: TopicName
    backend: LogQueue
    receive(options: ReceiveOptions, client: { isMove: true }): Promise<Letter[]>
  }
  /** Returns the destination of a dead letter, or undefined if this redrive must leave the dead letter alone. */
  targetOf(headers: Headers): Target | Resend | undefined
  /** Returns the destination if it is a queue. The redrive sends only as much as that queue has room for. */
  queueOf?(headers: Headers): LogQueue | undefined
  /** If true, a full destination does not stop the dead letters that go elsewhere. */
  hasManyTargets?: boolean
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
  /** For a group: asks for the offset that the group gives to its next record. See `redrivenHeader`. */
  groupEnd?(): Promise<number | undefined>
}

export function groupTarget(topic: Sender<Uint8Array>, group: string, queue: LogQueue): Target {
  // The dead letters of one batch share a request, which begins after they were received.
  return { topic, group, groupEnd: singleFlight(async () => (await queue.counts()).end) }
}

export interface Place {
  name: TopicName
  group: string
}

export type Letter = DeliveredRecord<Uint8Array>

/** Resolves with the number of moved messages. Rejects with `QueueTooLong` if a destination had no room for all. */
export function redrive(parts: RedriveParts, asked: number, ids?: readonly string[]): Promise<number> {
  return new Redrive(parts, asked, ids && new Set(ids)).run()
}

interface Move {
  readonly letter: Letter
  readonly target: Target | Resend
}

class Redrive {
  readonly #parts: RedriveParts
  readonly #chosen: ReadonlySet<string> | undefined
  readonly #max: number
  /** The dead letters that are not moved. They stay in flight until the end, so that they are not received again. */
  readonly #skipped = new Set<Letter>()
  readonly #lost: Letter[] = []
  /** The destinations that have no room. */
  readonly #full = new Set<string>()
  #moved = 0
  #isStopped = false

  constructor(parts: RedriveParts, asked: number, chosen: ReadonlySet<string> | undefined) {
    this.#parts = parts
    this.#chosen = chosen
    this.#max = Math.min(asked, chosen?.size ?? asked)
  }

  async run(): Promise<number> {
    try {
      await this.#moveAll()
    } finally {
      for (const letter of [...this.#skipped, ...this.#lost]) letter.returnUnused()
    }
    const moved = this.#moved
    const lost = this.#lost
    const [full] = this.#full
    if (moved >= this.#max) return moved
    if (full !== undefined) throw stoppedByFull(full, moved)
    if (lost.length > 0) throw this.#parts.lostError?.(lost, moved) ?? valuesLost(this.#parts, lost, moved)
    return moved
  }

  async #moveAll(): Promise<void> {
    const { dead, where } = this.#parts
    const isOurs = (headers: Headers): boolean => this.#targetOf(headers) !== undefined
    const mayGoOn = (): boolean => !this.#isStopped && this.#moved < this.#max && this.#skipped.size < foreignMax
    let triesLeft = where === undefined ? 0 : selectionTriesMax
    while (mayGoOn() && (await dead.backend.has(isOurs))) {
      const max = this.#chosen === undefined ? Math.min(redriveMax, this.#max - this.#moved) : redriveMax
      const letters = await dead.receive({ max, waitMs: redriveWaitMs, where }, { isMove: true })
      if (letters.length === 0 && triesLeft-- === 0) return
      await this.#moveBatch(letters)
    }
  }

  #targetOf(headers: Headers): Target | Resend | undefined {
    const isFull = this.#full.size > 0 && this.#full.has(this.#parts.queueOf?.(headers)?.name ?? '')
    return isFull ? undefined : this.#parts.targetOf(headers)
  }

  async #moveBatch(letters: readonly Letter[]): Promise<void> {
    const moves: Move[] = []
    for (const letter of letters) {
      const isChosen = this.#chosen?.has(letter.id) !== false && this.#moved + moves.length < this.#max
      const target = isChosen ? this.#targetOf(letter.headers) : undefined
      this.#skipped.add(letter)
      if (target !== undefined) moves.push({ letter, target })
    }
    const byQueue = Map.groupBy(moves, ({ letter }) => this.#parts.queueOf?.(letter.headers))
    const sent = await Promise.allSettled(Array.from(byQueue, ([queue, own]) => this.#sendTo(queue, own)))
    const failures: unknown[] = []
    for (const each of sent) {
      if (each.status === 'rejected') throw each.reason
      failures.push(...each.value)
    }
    const refusal = failures.find((error) => isError(error, 'QueueTooLong'))
    if (refusal !== undefined) this.#full.add(refusal.data.queue)
    else if (failures.length > 0 && failures.length === moves.length) throw failures[0]
    // The record may have been stored despite a timeout, so resending it could duplicate it.
    const hasTimedOut = failures.some((error) => isError(error, 'ConfirmTimeout'))
    this.#isStopped = hasTimedOut || refusal !== undefined || (this.#full.size > 0 && !this.#parts.hasManyTargets)
  }

  /** Sends the dead letters that fit, and resolves with the failures. Rejects if the queue does not tell its room. */
  #sendTo(queue: LogQueue | undefined, moves: readonly Move[]): Promise<unknown[]> {
    if (queue === undefined || (queue.settings.maxLength ?? queue.settings.maxBytes) === undefined)
      return this.#send(moves)
    return queue.moves.run(async () => {
      const count = await queue.countFitting(moves.map(({ letter }) => letter.value.length))
      if (count < moves.length) this.#full.add(queue.name)
      return this.#send(moves.slice(0, count))
    })
  }

  async #send(moves: readonly Move[]): Promise<unknown[]> {
    const send = async ({ letter, target }: Move): Promise<void> => {
      this.#skipped.delete(letter)
      if (await resend(this.#parts, letter, target)) this.#moved++
      else this.#lost.push(letter)
    }
    const sent = await Promise.allSettled(moves.map(send))
    return sent.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
  }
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
    ...withRouteBeforeDeath(record.headers ?? {}, letter.headers),
    ...(target.group !== queueGroup && { [recipientHeader]: target.group }),
    ...target.headers?.(),
  }
  const options = { ...(key !== undefined && { key }), headers, timeoutMs: limits.confirmTimeoutMs }
  const groupEnd = await target.groupEnd?.()
  const mark = groupEnd === undefined ? undefined : { [redrivenHeader]: redrivenText(groupEnd, letter.headers) }
  try {
    await target.topic.publish(value, { ...options, headers: { ...headers, ...mark } })
  } catch (error) {
    // The mark only prevents a duplicate, so it must not keep a record with large headers from returning.
    if (mark === undefined || !isError(error, 'RecordTooLarge')) throw error
    await target.topic.publish(value, options)
  }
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
