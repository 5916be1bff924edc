/**
 * Reads all topics that match a pattern as one subscription. A topic only signals that it may have records, and is read
 * when the consumer asks for more. Topics are read round-robin, one batch at a time.
 * See docs/architecture/topics.md, "Patterns".
 */
import { isError } from '../../base/errors.ts'
import { endable } from '../../base/inbox.ts'
import type { Message, Subscription, TopicName } from '../../base/types.ts'
import type { TopicPattern } from './pattern.ts'
import type { TopicReader, TopicSubscription } from './subscription.ts'

export interface PatternSubscriptionParts<T> {
  pattern: TopicPattern
  isNamed: boolean
  signal: AbortSignal | undefined
  /** Calls `act` for every known topic, and for each topic discovered later. Returns a function that stops watching. */
  watch(act: (topic: TopicName) => void): () => void
  /** Subscribes to one topic. `isLate` is true if the topic was discovered after the call to `subscribe`. */
  open(topic: TopicName, isLate: boolean): TopicSubscription<T>
  /** Resolves when friends have reported which topics they hold, or when `ended` resolves. */
  heard(ended: Promise<void>): Promise<void>
  onClose(): Promise<void>
}

interface OpenTopic<T> {
  readonly name: TopicName
  /** `hasLeft`: the topic was deleted and its subscription is closing. `isBack`: it has been recreated since. */
  hasLeft: boolean
  isBack: boolean
  subscription: TopicSubscription<T>
  reader: TopicReader<T>
  ready: Promise<void>
}

/** The records that were most recently delivered to one iterator. */
interface Hand {
  messages: readonly Message<unknown>[]
}

const nothing: readonly never[] = []

export class PatternSubscription<T> implements Subscription<T> {
  readonly ready: Promise<void>
  readonly #parts: PatternSubscriptionParts<T>
  readonly #topics = new Map<TopicName, OpenTopic<T>>()
  /** The topics that may have records, in the order in which they will be read. */
  readonly #turns = new Set<OpenTopic<T>>()
  /** The topic whose batch is partly delivered. It is read next, so that at most one batch is in memory. */
  #current: OpenTopic<T> | undefined
  readonly #hands = new Set<Hand>()
  readonly #ended = Promise.withResolvers<void>()
  #stopWatching: (() => void) | undefined
  #last: Promise<unknown> = Promise.resolve()
  #wake: PromiseWithResolvers<void> | undefined
  #failure: { error: unknown } | undefined
  /** True once delivery has stopped. Records that are in flight can still be acknowledged. */
  #isOver = false
  #closing: Promise<void> | undefined

