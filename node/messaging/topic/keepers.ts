/**
 * Decides whether this peer is a keeper of a topic (one of its assigned replicas), and whether the keepers hold enough
 * for this peer to delete its own copy. See docs/internals/topics.md, "Placement".
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { isLogTopic, passingKindOf } from '../../base/wire/topic.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { ReplicaPlacementOptions } from './placement.ts'

export interface KeepersOptions
  extends Pick<ReplicaPlacementOptions, 'me' | 'keep' | 'presence' | 'sync' | 'placedOf'> {
  settings(topic: TopicName): StoredSettings
  isCarried(topic: TopicName): boolean
  /** The time in ms since which this peer's retention has been no stricter than its presence card states. */
  retainsSince: number
}

export class Keepers {
  readonly #options: KeepersOptions

  constructor(options: KeepersOptions) {
    this.#options = options
  }

  /** Returns the topic's replication factor. */
  countOf(topic: TopicName): number {
    const { keep, settings } = this.#options
    return keep === 0 ? 0 : (settings(topic).keep ?? keep)
  }

  includesUs(topic: TopicName, count = this.countOf(topic)): boolean {
    return this.top(topic, count).includes(this.#options.me)
  }

  /**
   * Returns the `count` best live peers for the topic. For a partition of a log, the peers on which it is placed come
   * first, and then those that store it. So a new peer copies partitions only when a rebalance gives them to it.
   */
  top(topic: TopicName, count = this.countOf(topic)): PeerId[] {
    const { presence, placedOf, isCarried, me } = this.#options
    const ranked = presence.keepersOf(topic, count)
    if (!isLogTopic(topic)) return ranked
    const carriers = presence.carriersOf(topic).concat(isCarried(topic) ? me : [])
    const order = carriers.length > count ? presence.keepersOf(topic, Number.POSITIVE_INFINITY) : carriers
    const first = [...(placedOf(topic) ?? []), ...order.filter((peer) => carriers.includes(peer))]
    const live = first.filter((peer) => (peer === me ? presence.self() : presence.card(peer))?.role === 'peer')
    return [...new Set([...live, ...ranked])].slice(0, count)
  }

  /** Returns the friends that replicate the topic. Excludes a publisher that holds only its own records. */
  carriers(topic: TopicName): PeerId[] {
    const { sync, presence } = this.#options
    const carriers = presence.carriersOf(topic)
    // A truncated presence card may omit the topic, so such a friend is assumed to replicate it.
    return sync.holders(topic).filter((peer) => carriers.includes(peer) || presence.card(peer)?.truncated)
  }

  canReplaceUs(topic: TopicName): boolean {
    if (this.includesUs(topic)) return false
    const keep = Math.max(1, this.countOf(topic))
    const keepers = new Set(this.#of(topic))
    const level = this.#options.sync.level(topic).filter((peer) => keepers.has(peer))
    return level.length >= keep
  }

  /** Whether at least one keeper still has every record in this log, and will keep the records as long as we would. */
  retainAsLong(log: TopicLog): boolean {
    const { topic } = log
    // Transient topics have the same retention on every peer.
    if (passingKindOf(topic) !== undefined) return true
    const { presence, retainsSince, settings } = this.#options
    const all = Number.POSITIVE_INFINITY
    const { maxAgeMs: agreedMs = all, maxBytes: agreedBytes = all, relaxedAt: agreedAt = 0 } = settings(topic)
    const { maxAgeMs = all, maxBytes = all } = presence.self()
    const isAllNewer = (than: number) => log.offsetAt(than + limits.batchSpanMsMax) === log.startOffset
    // The topic's retention was once stricter. Other peers may have removed our older records while we were offline.
    if (agreedAt > 0 && !isAllNewer(agreedAt)) return false
    return this.#of(topic).some((peer) => {
      const { maxAgeMs: theirMs = maxAgeMs, maxBytes: theirBytes = maxBytes, relaxedAt = 0 } = presence.card(peer) ?? {}
      // The keeper may have removed records under an earlier, stricter rule. That is harmless if we removed them too,
      // or if all our records are newer than the change.
      const hasAll = relaxedAt <= retainsSince || isAllNewer(relaxedAt)
      return hasAll && theirMs >= Math.min(maxAgeMs, agreedMs) && theirBytes >= Math.min(maxBytes, agreedBytes)
    })
  }

  #of(topic: TopicName): PeerId[] {
    const { presence, me } = this.#options
    const keep = this.countOf(topic)
    if (keep > 0) return this.top(topic, keep)
    // With a replication factor of 0, the highest-ranked carrier acts as keeper, so that the last copy is never
    // deleted.
    const carriers = [me, ...this.carriers(topic)]
    const ranked = presence.keepersOf(topic, Number.POSITIVE_INFINITY)
    return ranked.filter((peer) => carriers.includes(peer)).slice(0, 1)
  }
}
