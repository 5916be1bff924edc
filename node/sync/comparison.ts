/** Compares what we hold with one friend: prints first. See docs/architecture.md, "Messages on the wire". */
import type { Link } from '../host/link.ts'
import { limits } from '../limits.ts'
import type { TopicLog } from '../store/topic-log.ts'
import type { FeedId, TopicName } from '../types.ts'
import { sameBytes } from '../wire/bytes.ts'
import { WireError } from '../wire/error.ts'
import { encodeFrame, type FrameOf, type FrontierEntry, markBytes, type TopicPrint } from '../wire/frame.ts'
import { bucketPrints, differingBuckets, entriesAhead, entriesOf, isEmptied, mixEmptied, mixIn } from './frontier.ts'
import type { Holdings, HoldMode } from './holdings.ts'

/** With more feeds, buckets are compared before the frontier. */
const wholeFrontierFeeds = 64
const entriesPerFrame = 2_000
const printsPerFrame = 500
/** Digests between two comparisons of a topic that stays different or has many feeds. */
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
  /** When either side last sent a long frontier. Emptied feeds differ for ever, so each comparison would send one. */
  readonly #manyFeedsAt = new Map<TopicName, number>()
  /**
   * Difference of the prints that comes from feeds which retention has emptied: the other side can never get these.
   * If nothing else differs, neither lacks anything.
   */
  readonly #emptiedDifference = new Map<TopicName, Uint8Array>()
  readonly #partialFrontiers = new Map<TopicName, TheirFrontier>()
  readonly #questions = new Map<TopicName, { question: number; answered: boolean; everAnswered: boolean }>()
  #lastQuestion = 0
  /** Topics whose buckets we have answered, while the friend has yet to send the feeds in which it is ahead. */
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

  /** All topics of which the friend holds something. */
  topics(): Iterable<TopicName> {
    return this.#theirPrints.keys()
  }

  /** Whether neither side lacks a batch of the other, by what the friend last said. */
  isLevel(topic: TopicName): boolean {
    const emptied = this.#emptiedDifference.get(topic)
    return this.#isSamePrint(topic) || (emptied !== undefined && this.#isSamePrint(topic, emptied))
  }

  /** Whether the friend's last print is the same as ours now, except for `difference`. */
  #isSamePrint(topic: TopicName, difference?: Uint8Array): boolean {
    const mine = this.#holdings.print(topic)
    const theirs = this.#theirPrints.get(topic)
    if (mine === undefined || theirs === undefined) return false
    if (difference === undefined) return sameBytes(mine, theirs)
    const expected = mine.slice()
    mixIn(expected, 0, difference)
    return sameBytes(expected, theirs)
  }

  /** Also while a later question is open. */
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
    this.#bucketsCompared.delete(topic)
    this.#partialFrontiers.delete(topic)
    this.#emptiedDifference.delete(topic)
    this.#sendPrints([topic], {})
  }

  /** Asks what the friend holds of these topics, and says what we hold. */
  ask(topics: readonly TopicName[]): void {
    const question = ++this.#lastQuestion
    for (const topic of topics) {
      const everAnswered = this.hasEverAnswered(topic)
      this.#questions.set(topic, { question, answered: false, everAnswered })
    }
    this.#sendPrints(topics, { ask: question })
  }

  /** Sends the prints that changed, and now and then the frontier of topics that stay different. */
  sendChanges(): void {
    const changed: TopicName[] = []
    for (const topic of this.#holdings.topics()) {
      const mine = this.#holdings.print(topic)
      const sent = this.#sentPrints.get(topic)
      if (mine === undefined) continue
      if (sent === undefined || !sameBytes(sent, mine)) changed.push(topic)
      // A digest would not do: the friend may see no difference that matters.
      else if (this.#isLongAgo(this.#frontierSentAt.get(topic)) && this.holds(topic) && !this.isLevel(topic))
        this.#sendFrontier(topic)
    }
    this.#sendPrints(changed, {})
  }

  #isLongAgo(time = 0): boolean {
    // `abs`: the clock may have been set back.
    return Math.abs(this.#now() - time) >= repeatDigests * limits.digestMs
  }

  onDigest(frame: FrameOf<'digest'>): void {
    for (const { topic, held, print } of frame.prints) {
      const asked = this.#questions.get(topic)
      const mine = this.#holdings.print(topic)
      const isSame = mine !== undefined && sameBytes(mine, print)
      // Share our print if it is equal, else copy: a view would keep the whole frame in memory.
      if (held && this.#theirPrints.size < limits.topicsMax)
        this.#theirPrints.set(topic, isSame ? mine : new Uint8Array(print))
      else {
        this.#theirPrints.delete(topic)
        // It may start again with an empty log.
        this.#emptiedDifference.delete(topic)
      }
      if (frame.answer !== 0) {
        if (asked?.question === frame.answer) asked.answered = asked.everAnswered = true
      } else if (mine === undefined || !held || isSame) continue
      // A friend that asks may know nothing yet.
      else if (frame.ask !== 0 || (!this.isLevel(topic) && this.#isLongAgo(this.#manyFeedsAt.get(topic))))
        this.#sendFrontier(topic)
    }
    const topics = frame.prints.map(({ topic }) => topic)
    if (frame.ask !== 0) this.#sendPrints(topics, { answer: frame.ask })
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

  /** Throws `WireError`. */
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
    // Twice: its own feeds come on top of the number that a topic takes.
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
      // Also without entries: the friend then knows that it has heard everything.
      this.#sendEntries({ topic, answer: true, buckets, entries })
    }
    // An answer leaves out feeds in which the friend is behind, so it may explain less than the frontier before it.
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

  /** `ask`: the number of a question; `answer`: of the question that is answered. */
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

/** Whether we fetch nothing of the topic. Our frontier is then marked as an answer, so that it gets none. */
function wantsNothing({ mode }: { mode: HoldMode }): boolean {
  return mode === 'offer'
}
