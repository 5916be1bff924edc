/**
 * The start position of a pattern subscription, which decides where to begin in topics that are discovered later. A
 * named subscription stores this position in a cursor for the pattern itself, because topics may appear while the
 * subscription is closed, and it may resume on any peer.
 */
import { closedError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { GroupPosition } from '../../base/types.ts'
import type { Presence } from '../../network/presence/presence.ts'
import { Cursor } from './cursor.ts'
import type { NamedCursor } from './named-cursor.ts'
import type { TopicPattern } from './pattern.ts'
import type { ReplicaPlacement } from './placement.ts'
import { controlTopicOf, type SubscriptionStart } from './subscription-start.ts'

export interface PatternStartOptions {
  pattern: TopicPattern
  from: GroupPosition
  cursor: NamedCursor | undefined
  closeCursor(cursor: NamedCursor): Promise<void>
  clock: Clock
  presence: Pick<Presence, 'cards' | 'behindMs'>
  placement: Pick<ReplicaPlacement, 'carry' | 'drop'>
  start: Pick<SubscriptionStart, 'meet'>
}

type Starts = Cursor['starts']

export class PatternStart {
  readonly #options: PatternStartOptions
  readonly #own: Starts
  /** Resolves with the stored starts of this subscription name, and with whether the name was used before. */
  readonly #recalled = Promise.withResolvers<{ starts: Starts; isKnown: boolean }>()
  #isCarried = false
  #isClosed = false

  constructor(options: PatternStartOptions) {
    this.#options = options
    this.#own = startsOf(options.from, options.clock.now())
    this.#recalled.promise.catch(awaitedElsewhere)
  }

  /**
   * Returns the starts for a matching topic. `isLate` is true if the topic was discovered after `subscribe`. Undefined
   * means that the topic was known when the subscription first began, and starts as it would without a pattern.
   */
  async starts(isLate: boolean): Promise<Starts | undefined> {
    if (this.#options.cursor === undefined) return isLate ? this.#own : undefined
    const { starts, isKnown } = await this.#recalled.promise
    return isLate || isKnown ? starts : undefined
  }

  /** Like `starts`, but for a consumer group, which uses a single start time for all publishers. */
  async position(isLate: boolean): Promise<GroupPosition | undefined> {
    const starts = await this.starts(isLate)
    if (starts === undefined) return undefined
    const since = Math.min(...Object.values(starts))
    if (since === 0) return 'earliest'
    return new Date(Object.hasOwn(starts, since) ? since : since - this.#behindMs())
  }

  /** Returns the furthest that any known peer's clock is behind ours. */
  #behindMs(): number {
    const { presence } = this.#options
    const all = [...presence.cards()].map(({ peer }) => presence.behindMs(peer))
    return Math.min(limits.clockAheadMsMax, Math.max(0, ...all))
  }

  /** Resolves when friends have reported their topics and, for a named subscription, its start position is known. */
  async open(ended: Promise<void>): Promise<void> {
    const { pattern, cursor, start } = this.#options
    if (cursor === undefined) return start.meet(controlTopicOf(pattern.name), 'heard', ended)
    // Reject on close. Otherwise the per-topic subscriptions that are waiting for the start could never close.
    ended.then(closedError).then(this.#recalled.reject, this.#recalled.reject)
    try {
      const isKnown = await this.#recall(cursor, ended)
      this.#recalled.resolve({ starts: cursor.cursor.starts, isKnown })
    } catch (error) {
      this.#recalled.reject(error)
      throw error
    }
  }

  async #recall(cursor: NamedCursor, ended: Promise<void>): Promise<boolean> {
    const { pattern, placement, start } = this.#options
    const isStored = await cursor.load()
    const control = await placement.carry(controlTopicOf(pattern.name), 'subscribed')
    this.#isCarried = true
    if (!this.#isClosed) await start.meet(control.topic, 'level', ended)
    if (this.#isClosed) {
      this.#drop()
      throw closedError()
    }
    const isShared = await cursor.follow(control, async () => () => true)
    const own = new Cursor()
    own.starts = this.#own
    await cursor.begin(own)
    return isStored || isShared
  }

  async close(): Promise<void> {
    const { cursor, closeCursor } = this.#options
    this.#isClosed = true
    this.#drop()
    if (cursor !== undefined) await closeCursor(cursor)
  }

  #drop(): void {
    const { pattern, placement } = this.#options
    if (this.#isCarried) placement.drop(controlTopicOf(pattern.name), 'subscribed')
    this.#isCarried = false
  }
}

function startsOf(from: PatternStartOptions['from'], now: number): Starts {
  if (from === 'earliest') return { 0: 0 }
  // A key later than its value marks a start from `latest`, which `Cursor.wantedSince` converts to each publisher's
  // clock.
  if (from === 'latest') return { [now + 1]: now }
  const since = Math.max(0, from.getTime())
  return { [since]: since }
}
