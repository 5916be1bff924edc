/**
 * For each consumer of a temporary queue that has a selector, the ready messages that match. A selector is evaluated
 * when a message becomes ready, so a backlog that no consumer wants costs nothing in later deliveries.
 */
import type { Selectable } from '../../../base/message/selector/selector.ts'
import type { TemporaryConsumer } from './shared-queue.ts'
import { type WaitingMessage, WaitingMessages } from './waiting.ts'

export class Selections<M extends WaitingMessage & Selectable> {
  readonly #matching = new Map<TemporaryConsumer, WaitingMessages<M>>()

  /** `ready` must be in arrival order. */
  enter(consumer: TemporaryConsumer, ready: Iterable<M>): void {
    const matching = new WaitingMessages<M>()
    for (const message of ready) if (consumer.selector?.matches(message)) matching.add(message)
    this.#matching.set(consumer, matching)
  }

  leave(consumer: TemporaryConsumer): void {
    this.#matching.delete(consumer)
  }

  nextFor(consumer: TemporaryConsumer): M | undefined {
    return this.#matching.get(consumer)?.next
  }

  onReady(message: M, how: 'add' | 'putBack'): void {
    for (const [{ selector }, matching] of this.#matching) if (selector?.matches(message)) matching[how](message)
  }

  remove(message: M): void {
    for (const matching of this.#matching.values()) matching.remove(message)
  }
}
