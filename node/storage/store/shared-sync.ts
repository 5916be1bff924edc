/**
 * Lets all waiting callers share one disk sync. Callers that arrive during a sync share the next sync, because the
 * running one may not cover their writes.
 */
export class SharedSync {
  readonly #sync: () => Promise<void>
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined

  constructor(sync: () => Promise<void>) {
    this.#sync = sync
  }

  run(): Promise<void> {
    this.#next ??= this.#runNext()
    return this.#next
  }

  async #runNext(): Promise<void> {
    await this.#running?.catch(() => undefined)
    this.#running = this.#next
    this.#next = undefined
    await this.#sync()
  }
}
