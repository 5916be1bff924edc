/** Buffers a channel's publishes and settlements until `tx.commit`, which commits them atomically. */
import { limits } from '../../base/limits.ts'
import type { Channel } from './channel.ts'
import { detached, keepIn } from './contents.ts'
import { ackPatiently, type Held, type Settle } from './deliveries.ts'
import { provideExchange } from './exchanges.ts'
import type { Content } from './outbox.ts'
import type { Publish } from './publisher.ts'

interface Message {
  readonly publish: Publish
  readonly content: Content
  /** The number of bytes reserved for the message in the connection's budget. */
  readonly bytes: number
}

const putBack: Settle = (record) => record.nack()
const isDone: Settle = () => undefined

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
   * Commits the buffered messages and acknowledgements, and then applies the buffered rejections. If the commit fails,
   * the deliveries that the client acknowledged or rejected in this transaction are requeued.
   */
  async commit(): Promise<void> {
    const { deliveries, publisher, session } = this.#channel
    const [messages, settlements] = [this.#messages.splice(0), this.#settlements.splice(0)]
    const acks = settlements.flatMap(({ taken, act }) =>
      act === ackPatiently ? taken.map(({ record }) => record) : [],
    )
    let isCommitted = false
    try {
      const sends = messages.map(({ publish, content }) => publisher.sendOf(publish, content))
      for (const { envelope } of sends) await provideExchange(session.scope, envelope.exchange ?? '')
      await session.scope.commit({ sends, acks })
      isCommitted = true
    } finally {
      this.#release(messages)
      for (const { taken, act } of settlements) {
        deliveries.unsettled.forget(taken)
        this.#channel.settle(taken, !isCommitted ? putBack : act === ackPatiently ? isDone : act)
      }
    }
    await deliveries.settled()
  }

  #release(messages: readonly Message[]): void {
    this.#channel.session.budget.release(messages.reduce((sum, { bytes }) => sum + bytes, 0))
  }
}
