/**
 * Routes one sender's unconfirmed messages again when another peer's change of the bindings arrives. They keep their
 * order, if the sender calls `update` before it routes a new message. See docs/internals/views.md, "Routing again".
 */
import type { View } from '../../cluster/registry/view.ts'

export interface Unconfirmed {
  /** Sends the message to the destinations that it has not reached. Later messages wait for a returned promise. */
  routeAgain(): Promise<void> | undefined
}

export class Rerouting {
  readonly #view: Pick<View, 'changes' | 'check'>
  readonly #messages = new Set<Unconfirmed>()
  /** The oldest value of `View.changes` by which one of the messages was routed. */
  #changes = 0
  #updating: Promise<void> | undefined

  constructor(view: Pick<View, 'changes' | 'check'>) {
    this.#view = view
  }

  get size(): number {
    return this.#messages.size
  }

  add(message: Unconfirmed, changes: number): void {
    this.#changes = this.#messages.size === 0 ? changes : Math.min(this.#changes, changes)
    this.#messages.add(message)
  }

  delete(message: Unconfirmed): void {
    this.#messages.delete(message)
  }

  /** Returns a promise if a message has to wait for one of its new queues. */
  update(): Promise<void> | undefined {
    if (this.#updating !== undefined || this.#messages.size === 0 || this.#changes === this.#view.changes)
      return this.#updating
    this.#changes = this.#view.changes
    const messages = this.#messages.values()
    const waiting = routeUntilWait(messages)
    this.#updating =
      waiting &&
      this.#finish(waiting, messages).finally(() => {
        this.#updating = undefined
      })
    return this.#updating
  }

  /** Resolves when the messages of this ticket have been routed by a view that allows their confirmation. */
  async check(ticket: number): Promise<void> {
    await this.#view.check(ticket)
    await this.#updating
    await this.update()
  }

  async #finish(first: Promise<void>, rest: Iterator<Unconfirmed>): Promise<void> {
    let messages = rest
    for (let waiting: Promise<void> | undefined = first; waiting !== undefined; waiting = routeUntilWait(messages)) {
      await waiting
      // After a further change, the oldest message must reach the new queues first.
      if (this.#changes !== this.#view.changes) messages = this.#messages.values()
      this.#changes = this.#view.changes
    }
  }
}

function routeUntilWait(messages: Iterator<Unconfirmed>): Promise<void> | undefined {
  for (let next = messages.next(); !next.done; next = messages.next()) {
    const waiting = next.value.routeAgain()
    if (waiting !== undefined) return waiting
  }
  return undefined
}
