/** The iterators, the draining and the closing that subscriptions to a topic and to a pattern have in common. */
import { Serial, Wakeup } from '../../base/async.ts'
import { type Pulled, PullIterator } from '../../base/pull-iterator.ts'
import { operatingErrors, type Tasks } from '../../base/tasks.ts'
import type { Message } from '../../base/types.ts'

export abstract class BatchSubscription<T> {
  /** True once delivery has stopped. Records that are in flight can still be acknowledged. */
  isStopped = false
  /** The error that ended the subscription, if any. */
  failure: unknown
  /** For each iterator, the records last delivered to it, until it asks for more. */
  hands: readonly { readonly inHand: Message<T> | Message<T>[] | undefined }[] = []
  protected readonly tasks: Tasks
  protected readonly changes = new Wakeup()
  readonly #reads = new Serial()
  #closing: Promise<void> | undefined
  #signal: AbortSignal | undefined

  constructor(tasks: Tasks) {
    this.tasks = tasks
  }

  /** Waits for the next records. Resolves with undefined when delivery has stopped. */
  protected abstract nextBatch(): Promise<Message<T>[] | undefined>
  protected abstract release(): Promise<void>
  abstract isUnacked(message: Message<T>): boolean

  batches(): AsyncIterable<Message<T>[]> {
    return { [Symbol.asyncIterator]: () => new Iteration<T, Message<T>[]>(this, (batch) => [batch]) }
  }

  [Symbol.asyncIterator](): AsyncIterator<Message<T>> {
    return new Iteration<T, Message<T>>(this, (batch) => batch)
  }

  /** Serialises reads, so that concurrent iterators each receive different records. */
  read(): Promise<Message<T>[] | undefined> {
    return this.#reads.run(() => this.nextBatch())
  }

  /** Stops delivery. Resolves when all records in flight are acknowledged, or when `late` resolves. */
  async finish(late: Promise<void>): Promise<void> {
    this.isStopped = true
    this.notify()
    const isAtWork = () => this.hands.flatMap(({ inHand }) => inHand ?? []).some((each) => this.isUnacked(each))
    const isLate = late.then(() => true)
    while (this.#closing === undefined && isAtWork()) if (await Promise.race([isLate, this.changes.next()])) return
  }

  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    this.isStopped = true
    this.#signal?.removeEventListener('abort', this.abort)
    this.#closing = this.release()
    // Notify last, because a listener may call `close` again.
    this.notify()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  readonly abort = (): void => this.tasks.run('close a subscription', this.close(), operatingErrors)

  protected closeOn(signal: AbortSignal | undefined): void {
    this.#signal = signal
    if (signal?.aborted) this.abort()
    else if (!this.isStopped) signal?.addEventListener('abort', this.abort)
  }

  notify(): void {
    this.changes.wake()
  }
}

class Iteration<T, V extends Message<T> | Message<T>[]> extends PullIterator<V> {
  inHand: V | undefined
  readonly #of: BatchSubscription<T>
  readonly #valuesOf: (batch: Message<T>[]) => V[]
  #values: V[] = []
  #at = 0
  #isReading = false

  constructor(of: BatchSubscription<T>, valuesOf: (batch: Message<T>[]) => V[]) {
    super()
    this.#of = of
    this.#valuesOf = valuesOf
    of.hands = of.hands.concat(this)
  }

  override async return(): Promise<Pulled<V>> {
    await this.#of.close()
    return super.return()
  }

  protected take(): V | undefined {
    this.inHand = this.#of.isStopped ? undefined : this.#values[this.#at++]
    if (this.inHand !== undefined || this.#isReading) return this.inHand
    this.#isReading = true
    this.#values = []
    this.#read().catch((error) => {
      // `for await` does not call `return` when `next` rejects.
      this.#of.abort()
      this.fail(error)
    })
    return undefined
  }

  async #read(): Promise<void> {
    const batch = await this.#of.read()
    if (batch === undefined) return this.end()
    this.#values = this.#valuesOf(batch)
    this.#at = 0
    this.#isReading = false
    this.serve()
  }

  protected onEnd(): void {
    this.#of.hands = this.#of.hands.filter((hand) => hand !== this)
    this.#of.notify()
  }
}
