/**
 * Reads all topics that match a pattern as one subscription. A topic only signals that it may have records, and is read
 * when the consumer asks for more. Topics are read round-robin, one batch at a time.
 * See docs/internals/topics.md, "Tables and patterns".
 */
import { isError } from '../../base/errors.ts'
import { awaitedElsewhere, expecting, operatingErrors, type Tasks } from '../../base/tasks.ts'
import type { Message, Subscription, TopicName } from '../../base/types.ts'
import { BatchSubscription } from './batch-subscription.ts'
import type { TopicPattern } from './pattern.ts'
import type { TopicSubscription } from './subscription.ts'

export interface PatternSubscriptionParts<T> {
  readonly tasks: Tasks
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
  ready: Promise<void>
}

export class PatternSubscription<T> extends BatchSubscription<T> implements Subscription<T> {
  readonly ready: Promise<void>
  readonly #parts: PatternSubscriptionParts<T>
  readonly #topics = new Map<TopicName, OpenTopic<T>>()
  /** The topics that may have records, in the order in which they will be read. */
  readonly #turns = new Set<OpenTopic<T>>()
  /** The topic whose batch is partly delivered. It is read next, so that at most one batch is in memory. */
  #current: OpenTopic<T> | undefined
  readonly #ended = Promise.withResolvers<void>()
  #stopWatching: (() => void) | undefined

  constructor(parts: PatternSubscriptionParts<T>) {
    super(parts.tasks)
    this.#parts = parts
    let isLate = false
    this.#stopWatching = parts.watch((topic) => this.#join(topic, isLate))
    isLate = true
    // A topic may have failed synchronously during `watch`, before `#stopWatching` was set.
    if (this.isStopped) this.#stopWatching()
    this.ready = this.#start()
    this.ready.catch(awaitedElsewhere)
    this.closeOn(parts.signal)
  }

  isUnacked(message: Message<T>): boolean {
    return this.#topics.get(message.topic)?.subscription.isUnacked(message) === true
  }

  override async finish(late: Promise<void>): Promise<void> {
    if (this.#parts.isNamed) await super.finish(late)
  }

  protected async release(): Promise<void> {
    this.#stopWatching?.()
    this.#ended.resolve()
    const closing = [...this.#topics.values()].map(({ subscription }) => subscription.close())
    const failed = (await Promise.allSettled(closing)).find(({ status }) => status === 'rejected')
    await this.#parts.onClose()
    if (failed !== undefined) throw (failed as PromiseRejectedResult).reason
  }

  async #start(): Promise<void> {
    await this.#parts.heard(this.#ended.promise)
    await Promise.all([...this.#topics.values()].map(({ ready }) => ready))
    if (this.failure !== undefined) throw this.failure
  }

  #join(topic: TopicName, isLate: boolean): void {
    const known = this.#topics.get(topic)
    if (known !== undefined) known.isBack = known.hasLeft
    if (this.isStopped || known !== undefined || !this.#parts.pattern.matches(topic)) return
    try {
      const subscription = this.#parts.open(topic, isLate)
      subscription.watch(() => this.#onChange(open))
      const ready = subscription.ready.catch((error) => this.#onFailed(open, error))
      const open: OpenTopic<T> = { name: topic, subscription, ready, hasLeft: false, isBack: false }
      this.#topics.set(topic, open)
    } catch (error) {
      this.#fail(error)
    }
  }

  #onChange(topic: OpenTopic<T>): void {
    if (topic.subscription.failure !== undefined) this.#onFailed(topic, topic.subscription.failure)
    else this.#turns.add(topic)
    this.notify()
  }

  #onFailed(topic: OpenTopic<T>, error: unknown): undefined {
    if (isError(topic.subscription.failure ?? error, 'TopicDeleted'))
      this.tasks.run('leave a deleted topic', this.#leave(topic))
    else this.#fail(error)
  }

  /** Fails the whole subscription, because the application would not notice if one topic silently dropped out. */
  #fail(error: unknown): void {
    if (this.isStopped) return
    this.failure = error
    this.abort()
  }

  async #leave(topic: OpenTopic<T>): Promise<void> {
    if (topic.hasLeft) return
    topic.hasLeft = true
    this.#turns.delete(topic)
    if (this.#current === topic) this.#current = undefined
    await topic.subscription.close().catch(expecting(...operatingErrors))
    this.#topics.delete(topic.name)
    if (topic.isBack) this.#join(topic.name, true)
  }

  protected async nextBatch(): Promise<Message<T>[] | undefined> {
    while (!this.isStopped) {
      const [first] = this.#turns
      const topic = this.#current ?? first
      if (topic === undefined) await this.changes.next()
      else {
        const messages = await this.#read(topic)
        if (messages?.length) return messages
      }
    }
    await this.close()
    if (this.failure !== undefined) throw this.failure
    return undefined
  }

  async #read(topic: OpenTopic<T>): Promise<Message<T>[] | undefined> {
    const { subscription } = topic
    this.#turns.delete(topic)
    const messages = await subscription.poll().catch((error) => this.#onFailed(topic, error))
    const mayHaveMore = messages !== undefined && !topic.hasLeft
    this.#current = mayHaveMore && subscription.isInBatch ? topic : undefined
    if (mayHaveMore && this.#current === undefined) this.#turns.add(topic)
    return messages
  }
}
