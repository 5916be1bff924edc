/**
 * Implements the read-only topics that stand for a pattern. Finds the matching topics, and prevents two open
 * subscriptions with the same name from reading the same topic. See docs/internals/topics.md, "Tables and patterns".
 */
import { checkWhere } from '../../base/message/where.ts'
import type { GroupPosition, Subscription, Topic, TopicName } from '../../base/types.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Codec } from './codec.ts'
import type { NamedCursor } from './named-cursor.ts'
import { checkPatternStart, patternIn, type TopicPattern } from './pattern.ts'
import { PatternStart } from './pattern-start.ts'
import { PatternSubscription } from './pattern-subscription.ts'
import type { TopicSubscription } from './subscription.ts'
import { controlTopicOf, type OpeningPattern, type SubscriptionStart } from './subscription-start.ts'
import { type DeliveredPoint, type InternalSubscribeOptions, PublicTopic, type TopicParts } from './topic.ts'
import { TopicWatch } from './topic-watch.ts'
import type { TopicsOptions } from './topics.ts'

export interface PatternsOptions
  extends Pick<TopicsOptions, 'presence' | 'placement' | 'sync' | 'clock' | 'friends' | 'logQueueNames'> {
  registry: Pick<TopicRegistry, 'deleteSubscription'>
  start: SubscriptionStart
  /** Returns the cursors of the named subscriptions that are open on this peer. */
  cursors(): Iterable<NamedCursor>
  /** Reserves a subscription name on this peer. Throws `InvalidOption` or `SubscriptionInUse`. */
  claimName(pattern: TopicName, name: string): NamedCursor
  releaseName(cursor: NamedCursor): Promise<void>
  newCursor(pattern: TopicName, name: string): NamedCursor
  subscribe(
    topic: TopicName,
    options: InternalSubscribeOptions,
    codec: Codec,
    pattern: OpeningPattern,
  ): TopicSubscription<unknown>
}

type SharedParts = Pick<TopicParts, 'confirmTimeoutMs' | 'breathe' | 'assertOpen' | 'group' | 'deleteSubscription'>

interface Open {
  pattern: TopicPattern
  name: string | undefined
}

export class Patterns {
  readonly watch: TopicWatch
  readonly #options: PatternsOptions
  readonly #open = new Map<PatternSubscription<unknown>, Open>()

  constructor(options: PatternsOptions) {
    this.#options = options
    this.watch = new TopicWatch(options)
  }

  topic<T>(pattern: TopicPattern, codec: Codec, parts: SharedParts): Topic<T> {
    // `parseTopic` always throws for a pattern, with a message that tells the user to name a single topic.
    const refuse = () => parseTopic(pattern.name) as never
    const subscribe = (options: InternalSubscribeOptions) => this.#subscribe(pattern, options, codec)
    return new PublicTopic<T>({
      ...parts,
      name: pattern.name,
      codec,
      subscribe,
      writer: refuse,
      respond: refuse,
      configure: refuse,
      settings: refuse,
      delete: refuse,
    })
  }

  subscriptions(): PatternSubscription<unknown>[] {
    return [...this.#open.keys()]
  }

  /** Deletes the subscription's start position, and its acknowledgements on every matching topic. */
  async deleteSubscription(pattern: TopicPattern, name: string): Promise<void> {
    const { registry, placement } = this.#options
    const known = placement.known()
    const topics = [...known].filter((topic) => pattern.matches(topic) && known.has(controlTopicOf(topic)))
    await Promise.all([pattern.name, ...topics].map((topic) => registry.deleteSubscription(topic, name)))
  }

  /**
   * Finds an open subscription with this name that overlaps `topic`, which may be a pattern. Returns the topic or
   * pattern of that subscription.
   */
  rivalOf(topic: TopicName, name: string): TopicName | undefined {
    for (const open of this.#open.values())
      if (open.name === name && isShared(open.pattern, topic)) return open.pattern.name
    const pattern = patternIn(topic)
    if (pattern === undefined) return undefined
    for (const cursor of this.#options.cursors())
      if (cursor.name === name && pattern.matches(cursor.topic)) return cursor.topic
    return undefined
  }

  /** Returns the start position that the groups with this name use on the pattern's topics. */
  groupStart(pattern: TopicPattern, group: string, from: GroupPosition): PatternStart {
    // Subscription names cannot contain `$`, so this name never collides with a subscription.
    const cursor = this.#options.newCursor(pattern.name, `$${group}`)
    return new PatternStart({ ...this.#options, pattern, from, cursor, closeCursor: () => cursor.close() })
  }

  #subscribe(pattern: TopicPattern, options: InternalSubscribeOptions, codec: Codec): Subscription<unknown> {
    const { clock, presence, claimName, releaseName, subscribe } = this.#options
    const { name, from = 'latest', signal, where } = options
    checkWhere(where)
    checkPatternStart(from)
    const points = Map.groupBy(options.points ?? [], ({ topic }) => topic)
    const cursor = name === undefined ? undefined : claimName(pattern.name, name)
    const begun = new PatternStart({ ...this.#options, pattern, from, cursor, closeCursor: releaseName })
    const latestBy = (author: Parameters<Presence['behindMs']>[0], since: number) =>
      since > clock.now() ? 0 : since - presence.behindMs(author)
    const subscription = new PatternSubscription<unknown>({
      tasks: this.#options.clock.tasks,
      pattern,
      isNamed: name !== undefined,
      signal,
      watch: (act) => this.watch.watch(act),
      open: (topic, isLate) =>
        subscribe(topic, { from, where, ...(name !== undefined && { name }) }, codec, {
          starts: () => begun.starts(isLate),
          latestBy,
          resumeIn: (log) => findNext(log, points.get(topic) ?? []),
        }),
      heard: (ended) => begun.open(ended),
      onClose: async () => {
        this.#open.delete(subscription)
        await begun.close()
      },
    })
    this.#open.set(subscription, { pattern, name })
    return subscription
  }
}

/** Returns the offset after the first of `points` that the log still has at the same offset. Undefined if none. */
async function findNext(log: TopicLog, points: readonly DeliveredPoint[]): Promise<number | undefined> {
  for (const { feed, index, offset } of points) {
    const at = await log.at(offset)
    if (at === undefined || 'damaged' in at) continue
    const { head } = at.batch
    if (head.feed === feed && head.fields.firstIndex + offset - at.offset === index) return offset + 1
  }
  return undefined
}

function isShared(pattern: TopicPattern, topic: TopicName): boolean {
  const other = patternIn(topic)
  return other === undefined ? pattern.matches(topic) : pattern.overlaps(other)
}
