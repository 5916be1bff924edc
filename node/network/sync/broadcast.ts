/**
 * Distributes new batches to all carriers of a topic (the peers that store it), either directly or by gossip. Also
 * handles the unrequested batches that other peers distribute.
 * A direct push starts during the author's own write, so that all peers write in parallel (Ongaro 2014, 10.2.1).
 * See docs/internals/store.md, "Replication".
 */
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import type { FrameOf } from '../../base/wire/frame.ts'
import { type Batch, openHead, type SignedHead } from '../../base/wire/head.ts'
import { Forwarding, type ForwardingOptions } from './forwarding.ts'
import { type AnnouncedBatch, HeadGossip, type HeadGossipOptions } from './gossip.ts'
import type { Arrival } from './ingest.ts'
import { type HeadVerdict, judgeHead } from './judge.ts'
import type { PendingHead } from './pending-heads.ts'
import type { Replicator, ReplicatorOptions } from './replicator.ts'

export interface BroadcastOptions
  extends Omit<HeadGossipOptions, 'onAnnounced'>,
    Pick<ReplicatorOptions, 'friends' | 'holdings' | 'pendingHeads' | 'tracer'>,
    Pick<ForwardingOptions, 'roundTripMsTo'> {
  replicator: Replicator
}

const nobody: ReadonlySet<PeerId> = new Set()

/** Controls which peers receive a batch directly. */
export interface Recipients {
  /** Peers that get the batch directly if they are linked, even while the full set of carriers is unknown. */
  readonly sure?: readonly PeerId[]
}

export class Broadcast {
  readonly #options: BroadcastOptions
  readonly gossip: HeadGossip
  readonly forwarding: Forwarding
  readonly #expiry: Timer

