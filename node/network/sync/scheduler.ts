/**
 * A pure state machine that decides which batches to fetch from which friend. An offer is a range of batches that a
 * friend holds, and a want is our request for such a range. Comments cite the numbered rules in
 * docs/internals/store.md, "Choosing a friend to fetch from".
 */
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { isSummed, passingKindOf } from '../../base/wire/topic.ts'

export type FetchInput =
  /**
   * `peer` holds batches `base` to `last` of the feed, and we hold the feed up to `held`. `carriers` lists all peers
   * that store the topic, if they are known.
   */
  | {
      type: 'offered'
      peer: PeerId
      topic: TopicName
      feed: FeedId
      base: number
      last: number
      held: number
      carriers?: readonly PeerId[]
    }
  | { type: 'stored'; topic: TopicName; feed: FeedId; seq: number }
  | { type: 'progress'; id: number; seq?: number }
  | { type: 'ended'; id: number; reason: 'done' | 'gone' | 'unknown'; base: number }
  /** Batches could not be stored, so fetching restarts after `held`. `blame` is the friend at fault, if any. */
  | { type: 'rewound'; topic: TopicName; feed: FeedId; held: number; blame?: PeerId }
  /** Enough bytes are arriving from the friend to suggest that it is serving a want, although no frame is complete. */
  | { type: 'sending'; peer: PeerId }
  | { type: 'lost'; peer: PeerId }
  | { type: 'released'; topic: TopicName }
  | { type: 'tick' }

export type FetchEffect =
  | {
      type: 'want'
      id: number
      peer: PeerId
      topic: TopicName
      feed: FeedId
      from: number
      to: number
      /** Set if the want skips a gap, because friends have removed the batches before `from`. */
      gap?: true
    }
  | { type: 'cancel'; id: number; peer: PeerId }

interface Offer {
  base: number
  last: number
  waitUntil: number
  /** Until this time, the offer is not used to skip a gap, because another friend may still fill the gap. */
  gapUntil: number
  /** The number of failed wants since the last received batch. At `failuresMax`, we stop waiting for this offer. */
  failures: number
}

interface Want {
  id: number
  peer: PeerId
  from: number
  to: number
  progressAt: number
  /** When the friend could begin serving this want: when it was sent, or when the previous want ended. */
  begunAt: number
  /** Whether part of a large body has arrived. Switching to another friend would waste that part. */
  isHalfway: boolean
}

interface Friend {
  wants: number
  offers: number
  /** After a stall, the friend is limited to one want at a time until this time, or until it makes progress. */
  stalledUntil: number
  /** The time of the friend's first stall since it last made progress. */
  silentSince: number | undefined
  sentAt: number
  /** Until this time, the friend counts as slow, and is asked only if no other friend can be asked. */
  lateUntil: number
}

interface Missing {
  topic: TopicName
  feed: FeedId
  /** All batches up to this number have arrived, although some may not be stored yet. */
  arrived: number
  offers: Map<PeerId, Offer>
  wants: Want[]
  /** No gap is skipped before this time, because the friend that offered the next batch may soon have it again. */
  patientUntil: number
  /** The number of the last batch that a friend offered and then answered with `unknown`. */
  unknown: number
  /**
   * Whether we have already waited for a gap and skipped it. Later gaps are skipped without that wait, because a
   * queue's feed may have thousands of gaps.
   */
  hasSkipped: boolean
}

/** How long a friend is not asked for a feed after it stalled or sent a batch that failed verification. */
const passOverMs = 10 * limits.stallMs
/** How long we wait for a silent friend to fill a gap. This is long enough to ask the friend twice. */
const silentMs = 2 * passOverMs
const failuresMax = 3
/**
 * A friend that takes longer than this to serve a want counts as slow. The value is a guess: on a fast link, few wants
 * take this long.
 */
const lateMs = limits.stallMs / 3
/** Fewer batches are probably on their way already, so moving their want would only send them twice (guess). */
const movedBatchesMin = 8

export class FetchScheduler {
  readonly #missing = new Map<string, Missing>()
  readonly #wants = new Map<number, Missing>()
  readonly #friends = new Map<PeerId, Friend>()
  readonly #isNear: (peer: PeerId) => boolean
  #lastId = 0

  /** `isNear` says whether a friend is in this peer's zone. */
  constructor(isNear = (_peer: PeerId) => false) {
    this.#isNear = isNear
  }

