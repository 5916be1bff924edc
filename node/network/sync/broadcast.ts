/**
 * Distributes new batches to all carriers of a topic (the peers that store it), either directly or by gossip. Also
 * handles the unrequested batches that other peers distribute.
 * A direct push starts during the author's own write, so that all peers write in parallel (Ongaro 2014, 10.2.1).
 * See docs/internals/store.md, "Replication".
 */
import { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import type { FrameOf } from '../../base/wire/frame.ts'
import { type Batch, openHead, type SignedHead } from '../../base/wire/head.ts'
import { type AnnouncedBatch, HeadGossip, type HeadGossipOptions } from './gossip.ts'
import { judgeHead } from './judge.ts'
import type { Settle } from './pending-heads.ts'
import type { Replicator, ReplicatorOptions } from './replicator.ts'

export interface BroadcastOptions
  extends Omit<HeadGossipOptions, 'onAnnounced'>,
    Pick<ReplicatorOptions, 'friends' | 'holdings' | 'pendingHeads' | 'tracer'> {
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
  readonly #expiry: Timer

  constructor(options: BroadcastOptions) {
    this.#options = options
    this.gossip = new HeadGossip({ ...options, onAnnounced: (...announced) => this.#onAnnounced(...announced) })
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
    // A friend that stored our batch before we did may have gossiped it back to us. That message can be forwarded now.
    this.#options.pendingHeads.onStored(topic, head.feed, seq)
    this.gossip.watch(topic)
    const others = this.gossip.connectedCarriers(topic)?.filter((peer) => !sent.has(peer))
    if (others?.length === 0) return
    if (others === undefined || !this.#options.friends.push(others, batch, false))
      this.gossip.publish(topic, head, body)
  }

  /** Throws `WireError`. */
  onPushed(peer: PeerId, frame: FrameOf<'pushed'>): void {
    const batch = openPushed(peer, frame)
    const { head } = batch
    const { topic } = head.fields
    // Just after a membership change, also gossip the head: we may know a carrier that the author does not know yet.
    const gossip: Settle = (result) => {
      if (result === TopicValidatorResult.Accept) this.gossip.publish(topic, head)
    }
    this.#onAnnounced(topic, batch, peer, this.gossip.isChanging(topic) ? gossip : undefined)
  }

  /** See `Sync.onLeaderBatch`. */
  onLeaderBatch(leader: PeerId, head: SignedHead, body: Uint8Array | undefined): void {
    if (body !== undefined && this.#options.replicator.appendIfNext(leader, { head, body })) return
    this.#onAnnounced(head.fields.topic, { head, body, isPatient: false }, leader)
  }

  close(): void {
    this.#expiry.cancel()
    this.gossip.close()
  }

  /** Handles an unrequested batch. `settle` decides whether gossip forwards it, and is undefined if it never does. */
  #onAnnounced(topic: TopicName, { head, body, isPatient }: AnnouncedBatch, source: PeerId, settle?: Settle): void {
    const { holdings, pendingHeads, replicator } = this.#options
    if (body !== undefined) this.#options.tracer?.received?.(head, source)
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
        isForwarded: settle !== undefined,
        pendingCount: pendingHeads.count,
      },
      limits.pendingHeadsMax,
    )
    switch (verdict) {
      case 'forward':
        settle?.(TopicValidatorResult.Accept)
        break
      case 'store':
      case 'fetch':
        if (settle !== undefined) pendingHeads.add(head, settle)
        if (body === undefined || verdict === 'fetch') replicator.onHead(source, head)
        else replicator.onBatch(source, { head, body }, isPatient, source === head.author ? 'pushed' : 'forwarded')
        break
      case 'fetch-only':
        settle?.(TopicValidatorResult.Ignore)
        replicator.onHead(source, head)
        break
      case 'ignore':
        settle?.(TopicValidatorResult.Ignore)
        break
      case 'reject':
        settle?.(TopicValidatorResult.Reject)
        this.#options.onMisbehaved(source, 'sent a head that does not verify')
        break
      default:
        verdict satisfies never
    }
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
