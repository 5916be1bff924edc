/** Implements `QueueEngine` for a temporary queue, which can be in the memory of this peer or of another peer. */
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TypedBindOptions } from '../base/message/properties.ts'
import type { Selector } from '../base/message/selector/selector.ts'
import type { Clock } from '../base/ports.ts'
import type { TopicName } from '../base/types.ts'
import type { SharedQueue } from '../messaging/queue/temporary/shared-queue.ts'
import { type ConsumeOptions, type Consumer, Credit, type Delivery, type Sink } from './consumer.ts'
import type { BrowsedMessage, QueueCounts, QueueEngine } from './queue.ts'

export class TemporaryQueueEngine implements QueueEngine {
  readonly #queue: SharedQueue
  readonly #clock: Clock

  constructor(queue: SharedQueue, clock: Clock) {
    this.#queue = queue
    this.#clock = clock
  }

  /** Needs no `protocol` argument, because a temporary queue has the settings of only one protocol. */
  settings(): string | undefined {
    return this.#queue.about || undefined
  }

  touch(): void {
    this.#queue.touch()
  }

  async counts(): Promise<QueueCounts> {
    return this.#queue.counts()
  }

  async ready(): Promise<number> {
    return (await this.#queue.counts()).ready
  }

  async consumers(): Promise<number> {
    return (await this.#queue.counts()).consumers
  }

  async take(): Promise<Delivery | undefined> {
    return this.#queue.take()
  }

  async consume(options: ConsumeOptions, sink: Sink): Promise<Consumer | undefined> {
    const queue = this.#queue
    const { name: topic } = queue
    const gone = () => new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic })
    if (queue.isDeleted) throw gone()
    const credit = new Credit(options.credit, this.#clock, () => queue.deliver())
    const admission = Promise.withResolvers<boolean>()
    let isAdmitted = false
    const end = queue.consume({
      priority: options.priority,
      isExclusive: options.isExclusive,
      selector: options.selector,
      get credit() {
        return credit.value
      },
      hasRoom: () => sink.hasRoom(),
      onRecord: (record) => sink.onDelivery(record),
      onAdmitted: (is) => {
        isAdmitted = is
        admission.resolve(is)
      },
      onQueueGone: () => (isAdmitted ? sink.onCancelled() : admission.reject(gone())),
    })
    const close = async () => {
      credit.close()
      end()
    }
    const timeoutMs = limits.requestMs
    const timer = this.#clock.after(timeoutMs, () => {
      end()
      const message = `the peer that has queue ${topic} did not answer within ${timeoutMs} ms: try again`
      admission.reject(new GrapevineError('RequestTimeout', message, { topic, timeoutMs }))
    })
    if (!(await admission.promise.finally(() => timer.cancel()))) return undefined
    return { grant: (value, isFirm) => credit.grant(value, isFirm), resume: () => queue.deliver(), close }
  }

  async *browse(selector: Selector | undefined): AsyncGenerator<BrowsedMessage> {
    yield* this.#queue.browse(selector)
  }

  async purge(): Promise<number> {
    return this.#queue.purge()
  }

  addRules(): Promise<void> {
    return Promise.reject(new Error('a temporary queue keeps the rules that it was declared with'))
  }

  bind(change: 'bind' | 'unbind', exchange: TopicName, options: TypedBindOptions): Promise<void> {
    return this.#queue[change](exchange, options)
  }

  async delete(check: (counts: QueueCounts) => void): Promise<QueueCounts> {
    const counts = await this.#queue.counts()
    check(counts)
    await this.#queue.delete()
    return counts
  }
}
