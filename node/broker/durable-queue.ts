/** A durable queue behind `QueueEngine`. It is opened on this peer when a client first needs its messages. */
import { GrapevineError, isError } from '../errors.ts'
import type { TypedBindOptions } from '../message/properties.ts'
import type { PublicQueue } from '../queue/queue.ts'
import type { TopicName } from '../types.ts'
import type { ConsumeOptions, Consumer, Delivery, Sink } from './consumer.ts'
import { DurableConsumer } from './durable-consumer.ts'
import type { BrokerParts } from './parts.ts'
import type { QueueCounts, QueueEngine } from './queue.ts'

export class DurableQueue implements QueueEngine {
  readonly #parts: BrokerParts
  readonly #name: TopicName

  constructor(parts: BrokerParts, name: TopicName) {
    this.#parts = parts
    this.#name = name
  }

  settings(protocol: string): string | undefined {
    return this.#parts.queues.rules.catalog.settingsOf(this.#name, protocol)
  }

  touch(): void {
    this.#parts.queues.rules.usage.touch(this.#name)
  }

  async counts(): Promise<QueueCounts> {
    const queue = await this.open()
    const [{ ready, inFlight }, consumers] = await Promise.all([queue.counts(), this.consumers()])
    return { ready, inFlight, consumers }
  }

  async ready(): Promise<number> {
    return (await (await this.open()).counts()).ready
  }

  async consumers(): Promise<number> {
    return (await this.#parts.queues.rules.usage.survey(this.#name)).consumers
  }

  async take(): Promise<Delivery | undefined> {
    const [record] = await (await this.open()).receive()
    return record
  }

  async consume({ credit, isExclusive }: ConsumeOptions, sink: Sink): Promise<Consumer | undefined> {
    const { queues, clock } = this.#parts
    const seat = queues.rules.seats.enter(this.#name, isExclusive)
    try {
      await seat.admitted
      return new DurableConsumer({ queue: await this.open(), seat, credit, sink, clock })
    } catch (error) {
      await seat.leave()
      if (isError(error, 'GroupInUse')) return undefined
      throw error
    }
  }

  async purge(): Promise<number> {
    return (await this.open()).purge({ keepInFlight: true })
  }

  async bind(change: 'bind' | 'unbind', exchange: TopicName, options: TypedBindOptions): Promise<void> {
    this.#refuseGone()
    await this.#parts.routing.queues[change](this.#name, exchange, options)
  }

  async delete(check: (counts: QueueCounts) => void): Promise<QueueCounts> {
    const queue = await this.open()
    return this.#parts.queues.rules.usage.whileHeld(this.#name, async ({ consumers }) => {
      this.#refuseGone()
      const { ready, inFlight } = await queue.counts()
      check({ ready, inFlight, consumers })
      await this.#parts.groups.deleteQueue(this.#name)
      return { ready, inFlight, consumers }
    })
  }

  async open(): Promise<PublicQueue<Uint8Array>> {
    this.#refuseGone()
    return (await this.#parts.queues.openWithCurrentSettings(this.#name)).queue
  }

  /** Opening or binding a deleted queue would create it again. */
  #refuseGone(): void {
    const topic = this.#name
    if (!this.#parts.queues.rules.catalog.has(topic))
      throw new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic })
  }
}
