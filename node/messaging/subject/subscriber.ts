/** One subscriber: its filters, the decision which messages it gets, and for a session also its progress. */
import { sendHeaders } from '../../base/message/headers.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { SubjectFilter } from './address.ts'
import { type FilterStart, hasBegun } from './filter-start.ts'
import { accepts, isExpired, qosOf, type SubjectMessage } from './message.ts'
import { hasPassed } from './position.ts'
import type { Reader } from './readers.ts'
import type { Retries } from './retries.ts'
import { addSeen, type Seen } from './seen.ts'

export interface SubjectSink {
  /** Whether the client can accept a message now. After false, call `resume` when the client has room again. */
  hasRoom(): boolean
  /** Passes a message to the client, with the filters that it matched. Must not throw. */
  onMessage(message: SubjectMessage, matched: readonly SubjectFilter[]): void
  /** Called if the subscriber is so far behind that it loses messages. The sink must then tell its client, and end. */
  onMissed?(): void
}

/** A filter of one subscriber. */
export interface Interest extends SubjectFilter, FilterStart {
  readonly subscriber: Subscriber
}

/** The progress of a durable subscriber. */
export interface Progress {
  /** The messages before this position were either delivered or not wanted. */
  sent: Record<string, number>
  /** The ids of held messages that this peer has not received yet. They are delivered although `sent` covers them. */
  readonly awaited: Set<string>
  /** The messages before this offset were published while the subscriber was offline. */
  readonly resumedAt: number
}

export class Subscriber {
  readonly interests = new Map<string, Interest>()
  /** The messages before this offset are not offered to the subscriber. */
  offset: number
  /** Undefined while the subscriber has no room, or waits for a reader. */
  reader: Reader | undefined
  /** The filters that match the message that a reader is looking at. */
  matched: Interest[] | undefined
  progress: Progress | undefined
  seen: Seen | undefined
  isClosed = false
  readonly #sink: SubjectSink
  readonly #mayRead: (name: string) => boolean
  readonly #retries: Retries

  constructor(offset: number, sink: SubjectSink, mayRead: (name: string) => boolean, retries: Retries) {
    this.offset = offset
    this.#sink = sink
    this.#mayRead = mayRead
    this.#retries = retries
  }

  onMissed(): void {
    if (this.interests.size > 0) this.#sink.onMissed?.()
  }

  /** Delivers the message if the subscriber wants it. Returns false if the subscriber wants it but has no room. */
  offer(message: SubjectMessage, candidates: Interest[], now: number): boolean {
    if (message.offset < this.offset) return true
    const { progress } = this
    const { feed, place, headers } = message
    const isAwaited = progress !== undefined && progress.awaited.size > 0 && progress.awaited.has(message.id)
    if (!isAwaited && hasPassed(progress?.sent, feed, place)) return true
    const wasOffline = message.offset < (progress?.resumedAt ?? 0)
    const matched = candidates.filter(
      (each) => hasBegun(each, message) && (!wasOffline || isKeptFor(each, message)) && accepts(each, message),
    )
    if (matched.length === 0 || isExpired(headers, now) || !this.#mayRead(message.name)) return true
    if (!this.#sink.hasRoom()) return false
    if (isAwaited) progress.awaited.delete(message.id)
    else if (progress !== undefined) progress.sent[feed] = place + 1
    if (isAwaited || this.#isNew(message)) this.#sink.onMessage(message, matched)
    return true
  }

  #isNew({ headers, offset }: SubjectMessage): boolean {
    const id = headers[sendHeaders.dedup]
    if (id === undefined) return true
    if (this.#retries.hasBefore(id, offset)) return false
    const original = headers[subjectHeaders.retry]
    if (original && this.#retries.isPassed(original, offset, this.progress?.sent)) return false
    if (original !== undefined) this.#retries.add(id, offset)
    this.seen ??= { ids: [], retries: [] }
    return addSeen(this.seen, id, subjectHeaders.retry in headers)
  }
}

/** Whether the message waits for the filter's session while that is offline. */
export function isKeptFor(
  { qos, keepsAll }: Pick<SubjectFilter, 'qos' | 'keepsAll'>,
  { headers }: SubjectMessage,
): boolean {
  return keepsAll === true || (qos !== 0 && qosOf(headers) !== 0)
}
