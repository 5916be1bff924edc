/**
 * Sends and receives batches over gossipsub, which provides the streams, the subscriptions and a mesh for each topic.
 * Its caches of messages are bypassed, because a feed's numbers identify duplicates, and a tree must see them.
 */
import { createHash } from 'node:crypto'
import type { GossipSub, SubscriptionChangeData } from '@chainsafe/libp2p-gossipsub'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { atEndOfTurn, stages } from '../../base/turn.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { decodeAnnouncement, encodeAnnouncement } from '../../base/wire/frame.ts'
import { openHead, type SignedHead } from '../../base/wire/head.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { bodyMatches } from '../../storage/feed/chain.ts'
import type { Host } from '../host/host.ts'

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
  onAnnounced(topic: TopicName, batch: AnnouncedBatch, source: PeerId): void
  onMisbehaved(peer: PeerId, reason: string): void
}

interface Message {
  topic: string
  data?: Uint8Array
}

/** Members that the gossipsub class has, but that its interface does not declare as of version 17.1. */
type Internals = GossipSub & {
  topics: Map<string, Set<PeerId>>
  mesh: Map<string, Set<PeerId>>
  sendRpc(peer: PeerId, rpc: { subscriptions: never[]; messages: Message[] }): boolean
  handleReceivedMessage(from: { toString(): string }, message: Message): Promise<void>
}

/** Keeps an RPC far below `limits.gossipRpcBytesMax`. */
const messagesPerRpc = 200
const nobody: ReadonlySet<PeerId> = new Set()
const noData = new Uint8Array(0)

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
  #unsent = new Map<PeerId, Message[]>()

  constructor(options: HeadGossipOptions) {
    this.#options = options
    const { host, clock } = options
    const pubsub = host.libp2p.services.pubsub as Internals
    this.#pubsub = pubsub
    pubsub.handleReceivedMessage = async (from, message) => {
      try {
        this.#onMessage(from.toString() as PeerId, message)
      } catch (error) {
        // The library would hide the error.
        clock.tasks.report('read gossip', error)
      }
    }
    const onChange = () => {
      this.#changedAt = clock.now()
    }
    const onSubscriptions = (event: CustomEvent<SubscriptionChangeData>) => {
      for (const { topic } of event.detail.subscriptions) this.#noteChange(topic)
    }
    pubsub.addEventListener('subscription-change', onSubscriptions)
    this.#undo = [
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

  subscribersOf(topic: TopicName): ReadonlySet<PeerId> {
    return this.#pubsub.topics.get(this.#nameOf(topic)) ?? nobody
  }

  /** Returns the few subscribers that gossipsub has chosen for the topic's mesh. */
  meshOf(topic: TopicName): ReadonlySet<PeerId> {
    return this.#pubsub.mesh.get(this.#nameOf(topic)) ?? nobody
  }

  /** Sends a head, and its body if that is small. One RPC carries all that this turn has for a peer. */
  send(peers: Iterable<PeerId>, head: SignedHead, body: Uint8Array | undefined): void {
    const isSmall = body !== undefined && body.length <= limits.inlineBodyBytesMax
    let message: Message | undefined
    for (const peer of peers) {
      message ??= {
        topic: this.#nameOf(head.fields.topic),
        data: encodeAnnouncement({ head: head.bytes, body: isSmall ? body : undefined }),
      }
      if (this.#unsent.size === 0) atEndOfTurn(this.#options.clock, stages.link, () => this.#flush())
      getOrAdd(this.#unsent, peer, () => []).push(message)
    }
  }

  /** An RPC is dropped if its stream is closed or full. The friend then learns of the batch from a `have`. */
  #flush(): void {
    const unsent = this.#unsent
    this.#unsent = new Map()
    for (const [peer, messages] of unsent)
      while (messages.length > 0)
        this.#pubsub.sendRpc(peer, { subscriptions: [], messages: messages.splice(0, messagesPerRpc) })
  }

  /**
   * Returns all carriers of the topic if we can send to each directly. Returns undefined if a carrier is not connected,
   * or if peers or subscriptions have just changed.
   */
  connectedCarriers(topic: TopicName): PeerId[] | undefined {
    const subscribers = this.#pubsub.topics.get(this.#nameOf(topic))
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
    this.#topicsByName.clear()
  }

  #onMessage(source: PeerId, { topic: name, data = noData }: Message): void {
    const topic = this.#topicsByName.get(name)
    if (topic === undefined) return
    const batch = openAnnouncement(data)
    if (typeof batch === 'string') this.#options.onMisbehaved(source, batch)
    else this.#options.onAnnounced(topic, batch, source)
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
