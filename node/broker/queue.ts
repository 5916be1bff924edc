/**
 * The operations that a client can perform on a queue. Checks the client's permissions, and gives durable and temporary
 * queues the same interface.
 */
import { isError } from '../base/errors.ts'
import type { TypedBindOptions } from '../base/message/properties.ts'
import type { Selector } from '../base/message/selector/selector.ts'
import type { Headers, TopicName } from '../base/types.ts'
import type { Rules } from '../messaging/lending/rules.ts'
import type { QueueCounts } from '../messaging/queue/temporary/shared-queue.ts'
import type { Flow } from '../messaging/topic/traffic.ts'
import type { Connected, ConsumeOptions, Consumer, Delivery, Sink } from './consumer.ts'
import { brokerErrors } from './errors.ts'
import { Exchanges } from './exchanges.ts'
import type { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import type { Right } from './permissions.ts'

export type { QueueCounts }

export interface BrowsedMessage {
  readonly value: Uint8Array
  readonly headers: Headers
}

/** Implemented by durable and by temporary queues. Calls reject with `TopicDeleted` once the queue is deleted. */
export interface QueueEngine {
  readonly isStream?: boolean
  settings(protocol: string): string | undefined
  touch(): void
  counts(): Promise<QueueCounts>
  ready(): Promise<number>
  consumers(): Promise<number>
  take(connection?: Connected): Promise<Delivery | undefined>
  /**
   * Resolves with undefined if the new consumer and an existing consumer conflict, because one of them is exclusive.
   */
  consume(options: ConsumeOptions, sink: Sink): Promise<Consumer | undefined>
  browse(selector: Selector | undefined): AsyncIterable<BrowsedMessage>
  /** `isWanted` is asked after a wait for the queue's leader. If it returns false, nothing is removed. */
  purge(isWanted?: () => boolean): Promise<number>
  addRules(rules: Rules, defaults: Rules): Promise<void>
  conflictWith?(rules: Rules): keyof Rules | undefined
  bind(change: 'bind' | 'unbind', exchange: TopicName, options: TypedBindOptions): Promise<void>
  /** Passes the current counts to `check`, and deletes the queue unless `check` throws. */
  delete(check: (counts: QueueCounts) => void): Promise<QueueCounts>
}

export interface BrokerQueueParts {
  name: string
  engine: QueueEngine
  isLocked: boolean
}

/** A queue as one client sees it. Calls reject with `BrokerError`. */
export class BrokerQueue {
  readonly name: string
  /** True if the queue is exclusive to another client. This client can then read only its settings and counts. */
  readonly isLocked: boolean
  readonly #engine: QueueEngine
  readonly #parts: BrokerParts
  readonly #guard: Guard

  constructor(parts: BrokerParts, guard: Guard, { name, engine, isLocked }: BrokerQueueParts) {
    this.name = name
    this.isLocked = isLocked
    this.#engine = engine
    this.#parts = parts
    this.#guard = guard
  }

  get flow(): Flow {
    return this.#parts.topics.traffic.of('queue', this.#guard.storedName('queue', this.name))
  }

  /** A stream keeps the messages that are read. See `stream.ts`. */
  get isStream(): boolean {
    return this.#engine.isStream === true
  }

  /** Returns the JSON settings that the protocol's gateway stored when it declared the queue. */
  settings(protocol: string): string | undefined {
    return this.#engine.settings(protocol)
  }

  /** Marks the queue as used, which postpones its deletion by the rule `unusedMs`. */
  touch(): void {
    if (!this.isLocked) this.#engine.touch()
  }

  /** Counts the ready messages, the in-flight messages and the consumers across all peers. */
  counts(): Promise<QueueCounts> {
    return this.#unlessGone(this.#engine.counts())
  }

  /** Counts the ready messages. For a long queue, the count may miss what other clients did in the last second. */
  ready(): Promise<number> {
    return this.#unlessGone(this.#engine.ready())
  }

  /** Counts the consumers across all peers. Unlike `counts`, this does not open the queue on this peer. */
  consumers(): Promise<number> {
    return this.#unlessGone(this.#engine.consumers())
  }

  /** The inventory shows `connection` as the holder of a durable queue's message. */
  async take(connection?: Connected): Promise<Delivery | undefined> {
    const delivery = await this.#unlessGone(this.#with('read').take(connection))
    // The user may have lost the permission while other peers were asked.
    if (delivery === undefined || (this.#guard.may('read', this.name) && this.#mayRead(delivery.headers)))
      return delivery
    delivery.returnUnused()
    throw this.#guard.denial('read', 'queue', this.name)
  }

  /**
   * Resolves when the queue has accepted the consumer. `sink.hasRoom` can be called before then. The consumer is
   * cancelled when its user may no longer read the queue.
   */
  async consume(options: ConsumeOptions, sink: Sink): Promise<Consumer> {
    const { users, clock, connections } = this.#parts
    let [unwatch, isCancelled] = [() => {}, false]
    const guarded: Sink = {
      hasRoom: () => sink.hasRoom(),
      mayRead: (headers) => this.#mayRead(headers) && sink.mayRead?.(headers) !== false,
      onDelivery: (delivery) => sink.onDelivery(delivery),
      onCancelled() {
        isCancelled = true
        unwatch()
        sink.onCancelled()
      },
    }
    const consumer = await this.#unlessGone(this.#with('read').consume(options, guarded))
    if (consumer === undefined) throw this.#guard.refusal('exclusive-consumer', 'queue', this.name)
    const close = () => {
      unwatch()
      return consumer.close()
    }
    const check = () => {
      // A user who has lost the whole namespace loses the connection instead.
      if (this.#guard.may('read', this.name) || !this.#guard.user.mayEnter(this.#guard.namespace)) return
      close().catch(clock.tasks.reporting('close a consumer', brokerErrors))
      guarded.onCancelled()
    }
    if (!isCancelled) {
      const [listed, unwatchRights] = [
        { queue: this.#guard.storedName('queue', this.name), sink },
        users.accounts.watch(check),
      ]
      connections.consumers.add(listed)
      unwatch = () => {
        connections.consumers.delete(listed)
        unwatchRights()
      }
    }
    check()
    return {
      grant: (credit, isFirm) => consumer.grant(credit, isFirm),
      resume: () => consumer.resume(),
      offered: async (isOver) => consumer.offered?.(isOver),
      close,
    }
  }

  /** Yields the messages that are in the queue now, without consuming them. */
  browse(selector?: Selector): AsyncIterable<BrowsedMessage> {
    return this.#readable(this.#with('read').browse(selector))
  }

  async *#readable(messages: AsyncIterable<BrowsedMessage>): AsyncGenerator<BrowsedMessage> {
    for await (const message of messages) {
      this.#guard.require('read', 'queue', this.name)
      if (this.#mayRead(message.headers)) yield message
    }
  }

  #mayRead(headers: Headers): boolean {
    return this.#guard.mayReadSubjectIn(this.name, headers)
  }

  /** Removes the messages that are not in flight, and resolves with their number. */
  async purge(isWanted?: () => boolean): Promise<number> {
    return this.#unlessGone(this.#with('read').purge(isWanted))
  }

  /** Returns a rule to which a file of definitions has given another value. */
  conflictWith(rules: Rules): keyof Rules | undefined {
    return this.#engine.conflictWith?.(rules)
  }

  /** Sets `rules` on a durable queue, and the `defaults` that it lacks. Its other rules stay unchanged. */
  async addRules(rules: Rules, defaults: Rules = {}): Promise<void> {
    await this.#unlessGone(this.#with('configure').addRules(rules, defaults))
  }

  async bind(change: 'bind' | 'unbind', exchange: string, options: TypedBindOptions): Promise<void> {
    const engine = this.#with('write')
    const source = await new Exchanges(this.#parts, this.#guard).source(exchange, options)
    await this.#unlessGone(engine.bind(change, source, options))
    await this.#parts.routing.autoDeletion.done()
  }

  /** Deletes the queue, and resolves with the number of ready messages that it contained. */
  async delete({ ifUnused = false, ifEmpty = false } = {}): Promise<number> {
    const check = ({ consumers, ready }: QueueCounts) => {
      if (ifUnused && consumers > 0) throw this.#guard.refusal('in-use', 'queue', this.name)
      if (ifEmpty && ready > 0) throw this.#guard.refusal('not-empty', 'queue', this.name)
    }
    const { ready } = await this.#unlessGone(this.#with('configure').delete(check))
    await this.#parts.routing.autoDeletion.done()
    return ready
  }

  #with(right: Right): QueueEngine {
    this.#guard.require(right, 'queue', this.name)
    if (this.isLocked) throw this.#guard.refusal('locked', 'queue', this.name)
    return this.#engine
  }

  async #unlessGone<T>(call: Promise<T>): Promise<T> {
    try {
      return await call
    } catch (error) {
      throw isError(error, 'TopicDeleted') ? this.#guard.refusal('not-found', 'queue', this.name) : error
    }
  }
}
