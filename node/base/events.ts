/**
 * Delivers events to all listeners. A listener that reads too slowly loses its oldest events. Events that are emitted
 * while the peer starts are buffered, so that the first listener receives them too.
 */
import { endable, Inbox } from './inbox.ts'
import { limits } from './limits.ts'
import type { PeerEvent } from './types.ts'

/** The types of the rare events that need an operator's attention. */
export const severeEvents = [
  'damage-found',
  'damage-lost',
  'state-damaged',
  'fork',
  'identity-shared',
  'identity-new',
  'cluster-apart',
  'not-joined',
  'not-handed-over',
  'storage-full',
  'storage-failed',
  'topic-full',
  'topic-taken',
  'limit-reached',
  'file-refused',
  'provider-failed',
  'entry-skipped',
  'option-unmet',
  'task-failed',
] as const satisfies PeerEvent['type'][]

export class EventStream<E> {
  readonly #listeners = new Set<Inbox<E>>()
  /** The buffered start-up events. Undefined once the first listener has taken them, or `forget()` has dropped them. */
  #early: E[] | undefined = []
  #isClosed = false

  emit(event: E): void {
    if (this.#early !== undefined && this.#early.length < limits.eventsMax) this.#early.push(event)
    for (const listener of this.#listeners) listener.push(event)
  }

  /**
   * Yields the buffered start-up events, and then all new events. With `isFirst: false`, the start-up events also stay
   * in the buffer, so that the application's first listener still receives them.
   */
  listen({ isFirst = true } = {}): AsyncGenerator<E> {
    const listener = new Inbox<E>(limits.eventsMax)
    for (const event of this.#early ?? []) listener.push(event)
    if (isFirst) this.#early = undefined
    if (this.#isClosed) listener.clear()
    else this.#listeners.add(listener)
    return endable(listener[Symbol.asyncIterator](), () => {
      listener.clear()
      this.#listeners.delete(listener)
    })
  }

  /** Drops the buffered start-up events, and stops buffering. */
  forget(): void {
    this.#early = undefined
  }

  close(): void {
    this.#isClosed = true
    for (const listener of this.#listeners) listener.clear()
    this.#listeners.clear()
  }
}
