/**
 * For each consumer of a temporary queue that has a selector, the ready messages that match. A selector is evaluated
 * when a message becomes ready, so a backlog that no consumer wants costs nothing in later deliveries.
 */
import { limits } from '../../../base/limits.ts'
import type { Selectable } from '../../../base/message/selector/selector.ts'
import type { TemporaryConsumer } from './shared-queue.ts'
import { type WaitingMessage, WaitingMessages } from './waiting.ts'

interface Selection<M extends WaitingMessage> {
  readonly matching: WaitingMessages<M>
  /** The messages that the selector has yet to see, in arrival order. */
  readonly unseen: Set<M>
}

export class Selections<M extends WaitingMessage & Selectable> {
  readonly #selections = new Map<TemporaryConsumer, Selection<M>>()
  readonly #later: (act: () => void) => void

  /** `later` runs its argument in another turn, and then delivers. */
  constructor(later: (act: () => void) => void) {
    this.#later = later
  }

  /** `ready` must be in arrival order. */
  enter(consumer: TemporaryConsumer, ready: Iterable<M>): void {
    this.#selections.set(consumer, { matching: new WaitingMessages<M>(), unseen: new Set(ready) })
    this.#examine(consumer)
  }

  leave(consumer: TemporaryConsumer): void {
    this.#selections.delete(consumer)
  }

  /** An unseen message may have a higher priority, so nothing is chosen before all are seen. */
  nextFor(consumer: TemporaryConsumer): M | undefined {
    const selection = this.#selections.get(consumer)
    return selection?.unseen.size === 0 ? selection.matching.next : undefined
  }

  onReady(message: M, how: 'add' | 'putBack'): void {
    for (const [{ selector }, { matching, unseen }] of this.#selections) {
      if (how === 'add' && unseen.size > 0) unseen.add(message)
      else if (selector?.matches(message)) matching[how](message)
    }
  }

  remove(message: M): void {
    for (const { matching, unseen } of this.#selections.values()) if (!unseen.delete(message)) matching.remove(message)
  }

  /** A selector that searches examines a backlog over several turns. */
  #examine(consumer: TemporaryConsumer): void {
    const selection = this.#selections.get(consumer)
    if (selection === undefined) return
    let bytes = 0
    for (const message of selection.unseen) {
      if (bytes > limits.selectorTurnBytes) return void this.#later(() => this.#examine(consumer))
      selection.unseen.delete(message)
      if (consumer.selector?.matches(message)) selection.matching.add(message)
      if (consumer.selector?.passes) for (const text of Object.values(message.headers)) bytes += text.length
    }
  }
}
