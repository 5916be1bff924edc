/**
 * The async iterator of all consumers and subscriptions. It has no buffer: a value is taken from its source only for a
 * waiting `next()` call, so ending the iteration loses nothing. Concurrent calls are answered in order.
 */
export type Pulled<T> = IteratorResult<T, undefined>

export abstract class PullIterator<T> implements AsyncIterable<T>, AsyncIterator<T> {
  readonly #waiters: PromiseWithResolvers<Pulled<T>>[] = []
  #isOver = false
  #error: unknown
  #offAbort: (() => void) | undefined

  /** Returns the next value, or undefined if none is ready. Call `serve` when that changes. An error fails one call. */
  protected abstract take(): T | undefined

  /** Called once, when the iteration ends. `take` is not called again. */
  protected abstract onEnd(error: unknown): void

  /** Ends the iteration when `signal` aborts. This may call `onEnd` at once, so construct the subclass first. */
  endOn(signal: AbortSignal | undefined): void {
    if (signal?.aborted) this.end()
    if (signal === undefined || this.#isOver) return
    const onAbort = () => this.end()
    signal.addEventListener('abort', onAbort)
    this.#offAbort = () => signal.removeEventListener('abort', onAbort)
  }

  /** The number of unanswered `next()` calls. */
  protected get waiting(): number {
    return this.#waiters.length
  }

  get isOver(): boolean {
    return this.#isOver
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Pulled<T>> {
    try {
      const value = this.nextReady()
      if (value !== undefined) return Promise.resolve({ done: false, value })
    } catch (error) {
      return Promise.reject(error)
    }
    const waiter = Promise.withResolvers<Pulled<T>>()
    this.#waiters.push(waiter)
    this.serve()
    return waiter.promise
  }

  /** Like `next`, without a promise. Returns undefined if no value is ready, or if an earlier call still waits. */
  nextReady(): T | undefined {
    return this.#waiters.length > 0 || this.#isOver ? undefined : this.take()
  }

  async return(): Promise<Pulled<T>> {
    this.end()
    return { done: true, value: undefined }
  }

  /** Answers the waiting `next()` calls with the values that are ready. */
  serve(): void {
    while (this.#waiters.length > 0) {
      try {
        const result = this.#pull()
        if (result === undefined) return
        this.#waiters.shift()?.resolve(result)
      } catch (error) {
        this.#waiters.shift()?.reject(error)
      }
    }
  }

  /** Ends the iteration. As with a generator, one `next()` call rejects with `error`, and later calls are done. */
  fail(error: unknown): void {
    if (!this.#isOver) this.#error = error
    this.end()
  }

  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#offAbort?.()
    this.onEnd(this.#error)
    this.serve()
  }

  #pull(): Pulled<T> | undefined {
    if (!this.#isOver) {
      const value = this.take()
      return value === undefined ? undefined : { done: false, value }
    }
    const error = this.#error
    this.#error = undefined
    if (error !== undefined) throw error
    return { done: true, value: undefined }
  }
}