  constructor(options: BroadcastOptions) {
    this.#options = options
    this.gossip = new HeadGossip({ ...options, onAnnounced: (...announced) => this.#onGossip(...announced) })
    this.forwarding = new Forwarding({ ...options, me: options.host.id, gossip: this.gossip })
    const expire = () => options.pendingHeads.expire(limits.pendingHeadMs)
    this.#expiry = options.clock.every(limits.pendingHeadMs / 5, expire)
  }

  /** See `Sync.sendToCarriers`. */
  sendToCarriers(batch: Batch, isPatient: boolean, recipients: Recipients = {}): ReadonlySet<PeerId> {
    const { sure = [] } = recipients
    const { friends } = this.#options
    const carriers = this.gossip.connectedCarriers(batch.head.fields.topic)
    if (carriers !== undefined && friends.push(carriers, batch, isPatient)) return new Set(carriers)
    const linked = sure.filter((peer) => friends.get(peer) !== undefined)
    return linked.length > 0 && friends.push(linked, batch, isPatient) ? new Set(linked) : nobody
  }

  /** See `Sync.announce`. */
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void {
    const { head, body } = batch
    const { topic, seq } = head.fields
    // A friend that stored our batch before we did may have gossiped it back to us.
    this.#options.pendingHeads.takeUpTo(head.feed, seq)
    this.gossip.watch(topic)
    const others = this.gossip.connectedCarriers(topic)?.filter((peer) => !sent.has(peer))
    if (others?.length === 0) return
    if (others === undefined || !this.#options.friends.push(others, batch, false)) this.forwarding.publish(head, body)
  }

  /** Throws `WireError`. */
  onPushed(peer: PeerId, frame: FrameOf<'pushed'>): void {
    const batch = openPushed(peer, frame)
    const { head } = batch
    const { topic } = head.fields
    if (batch.body !== undefined) this.#options.tracer?.received?.(head, peer)
    // Just after a membership change, also gossip the head: we may know a carrier that the author does not know yet.
    const isChanging = this.gossip.isChanging(topic)
    this.#onAnnounced(
      topic,
      batch,
      peer,
      isChanging ? { head, body: undefined, source: peer, reach: 'all' } : undefined,
    )
  }

  /** See `Sync.onLeaderBatch`. */
  onLeaderBatch(leader: PeerId, head: SignedHead, body: Uint8Array | undefined): void {
    if (body !== undefined && this.#options.replicator.appendIfNext(leader, { head, body })) return
    this.#onAnnounced(head.fields.topic, { head, body, isPatient: false }, leader)
  }

  /** Takes the last batch of a commit. Forwards the heads that waited for it, and stores the bodies that did. */
  onStored(arrival: Arrival): void {
    const { pendingHeads, replicator } = this.#options
    const { feed, fields } = arrival.batch.head
    for (const pending of pendingHeads.takeUpTo(feed, fields.seq)) this.forwarding.forward(pending)
    if (arrival.isFromLeader !== true) this.forwarding.onStored(arrival)
    if (pendingHeads.count === 0) return
    for (let seq = Math.max(fields.seq, replicator.arriving(fields.topic, feed)) + 1; ; seq++) {
      const early = pendingHeads.takeEarly(feed, seq)
      if (early === undefined) return
      replicator.onBatch(early.source, early.batch, false)
    }
  }

  close(): void {
    this.#expiry.cancel()
    this.forwarding.close()
    this.gossip.close()
  }

  #onGossip(topic: TopicName, batch: AnnouncedBatch, source: PeerId): void {
    const { head, body } = batch
    if (body !== undefined) this.#options.tracer?.received?.(head, source)
    const verdict = this.#isDuplicate(topic, batch)
      ? 'duplicate'
      : this.#onAnnounced(topic, batch, source, { head, body, source, reach: 'mesh' })
    if (verdict !== 'reject' && verdict !== 'ignore') this.forwarding.onGossip(source, head)
  }

  /** A different head with the number of a pending or the newest batch is no duplicate, because it may prove a fork. */
  #isDuplicate(topic: TopicName, { head, body }: AnnouncedBatch): boolean {
    const { holdings, pendingHeads } = this.#options
    const { feed, fields, hash } = head
    if (fields.topic !== topic) return false
    const pending = pendingHeads.find(feed, fields.seq)
    if (pending !== undefined)
      return sameBytes(pending.head.hash, hash) && (pending.body !== undefined || body === undefined)
    const range = holdings.get(topic)?.log.feeds.get(feed)
    if (range === undefined || !this.forwarding.hasForwarded(head)) return false
    return fields.seq < range.last || sameBytes(range.hash, hash)
  }

  /** Handles an unrequested batch. `onward` is what gossip forwards once the batch is stored, if anything. */
  #onAnnounced(topic: TopicName, batch: AnnouncedBatch, source: PeerId, onward?: PendingHead): HeadVerdict {
    const { head, body, isPatient } = batch
    const { holdings, pendingHeads, replicator } = this.#options
    const held = holdings.get(topic)
    const isCarried = held?.mode === 'carry'
    const verdict = judgeHead(
      {
        head,
        topic,
        hasBody: body !== undefined,
        range: isCarried ? held.log.feeds.get(head.feed) : undefined,
        arriving: replicator.arriving(topic, head.feed),
        isCarried,
        isForwarded: onward !== undefined,
        pendingCount: pendingHeads.count,
      },
      limits.pendingHeadsMax,
    )
    switch (verdict) {
      case 'forward':
        if (onward !== undefined) this.forwarding.forward(onward)
        break
      case 'store':
      case 'fetch':
        if (onward !== undefined) pendingHeads.add(onward, verdict === 'fetch' && onward.body !== undefined)
        if (body === undefined || verdict === 'fetch') replicator.onOffer(source, topic, head.feed, head.fields.seq)
        else replicator.onBatch(source, { head, body }, isPatient)
        break
      case 'fetch-only':
        replicator.onOffer(source, topic, head.feed, head.fields.seq)
        break
      case 'ignore':
        break
      case 'reject':
        this.#options.onMisbehaved(source, 'sent a head that does not verify')
        break
      default:
        verdict satisfies never
    }
    return verdict
  }
}

/** Throws `WireError`. */
function openPushed(peer: PeerId, frame: FrameOf<'pushed'>): AnnouncedBatch {
  const head = openHead(frame.head)
  const body = frame.body.length === 0 ? undefined : frame.body.subarray()
  checkPushed(peer, head, body)
  return { head, body, isPatient: frame.isPatient }
}

/** Only a batch's author may push it. Throws `WireError`. */
export function checkPushed(peer: PeerId, head: SignedHead, body: Uint8Array | undefined): void {
  if (head.author !== peer) throw new WireError('a batch of somebody else that was not asked for')
  if (body !== undefined && body.length !== head.fields.bodyBytes)
    throw new WireError('a body that is not as long as its head says')
}
