/**
 * Finds a subscription's start position. A named subscription resumes where it stopped, on any peer. A new subscription
 * starts at `from`. See docs/internals/topics.md, "Subscriptions".
 */
import { isDeepStrictEqual } from 'node:util'
import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { FeedId, PeerId, StartPosition, TopicName } from '../../base/types.ts'
import { passingTopicOf } from '../../base/wire/topic.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { Cursor } from './cursor.ts'
import type { NamedCursor } from './named-cursor.ts'
import { missedReason } from './stall-alerts.ts'
import type { ReadSource } from './subscription.ts'
import type { TopicsOptions } from './topics.ts'

export interface SubscriptionStartOptions
  extends Pick<TopicsOptions, 'sync' | 'presence' | 'placement' | 'clock' | 'onLimit' | 'logQueueOf' | 'restoring'> {
  ownFeeds(topic: TopicName): OwnFeeds
  /** Whether this peer looks for other peers. If so, subscriptions wait for a first friend until `endJoining`. */
  discovers: boolean
}

export interface OwnFeeds {
  tip: { feed: FeedId; seq: number } | undefined
  begun: readonly FeedId[]
}

export interface Opening {
  topic: TopicName
  from: StartPosition
  cursor: NamedCursor | undefined
  /**
   * Returns the cursor that holds the name now. After this subscription closes, a new subscription may take the name.
   */
  currentCursor(): NamedCursor | undefined
  carry(topic: TopicName): Promise<TopicLog>
  ended: Promise<void>
  keepsOffsets: boolean
  pattern: OpeningPattern | undefined
}

/** Extra inputs for a topic that is read as part of a pattern subscription. */
export interface OpeningPattern {
  /** Returns the start for a topic that is new to the subscription, or undefined to start as without a pattern. */
  starts(): Promise<Cursor['starts'] | undefined>
  latestBy: ReadSource['latestBy']
  /** Returns the offset at which a reconnected client resumes, if it received records of the topic before. */
  resumeIn(log: TopicLog): Promise<number | undefined>
}

/** How long to wait for a first friend. A handshake between busy machines can take seconds. */
export const joinMs = 10_000
/** How long to wait for friends to report which batches of the topic they hold. */
const meetMs = 3_000
const levelMs = 10_000

export class SubscriptionStart {
  readonly #options: SubscriptionStartOptions
  #joining: Promise<void> | undefined
  readonly #joined = Promise.withResolvers<void>()

  constructor(options: SubscriptionStartOptions) {
    this.#options = options
    if (options.discovers) this.#joining = this.#joined.promise
  }

  get isJoining(): boolean {
    return this.#joining !== undefined
  }

  /** Stops subscriptions from waiting for a first friend. From now on, a peer without friends counts as alone. */
  endJoining(): void {
    this.#joining = undefined
    this.#joined.resolve()
  }

