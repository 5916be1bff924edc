/**
 * Forwards gossiped batches along their feeds' trees, and repairs the trees. `trees` chooses the parents, and `haves`
 * reports to the other friends. A log's batches go to the whole gossipsub mesh, because only its changes of peers are
 * gossiped. See docs/internals/store.md, "Gossip".
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { FeedId, PeerId } from '../../base/types.ts'
import { encodeFrame, type FrameOf, type HaveEntry } from '../../base/wire/frame.ts'
import type { SignedHead } from '../../base/wire/head.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { HeadGossip } from './gossip.ts'
import { Haves } from './haves.ts'
import type { Arrival } from './ingest.ts'
import type { Friend } from './linked-friends.ts'
import type { PendingHead } from './pending-heads.ts'
import type { Replicator, ReplicatorOptions } from './replicator.ts'
import { Trees } from './trees.ts'

export interface ForwardingOptions extends Pick<ReplicatorOptions, 'friends' | 'holdings'> {
  me: PeerId
  clock: Clock
  gossip: HeadGossip
  replicator: Replicator
  roundTripMsTo(peer: PeerId): number | undefined
}

/** The round trip to a friend that has not answered a ping yet (guess). */
const unmeasuredMs = 100

export class Forwarding {
  readonly #options: ForwardingOptions
  readonly #trees: Trees
  readonly #haves: Haves
  /** The newest batch of each feed that this peer has forwarded. */
  readonly #forwarded = new Map<FeedId, number>()

  constructor(options: ForwardingOptions) {
    const { me, clock, friends } = options
    this.#options = options
    this.#trees = new Trees({
      delayMsTo: (peer) => (options.roundTripMsTo(peer) ?? unmeasuredMs) / 2,
      ask: (peer, type, feed) => friends.get(peer)?.link.send(encodeFrame({ type, feed })),
    })
    const distanceMsOf = (feed: FeedId, author: PeerId) => (author === me ? 0 : this.#trees.distanceMsOf(feed))
    this.#haves = new Haves({ clock, friends, distanceMsOf })
  }

  hasForwarded({ feed, fields }: SignedHead): boolean {
    return fields.seq <= (this.#forwarded.get(feed) ?? 0)
  }

  /** Gossips one of our own batches to all friends that subscribe. */
  publish(head: SignedHead, body: Uint8Array): void {
    const { gossip } = this.#options
    const { topic, seq } = head.fields
    setBounded(this.#forwarded, head.feed, seq, limits.gossipTreesMax)
    gossip.send(gossip.subscribersOf(topic), head, body)
    if (!isLogTopic(topic)) this.#haves.onGrown(head)
  }

  /**
   * Forwards a stored batch to the friends that have grafted its feed. Friends that have neither grafted nor pruned it
   * get the batch if they are in the gossipsub mesh, or if `reach` is `all`.
   */
  forward({ head, body, source, reach }: PendingHead): void {
    if (this.hasForwarded(head)) return
    const { friends, gossip } = this.#options
    const { topic, seq } = head.fields
    setBounded(this.#forwarded, head.feed, seq, limits.gossipTreesMax)
    const subscribers = gossip.subscribersOf(topic)
    const usual = reach === 'all' ? subscribers : gossip.meshOf(topic)
    const wants = (peer: PeerId) => friends.get(peer)?.grafts.get(head.feed) ?? usual.has(peer)
    const children = [...subscribers].filter((peer) => peer !== source && peer !== head.author && wants(peer))
    gossip.send(children, head, body)
  }

  /** A friend has gossiped a valid head, which may be a duplicate. */
  onGossip(source: PeerId, { feed, author, fields }: SignedHead): void {
    const { me, clock, friends } = this.#options
    if (author === me || isLogTopic(fields.topic) || friends.get(source) === undefined) return
    this.#trees.onGossip(source, { feed, author, seq: fields.seq }, clock.now())
  }

  /** Takes the last batch of a commit, whose signature has been verified. */
  onStored({ batch: { head, body }, source, way }: Arrival): void {
    if (isLogTopic(head.fields.topic)) return
    // If no gossip has brought this batch, our children still wait for it.
    if ((way === 'repaired' || way === 'fetched') && this.#trees.has(head.feed))
      this.forward({ head, body, source, reach: 'mesh' })
    // A batch that its author has pushed to all carriers needs no report.
    if (way !== 'pushed' || this.hasForwarded(head)) this.#haves.onGrown(head)
  }

  onGraft(friend: Friend, { type, feed }: FrameOf<'graft' | 'prune'>): void {
    setBounded(friend.grafts, feed, type === 'graft', limits.gossipTreesMax)
    if (type === 'graft') this.#haves.tellNow(friend, feed)
  }

  onHave(friend: Friend, { entries }: FrameOf<'have'>): void {
    const { clock, holdings } = this.#options
    for (const entry of entries) {
      if (holdings.get(entry.topic)?.mode !== 'carry') continue
      friend.comparison.onHave(entry.topic)
      this.#trees.onDistance(friend.link.peer, entry.feed, entry.distanceMs, clock.now())
      this.#await(friend, entry)
    }
  }

  onLost(peer: PeerId): void {
    this.#trees.onLost(peer, this.#options.clock.now())
  }

  forget(feeds: readonly FeedId[]): void {
    this.#trees.forget(feeds)
    for (const feed of feeds) this.#forwarded.delete(feed)
  }

  close(): void {
    this.#haves.close()
  }

  /** Gives the parent some time to deliver what another friend has reported. */
  #await(friend: Friend, entry: HaveEntry): void {
    if (!this.#lacks(entry)) return
    const { awaited } = friend
    const isAwaited = awaited.has(entry.feed)
    awaited.set(entry.feed, entry)
    if (isAwaited) return
    const patienceMs = awaited.size > limits.offersAtFriend ? 0 : this.#trees.patienceMsOf(entry.feed)
    if (patienceMs === 0) this.#onDue(friend, entry)
    else this.#options.clock.after(patienceMs, () => this.#onDue(friend, entry))
  }

  #onDue(friend: Friend, entry: HaveEntry): void {
    const { clock, replicator } = this.#options
    const { peer, open } = friend.link
    const { topic, feed, last, distanceMs } = entry
    const newest = friend.awaited.get(feed) ?? entry
    friend.awaited.delete(feed)
    if (!open) return
    if (this.#lacks(entry)) {
      // A friend without a distance has only caught up with the feed, which may have ended long ago.
      if (this.#trees.has(feed) || Number.isFinite(distanceMs)) {
        this.#trees.onOverdue(peer, feed, last, clock.now())
        this.#trees.onDistance(peer, feed, distanceMs, clock.now())
      }
      replicator.onOffer(peer, topic, feed, last)
    }
    if (newest !== entry) this.#await(friend, newest)
  }

  #lacks({ topic, feed, last }: HaveEntry): boolean {
    const { holdings, replicator } = this.#options
    const held = holdings.get(topic)
    if (held?.mode !== 'carry') return false
    const range = held.log.feeds.get(feed)
    return range?.forked !== true && last > Math.max(range?.last ?? 0, replicator.arriving(topic, feed))
  }
}
