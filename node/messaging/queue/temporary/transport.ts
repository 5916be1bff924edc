/**
 * Sends and receives the messages that peers exchange about temporary queues. Each peer that uses temporary queues has
 * an inbox, which is a transient topic. Other peers publish all of their messages for that peer to this one topic, so
 * the messages from each sender stay in order.
 */
import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Timer } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, PublishOptions, Subscription, Topic, TopicName } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { passingTopicOf } from '../../../base/wire/topic.ts'
import type { TopicRegistry } from '../../../cluster/registry/topics.ts'
import { codecOf } from '../../topic/codec.ts'
import type { ReplicaPlacement } from '../../topic/placement.ts'
import type { Topics } from '../../topic/topics.ts'
import type { RuleKeepingOptions } from '../rule-keeping.ts'
import { decodeMessage, encodeMessage, type PeerMessage } from './message.ts'
import { Resender } from './resender.ts'

export interface QueueTransportOptions extends Pick<RuleKeepingOptions, 'me' | 'clock' | 'isHere'> {
  topics: Topics
  topicRegistry: TopicRegistry
  placement: Pick<ReplicaPlacement, 'held'>
  onMessage(from: PeerId, message: PeerMessage): void
}

/**
 * The name prefix of all inbox topics. It begins with `$replies.`, so inboxes are transient topics. The rest of the
 * prefix is unlikely to clash with the name of an application's topic.
 */
const inboxes = passingTopicOf('$replies.', '-temporary-queues-')

export class QueueTransport {
  readonly #options: QueueTransportOptions
  readonly #topics = new Map<PeerId, Topic<Uint8Array>>()
  readonly #sweep: Timer
  readonly #resender: Resender
  /**
   * The inbox topics of the peers that were gone at the last sweep. An inbox is deleted if its peer is still gone at
   * the next sweep.
   */
  #unread = new Set<TopicName>()
  #inbox: Subscription<Uint8Array> | undefined
  #isClosed = false

  constructor(options: QueueTransportOptions) {
    this.#options = options
    this.#sweep = options.clock.every(limits.temporarySweepMs, () => this.#deleteUnread())
    this.#resender = new Resender({
      clock: options.clock,
      send: (to, message) => this.send(to, message, { confirm: 0 }),
      isWanted: (to) => !this.#isClosed && options.isHere(to),
    })
  }

  /**
   * Starts reading this peer's inbox topic. Messages from before a restart do no harm, because they address queues by
   * ids that are never reused.
   */
  open(from: 'earliest' | 'latest' = 'earliest'): void {
    if (this.#inbox !== undefined || this.#isClosed) return
    const inbox = this.#topicOf(this.#options.me).subscribe({ from })
    this.#inbox = inbox
    const again = (error?: unknown) => {
      this.#inbox = undefined
      if (this.#isClosed) return
      if (error !== undefined) this.#options.clock.tasks.report('read the inbox', error, operatingErrors)
      // Other peers delete our inbox if we are unreachable for a long time. After such a deletion, read the new inbox
      // from the start. After any other failure, read only new messages, because we have already read most of the old
      // messages.
      const next = isError(error, 'TopicDeleted') ? 'earliest' : 'latest'
      this.#options.clock.after(limits.groupRetryMs, () => this.open(next))
    }
    this.#read(inbox).then(again, again)
  }

  async send(to: PeerId, message: PeerMessage, options: PublishOptions): Promise<number> {
    const { headers } = message
    return (await this.#topicOf(to).publish(encodeMessage(message), { ...options, headers })).copies
  }

  /** Sends a message in the background, and sends it again after a failure. */
  sendUntilStored(to: PeerId, message: PeerMessage): void {
    this.#resender.send(to, message)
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
        // Skip messages that cannot be decoded.
        if (!(error instanceof WireError)) throw error
      }
    }
  }

  /**
   * Deletes the inbox topics of peers that are gone. Unused inboxes would otherwise pile up, because an in-memory peer
   * gets a new id and a new inbox at each start.
   */
  #deleteUnread(): void {
    const { placement, topicRegistry, isHere } = this.#options
    const unread = new Set<TopicName>()
    for (const [topic] of placement.held()) {
      if (!topic.startsWith(inboxes) || isHere(topic.slice(inboxes.length) as PeerId)) continue
      if (topicRegistry.isDeleted(topic)) continue
      unread.add(topic)
      if (!this.#unread.has(topic)) continue
      this.#topics.delete(topic.slice(inboxes.length) as PeerId)
      this.#options.clock.tasks.run('delete an inbox', topicRegistry.delete(topic), operatingErrors)
    }
    this.#unread = unread
  }

  #topicOf(peer: PeerId): Topic<Uint8Array> {
    const open = () => this.#options.topics.own<Uint8Array>(`${inboxes}${peer}` as TopicName, codecOf('bytes'))
    return getOrAdd(this.#topics, peer, open)
  }
}
