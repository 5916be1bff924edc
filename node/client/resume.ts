/**
 * Determines where a subscription resumes after a reconnect. See docs/internals/gateways.md, "Local API and client".
 */

import { limits } from '../base/limits.ts'
import { checkWhere } from '../base/message/where.ts'
import type { FeedId, StartPosition, TopicName } from '../base/types.ts'
import { invalidArgument } from '../base/validate.ts'
import { hasWildcard } from '../base/wire/topic.ts'
import type { DeliveryHead } from '../gateway/http/delivery-frame.ts'
import { Cursor } from '../messaging/topic/cursor.ts'
import { checkPatternStart } from '../messaging/topic/pattern.ts'
import type { DeliveredPoint, InternalSubscribeOptions } from '../messaging/topic/topic.ts'
import type { Link } from './link.ts'
import type { Opening } from './stream.ts'

interface ResumePoint {
  feed: FeedId
  index: number
  offset: number
  at: number
}

/**
 * The last record received from a topic, followed by up to two earlier records that were received at least `storedMs`
 * apart. The earlier records are fallbacks, in case the peer lost its newest records in a crash.
 */
type ResumePoints = [last: ResumePoint, ...earlier: ResumePoint[]]

/** This long after we received a record, the peer has written it to disk, so it survives a crash (guess). */
const storedMs = 10_000

export class Resume {
  readonly #topic: TopicName
  readonly #name: string | undefined
  readonly #from: StartPosition
  readonly #keepsOffsets: boolean
  readonly #begun = Date.now()
  readonly #received = new Cursor()
  readonly #marksEnd: true | undefined
  readonly #where: string | undefined
  readonly #isPattern: boolean
  /** The resume points of each topic. The topic that delivered a record most recently comes last. */
  readonly #points = new Map<TopicName, ResumePoints>()
  #isReady = false
  #url: string | undefined
  #hasMoved = false

  constructor(topic: TopicName, options: InternalSubscribeOptions) {
    const { name, from = 'latest', keepsOffsets = true, marksEnd, where } = options
    this.#where = checkWhere(where)?.text
    this.#topic = topic
    this.#isPattern = hasWildcard(topic)
    this.#name = name
    this.#keepsOffsets = keepsOffsets
    this.#marksEnd = marksEnd || undefined
    // Copy the Date, because the caller may modify it later.
    this.#from = from instanceof Date ? new Date(from) : from
    if (wireStart(this.#from) === undefined)
      throw invalidArgument('from', from, "'earliest', 'latest', a Date or an offset from 0")
    if (this.#isPattern) checkPatternStart(this.#from)
    if (name !== undefined && !(typeof name === 'string' && /^[A-Za-z0-9._-]{1,249}$/.test(name)))
      throw invalidArgument('name', name, 'a text of 1 to 249 of A-Z a-z 0-9 . _ -')
  }

  onReady(): void {
    this.#isReady = true
  }

  async opening(link: Link): Promise<Opening> {
    // Each peer has the records in an order of its own, so another peer must send them all again.
    if (link.failover !== undefined && (this.#url ?? link.endpoint.url) !== link.endpoint.url) {
      this.#hasMoved = true
      this.#points.clear()
    }
    this.#url = link.endpoint.url
    const first = { topic: this.#topic, name: this.#name, marksEnd: this.#marksEnd, where: this.#where }
    if (this.#isPattern && this.#name === undefined && this.#points.size > 0)
      return { path: '/v1/subscribe', first: { ...first, from: wireStart(this.#start()), points: this.#allPoints() } }
    const point = this.#name === undefined ? await this.#findResumePoint(link) : undefined
    // `?again` tells the peer that this offset only resumes a lost connection. The peer then need not keep its copy of
    // the topic for the sake of saved offsets.
    if (point !== undefined)
      return { path: '/v1/subscribe?again', first: { ...first, from: { offset: point.offset + 1 } } }
    const path = this.#keepsOffsets ? '/v1/subscribe' : '/v1/subscribe?again'
    return { path, first: { ...first, from: wireStart(this.#start()) } }
  }

  /** Returns the start position to use if no resume point is usable. */
  #start(): StartPosition {
    // Start at the time of the original subscription, to include records published while we were disconnected.
    if (this.#from === 'latest' && this.#isReady) return new Date(this.#begun)
    // If we have resume points but none is usable, the peer has lost its copy of the topic. The caller's offset
    // referred to that copy, so start at 0.
    const isOtherCopy = this.#points.size > 0 || this.#hasMoved
    return typeof this.#from === 'number' && isOtherCopy && this.#name === undefined ? 0 : this.#from
  }

  async #findResumePoint(link: Link): Promise<ResumePoint | undefined> {
    for (const point of this.#points.get(this.#topic) ?? []) {
      const { offset, feed, index } = point
      const { records } = await link.ask('GET /v1/records', { topic: this.#topic, offset, max: 1 })
      const [found] = records
      if (found?.offset === offset && found.feed === feed && found.index === index) return point
    }
    return undefined
  }

  /**
   * Returns the resume points of the most recently active topics, up to the limit. For the remaining topics, the peer
   * resends records that we have already received.
   */
  #allPoints(): DeliveredPoint[] {
    const all = [...this.#points].flatMap(([topic, points]) =>
      points.map(({ feed, index, offset }) => ({ topic, feed, index, offset })),
    )
    return all.slice(-limits.apiPointsMax)
  }

  hasReceived(feed: FeedId, index: number): boolean {
    return this.#received.isDone(feed, index)
  }

  onRecords({ runs, topic = this.#topic }: DeliveryHead): void {
    for (const { feed, index, count } of runs) this.#received.done(feed, index, index + count)
    // Bound the number of remembered feeds. The records of a forgotten feed may reach the application twice.
    this.#received.forgetGone(() => false)
    const run = runs.at(-1)
    if (run === undefined) return
    const { feed, index, offset, count } = run
    const last = { feed, index: index + count - 1, offset: offset + count - 1, at: performance.now() }
    const [, newest, older] = this.#points.get(topic) ?? []
    const earlier = newest !== undefined && last.at - newest.at < storedMs ? [newest, older] : [last, newest]
    this.#points.delete(topic)
    this.#points.set(topic, [last, ...earlier.filter((point) => point !== undefined)])
  }
}

function wireStart(from: StartPosition): unknown {
  if (from instanceof Date) return Number.isNaN(from.getTime()) ? undefined : { time: from.getTime() }
  if (Number.isSafeInteger(from) && (from as number) >= 0) return { offset: from }
  return from === 'earliest' || from === 'latest' ? from : undefined
}
