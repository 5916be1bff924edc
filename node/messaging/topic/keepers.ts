/**
 * Decides which peers are the keepers of a topic (its assigned replicas), asks them to carry it, and decides whether
 * they hold enough for this peer to delete its own copy. See docs/internals/topics.md, "Placement".
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { isLogTopic, passingKindOf } from '../../base/wire/topic.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { ReplicaPlacementOptions } from './placement.ts'

export interface KeepersOptions
  extends Pick<
    ReplicaPlacementOptions,
    'me' | 'keep' | 'presence' | 'sync' | 'placedOf' | 'members' | 'friends' | 'zoneCopy'
  > {
  settings(topic: TopicName): StoredSettings
  isCarried(topic: TopicName): boolean
  /** The time in ms since which this peer's retention has been no stricter than its presence card states. */
  retainsSince: number
}

/**
 * A peer accepts a request to carry a topic only up to this rank. Peers ranked below the keepers are asked when a
 * publisher wants more replicas than there are keepers.
 */
export const requestRankMax = 17

/** With `any`, members in memory are asked too, although the cluster has members with disks. */
export type Candidates = 'replicas' | 'any'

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
    const ranked = this.#preferDisks(presence.keepersOf(topic, count))
    if (!isLogTopic(topic)) return ranked
    const carriers = presence.carriersOf(topic).concat(isCarried(topic) ? me : [])
    const order = carriers.length > count ? presence.keepersOf(topic, Number.POSITIVE_INFINITY) : carriers
    const first = [...(placedOf(topic) ?? []), ...order.filter((peer) => carriers.includes(peer))]
    const live = first.filter((peer) => (peer === me ? presence.self() : presence.card(peer))?.role === 'peer')
    return this.#preferDisks([...new Set([...live, ...ranked])]).slice(0, count)
  }

  /** Members in memory stand in only while no member with a disk runs. */
  #preferDisks(peers: PeerId[]): PeerId[] {
    const { members } = this.#options
    const withDisk = members.isMixed ? peers.filter((peer) => members.disks.has(peer)) : peers
    return withDisk.length > 0 ? withDisk : peers
  }

  /** Asks more peers to carry the topic if fewer than `count` friends do. Returns true if this peer is to carry it. */
  seek(topic: TopicName, count: number, among: Candidates): boolean {
    const { me, members, presence, friends } = this.#options
    const carriers = this.carriers(topic)
    const counted = carriers.filter((peer) => members.disks.counts(peer))
    // Among many peers in memory, the few connections to disks would be dropped as surplus.
    if (members.isMixed) for (const peer of counted.slice(0, count + 1)) friends.keep(peer)
    this.#seekOtherZone(topic, counted)
    const disks = Math.min(count, members.disks.others)
    if (counted.length >= count || (among === 'any' && carriers.length >= count && counted.length >= disks))
      return false
    const keep = this.countOf(topic)
    // This peer may be among the best peers, unless only other peers have disks.
    const wanted = among === 'any' || members.disks.counts(me) ? count + 1 : count
    const ranked = presence.keepersOf(topic, Math.max(keep, wanted))
    const replicas = this.#preferDisks(ranked)
    const asked = among === 'any' ? ranked.slice(0, Math.max(wanted, replicas.length)) : replicas
    const isNew = (peer: PeerId) => peer !== me && !carriers.includes(peer)
    for (const peer of asked.filter(isNew)) this.request(peer, topic, wanted > keep || !replicas.includes(peer))
    for (const peer of this.#substitutes(topic, asked, count).filter(isNew)) this.request(peer, topic, false)
    return replicas.includes(me)
  }

  /** Returns further members with a disk, if this peer can reach fewer than `count` of the asked peers. */
  #substitutes(topic: TopicName, asked: readonly PeerId[], count: number): PeerId[] {
    const { me, members, presence } = this.#options
    if (members.disks.others < asked.length) return []
    const isUsable = (peer: PeerId) => peer !== me && members.disks.has(peer) && !members.isUnreachable(peer)
    if (asked.filter(isUsable).length >= count) return []
    const usable = presence.keepersOf(topic, requestRankMax).filter(isUsable)
    return usable.slice(0, count).filter((peer) => !asked.includes(peer))
  }

  /** Asks the best reachable peer of another zone to carry the topic, unless a friend in another zone carries it. */
  #seekOtherZone(topic: TopicName, carriers: readonly PeerId[]): void {
    const { presence, friends, zoneCopy } = this.#options
    const lacksOther = zoneCopy.others === 'running' && !carriers.some((peer) => zoneCopy.isElsewhere(peer))
    // A publisher in memory has no copy in its own zone, so its carriers must be in two zones.
    const lacksSecond = presence.self().storage === 'memory' && zoneCopy.couldSpread(carriers)
    if (!lacksOther && !lacksSecond) return
    const helps = (peer: PeerId) =>
      lacksOther ? zoneCopy.isElsewhere(peer) : !zoneCopy.couldSpread([...carriers, peer])
    const elsewhere = this.#preferDisks(presence.keepersOf(topic, requestRankMax)).filter(helps)
    const best = elsewhere.find((peer) => !friends.isUnreachable(peer)) ?? elsewhere[0]
    // With fewer than two keepers, all keepers can be in our zone, so the other zone needs a permanent extra replica.
    if (best !== undefined) this.request(best, topic, this.countOf(topic) < 2)
  }

  request(peer: PeerId, topic: TopicName, isExtra: boolean): void {
    this.#options.friends.requestCarry(peer, topic, isExtra)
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
    const { me, members, sync } = this.#options
    const { disks } = members
    const possible = disks.counts(me) ? Number.POSITIVE_INFINITY : disks.others
    const keep = Math.max(1, Math.min(this.countOf(topic), possible))
    const keepers = new Set(this.#of(topic))
    const level = sync.level(topic).filter((peer) => keepers.has(peer) && disks.counts(peer))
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