  get size(): number {
    return this.#missing.size
  }

  targets(topic: TopicName): Map<FeedId, number> {
    const targets = new Map<FeedId, number>()
    for (const missing of this.#missing.values()) {
      if (missing.topic !== topic) continue
      for (const offer of missing.offers.values())
        targets.set(missing.feed, Math.max(targets.get(missing.feed) ?? 0, offer.last))
    }
    return targets
  }

  /**
   * Whether more batches of the topic are expected. Offers that keep failing do not count, because a friend may offer
   * an invalid batch forever.
   */
  expects(topic: TopicName): boolean {
    for (const { topic: of, offers } of this.#missing.values())
      if (of === topic && [...offers.values()].some(({ failures }) => failures < failuresMax)) return true
    return false
  }

  hasGap(topic: TopicName): boolean {
    for (const { topic: of, arrived, offers } of this.#missing.values())
      if (of === topic && offers.size > 0 && [...offers.values()].every(({ base }) => base > arrived + 1)) return true
    return false
  }

  handle(input: FetchInput, now: number): FetchEffect[] {
    const effects: FetchEffect[] = []
    switch (input.type) {
      case 'offered':
        this.#onOffered(input, now, effects)
        break
      case 'stored':
        this.#onStored(input, now, effects)
        break
      case 'progress':
        this.#onProgress(input, now)
        break
      case 'ended':
        this.#onEnded(input, now, effects)
        break
      case 'rewound':
        this.#onRewound(input, now, effects)
        break
      case 'sending': {
        const friend = this.#friends.get(input.peer)
        if (friend !== undefined) friend.sentAt = now
        break
      }
      case 'lost':
        this.#onLost(input.peer, now, effects)
        break
      case 'released':
        for (const missing of [...this.#missing.values()]) {
          if (missing.topic === input.topic) this.#forget(missing, effects)
        }
        break
      case 'tick':
        this.#onTick(now, effects)
        break
      default:
        input satisfies never
    }
    return effects
  }

  #onOffered(input: Extract<FetchInput, { type: 'offered' }>, now: number, effects: FetchEffect[]): void {
    if (input.last <= input.held || input.last < input.base) return
    const key = `${input.topic}/${input.feed}`
    const friend = this.#friendOf(input.peer)
    let missing = this.#missing.get(key)
    if (missing?.offers.has(input.peer) !== true && friend.offers >= limits.offersAtFriend) return
    if (missing === undefined) {
      const { topic, feed, held: arrived } = input
      missing = { topic, feed, arrived, offers: new Map(), wants: [], patientUntil: 0, unknown: 0, hasSkipped: false }
      this.#missing.set(key, missing)
    }
    missing.arrived = Math.max(missing.arrived, input.held)
    const known = missing.offers.get(input.peer)
    if (known === undefined) {
      const gapUntil = input.base > missing.arrived + 1 ? now + patienceMs(missing) : 0
      missing.offers.set(input.peer, { base: input.base, last: input.last, waitUntil: 0, gapUntil, failures: 0 })
      friend.offers++
    } else {
      // The friend has removed the next batch since its last offer, so wait as if this were a new offer with a gap.
      const next = missing.arrived + 1
      if (known.base <= next && input.base > next) known.gapUntil = now + patienceMs(missing)
      known.base = Math.max(known.base, input.base)
      known.last = Math.max(known.last, input.last)
    }
    const { offers } = missing
    if (input.carriers?.includes(input.peer) && input.carriers.every((peer) => offers.has(peer)))
      for (const offer of offers.values()) offer.gapUntil = 0
    this.#evaluate(missing, now, effects)
  }

  #onStored(input: Extract<FetchInput, { type: 'stored' }>, now: number, effects: FetchEffect[]): void {
    const missing = this.#missing.get(`${input.topic}/${input.feed}`)
    if (missing === undefined) return
    missing.arrived = Math.max(missing.arrived, input.seq)
    // Cancel wants whose batches arrived by another route: unrequested, or through an older want.
    const needless = missing.wants.filter((want) => want.to <= input.seq)
    for (const { id, peer } of needless) effects.push({ type: 'cancel', id, peer })
    this.#drop(missing, (want) => want.to <= input.seq)
    this.#evaluate(missing, now, effects)
    if (needless[0] !== undefined) this.#evaluateAll(now, effects, needless[0].peer)
  }

  #onProgress(input: Extract<FetchInput, { type: 'progress' }>, now: number): void {
    const missing = this.#wants.get(input.id)
    const want = missing?.wants.find((each) => each.id === input.id)
    if (missing === undefined || want === undefined) return
    want.isHalfway = input.seq === undefined
    const friend = this.#friendOf(want.peer)
    friend.stalledUntil = 0
    friend.silentSince = undefined
    friend.sentAt = now
    if (now - want.begunAt > lateMs) friend.lateUntil = now + passOverMs
    if (input.seq !== undefined) {
      missing.arrived = Math.max(missing.arrived, input.seq)
      const offer = missing.offers.get(want.peer)
      if (offer !== undefined) offer.failures = 0
    }
    // The feed's later wants are queued behind this want, so its progress counts for them too.
    for (const each of missing.wants) each.progressAt = now
  }

