import { hurry } from '../../base/async.ts'

/** The operations of a client that have not finished. */
export class Pending {
  readonly #operations = new Set<Promise<unknown>>()
  readonly #onError: (error: unknown) => void

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError
  }

  /** The same promise may be added many times. */
  add(operation: unknown): void {
    if (!(operation instanceof Promise) || this.#operations.has(operation)) return
    const remove = () => this.#operations.delete(operation)
    this.#operations.add(operation)
    operation.then(remove, (error) => {
      remove()
      this.#onError(error)
    })
  }

  /** Starts the writes that wait for a later batch. */
  hurry(): void {
    for (const operation of this.#operations) hurry(operation)
  }

  /** Waits only for the operations so far. Waiting until none is left would never end on a busy connection. */
  done(): Promise<void> | undefined {
    this.hurry()
    return this.#operations.size === 0 ? undefined : Promise.allSettled(this.#operations).then(() => undefined)
  }
}
