/** Buffers a channel's publishes and settlements until `tx.commit`, which then publishes the messages one by one. */
import type { SendOutcomes } from '../../broker/producer.ts'
import { limits } from '../../limits.ts'
import type { Channel } from './channel.ts'
import { detached, keepIn } from './contents.ts'
import type { Held, Settle } from './deliveries.ts'
import type { Content } from './outbox.ts'
import type { Publish } from './publisher.ts'

interface Message {
  readonly publish: Publish
  readonly content: Content
  /** The number of bytes reserved for the message in the connection's budget. */
  readonly bytes: number
}

export class Transaction {
  readonly #channel: Channel
  #messages: Message[] = []
  #settlements: { taken: readonly Held[]; act: Settle }[] = []

  constructor(channel: Channel) {
    this.#channel = channel
  }

  /** Buffers a message. Throws `AmqpError` if the connection's memory budget has no room for it. */
  publish(publish: Publish, content: Content): void {
    const bytes = content.body.length + content.properties.length + limits.clientEntryBytes
    keepIn(this.#channel.session.budget, bytes)
    this.#messages.push({ publish, content: detached(content), bytes })
  }

  /**
   * Buffers an acknowledgement or rejection until the commit. As in RabbitMQ, the delivery tags of the messages become
   * invalid immediately.
   */
  settle(taken: readonly Held[], act: Settle): void {
    if (taken.length === 0) return
    this.#channel.deliveries.unsettled.setAside(taken)
    this.#settlements.push({ taken, act })
  }

  /** Discards the buffered work. Messages that were settled in the transaction become unacknowledged again. */
  rollback(): void {
    this.#release(this.#messages.splice(0))
    this.#channel.deliveries.unsettled.restore(this.#settlements.splice(0).flatMap(({ taken }) => taken))
  }

  /**
   * Publishes the buffered messages, and then applies the buffered acknowledgements and rejections.
   *
   * The commit fails if a published message cannot be stored. In that case, the deliveries that the client acknowledged
   * or rejected in this transaction are requeued.
   */
  async commit(): Promise<void> {
    const { deliveries } = this.#channel
    const [messages, settlements] = [this.#messages.splice(0), this.#settlements.splice(0)]
    let isStored = false
    try {
      await this.#publishAll(messages)
      isStored = true
    } finally {
      this.#release(messages)
      for (const { taken, act } of settlements) {
        deliveries.unsettled.forget(taken)
        this.#channel.settle(taken, isStored ? act : (record) => record.nack())
      }
    }
    await deliveries.settled()
  }

  async #publishAll(messages: readonly Message[]): Promise<void> {
    const { publisher, session } = this.#channel
    let failed = 0
    const outcomes: SendOutcomes = { isConfirmed: true, onRouted: () => 0, onStored() {}, onFailed: () => failed++ }
    publisher.producer.outcomes = outcomes
    let unstored = 0
    for (const { publish, content, bytes } of messages) {
      await publisher.publish(publish, content)
      unstored += bytes
      if (unstored <= limits.clientPublishingBytesMax) continue
      // Wait until the messages so far are stored, because the peer accepts only a limited number of unstored bytes.
      await publisher.stored()
      session.budget.onProgress()
      unstored = 0
    }
    await publisher.stored()
    if (failed > 0) throw new Error(`${failed} of ${messages.length} messages could not be stored`)
  }

  #release(messages: readonly Message[]): void {
    this.#channel.session.budget.release(messages.reduce((sum, { bytes }) => sum + bytes, 0))
  }
}
