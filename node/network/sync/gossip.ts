/** Announces heads over gossipsub. Nothing is retried, because comparing with friends finds any dropped batch. */
import { createHash } from 'node:crypto'
import {
  type GossipSub,
  type GossipsubMessage,
  type SubscriptionChangeData,
  TopicValidatorResult,
} from '@chainsafe/libp2p-gossipsub'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { decodeAnnouncement, encodeAnnouncement } from '../../base/wire/frame.ts'
import { openHead, type SignedHead } from '../../base/wire/head.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { bodyMatches } from '../../storage/feed/chain.ts'
import type { Host } from '../host/host.ts'
import type { Settle } from './pending-heads.ts'

/** A head that arrived unrequested. The body is included unless it is large. */
export interface AnnouncedBatch {
  readonly head: SignedHead
  readonly body: Uint8Array | undefined
  /** Whether the author can do without an immediate confirmation. */
  readonly isPatient: boolean
}

export interface HeadGossipOptions {
  host: Host
  clock: Clock
  mesh: string
  carriersOf(topic: TopicName): readonly PeerId[]
  onAnnounced(topic: TopicName, batch: AnnouncedBatch, source: PeerId, settle: Settle): void
  onMisbehaved(peer: PeerId, reason: string): void
}

/** Members that the gossipsub class has, but that its interface does not declare as of version 17.1. */
type Internals = GossipSub & {
  topics: Map<string, Set<string>>
  reportMessageValidationResult(msgId: string, source: string, result: TopicValidatorResult): void
}

export class HeadGossip {
  readonly #options: HeadGossipOptions
  readonly #pubsub: Internals
  readonly #topicsByName = new Map<string, TopicName>()
  readonly #names = new Map<TopicName, string>()
  /** When a peer last connected or disconnected. */
  #changedAt = Number.NEGATIVE_INFINITY
  /** When a peer last subscribed to or unsubscribed from each gossip topic, oldest first. */
  readonly #topicChangedAt = new Map<string, number>()
  readonly #undo: (() => void)[]

  constructor(options: HeadGossipOptions) {
    this.#options = options
    const { host, clock } = options
    const pubsub = host.libp2p.services.pubsub as Internals
    this.#pubsub = pubsub
    const onMessage = (event: CustomEvent<GossipsubMessage>) => this.#onMessage(event.detail)
    const onChange = () => {
      this.#changedAt = clock.now()
    }
    pubsub.addEventListener('gossipsub:message', onMessage)
    const onSubscriptions = (event: CustomEvent<SubscriptionChangeData>) => {
      for (const { topic } of event.detail.subscriptions) this.#noteChange(topic)
    }
    pubsub.addEventListener('subscription-change', onSubscriptions)
    this.#undo = [
      () => pubsub.removeEventListener('gossipsub:message', onMessage),
      () => pubsub.removeEventListener('subscription-change', onSubscriptions),
      host.onConnect(onChange),
      host.onDisconnect(onChange),
    ]
  }

  subscribe(topic: TopicName): void {
    const name = this.#nameOf(topic)
    this.#topicsByName.set(name, topic)
    this.#options.host.gossipTopics.add(name)
    this.#pubsub.subscribe(name)
  }

  /** Leaves the gossip topic. Also undoes `watch`. */
  unsubscribe(topic: TopicName): void {
    const name = this.#nameOf(topic)
    if (this.#topicsByName.has(name)) this.#pubsub.unsubscribe(name)
    this.#options.host.gossipTopics.delete(name)
    this.#topicsByName.delete(name)
    this.#names.delete(topic)
  }

  /** Starts tracking the subscribers of a topic that we publish to, even if we do not store it for other peers. */
  watch(topic: TopicName): void {
    this.#options.host.gossipTopics.add(this.#nameOf(topic))
  }

  publish(topic: TopicName, head: SignedHead, body?: Uint8Array): void {
    const name = this.#nameOf(topic)
    // Return early, because the library does expensive work even for a topic without subscribers.
    if (!this.#pubsub.topics.get(name)?.size) return
    const isSmall = body !== undefined && body.length <= limits.inlineBodyBytesMax
    const data = encodeAnnouncement({ head: head.bytes, body: isSmall ? body : undefined })
    this.#pubsub.publish(name, data).catch(() => {
      // The buffer is full or the host is stopping. Friends find the batch at the next comparison.
    })
  }

  /**
   * Returns all carriers of the topic if we can send to each directly. Returns undefined if a carrier is not connected,
   * or if peers or subscriptions have just changed.
   */
  connectedCarriers(topic: TopicName): PeerId[] | undefined {
    const subscribers = this.#pubsub.topics.get(this.#nameOf(topic)) as ReadonlySet<PeerId> | undefined
    if (subscribers === undefined || this.isChanging(topic)) return undefined
    return this.#options.carriersOf(topic).every((peer) => subscribers.has(peer)) ? [...subscribers] : undefined
  }

  /** Whether a peer connected, disconnected or subscribed so recently that other peers may not know of it yet. */
  isChanging(topic: TopicName): boolean {
    const calmMs = isOwn(topic) ? limits.gossipOwnCalmMs : limits.gossipCalmMs
    const changedAt = Math.max(this.#changedAt, this.#topicChangedAt.get(this.#nameOf(topic)) ?? 0)
    return this.#options.clock.now() < changedAt + calmMs
  }

  #noteChange(name: string): void {
    const now = this.#options.clock.now()
    this.#topicChangedAt.delete(name)
    this.#topicChangedAt.set(name, now)
    for (const [oldest, at] of this.#topicChangedAt) {
      if (now < at + limits.gossipOwnCalmMs) return
      this.#topicChangedAt.delete(oldest)
    }
  }

  close(): void {
    for (const undo of this.#undo) undo()
  }

  #onMessage({ msg, msgId, propagationSource }: GossipsubMessage): void {
    const source = propagationSource.toString() as PeerId
    const settle = (result: TopicValidatorResult) => this.#pubsub.reportMessageValidationResult(msgId, source, result)
    const topic = this.#topicsByName.get(msg.topic)
    if (topic === undefined) {
      settle(TopicValidatorResult.Ignore)
      return
    }
    const batch = openAnnouncement(msg.data)
    if (typeof batch === 'string') {
      settle(TopicValidatorResult.Reject)
      this.#options.onMisbehaved(source, batch)
      return
    }
    this.#options.onAnnounced(topic, batch, source, settle)
  }

  /** A gossipsub topic is named by a hash of the founding secret and the topic's name. */
  #nameOf(topic: TopicName): string {
    const known = this.#names.get(topic)
    if (known !== undefined) return known
    const text = `grapevine topic 1\n${this.#options.mesh}\n${topic}`
    const name = createHash('sha256').update(text).digest('base64url').slice(0, 22)
    this.#names.set(topic, name)
    return name
  }
}

function openAnnouncement(data: Uint8Array): AnnouncedBatch | string {
  try {
    const { head: bytes, body } = decodeAnnouncement(data)
    const head = openHead(bytes)
    if (body !== undefined && body.length > limits.inlineBodyBytesMax)
      return 'gossiped a body that is too large for that'
    // Verify the body first. If we already had the batch, we would forward a corrupt body and be blamed for it.
    if (body !== undefined && !bodyMatches({ head, body })) return 'gossiped a body that is not the one of its head'
    return { head, body, isPatient: false }
  } catch (error) {
    if (error instanceof WireError) return 'gossiped what is no head'
    throw error
  }
}
