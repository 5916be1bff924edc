/**
 * Carries messages about temporary queues between peers. Each peer that uses such queues reads one passing topic, to
 * which the others publish, so what one peer sends keeps its order.
 */
import { isError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Clock, Timer } from '../../ports.ts'
import type { TopicRegistry } from '../../registry/topics.ts'
import { codecOf } from '../../topic/codec.ts'
import type { ReplicaPlacement } from '../../topic/placement.ts'
import type { Topics } from '../../topic/topics.ts'
import type { PeerId, PublishOptions, Subscription, Topic, TopicName } from '../../types.ts'
import { WireError } from '../../wire/error.ts'
import { passingTopicOf } from '../../wire/topic.ts'
import { decodeMessage, encodeMessage, type PeerMessage } from './message.ts'

export interface QueueTransportOptions {
  me: PeerId
  topics: Topics
  topicRegistry: TopicRegistry
  placement: Pick<ReplicaPlacement, 'held'>
  clock: Clock
  isHere(peer: PeerId): boolean
  onMessage(from: PeerId, message: PeerMessage): void
}

/** Release a641435 knows topics of replies, and keeps them like its own. A request topic can hardly have this name. */
const inboxes = passingTopicOf('$replies.', '-temporary-queues-')

export class QueueTransport {
  readonly #options: QueueTransportOptions
  readonly #topics = new Map<PeerId, Topic<Uint8Array>>()
  readonly #sweep: Timer
  /** Inboxes whose peers were gone at the last sweep. */
  #unread = new Set<TopicName>()
  #inbox: Subscription<Uint8Array> | undefined
  #isClosed = false

  constructor(options: QueueTransportOptions) {
    this.#options = options
    this.#sweep = options.clock.every(limits.temporarySweepMs, () => this.#deleteUnread())
  }

  /** Reads what others send from now on. Targets are unique, so messages of an earlier run find no queue. */
  open(from: 'earliest' | 'latest' = 'earliest'): void {
    if (this.#inbox !== undefined || this.#isClosed) return
    const inbox = this.#topicOf(this.#options.me).subscribe({ from })
    this.#inbox = inbox
    const again = (error?: unknown) => {
      this.#inbox = undefined
      if (this.#isClosed) return
      // Others delete the topic while this peer is cut off for long. After other failures, most of it was read before.
      const next = isError(error, 'TopicDeleted') ? 'earliest' : 'latest'
      this.#options.clock.after(limits.groupRetryMs, () => this.open(next))
    }
    this.#read(inbox).then(again, again)
  }

  async send(to: PeerId, message: PeerMessage, options: PublishOptions): Promise<number> {
    const { headers } = message
    return (await this.#topicOf(to).publish(encodeMessage(message), { ...options, headers })).copies
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#sweep.cancel()
    await this.#inbox?.close()
  }

  async #read(inbox: Subscription<Uint8Array>): Promise<void> {
    for await (const { value, headers, publisher } of inbox) {
      try {
        this.#options.onMessage(publisher, decodeMessage(value, headers))
      } catch (error) {
        // A later version may send what this one does not know.
        if (!(error instanceof WireError)) throw error
      }
    }
  }

  /** Peers in memory have a new id in each run, so their inboxes would pile up. */
  #deleteUnread(): void {
    const { placement, topicRegistry, isHere } = this.#options
    const unread = new Set<TopicName>()
    for (const [topic] of placement.held()) {
      if (!topic.startsWith(inboxes) || isHere(topic.slice(inboxes.length) as PeerId)) continue
      if (topicRegistry.isDeleted(topic)) continue
      unread.add(topic)
      if (!this.#unread.has(topic)) continue
      this.#topics.delete(topic.slice(inboxes.length) as PeerId)
      void topicRegistry.delete(topic).catch(() => undefined)
    }
    this.#unread = unread
  }

  #topicOf(peer: PeerId): Topic<Uint8Array> {
    let topic = this.#topics.get(peer)
    if (topic === undefined) {
      topic = this.#options.topics.own<Uint8Array>(`${inboxes}${peer}` as TopicName, codecOf('bytes'))
      this.#topics.set(peer, topic)
    }
    return topic
  }
}