  constructor(parts: PatternSubscriptionParts<T>) {
    this.#parts = parts
    let isLate = false
    this.#stopWatching = parts.watch((topic) => this.#join(topic, isLate))
    isLate = true
    // A topic may have failed synchronously during `watch`, before `#stopWatching` was set.
    if (this.#isOver) this.#stopWatching()
    this.ready = this.#start()
    this.ready.catch(() => undefined)
    parts.signal?.addEventListener('abort', this.#onAbort)
    if (parts.signal?.aborted) this.#onAbort()
  }

  batches(): AsyncGenerator<Message<T>[]> {
    return endable(this.#batches({ messages: nothing }), this.#onAbort)
  }

  async *#batches(hand: Hand): AsyncGenerator<Message<T>[]> {
    this.#hands.add(hand)
    try {
      for (let next = await this.#take(); next !== undefined; next = await this.#take()) {
        hand.messages = next
        yield next
        hand.messages = nothing
        if (this.#isOver) this.#notify()
      }
    } finally {
      this.#hands.delete(hand)
      await this.close()
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<Message<T>> {
    return endable(this.#messages(), this.#onAbort)
  }

  async *#messages(): AsyncGenerator<Message<T>> {
    const hand: Hand = { messages: nothing }
    for await (const messages of this.#batches(hand)) {
      for (const message of messages) {
        if (this.#isOver) break
        if (this.#parts.isNamed) hand.messages = [message]
        yield message
      }
    }
  }

  /** Stops delivery. Resolves when all records in flight are acknowledged, or when `late` resolves. */
  async finish(late: Promise<void>): Promise<void> {
    if (!this.#parts.isNamed) return
    this.#isOver = true
    this.#notify()
    let isLate = false
    void late.then(() => {
      isLate = true
      this.#notify()
    })
    const isOpen = (message: Message<unknown>) => this.#topics.get(message.topic)?.reader.isAcked(message) === false
    const isAtWork = () => [...this.#hands].some(({ messages }) => messages.some(isOpen))
    while (!isLate && this.#closing === undefined && isAtWork()) await this.#change()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#isOver = true
    this.#parts.signal?.removeEventListener('abort', this.#onAbort)
    this.#stopWatching?.()
    this.#ended.resolve()
    this.#notify()
    const closing = [...this.#topics.values()].map(({ subscription }) => subscription.close())
    const failed = (await Promise.allSettled(closing)).find(({ status }) => status === 'rejected')
    await this.#parts.onClose()
    if (failed !== undefined) throw (failed as PromiseRejectedResult).reason
  }

  readonly #onAbort = () => void this.close().catch(() => undefined)

  async #start(): Promise<void> {
    await this.#parts.heard(this.#ended.promise)
    await Promise.all([...this.#topics.values()].map(({ ready }) => ready))
    if (this.#failure !== undefined) throw this.#failure.error
  }

  #join(topic: TopicName, isLate: boolean): void {
    const known = this.#topics.get(topic)
    if (known !== undefined) known.isBack = known.hasLeft
    if (this.#isOver || known !== undefined || !this.#parts.pattern.matches(topic)) return
    try {
      const subscription = this.#parts.open(topic, isLate)
      const reader = subscription.reader(() => this.#onChange(open))
      const ready = subscription.ready.catch((error) => this.#onFailed(open, error))
      const open: OpenTopic<T> = { name: topic, subscription, reader, ready, hasLeft: false, isBack: false }
      this.#topics.set(topic, open)
    } catch (error) {
      this.#fail(error)
    }
  }

  #onChange(topic: OpenTopic<T>): void {
    if (topic.reader.failure !== undefined) this.#onFailed(topic, topic.reader.failure)
    else this.#turns.add(topic)
    this.#notify()
  }

  #onFailed(topic: OpenTopic<T>, error: unknown): undefined {
    if (isError(topic.reader.failure ?? error, 'TopicDeleted')) void this.#leave(topic)
    else this.#fail(error)
  }

  /** Fails the whole subscription, because the application would not notice if one topic silently dropped out. */
  #fail(error: unknown): void {
    if (!this.#isOver) this.#failure = { error }
    this.#onAbort()
  }

  async #leave(topic: OpenTopic<T>): Promise<void> {
    if (topic.hasLeft) return
    topic.hasLeft = true
    this.#turns.delete(topic)
    if (this.#current === topic) this.#current = undefined
    await topic.subscription.close().catch(() => undefined)
    this.#topics.delete(topic.name)
    if (topic.isBack) this.#join(topic.name, true)
  }

  /** Serialises reads, so that concurrent iterators each receive different records. */
  #take(): Promise<Message<T>[] | undefined> {
    const next = () => this.#next()
    const result = this.#last.then(next, next)
    this.#last = result
    return result
  }

  async #next(): Promise<Message<T>[] | undefined> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error
      if (this.#isOver) return undefined
      const [first] = this.#turns
      const topic = this.#current ?? first
      if (topic === undefined) await this.#change()
      else {
        const messages = await this.#read(topic)
        if (messages !== undefined && messages.length > 0 && !this.#isOver) return messages
      }
    }
  }

  async #read(topic: OpenTopic<T>): Promise<Message<T>[] | undefined> {
    const { reader } = topic
    this.#turns.delete(topic)
    const messages = await reader.next().catch((error) => this.#onFailed(topic, error))
    const mayHaveMore = messages !== undefined && !topic.hasLeft
    this.#current = mayHaveMore && reader.isInBatch ? topic : undefined
    if (mayHaveMore && this.#current === undefined) this.#turns.add(topic)
    return messages
  }

  #notify(): void {
    this.#wake?.resolve()
    this.#wake = undefined
  }

  #change(): Promise<void> {
    this.#wake ??= Promise.withResolvers()
    return this.#wake.promise
  }
}
