/**
 * Anti-entropy with one friend. The peers first exchange prints (an 8-byte fingerprint of each topic). Where the prints
 * differ, they exchange frontiers (the range of batches held of each feed).
 * See docs/internals/store.md, "Replication".
 */

import { limits } from '../../base/limits.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { encodeFrame, type FrameOf, type FrontierEntry, markBytes, type TopicPrint } from '../../base/wire/frame.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Link } from '../host/link.ts'
import { bucketPrints, differingBuckets, entriesAhead, entriesOf, isEmptied, mixEmptied, mixIn } from './frontier.ts'
import type { Holdings, HoldMode } from './holdings.ts'

/** A topic with more feeds than this is compared by buckets first, instead of by sending its whole frontier. */
const wholeFrontierFeeds = 64
const entriesPerFrame = 2_000
const printsPerFrame = 500
/** The number of digest intervals between two comparisons of a topic that stays different or has many feeds. */
const repeatDigests = 5

const noBuckets = new Uint8Array(0)

interface TheirFrontier {
  readonly lasts: Map<FeedId, number>
  readonly emptied: Uint8Array
}

export class Comparison {
  readonly #link: Link
  readonly #holdings: Holdings
  readonly #now: () => number
  readonly #onEntry: (log: TopicLog, entry: FrontierEntry) => void
  readonly #theirPrints = new Map<TopicName, Uint8Array>()
  readonly #sentPrints = new Map<TopicName, Uint8Array>()
  readonly #frontierSentAt = new Map<TopicName, number>()
  /**
   * When either side last sent a long frontier for the topic. Used to limit the rate: feeds that retention has emptied
   * can make prints differ forever, so every digest would otherwise trigger another long frontier.
   */
  readonly #manyFeedsAt = new Map<TopicName, number>()
  /**
   * For each topic, the XOR difference between the two prints that is caused by feeds that retention has emptied. The
   * other side can never fetch those feeds, so the peers are in sync if this is the only difference.
   */
  readonly #emptiedDifference = new Map<TopicName, Uint8Array>()
  /** When the friend last reported new batches of each topic in a `have` frame. */
  readonly #haveAt = new Map<TopicName, number>()
  readonly #partialFrontiers = new Map<TopicName, TheirFrontier>()
  readonly #questions = new Map<TopicName, { question: number; answered: boolean; everAnswered: boolean }>()
  #lastQuestion = 0
  /** Topics for which we have answered the friend's buckets, and still await the feeds in which it is ahead. */
  readonly #bucketsCompared = new Set<TopicName>()

  constructor(
    link: Link,
    holdings: Holdings,
    now: () => number,
    onEntry: (log: TopicLog, entry: FrontierEntry) => void,
  ) {
    this.#link = link
    this.#holdings = holdings
    this.#now = now
    this.#onEntry = onEntry
  }

  holds(topic: TopicName): boolean {
    return this.#theirPrints.has(topic)
  }

  /** Returns all topics that the friend has reported holding. */
  topics(): Iterable<TopicName> {
    return this.#theirPrints.keys()
  }

  /** Whether both peers are in sync on the topic, according to the friend's last report. */
  isLevel(topic: TopicName): boolean {
    const emptied = this.#emptiedDifference.get(topic)
    return this.#isSamePrint(topic) || (emptied !== undefined && this.#isSamePrint(topic, emptied))
  }

