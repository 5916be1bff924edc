import { Wakeup } from './async.ts'

/**
 * Makes the generator's `return()` call `end` first, so that the iteration can stop immediately. By itself, `return()`
 * would wait for a pending `next()`.
 */
export function endable<T>(values: AsyncGenerator<T>, end: () => void): AsyncGenerator<T> {
  const leave = values.return.bind(values)
  values.return = (value) => {
    end()
    return leave(value)
  }
  return values
}

/**
 * A queue that a callback fills and async readers empty. Each item goes to one reader. If the queue is full, it drops
 * its oldest item.
 */
export class Inbox<T> implements AsyncIterable<T> {
  readonly #max: number
  #items: T[] = []
  #ended = false
  #error: unknown
  readonly #changes = new Wakeup()

  /** Without `max`, the queue is unbounded, so the caller must limit how much it pushes. */
  constructor(max = Number.POSITIVE_INFINITY) {
    this.#max = max
  }

  push(item: T): void {
    if (!this.#ended && this.#items.push(item) > this.#max) this.#items.shift()
    this.#changes.wake()
  }

  get hasEnded(): boolean {
    return this.#ended
  }

  /** Stops accepting items. Readers still receive the items that are already queued. */
  end(): void {
    this.#ended = true
    this.#changes.wake()
  }

  /** Like `end`, but readers get `error` after the last queued item. */
  fail(error: unknown): void {
    if (!this.#ended) this.#error = error
    this.end()
  }

  /** Stops accepting items, and drops the queued items. */
  clear(): void {
    this.#items = []
    this.end()
  }

  async take(): Promise<T | undefined> {
    while (this.#items.length === 0) {
      if (this.#error !== undefined) throw this.#error
      if (this.#ended) return undefined
      await this.#changes.next()
    }
    return this.#items.shift()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    for (let item = await this.take(); item !== undefined; item = await this.take()) yield item
  }
}