  #onEnded(input: Extract<FetchInput, { type: 'ended' }>, now: number, effects: FetchEffect[]): void {
    const missing = this.#wants.get(input.id)
    const want = missing?.wants.find((each) => each.id === input.id)
    if (missing === undefined || want === undefined) return
    this.#drop(missing, (each) => each.id === input.id)
    // If this want ended incomplete, cancel the feed's later wants, because their batches could not be stored.
    if (missing.arrived < want.to) this.#cancel(missing, effects)
    for (const behind of missing.wants) behind.begunAt = now
    const offer = missing.offers.get(want.peer)
    if (offer !== undefined) {
      // The friend may soon repair its copy, so wait before skipping the batch. Wait only once per batch, because the
      // friend may answer `unknown` forever.
      if (input.reason === 'unknown' && missing.unknown !== want.from) {
        missing.unknown = want.from
        missing.patientUntil = now + limits.gapPatienceMs
      }
      if (input.reason === 'unknown' || (input.reason === 'gone' && input.base > offer.last))
        this.#withdraw(missing, want.peer)
      else if (input.reason === 'gone' && input.base > want.from) {
        offer.base = Math.max(offer.base, input.base)
        if (offer.base > missing.arrived + 1 && !missing.hasSkipped) offer.gapUntil = now + patienceMs(missing)
      } else if (missing.arrived < want.from) {
        offer.waitUntil = now + passOverMs
        offer.failures = failuresMax
      }
    }
    // Move this feed to the back. Otherwise a feed that never completes could monopolise a busy friend.
    const key = `${missing.topic}/${missing.feed}`
    if (this.#missing.delete(key)) this.#missing.set(key, missing)
    this.#evaluateAll(now, effects, want.peer)
    this.#evaluate(missing, now, effects)
  }

