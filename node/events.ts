/** Delivers events to all listeners; a slow one loses the oldest. The first also gets those of the start. */
import { endable, Inbox } from './inbox.ts'
import { limits } from './limits.ts'
import type { PeerEvent } from './types.ts'

/** Rare events that need attention. */
export const severeEvents = [
  'damage-found',
  'damage-lost',
  'fork',
  'identity-shared',
  'identity-new',
  'storage-full',
  'storage-failed',
  'topic-full',
  'limit-reached',
  'file-refused',
  'entry-skipped',
] as const satisfies PeerEvent['type'][]

export class EventStream<E> {
  readonly #listeners = new Set<Inbox<E>>()
  /** Undefined after the first listener, or `forget()`. */
  #early: E[] | undefined = []
  #isClosed = false

  emit(event: E): void {
    if (this.#early !== undefined && this.#early.length < limits.eventsMax) this.#early.push(event)
    for (const listener of this.#listeners) listener.push(event)
  }

  /** `isFirst: false` also gets the events of the start, and leaves them to the first. */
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

  /** Drops the events of the start. */
  forget(): void {
    this.#early = undefined
  }

  close(): void {
    this.#isClosed = true
    for (const listener of this.#listeners) listener.clear()
    this.#listeners.clear()
  }
}
