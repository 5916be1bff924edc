/**
 * Refetches batches that were lost to damage (G8), starting at the newest end of each hole. Also fetches batches that
 * may prove a fork. See docs/internals/store.md, "Damage and repair".
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { encodeFrame, type FrameOf } from '../../base/wire/frame.ts'
import { type Batch, openHead } from '../../base/wire/head.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { checkRange, type ForkProof, forkOf } from '../../storage/feed/chain.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Link } from '../host/link.ts'
import { Answer, type Wanted } from './answer.ts'

interface Request {
  id: number
  log: TopicLog
  link: Link
  purpose: 'hole' | 'fork'
  since: number
  answer: Answer
  batches: Batch[]
}

export interface RepairOptions {
  clock: Clock
  onFork(log: TopicLog, proof: ForkProof): void
  friendsOf(topic: TopicName): Link[]
}

interface Attempt {
  turn: number
  /** The number of consecutive failed requests. */
  failures: number
  /** The earliest time for the next request. It applies only after all friends have failed. */
  notBefore: number
  count: number
}

/** The number of batches to request while their size is still unknown. */
const countFirst = 16
const pauseMsMax = limits.repairWaitMs / 3
/** The maximum number of requests in flight. Each may hold its budget plus one maximum-size body in memory. */
const requestsMax = 8
/** Repair requests use ids above this value, so that they never collide with the ids of the scheduler's wants. */
const firstId = 2 ** 31

export class Repair {
  readonly #options: RepairOptions
  readonly #requests = new Map<number, Request>()
  readonly #attempts = new Map<FeedId, Attempt>()
  /** Rotates the order of logs and holes, so that a hole that no friend can fill does not block the other holes. */
  #first = 0
  #lastId = firstId

  constructor(options: RepairOptions) {
    this.#options = options
  }