  #onRewound(input: Extract<FetchInput, { type: 'rewound' }>, now: number, effects: FetchEffect[]): void {
    const missing = this.#missing.get(`${input.topic}/${input.feed}`)
    if (missing === undefined) return
    this.#cancel(missing, effects)
    missing.arrived = input.held
    // If no friend is at fault, our own disk probably failed, so pause all offers briefly.
    for (const [peer, offer] of missing.offers) {
      if (input.blame === undefined) offer.waitUntil = now + limits.stallMs
      else if (input.blame === peer) {
        offer.waitUntil = now + passOverMs
        offer.failures = failuresMax
      }
    }
    this.#evaluateAll(now, effects)
  }

  #onLost(peer: PeerId, now: number, effects: FetchEffect[]): void {
    for (const missing of [...this.#missing.values()]) {
      this.#drop(missing, (want) => want.peer === peer)
      const offer = missing.offers.get(peer)
      if (offer !== undefined && offer.base <= missing.arrived + 1) missing.patientUntil = now + limits.gapPatienceMs
      this.#withdraw(missing, peer)
      this.#forgetComplete(missing)
    }
    this.#friends.delete(peer)
    this.#evaluateAll(now, effects)
  }

  #onTick(now: number, effects: FetchEffect[]): void {
    for (const missing of this.#missing.values()) {
      const stalled = missing.wants.find((want) => Math.abs(now - want.progressAt) > limits.stallMs)
      if (stalled === undefined || this.#mayTakeLonger(missing, stalled, now)) continue
      const offer = missing.offers.get(stalled.peer)
      if (offer !== undefined) {
        // Passing over the only friend with an offer would stop the feed, and with it the commits of a pair.
        if (missing.offers.size > 1) offer.waitUntil = now + passOverMs
        offer.failures++
      }
      const friend = this.#friendOf(stalled.peer)
      friend.stalledUntil = now + passOverMs
      friend.silentSince ??= now
      this.#cancel(missing, effects)
    }
    this.#evaluateAll(now, effects)
  }

  /** Rule 3: whether a stalled want gets more time because its friend is still sending data. */
  #mayTakeLonger(missing: Missing, { peer, progressAt, isHalfway }: Want, now: number): boolean {
    if (Math.abs(now - this.#friendOf(peer).sentAt) > limits.stallMs || Math.abs(now - progressAt) > passOverMs)
      return false
    if (isHalfway) return true
    const chosen = this.#choose(missing, missing.arrived + 1, now)
    return chosen === undefined || chosen.peer === peer
  }

  /**
   * Issues wants for all incomplete feeds. If `freed` names a friend, stops as soon as that friend can take no more
   * wants, because thousands of feeds may be incomplete.
   */
  #evaluateAll(now: number, effects: FetchEffect[], freed?: PeerId): void {
    const friends = freed === undefined ? [...this.#friends.values()] : [this.#friendOf(freed)]
    for (const missing of this.#missing.values()) {
      if (this.#wants.size >= limits.wantsMax) return
      if (!friends.some((friend) => hasRoom(friend, now))) return
      this.#evaluate(missing, now, effects)
    }
  }

  #evaluate(missing: Missing, now: number, effects: FetchEffect[]): void {
    if (this.#shouldMoveNearer(missing, now)) this.#cancel(missing, effects)
    while (missing.wants.length < limits.wantsPerFeed && this.#wants.size < limits.wantsMax) {
      const ahead = missing.wants.at(-1)
      const next = Math.max(missing.arrived, ahead?.to ?? 0) + 1
      const chosen =
        ahead === undefined ? this.#choose(missing, next, now) : this.#continueAt(missing, ahead.peer, next, now)
      if (chosen === undefined) break
      const want: Want = {
        id: ++this.#lastId,
        peer: chosen.peer,
        from: chosen.from,
        to: chosen.to,
        progressAt: now,
        begunAt: now,
        isHalfway: false,
      }
      missing.wants.push(want)
      missing.hasSkipped ||= want.from > next
      this.#wants.set(want.id, missing)
      this.#friendOf(want.peer).wants++
      effects.push({
        type: 'want',
        id: want.id,
        peer: want.peer,
        topic: missing.topic,
        feed: missing.feed,
        from: want.from,
        to: want.to,
        ...(want.from > next && { gap: true as const }),
      })
    }
    this.#forgetComplete(missing)
  }

  #forgetComplete(missing: Missing): void {
    if (missing.wants.length > 0) return
    for (const [peer, offer] of missing.offers) if (offer.last <= missing.arrived) this.#withdraw(missing, peer)
    if (missing.offers.size === 0) this.#missing.delete(`${missing.topic}/${missing.feed}`)
  }

  /** Rule 1: returns the next range to request from the friend that is already serving this feed. */
  #continueAt(
    missing: Missing,
    peer: PeerId,
    next: number,
    now: number,
  ): { peer: PeerId; from: number; to: number } | undefined {
    const offer = missing.offers.get(peer)
    if (offer === undefined || offer.last < next || offer.base > next) return undefined
    if (this.#isLate(peer, now) && !this.#isLate(this.#choose(missing, next, now)?.peer ?? peer, now)) return undefined
    if (this.#hasNearer(missing, peer, next, now)) return undefined
    return hasRoom(this.#friendOf(peer), now) ? { peer, from: next, to: offer.last } : undefined
  }

  /** Rule 7: the first offer often comes from another zone, and its want can cover the whole feed. */
  #shouldMoveNearer(missing: Missing, now: number): boolean {
    const want = missing.wants.at(-1)
    if (want === undefined || want.to - missing.arrived < movedBatchesMin || this.#isNear(want.peer)) return false
    const chosen = this.#choose(missing, missing.arrived + 1, now)
    if (chosen === undefined || !this.#isNear(chosen.peer) || this.#isLate(chosen.peer, now)) return false
    return chosen.from === missing.arrived + 1 && chosen.to - missing.arrived >= movedBatchesMin
  }

  /** Whether a friend in our zone can take over the feed from a friend in another zone. */
  #hasNearer(missing: Missing, peer: PeerId, next: number, now: number): boolean {
    if (missing.offers.size < 2 || this.#isNear(peer)) return false
    return this.#isNear(this.#choose(missing, next, now)?.peer ?? peer)
  }

  /** Rule 2: chooses the friend to ask. If all have removed `next`, chooses the friend with the oldest batches. */
  #choose(missing: Missing, next: number, now: number): { peer: PeerId; from: number; to: number } | undefined {
    let best: { peer: PeerId; from: number; to: number } | undefined
    for (const [peer, offer] of missing.offers) {
      if (offer.last < next || isAhead(offer.waitUntil, now) || !hasRoom(this.#friendOf(peer), now)) continue
      if (offer.base > next && isAhead(offer.gapUntil, now)) continue
      const from = Math.max(next, offer.base)
      const better =
        best === undefined || from < best.from || (from === best.from && this.#comesBefore(peer, best.peer, now))
      if (better) best = { peer, from, to: offer.last }
    }
    return best === undefined || best.from === next || this.#maySkip(missing, next, best.from, now) ? best : undefined
  }

  /** Rule 2: prefers a friend that is not slow, then a friend in our zone, and then the friend with fewer wants. */
  #comesBefore(peer: PeerId, other: PeerId, now: number): boolean {
    const isLate = this.#isLate(peer, now)
    if (isLate !== this.#isLate(other, now)) return !isLate
    const isNear = this.#isNear(peer)
    if (isNear !== this.#isNear(other)) return isNear
    return this.#friendOf(peer).wants < this.#friendOf(other).wants
  }

  #isLate(peer: PeerId, now: number): boolean {
    return isAhead(this.#friendOf(peer).lateUntil, now)
  }

  /** Rule 5: whether the batches from `next` up to `from` may be skipped. Skipped batches are never fetched later. */
  #maySkip(missing: Missing, next: number, from: number, now: number): boolean {
    const kind = passingKindOf(missing.topic)
    if (kind !== undefined && isSummed(kind)) return true
    if (isAhead(missing.patientUntil, now)) return false
    for (const [peer, { base, last, failures }] of missing.offers) {
      if (base >= from || last < next || failures >= failuresMax) continue
      const { silentSince } = this.#friendOf(peer)
      if (silentSince === undefined || Math.abs(now - silentSince) < silentMs) return false
    }
    return true
  }

  #friendOf(peer: PeerId): Friend {
    let friend = this.#friends.get(peer)
    if (friend === undefined) {
      friend = { wants: 0, offers: 0, stalledUntil: 0, silentSince: undefined, sentAt: 0, lateUntil: 0 }
      this.#friends.set(peer, friend)
    }
    return friend
  }

  #withdraw(missing: Missing, peer: PeerId): void {
    if (missing.offers.delete(peer)) this.#friendOf(peer).offers--
  }

  #drop(missing: Missing, which: (want: Want) => boolean): void {
    for (const want of missing.wants.filter(which)) {
      this.#wants.delete(want.id)
      this.#friendOf(want.peer).wants--
    }
    missing.wants = missing.wants.filter((want) => !which(want))
  }

  #cancel(missing: Missing, effects: FetchEffect[]): void {
    for (const { id, peer } of missing.wants) effects.push({ type: 'cancel', id, peer })
    this.#drop(missing, () => true)
  }

  #forget(missing: Missing, effects: FetchEffect[]): void {
    this.#cancel(missing, effects)
    for (const peer of [...missing.offers.keys()]) this.#withdraw(missing, peer)
    this.#missing.delete(`${missing.topic}/${missing.feed}`)
  }
}

/**
 * Returns how long to wait for a friend that still has the batches in a gap. A group's control topic does not wait,
 * because its old records are summarised before they are removed.
 */
function patienceMs({ topic }: Missing): number {
  return passingKindOf(topic) === '$groups.' ? 0 : limits.gapPatienceMs
}

function hasRoom(friend: Friend, now: number): boolean {
  return friend.wants < (isAhead(friend.stalledUntil, now) ? 1 : limits.wantsAtFriend)
}

/** Whether `until` is in the future. A time beyond the longest wait dates from before the clock was set back. */
function isAhead(until: number, now: number): boolean {
  return until > now && until <= now + passOverMs
}
