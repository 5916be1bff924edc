/** The result of one `consume()` call: an async iterator over the records that the group member delivers. */
import { isError } from '../../base/errors.ts'
import { PullIterator } from '../../base/pull-iterator.ts'
import type { Tasks } from '../../base/tasks.ts'
import type { ConsumeOptions, TopicName } from '../../base/types.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../base/validate.ts'
import { sharingErrors } from '../log-progress/refusal.ts'
import type { Codec } from '../topic/codec.ts'
import type { LogDelivery } from './holding.ts'
import { DeliveredLogRecord } from './record.ts'

/** Returns the next deliverable record from any of the member's partitions, if there is such a record. */
export type TakeNext = (onEnd: () => void) => LogDelivery | undefined

export interface LogConsumerOptions {
  readonly tasks: Tasks
  readonly log: TopicName
  readonly codec: Codec
  readonly leaseMs: number
  readonly take: TakeNext
  onEnd(): void
}

export class LogConsumer<T> extends PullIterator<DeliveredLogRecord<T>> {
  readonly #options: LogConsumerOptions
  readonly #concurrency: number
  #inFlight = 0

  /** Throws `InvalidOption`. */
  constructor(options: LogConsumerOptions, asked: ConsumeOptions) {
    super()
    checkNames('consumeAll', asked)
    const { concurrency = 1, signal } = asked
    checkConcurrency(concurrency, 'unlimited')
    checkSignal(signal)
    this.#options = options
    this.#concurrency = concurrency
    this.endOn(signal)
  }

  /** The application can still settle the records that it has received. */
  protected onEnd(): void {
    this.#options.onEnd()
  }

  protected take(): DeliveredLogRecord<T> | undefined {
    const { log, codec, leaseMs, take } = this.#options
    while (!this.isOver && this.#inFlight < this.#concurrency) {
      const delivery = take(this.#onSettled)
      if (delivery === undefined) return undefined
      this.#inFlight++
      try {
        return new DeliveredLogRecord<T>(log, codec, delivery, leaseMs)
      } catch (error) {
        if (!isError(error, 'CodecFailed')) throw error
        delivery.holding
          .onUndecodable(delivery)
          .catch(this.#options.tasks.reporting('move a dead letter', sharingErrors))
      }
    }
    return undefined
  }

  readonly #onSettled = () => {
    this.#inFlight--
    // Defer the next delivery until the caller has finished settling this record.
    if (this.waiting > 0) queueMicrotask(() => this.serve())
  }
}
