/** The part of a session that receives messages: its filters, its progress, and the messages that the client holds. */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import type { SubjectFilter } from './address.ts'
import { damagedError } from './barrier.ts'
import { filterOf } from './bindings.ts'
import { Pace, readSlice } from './follower.ts'
import { messageAt, retainedIdPrefix, type SubjectMessage } from './message.ts'
import { merged, offsetOf, offsetOfPlace, type Position, placeIn, placeOf, seqOf } from './position.ts'
import type { Readers } from './readers.ts'
import type { RetainedValues } from './retained.ts'
import type { StoredSession } from './session-table.ts'
import type { Space } from './space.ts'
import type { Progress } from './subscriber.ts'
import { SubjectSubscription, type SubscriptionParts } from './subscription.ts'

export interface ReadingParts extends Pick<SubscriptionParts, 'readers' | 'sink' | 'mayRead'> {
  space: Space
  resumed: StoredSession | undefined
  /** Needed if a filter of the resumed session owes retained values. */
  retained: RetainedValues | undefined
}

/** The stored size of a filter without its texts, rounded up. */
const filterBytes = 64

export class SessionReading {
  readonly subscription: SubjectSubscription
  /** The ids of the messages that the client has received and not acknowledged. They stay stored. */
  readonly held: Set<string>
  readonly #space: Space
  readonly #readers: Readers
  readonly #progress: Progress
  readonly #mayRead: ReadingParts['mayRead']
  /** The client's own messages whose outcome is unknown, oldest first, each with a position before the message. */
  #pending: Map<string, Position> | undefined
  #logged: Promise<Map<string, string>> | undefined
  #filtersBytes = 0