  async open(opening: Opening): Promise<ReadSource> {
    const { topic, from, cursor: named, currentCursor, carry, ended, keepsOffsets, pattern } = opening
    const { placement, clock, onLimit } = this.#options
    const skipHistory = this.latest(topic, ended)
    // Read the end offset before the first `await`, so that records published after `subscribe` come after it.
    const end = placement.endOffset(topic)
    const log = await carry(topic)
    const start = new Cursor()
    const cursor = named?.cursor ?? start
    const next = await pattern?.resumeIn(log)
    let offset = next ?? log.startOffset
    if (next === undefined && (named === undefined || !(await this.#recall(named, opening, log)))) {
      const starts = await pattern?.starts()
      if (starts !== undefined) start.starts = starts
      else if (from === 'latest') {
        offset = end
        await skipHistory(log, start)
      } else if (from instanceof Date) {
        const since = Math.max(0, from.getTime())
        start.starts = { [since]: since }
        offset = log.offsetAt(since)
      } else if (typeof from === 'number') {
        offset = from
        if (named === undefined && keepsOffsets) await placement.keepOffsets(topic)
        if (named !== undefined) await skipTo(log, start, from, clock.now())
      }
      await named?.begin(start)
      // Another peer started the same subscription meanwhile, perhaps at an earlier position, so read the whole log.
      if (!isDeepStrictEqual(cursor.starts, start.starts)) offset = log.startOffset
    }
    let hasMissed = false
    const onMissed = () => {
      // Report only once, because a reader that is too slow keeps missing records.
      if (!hasMissed) onLimit('retention', missedReason(topic, named?.name), topic)
      hasMissed = true
    }
    return {
      log,
      cursor,
      offset,
      isEarly: typeof from !== 'number',
      latestBy: pattern?.latestBy ?? this.latestBy,
      onMissed,
      ack: undefined,
      ...(named && {
        ack: (feed: FeedId, index: number) => {
          const current = currentCursor() ?? named
          return current === named ? named.ack(feed, index) : current.ackLate(feed, index)
        },
        onMerged: (act: () => void) => named.onMerged(act),
      }),
    }
  }

  /**
   * Loads the subscription's acknowledgements from this peer and from other peers. Returns false if the name is new.
   */
  async #recall(named: NamedCursor, { topic, carry, ended }: Opening, log: TopicLog): Promise<boolean> {
    const isKnown = await named.load()
    const control = await carry(controlTopicOf(topic))
    await this.meet(control.topic, 'level', ended)
    const restoring = this.#options.restoring?.(control.topic)
    if (restoring !== undefined) await Promise.race([restoring, ended])
    let heard: Promise<void> | undefined
    const findFeeds = async () => {
      // Wait only once, or an unresponsive friend would delay the subscription repeatedly.
      heard ??= this.meet(topic, 'heard', ended)
      await heard
      const coming = this.#options.sync.targets(topic)
      return (feed: FeedId) => log.feeds.has(feed) || coming.has(feed)
    }
    return (await named.follow(control, findFeeds)) || isKnown
  }

  /** Resolves when this peer has a friend, or has stopped waiting for its first friend. */
  async joined(ended = this.#joining): Promise<void> {
    const { sync } = this.#options
    const linked = () => sync.friends().length > 0
    if (this.#joining !== undefined) await Promise.race([sync.until(linked, joinMs), this.#joining, ended])
  }

  /**
   * Waits until friends have reported what they hold of the topic. With `'level'`, also waits until we have caught up.
   */
  async meet(topic: TopicName, until: 'heard' | 'level', ended = this.#joining): Promise<void> {
    const { sync, presence } = this.#options
    await this.joined(ended)
    await sync.until(() => presence.carriersOf(topic).length === 0 || sync.holders(topic).length > 0, meetMs)
    await sync.settled(topic, until === 'level' ? levelMs : meetMs, until)
  }

  /**
   * Prepares a start from `latest`. The returned function makes a cursor skip all batches that this peer and its
   * friends have, except those that this peer publishes after the call to `latest`.
   */
  latest(topic: TopicName, ended?: Promise<void>): (log: TopicLog, cursor: Cursor) => Promise<void> {
    const { clock, sync, ownFeeds } = this.#options
    const subscribedAt = clock.now()
    const { tip, begun } = ownFeeds(topic)
    const before = new Set(begun)
    const queue = this.#options.logQueueOf(topic)
    const announced = queue?.announceReader(false)
    // If the start does not depend on the answer, the announcement is simply repeated later.
    announced?.catch(clock.tasks.reporting('announce a reader', operatingErrors))
    return async (log, cursor) => {
      await this.meet(topic, 'heard', ended)
      const begunSince = new Set(ownFeeds(topic).begun.filter((feed) => !before.has(feed)))
      // A feed that no friend reported may be starting right now, on a peer whose clock is behind ours.
      cursor.starts = { [clock.now()]: subscribedAt - limits.clockAheadMsMax }
      const current = queue ?? this.#options.logQueueOf(topic)
      if (current !== undefined)
        return void cursor.skip(current.feed, await (announced ?? current.announceReader(false)))
      for (const [feed, seq] of sync.targets(log.topic)) cursor.skip(feed, seq)
      for (const [feed, { last }] of log.feeds) {
        if (feed === tip?.feed) cursor.skip(feed, tip.seq)
        else if (!begunSince.has(feed)) cursor.skip(feed, last)
      }
    }
  }

  /**
   * Converts the start time of a subscription from `latest` to the clock of a feed's author, which may be behind ours.
   */
  readonly latestBy = (author: PeerId, since: number): number => {
    const { clock, presence } = this.#options
    // Our clock was ahead when the subscription started, so the real start time is unknown. Skip nothing.
    if (since > clock.now()) return 0
    return Math.min(since, clock.now() - limits.clockAheadMsMax) - presence.behindMs(author)
  }
}

export function controlTopicOf(topic: TopicName): TopicName {
  return passingTopicOf('$cursors.', topic)
}

/**
 * Makes the cursor skip all records before `offset`. They are recorded by feed, because offsets differ between peers.
 */
async function skipTo(log: TopicLog, cursor: Cursor, offset: number, now: number): Promise<void> {
  const first = await log.at(offset)
  cursor.starts = { [first === undefined || 'damaged' in first ? now : first.batch.head.fields.time]: 0 }
  for (let at = log.startOffset; at < offset; ) {
    const found = await log.at(at)
    if (found === undefined) return
    at = found.nextOffset
    if ('damaged' in found) continue
    const { feed, fields: head } = found.batch.head
    if (at <= offset) cursor.skip(feed, head.seq)
    else if (found.offset < offset) cursor.done(feed, head.firstIndex, head.firstIndex + offset - found.offset)
  }
}