  /** Requests lost batches, and gives up on damage that no friend has repaired in time. Call it every `periodMs`. */
  tend(logs: readonly TopicLog[], periodMs: number): void {
    const now = this.#options.clock.now()
    for (const request of this.#requests.values()) {
      if (Math.abs(now - request.since) <= limits.stallMs) continue
      this.#cancel(request)
      this.#onFailed(request)
    }
    this.#first++
    const damaged = logs.filter((log) => !log.isWhole)
    for (const log of rotated(damaged, this.#first)) {
      // Call this even if no hole is known: lost batches at the end of a feed leave a damaged region but no hole.
      this.#options.clock.tasks.run('give up a repair', log.giveUp(now), diskErrors)
      // Count the wait in periods, because the wall clock may be changed and keeps running while the machine sleeps.
      if (this.#askFor(log, now)) log.addRepairWait(periodMs)
    }
  }

  #askFor(log: TopicLog, now: number): boolean {
    const holes = log.holes()
    const friends = holes.length === 0 ? [] : this.#options.friendsOf(log.topic)
    if (friends.length === 0) return false
    for (const { feed, first, last } of rotated(holes, this.#first)) {
      if (this.#requests.size >= requestsMax) break
      if (this.#isRequested(log, feed, last)) continue
      const attempt = this.#attemptOf(feed)
      // A time that is further ahead than the longest pause dates from before the clock was set back.
      const isPause = now < attempt.notBefore && attempt.notBefore <= now + pauseMsMax
      if (attempt.failures >= friends.length && isPause) continue
      const link = friends[attempt.turn % friends.length]
      const from = Math.max(first, last + 1 - attempt.count)
      if (link !== undefined) this.#request(link, log, { topic: log.topic, feed, from, to: last }, 'hole')
    }
    return true
  }

  #attemptOf(feed: FeedId): Attempt {
    return getOrAdd(this.#attempts, feed, () => ({ turn: 0, failures: 0, notBefore: 0, count: countFirst }))
  }

  /** Moves on to the next friend, and asks it only for the newest missing batch, in case it lacks the older batches. */
  #onFailed({ purpose, answer }: Request): void {
    if (purpose !== 'hole') return
    const attempt = this.#attemptOf(answer.wanted.feed)
    attempt.turn++
    attempt.failures++
    attempt.notBefore = this.#options.clock.now() + Math.min(pauseMsMax, attempt.failures * limits.stallMs)
    attempt.count = 1
  }

  /** Fetches one batch that may prove a fork. */
  probe(link: Link, log: TopicLog, feed: FeedId, seq: number): void {
    if (this.#requests.size < requestsMax && !this.#isRequested(log, feed, seq))
      this.#request(link, log, { topic: log.topic, feed, from: seq, to: seq }, 'fork')
  }

  forget(feeds: readonly FeedId[]): void {
    for (const feed of feeds) this.#attempts.delete(feed)
  }

  onLost(peer: PeerId): void {
    for (const [id, { link }] of this.#requests) if (link.peer === peer) this.#requests.delete(id)
  }

  /** Each `on…Frame` method returns true if the frame belongs to a repair request rather than to the scheduler. */
  onBatchFrame(peer: PeerId, frame: FrameOf<'batch'>): boolean {
    // Copy the bytes. The batch may stay in memory for a long time, and a view would pin the whole network buffer.
    return this.#take(peer, frame.id, ({ answer }) => answer.onBatch(openHead(frame.head.slice()), frame.body.slice()))
  }

  onChunkFrame(peer: PeerId, frame: FrameOf<'chunk'>): boolean {
    return this.#take(peer, frame.id, ({ answer }) => answer.onPiece(frame.body))
  }

  onEndFrame(peer: PeerId, { id }: FrameOf<'end'>): boolean {
    if (id < firstId) return false
    const request = this.#requests.get(id)
    if (request?.link.peer !== peer) return true
    this.#requests.delete(id)
    if (request.answer.next > request.answer.wanted.to)
      this.#options.clock.tasks.run('repair a log', this.#onComplete(request), diskErrors)
    else if (request.answer.next < request.answer.wanted.to) this.#askForHalf(request)
    else this.#onFailed(request)
    return true
  }

  #take(peer: PeerId, id: number, take: (request: Request) => Batch | undefined): boolean {
    if (id < firstId) return false
    const request = this.#requests.get(id)
    if (request?.link.peer !== peer) return true
    const batch = take(request)
    request.since = this.#options.clock.now()
    if (batch !== undefined) request.batches.push(batch)
    const { answer } = request
    if (batch !== undefined && answer.allowed <= 0 && answer.next <= answer.wanted.to) {
      this.#cancel(request)
      this.#askForHalf(request)
    }
    return true
  }

  #cancel({ id, link }: Request): void {
    this.#requests.delete(id)
    link.send(encodeFrame({ type: 'cancel', id }))
  }

  /**
   * Requests the newer half of the remaining range. An older part cannot be used on its own: without the batch that
   * follows it, we cannot verify that it is not from another branch of a fork.
   */
  #askForHalf({ link, log, purpose, answer: { wanted, next } }: Request): void {
    this.#request(link, log, { ...wanted, from: next + Math.ceil((wanted.to - next) / 2) }, purpose)
  }

  async #onComplete(request: Request): Promise<void> {
    const { log, purpose, batches, answer } = request
    const { wanted } = answer
    const last = batches.at(-1)?.head
    if (last === undefined) return
    if (purpose === 'fork') {
      const held = await log.head(wanted.feed, wanted.to)
      const proof = held && forkOf(held, last)
      if (proof !== undefined) this.#options.onFork(log, proof)
      return
    }
    if (!checkRange(undefined, batches).ok || !(await this.#fits(log, batches))) {
      this.#onFailed(request)
      return
    }
    if (!(await log.repair(batches))) return
    const attempt = this.#attemptOf(wanted.feed)
    const bytesEach = (limits.wantBytes - answer.allowed) / batches.length
    attempt.count = Math.max(1, Math.floor(limits.wantBytes / 2 / bytesEach))
    attempt.failures = 0
    this.#askFor(log, this.#options.clock.now())
  }

  async #fits(log: TopicLog, batches: readonly Batch[]): Promise<boolean> {
    const [first, last] = [batches[0]?.head, batches.at(-1)?.head]
    if (first === undefined || last === undefined) return false
    const { feed } = last
    const [before, after] = [await log.head(feed, first.fields.seq - 1), await log.head(feed, last.fields.seq + 1)]
    const range = log.feeds.get(feed)
    const named = last.fields.seq === range?.last ? range.hash : after?.fields.prev
    // In a queue, the next batch may have been removed because it was acknowledged. No stored hash names the refetched
    // batch then, so only the author's signature can be checked.
    const next = last.fields.seq + 1
    const isNextMissing = () =>
      log.holes().some((hole) => hole.feed === feed && hole.first <= next && next <= hole.last)
    const isNamed = named ? sameBytes(named, last.hash) : log.firstFrom(feed, next) > next && !isNextMissing()
    if (!isNamed) return false
    return before === undefined || sameBytes(first.fields.prev, before.hash)
  }

  #isRequested(log: TopicLog, feed: FeedId, seq: number): boolean {
    for (const { answer, ...request } of this.#requests.values())
      if (request.log === log && answer.wanted.feed === feed && answer.wanted.to === seq) return true
    return false
  }

  #request(link: Link, log: TopicLog, wanted: Wanted, purpose: Request['purpose']): void {
    const id = ++this.#lastId
    const since = this.#options.clock.now()
    this.#requests.set(id, { id, log, link, purpose, since, answer: new Answer(wanted), batches: [] })
    link.send(encodeFrame({ type: 'want', id, ...wanted, budget: limits.wantBytes }))
  }
}

function rotated<T>(all: readonly T[], by: number): T[] {
  const first = all.length === 0 ? 0 : by % all.length
  return [...all.slice(first), ...all.slice(0, first)]
}