  constructor({ space, readers, sink, mayRead, resumed, retained }: ReadingParts) {
    const { log, follower } = readers
    const sent = resumed?.sent ?? readers.position
    this.#space = space
    this.#readers = readers
    this.#mayRead = mayRead
    this.held = new Set(resumed?.held)
    const damaged = log.isWhole ? [] : [...this.held].filter((id) => this.#isDamaged(id))
    // A damaged batch has no offset, so the whole log must be read.
    const first = () => (damaged.length > 0 ? log.startOffset : offsetOf(log, sent))
    const offset = resumed?.filters?.length ? Math.min(first(), follower.offset) : follower.offset
    this.subscription = new SubjectSubscription({ readers, sink, mayRead, offset })
    const awaited = new Set([...damaged, ...[...this.held].filter((id) => this.#isToCome(id))])
    this.#progress = { sent: { ...sent }, awaited, resumedAt: follower.offset }
    const { subscriber } = this.subscription
    subscriber.progress = this.#progress
    subscriber.seen = structuredClone(resumed?.seen)
    for (const { owesRetained, ...stored } of resumed?.filters ?? []) {
      const interest = { ...filterOf(stored), subscriber }
      subscriber.interests.set(stored.filter, interest)
      this.#filtersBytes += bytesOf(interest)
      if (owesRetained) this.subscription.set(stored.filter, interest, retained)
    }
    const { pending } = resumed ?? {}
    if (pending !== undefined) this.#pending = new Map(pending.ids.map((id) => [id, pending.from]))
  }

  filter(text: string): SubjectFilter | undefined {
    return this.subscription.subscriber.interests.get(text)
  }

  filters(): string[] {
    return [...this.subscription.subscriber.interests.keys()]
  }

  /** Adds or replaces a filter. Throws `QueueFull` if the session has too many filters. */
  set(filter: SubjectFilter, retained: RetainedValues | undefined): void {
    const known = this.filter(filter.filter)
    const bytes = this.#filtersBytes + bytesOf(filter) - (known === undefined ? 0 : bytesOf(known))
    const count = this.subscription.subscriber.interests.size + (known === undefined ? 1 : 0)
    if (bytes > limits.subjectFiltersBytesMax || count > limits.subjectFiltersMax) {
      const sentence = 'the subscriber has too many filters: use wildcards instead'
      throw new GrapevineError('QueueFull', sentence, { limitBytes: limits.subjectFiltersBytesMax })
    }
    this.#filtersBytes = bytes
    this.subscription.set(filter.filter, filter, retained)
  }

  delete(text: string): boolean {
    const known = this.filter(text)
    if (known !== undefined) this.#filtersBytes -= bytesOf(known)
    return this.subscription.delete(text)
  }

  /**
   * Reads a message that the client held when the session was resumed. The result is `later` if this peer has not
   * received the message yet, in which case the sink gets it when it arrives. Rejects with `ReadTimeout` if the
   * message turns out to be damaged. The next connection then waits for the repair.
   */
  async heldMessage(id: string): Promise<SubjectMessage | 'gone' | 'later'> {
    if (this.#progress.awaited.has(id)) return 'later'
    const message = await this.#read(id)
    // The session may have been resumed by another user, or with fewer permissions.
    return message !== undefined && this.#mayRead(message.name) ? message : 'gone'
  }

  async #read(id: string): Promise<SubjectMessage | undefined> {
    if (id.startsWith(retainedIdPrefix)) return (await this.#space.retained()).get(id.slice(retainedIdPrefix.length))
    const offset = offsetOfPlace(this.#readers.log, ...placeIn(id))
    const message = offset === undefined ? undefined : await messageAt(this.#readers.log, offset, false)
    if (message === undefined && this.#isDamaged(id)) throw damagedError(this.#readers.log)
    return message
  }

  /** Notes that the client will publish a message with this deduplication id. Save the session before that. */
  beginPublish(id: string): void {
    this.#pending ??= new Map()
    if (!this.#pending.has(id)) this.#pending.set(id, this.#readers.position)
  }

  endPublish(id: string): void {
    this.#pending?.delete(id)
  }

  /** Returns the id in this peer's log of a message that the previous owner of the session began to publish. */
  async originalOf(id: string): Promise<string | undefined> {
    this.#logged ??= this.#findLogged()
    return (await this.#logged).get(id)
  }

  stored(): Partial<StoredSession> {
    const { subscriber } = this.subscription
    if (this.#readers.isLive(subscriber)) {
      this.#progress.sent = { ...merged(this.#readers.log, this.#progress.sent, this.#readers.position) }
      for (const interest of subscriber.interests.values())
        Object.assign(interest, { from: undefined, replaced: undefined })
    }
    const filters = Array.from(
      subscriber.interests.values(),
      ({ filter, selector, notFrom, qos, keepsAll, tag, from, replaced }) => {
        const owesRetained = (qos !== 0 && this.subscription.owesRetained(filter)) || undefined
        return { filter, selector: selector?.text, notFrom, qos, keepsAll, tag, from, replaced, owesRetained }
      },
    )
    const [from] = this.#pending?.values() ?? []
    const pending = from && { ids: [...(this.#pending?.keys() ?? [])], from }
    return { filters, sent: this.#progress.sent, held: [...this.held], seen: subscriber.seen, pending }
  }

  #isDamaged(id: string): boolean {
    const [feed, place] = placeIn(id)
    const seq = seqOf(place)
    return this.#readers.log.holes().some((hole) => hole.feed === feed && hole.first <= seq && seq <= hole.last)
  }

  #isToCome(id: string): boolean {
    const [feed, place] = placeIn(id)
    const { log, follower } = this.#readers
    if (id.startsWith(retainedIdPrefix)) return false
    return seqOf(place) > (log.feeds.get(feed)?.last ?? 0) || (offsetOfPlace(log, feed, place) ?? -1) >= follower.offset
  }

  async #findLogged(): Promise<Map<string, string>> {
    const { log } = this.#readers
    const found = new Map<string, string>()
    const [from] = this.#pending?.values() ?? []
    const end = log.endOffset
    const pace = new Pace(this.#space.parts.clock)
    for (let offset = from === undefined ? end : offsetOf(log, from); offset < end; ) {
      const step = await readSlice(log, offset)
      if (typeof step === 'string') break
      const { slice } = step
      for (let at = slice?.from ?? 0; slice !== undefined && at < slice.to; at++) {
        const id = slice.records.headers(at, sendHeaders.dedup)[sendHeaders.dedup]
        if (id !== undefined && this.#pending?.has(id) && !found.has(id))
          found.set(id, `${slice.head.feed}/${placeOf(slice.head.fields.seq, at)}`)
      }
      offset = step.next
      await pace.after(slice)
    }
    return found
  }
}

function bytesOf({ filter, selector, notFrom }: SubjectFilter): number {
  return filterBytes + filter.length + (selector?.text.length ?? 0) + (notFrom?.length ?? 0)
}
