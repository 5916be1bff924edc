/**
 * Keeps the list of this member's consumers, and detects stalled consumers. A consumer is stalled when it has stopped
 * requesting records.
 */
import type { DeliveryTarget, LoadedRecord } from './delivery.ts'
import type { Dispatcher } from './dispatcher.ts'

export interface LocalConsumer extends DeliveryTarget {
  /** A placeholder has no application to tell, and just ends. */
  fail?(error: unknown): void
  end(): void
  /**
   * Whether records have been waiting for the consumer since the time `since`, and it has requested none of them. A
   * queue's `Receiver` also returns true after a long idle period, even if no records are waiting.
   */
  isStalled(since: number): boolean
  takeBack?(): LoadedRecord[]
  onBeat?(now: number): void
  onOffer?(): void
  releasePrefetched?(): void
}

export class LocalConsumers {
  readonly #all = new Set<LocalConsumer>()
  /** The stalled consumers. They are assigned no records until they request one again. */
  readonly #stalled = new Set<LocalConsumer>()

  get size(): number {
    return this.#all.size
  }

  get active(): number {
    return this.#all.size - this.#stalled.size
  }

  get isActive(): boolean {
    return this.active > 0
  }

  /** Whether an active consumer is more than a placeholder. */
  get isServing(): boolean {
    return this.#all.values().some((consumer) => consumer.fail !== undefined && !this.#stalled.has(consumer))
  }

  has(consumer: LocalConsumer): boolean {
    return this.#all.has(consumer)
  }

  add(consumer: LocalConsumer): void {
    this.#all.add(consumer)
  }

  delete(consumer: LocalConsumer): boolean {
    this.#stalled.delete(consumer)
    return this.#all.delete(consumer)
  }

  /**
   * Marks a consumer as stalled if it has requested no record for `patienceMs`. The records in that consumer's buffer
   * are requeued.
   */
  onBeat(now: number, patienceMs: number, dispatcher: Dispatcher | undefined): void {
    for (const consumer of this.#all) {
      consumer.onBeat?.(now)
      if (this.#stalled.has(consumer) || !consumer.isStalled(now - patienceMs)) continue
      this.#stalled.add(consumer)
      dispatcher?.leave(consumer, consumer.takeBack?.() ?? [])
    }
  }

  wake(consumer: LocalConsumer): boolean {
    return this.#stalled.delete(consumer)
  }

  releasePrefetched(): void {
    for (const consumer of this.#all) consumer.releasePrefetched?.()
  }

  onOffer(): void {
    for (const consumer of this.#all) consumer.onOffer?.()
  }

  // `fail` and `end` iterate over a copy, because each consumer removes itself from the set.

  fail(error: unknown): void {
    for (const consumer of [...this.#all])
      if (consumer.fail === undefined) consumer.end()
      else consumer.fail(error)
  }

  end(): void {
    for (const consumer of [...this.#all]) consumer.end()
  }
}
