/** The result of one `consume()` call: an async iterator over the records that the group member delivers. */
import { isError } from '../../../base/errors.ts'
import type { ConsumeOptions, TopicName } from '../../../base/types.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../../base/validate.ts'
import type { Codec } from '../../topic/codec.ts'
import type { LogDelivery } from './holding.ts'
import { DeliveredLogRecord } from './record.ts'

type Result<T> = IteratorResult<DeliveredLogRecord<T>, undefined>

/** Returns the next deliverable record from any of the member's partitions, if there is such a record. */
export type TakeNext = (onEnd: () => void) => LogDelivery | undefined

export interface LogConsumerOptions {
  readonly log: TopicName
  readonly codec: Codec
  readonly leaseMs: number
  readonly take: TakeNext
  onEnd(): void
}

export class LogConsumer<T> implements AsyncIterable<DeliveredLogRecord<T>>, AsyncIterator<DeliveredLogRecord<T>> {
  readonly #options: LogConsumerOptions
  readonly #concurrency: number
  readonly #signal: AbortSignal | undefined
  readonly #waiters: PromiseWithResolvers<Result<T>>[] = []
  #inFlight = 0
  #isOver = false
  #error: unknown

  /** Throws `InvalidOption`. */
  constructor(options: LogConsumerOptions, asked: ConsumeOptions) {
    checkNames('consumeAll', asked)
    const { concurrency = 1, signal } = asked
    checkConcurrency(concurrency, 'unlimited')
    checkSignal(signal)
    this.#options = options
    this.#concurrency = concurrency
    this.#signal = signal
    signal?.addEventListener('abort', this.#onAbort)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Result<T>> {
    const record = this.nextReady()
    if (record !== undefined) return Promise.resolve({ done: false, value: record })
    const waiter = Promise.withResolvers<Result<T>>()
    this.#waiters.push(waiter)
    this.serve()
    return waiter.promise
  }

  /** The synchronous variant of `next`, which avoids a promise per record. Returns undefined if no record is ready. */
  nextReady(): DeliveredLogRecord<T> | undefined {
    return this.#waiters.length === 0 ? this.#take() : undefined
  }

  async return(): Promise<Result<T>> {
    this.end()
    return { done: true, value: undefined }
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Passes available records to the pending `next` calls. */
  serve(): void {
    while (this.#waiters.length > 0) {
      const record = this.#take()
      if (record === undefined && !this.#isOver) return
      const waiter = this.#waiters.shift()
      const error = this.#error
      this.#error = undefined
      if (record !== undefined) waiter?.resolve({ done: false, value: record })
      else if (error !== undefined) waiter?.reject(error)
      else waiter?.resolve({ done: true, value: undefined })
    }
  }

  fail(error: unknown): void {
    if (!this.#isOver) this.#error = error
    this.end()
  }

  /** Ends the iteration. The application can still settle the records that it has received. */
  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#options.onEnd()
    this.serve()
  }

  readonly #onAbort = () => this.end()

  #take(): DeliveredLogRecord<T> | undefined {
    const { log, codec, leaseMs, take } = this.#options
    while (!this.#isOver && this.#inFlight < this.#concurrency) {
      const delivery = take(this.#onSettled)
      if (delivery === undefined) return undefined
      this.#inFlight++
      try {
        return new DeliveredLogRecord<T>(log, codec, delivery, leaseMs)
      } catch (error) {
        if (!isError(error, 'CodecFailed')) throw error
        delivery.holding.onUndecodable(delivery).catch(() => undefined)
      }
    }
    return undefined
  }

  readonly #onSettled = () => {
    this.#inFlight--
    // Defer the next delivery until the caller has finished settling this record.
    if (this.#waiters.length > 0) queueMicrotask(() => this.serve())
  }
}
