/** A queue as channels use it: in the core, for all peers, or in the memory of this one, for one connection. */
import type { BindOptions, TopicName } from '../../types.ts'
import type { BrokerRecord, TemporaryRecord } from '../contract.ts'
import type { Table } from './field-table.ts'

export interface QueueSettings {
  readonly durable: boolean
  readonly exclusive: boolean
  readonly autoDelete: boolean
  readonly arguments: Table
}

/** `ready`: messages that wait. */
export interface QueueCounts {
  readonly ready: number
  readonly consumers: number
}

export type Delivered = BrokerRecord | TemporaryRecord

/** A consumer as a queue sees it. */
export interface QueueConsumer {
  /** The most records that it may have, unsettled; perhaps `Infinity`. */
  readonly credit: number
  readonly isExclusive: boolean
  readonly priority: number
  readonly isEnded: boolean
  hasRoom(): boolean
  /** Resolves when there may be room, or the consumer has ended. */
  room(): Promise<void>
  onRecord(record: Delivered): void
  /** The queue was deleted, or has failed. */
  onQueueGone(): void
}

/** Longer timers end at once. */
const timerMsMax = 2 ** 31 - 1

export abstract class AmqpQueue {
  readonly name: string
  readonly core: TopicName
  /** Undefined if a program of another protocol has made the queue. */
  readonly settings: QueueSettings | undefined
  /** The only connection that may use the queue. */
  readonly owner: object | undefined
  /** Consumers that are connected to this peer. */
  readonly consumers = new Set<QueueConsumer>()
  #expiry: NodeJS.Timeout | undefined

  constructor({ name, core, settings, owner }: Pick<AmqpQueue, 'name' | 'core' | 'settings' | 'owner'>) {
    this.name = name
    this.core = core
    this.settings = settings
    this.owner = owner
  }

  /** Resolves when the consumer takes part. Rejects if it cannot. */
  async consume(consumer: QueueConsumer): Promise<void> {
    const waits = this.#hasOneActive && this.consumers.size > 0
    this.consumers.add(consumer)
    this.onUsed()
    if (waits) return
    try {
      await this.start(consumer)
    } catch (error) {
      this.consumers.delete(consumer)
      throw error
    }
  }

  leave(consumer: QueueConsumer): void {
    const [active] = this.consumers
    if (!this.consumers.delete(consumer)) return
    this.stop(consumer)
    this.onUsed()
    const [next] = this.consumers
    if (this.#hasOneActive && active === consumer && next !== undefined)
      this.start(next).catch(() => next.onQueueGone())
  }

  /** Begins the time anew after which an unused queue is deleted, if it has one. */
  onUsed(): void {
    this.cancelExpiry()
    const ms = this.settings?.arguments['x-expires']
    if (typeof ms !== 'number' || this.consumers.size > 0 || ms > timerMsMax) return
    this.#expiry = setTimeout(() => void this.#expire().catch(() => undefined), ms)
    this.#expiry.unref()
  }

  cancelExpiry(): void {
    clearTimeout(this.#expiry)
  }

  async #expire(): Promise<void> {
    // Other peers may have consumers.
    if ((await this.counts()).consumers > 0) this.onUsed()
    else await this.delete()
  }

  /** Whether all consumers but the first wait. */
  get #hasOneActive(): boolean {
    return this.settings?.arguments['x-single-active-consumer'] === true
  }

  /** Deletes the queue, and cancels its consumers. */
  async delete(): Promise<void> {
    this.cancelExpiry()
    const consumers = [...this.consumers]
    this.consumers.clear()
    for (const consumer of consumers) this.stop(consumer)
    await this.remove()
    for (const consumer of consumers) consumer.onQueueGone()
  }

  protected abstract start(consumer: QueueConsumer): Promise<void>
  protected abstract stop(consumer: QueueConsumer): void
  protected abstract remove(): Promise<void>
  /** Call this when consumers have room again, unless a record was settled. */
  abstract serve(): void
  abstract take(): Promise<Delivered | undefined>
  abstract counts(): Promise<QueueCounts>
  abstract purge(): Promise<number>
  abstract bind(exchange: TopicName, options: BindOptions): Promise<void>
  abstract unbind(exchange: TopicName, options: BindOptions): Promise<void>
}