  /** Whether the friend's last print equals our current print, after `difference` is XORed into ours. */
  #isSamePrint(topic: TopicName, difference?: Uint8Array): boolean {
    const mine = this.#holdings.print(topic)
    const theirs = this.#theirPrints.get(topic)
    if (mine === undefined || theirs === undefined) return false
    if (difference === undefined) return sameBytes(mine, theirs)
    const expected = mine.slice()
    mixIn(expected, 0, difference)
    return sameBytes(expected, theirs)
  }

  /** Whether the friend has answered any query about the topic, even if a later query is still unanswered. */
  hasEverAnswered(topic: TopicName): boolean {
    return this.#questions.get(topic)?.everAnswered === true
  }

  hasAnswered(topic: TopicName): boolean {
    return this.#questions.get(topic)?.answered === true && !this.#bucketsCompared.has(topic)
  }

  forget(topic: TopicName): void {
    this.#questions.delete(topic)
    this.#frontierSentAt.delete(topic)
    this.#manyFeedsAt.delete(topic)
    this.#haveAt.delete(topic)
    this.#bucketsCompared.delete(topic)
    this.#partialFrontiers.delete(topic)
    this.#emptiedDifference.delete(topic)
    this.#sendPrints([topic], {})
  }

  /** Sends our prints of these topics, and asks the friend to answer with its own. */
  ask(topics: readonly TopicName[]): void {
    const question = ++this.#lastQuestion
    for (const topic of topics) {
      const everAnswered = this.hasEverAnswered(topic)
      this.#questions.set(topic, { question, answered: false, everAnswered })
    }
    this.#sendPrints(topics, { ask: question })
  }

  /** Sends the prints that have changed. Occasionally also sends the frontier of a topic that stays different. */
  sendChanges(): void {
    const changed: TopicName[] = []
    for (const topic of this.#holdings.topics()) {
      const mine = this.#holdings.print(topic)
      const sent = this.#sentPrints.get(topic)
      if (mine === undefined) continue
      // A friend without the topic needs no new print. It asks when it takes the topic up.
      if (sent !== undefined && this.hasEverAnswered(topic) && !this.holds(topic)) continue
      if (sent === undefined || !sameBytes(sent, mine)) changed.push(topic)
      // Send the frontier, because the friend may see no reason to react to an unchanged print.
      else if (this.#isLongAgo(this.#frontierSentAt.get(topic)) && this.holds(topic) && !this.isLevel(topic))
        this.#sendFrontier(topic)
    }
    this.#sendPrints(changed, {})
  }

  #isLongAgo(time = 0): boolean {
    // Uses the absolute difference, because the clock may have been set back.
    return Math.abs(this.#now() - time) >= repeatDigests * limits.digestMs
  }

  onDigest(frame: FrameOf<'digest'>): void {
    for (const { topic, held, print } of frame.prints) {
      const asked = this.#questions.get(topic)
      const mine = this.#holdings.print(topic)
      const isSame = mine !== undefined && sameBytes(mine, print)
      // Reuse our own print if it is equal. Otherwise copy it, because a view would keep the whole frame in memory.
      if (held && this.#theirPrints.size < limits.topicsMax)
        this.#theirPrints.set(topic, isSame ? mine : new Uint8Array(print))
      else {
        this.#theirPrints.delete(topic)
        // The friend may start the topic again with an empty log, so the recorded difference no longer applies.
        this.#emptiedDifference.delete(topic)
      }
      if (frame.answer !== 0) {
        if (asked?.question === frame.answer) asked.answered = asked.everAnswered = true
      } else if (mine === undefined || !held || isSame) continue
      // Always answer an explicit query with our frontier, because the friend may know nothing of the topic yet.
      else if (frame.ask !== 0 || this.#isWorthComparing(topic, mine)) this.#sendFrontier(topic)
    }
    const topics = frame.prints.map(({ topic }) => topic)
    if (frame.ask !== 0) this.#sendPrints(topics, { answer: frame.ask })
  }

  onHave(topic: TopicName): void {
    this.#haveAt.set(topic, this.#now())
  }

  /** The prints of a log differ for as long as its leader sends batches. A replica compares once it stands still. */
  #isWorthComparing(topic: TopicName, mine: Uint8Array): boolean {
    if (isLogTopic(topic) && !sameBytes(this.#sentPrints.get(topic) ?? mine, mine)) return false
    // The friend reports its new batches anyway, and a frontier would fetch those that gossip is about to bring.
    if (!this.#isLongAgo(this.#haveAt.get(topic)) && !this.#isLongAgo(this.#frontierSentAt.get(topic))) return false
    return !this.isLevel(topic) && this.#isLongAgo(this.#manyFeedsAt.get(topic))
  }

  onBuckets({ topic, prints }: FrameOf<'buckets'>): void {
    const held = this.#holdings.get(topic)
    if (held === undefined) return
    const { feeds } = held.log
    const differing = differingBuckets(bucketPrints(feeds), prints)
    const answer = wantsNothing(held)
    if (!answer) this.#bucketsCompared.add(topic)
    this.#sendEntries({ topic, answer, buckets: differing, entries: entriesOf(feeds, differing) })
  }

  /** Handles one frame of the friend's frontier, and answers after the last frame. Throws `WireError`. */
  onFrontier(frame: FrameOf<'frontier'>): void {
    const { topic, buckets } = frame
    const held = this.#holdings.get(topic)
    if (held === undefined) return
    const { feeds } = held.log
    this.#noteSize(topic, frame.entries)
    for (const entry of frame.entries) this.#onEntry(held.log, entry)
    const frontier = this.#partialFrontiers.get(topic) ?? { lasts: new Map(), emptied: new Uint8Array(markBytes) }
    const { lasts, emptied } = frontier
    mixEmptied(emptied, feeds, frame.entries)
    if (!frame.answer) for (const entry of frame.entries) lasts.set(entry.feed, entry.last)
    // Allow twice the limit, because the friend's own feeds come on top of `feedsPerTopicMax`.
    if (lasts.size > 2 * limits.feedsPerTopicMax) throw new WireError('a frontier of too many feeds')
    if (frame.more) {
      this.#partialFrontiers.set(topic, frontier)
      return
    }
    this.#partialFrontiers.delete(topic)
    if (frame.answer) this.#bucketsCompared.delete(topic)
    else {
      const entries = entriesAhead(feeds, buckets, lasts)
      for (const entry of entries) if (isEmptied(entry) && !lasts.has(entry.feed)) mixIn(emptied, 0, entry.mark)
      // Answer even without entries, so that the friend knows that the comparison is complete.
      this.#sendEntries({ topic, answer: true, buckets, entries })
    }
    // Record the difference only if it fully explains the prints. An answer omits the feeds in which the friend is
    // behind, so it may explain less than the previous frontier did.
    if (this.#isSamePrint(topic, emptied)) this.#emptiedDifference.set(topic, emptied)
  }

  #sendFrontier(topic: TopicName): void {
    const held = this.#holdings.get(topic)
    if (held === undefined) return
    const { feeds } = held.log
    const answer = wantsNothing(held)
    if (feeds.size > wholeFrontierFeeds)
      this.#link.send(encodeFrame({ type: 'buckets', topic, prints: bucketPrints(feeds) }))
    else this.#sendEntries({ topic, answer, buckets: noBuckets, entries: entriesOf(feeds, noBuckets) })
    this.#frontierSentAt.set(topic, this.#now())
  }

  #sendEntries(frontier: Omit<FrameOf<'frontier'>, 'type' | 'more'>): void {
    const { entries } = frontier
    this.#noteSize(frontier.topic, entries)
    let at = 0
    do {
      const part = entries.slice(at, at + entriesPerFrame)
      at += entriesPerFrame
      this.#link.send(encodeFrame({ ...frontier, type: 'frontier', entries: part, more: at < entries.length }))
    } while (at < entries.length)
  }

  #noteSize(topic: TopicName, { length }: readonly FrontierEntry[]): void {
    if (length > wholeFrontierFeeds) this.#manyFeedsAt.set(topic, this.#now())
  }

  /** Sends digests. `ask` is the id of a new query, and `answer` the id of the query being answered. 0 means none. */
  #sendPrints(topics: readonly TopicName[], { ask = 0, answer = 0 }): void {
    for (let at = 0; at < topics.length; at += printsPerFrame) {
      const prints: TopicPrint[] = topics.slice(at, at + printsPerFrame).map((topic) => {
        const print = this.#holdings.print(topic)
        if (print === undefined) this.#sentPrints.delete(topic)
        else this.#sentPrints.set(topic, print)
        return { topic, held: print !== undefined, print: print ?? new Uint8Array(8) }
      })
      this.#link.send(encodeFrame({ type: 'digest', ask, prints, answer }))
    }
  }
}

/** Whether we only offer the topic and never fetch it. We then mark our frontier as an answer, so none comes back. */
function wantsNothing({ mode }: { mode: HoldMode }): boolean {
  return mode === 'offer'
}
