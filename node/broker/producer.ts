/**
 * Sends one client's messages in order. Consecutive messages with the same `Envelope` object are routed only once per
 * turn of the event loop. Messages for each durable queue are collected into a batch, which `flush` publishes.
 */

import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Outgoing, PublishOptions, TopicName } from '../base/types.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import type { Outcomes } from '../messaging/topic/sender.ts'
import { type Destination, Destinations, overheadOf, type Target, valueFor } from './destinations.ts'
import type { Envelope } from './envelope.ts'
import { brokerErrors } from './errors.ts'
import type { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'

export type { Envelope }

/**
 * Receives the outcome of each message. A message is first routed to some number of queues. Each of those queues then
 * causes one call of `onStored` or `onFailed`.
 */
export interface SendOutcomes {
  /** Whether a message counts as stored only after it has been replicated to other peers. */
  readonly isConfirmed: boolean
  /**
   * Called when a message has been routed to `queues` queues. Returns the tag that identifies the message in later
   * calls. With `count`, the call covers that many messages for one queue, and returns the first of their consecutive
   * tags.
   */
  onRouted(queues: number, count?: number): number
  onStored(tag: number, count?: number): void
  /** With `isFull`, the queue has refused the message. Otherwise the message may still arrive. */
  onFailed(tag: number, isFull?: boolean): void
}

export interface ProducerOptions {
  outcomes: SendOutcomes
  /**
   * Adds to the number of bytes that are waiting to be stored, or subtracts if `bytes` is negative. The gateway uses
   * the total to slow down the client.
   */
  hold(bytes: number): void
}

interface Batch {
  readonly records: Outgoing<Uint8Array>[]
  readonly tags: number[]
  bytes: number
}

export class Producer {
  outcomes: SendOutcomes
  readonly #parts: BrokerParts
  readonly #destinations: Destinations
  readonly #hold: ProducerOptions['hold']
  readonly #batches = new Map<TopicName, Batch>()
  /** The most recent routing result. `flush` clears it after each turn, because queues can be created and deleted. */
  #last: Destination | undefined
  /** The number of pending writes. A message counts once for each queue that has not stored it yet. */
  #storing = 0
  readonly #waiting: (() => void)[] = []

  constructor(parts: BrokerParts, guard: Guard, { outcomes, hold }: ProducerOptions) {
    this.outcomes = outcomes
    this.#parts = parts
    this.#destinations = new Destinations(parts, guard)
    this.#hold = hold
  }

  /**
   * Sends a message. If this returns a promise, the caller must await it before sending the next message. Do not modify
   * `body` until `flush` has been called and any returned promise has resolved. Throws or rejects with `BrokerError`.
   */
  send(envelope: Envelope, body: Uint8Array, onUnroutable?: () => void): void | Promise<void> {
    const { loading } = this.#parts.queues.rules.catalog
    if (loading !== undefined) return loading.then(() => this.send(envelope, body, onUnroutable))
    const destination = this.#destinationOf(envelope)
    const { guarded, isFound } = destination
    const checking = guarded && isFound ? this.#parts.topics.gate.check(guarded, body, envelope.headers) : undefined
    if (checking !== undefined) return checking.then(() => this.#sendChecked(destination, body, onUnroutable))
    return this.#sendChecked(destination, body, onUnroutable)
  }

  #sendChecked(destination: Destination, body: Uint8Array, onUnroutable?: () => void): void | Promise<void> {
    const { targets, isFound } = destination
    const isLarge = body.length * targets.length > limits.fanOutBytesMax
    if (!isFound || isLarge || targets.some(({ mustAdmit }) => mustAdmit))
      return this.#sendInSteps(destination, body, onUnroutable)
    const tag = this.#begin(destination, body, targets.length, onUnroutable)
    for (const target of targets) this.#collect(target, body, tag)
  }

  /** Whether messages with this envelope can use `sendAlike` in the current turn. Throws `BrokerError`. */
  takesAlike(envelope: Envelope): boolean {
    if (this.#parts.queues.rules.catalog.loading !== undefined) return false
    const { targets, sendToOthers, guarded } = this.#destinationOf(envelope)
    const [target] = targets
    const isPlain = target?.mustAdmit === false && (target.key ?? target.prefix ?? sendToOthers) === undefined
    return targets.length === 1 && isPlain && guarded === undefined
  }

  /** A much faster equivalent of calling `send` for each body. Each body must be smaller than a batch. */
  sendAlike(envelope: Envelope, bodies: readonly Uint8Array[], bodyBytes: number): void {
    // Publish the collected messages first, to preserve the order.
    this.#flushBatches()
    const { targets, flow } = this.#destinationOf(envelope)
    const [{ name, headers = {}, overhead }] = targets as [Target]
    flow?.onPublished(1, false, bodies.length)
    const { outcomes } = this
    const tag = outcomes.onRouted(1, bodies.length)
    const bytes = bodyBytes + overhead * bodies.length
    const each = bytes / bodies.length
    this.#storing += bodies.length
    this.#hold(bytes)
    this.#parts.queues.engines.senderTo(name).publishAlike(bodies, headers, this.#confirming, {
      onDone: (first, count) => {
        this.#hold(-each * count)
        outcomes.onStored(tag + first, count)
        this.#onSettled(count)
      },
      onFailed: (first, count) => {
        this.#hold(-each * count)
        for (let at = first; at < first + count; at++) this.#settle(outcomes, tag + at, false)
      },
    })
  }

  /** Publishes the collected messages. Call this at the end of each turn of the event loop. */
  flush(): void {
    this.#last = undefined
    this.#flushBatches()
  }

  /** Resolves when every message has been stored or has failed. Returns undefined if no message is pending. */
  stored(): Promise<void> | undefined {
    this.flush()
    return this.#storing === 0 ? undefined : new Promise((resolve) => this.#waiting.push(resolve))
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#parts.clock.tasks.reporting('send a message', brokerErrors)
  }

  get #confirming(): PublishOptions {
    return this.outcomes.isConfirmed ? {} : { confirm: 0 }
  }

  #destinationOf(envelope: Envelope): Destination {
    if (this.#last?.envelope !== envelope || this.#last.isScheduled) this.#last = this.#destinations.of(envelope)
    return this.#last
  }

  /**
   * The slow path of `send`. It is used if we must first fetch the latest registry, check a queue's length or
   * consumers, or limit the memory that the copies of a large message take.
   */
  async #sendInSteps(first: Destination, body: Uint8Array, onUnroutable?: () => void): Promise<void> {
    const { intake } = this.#parts.queues.rules
    const { envelope } = first
    // Wait until our earlier messages are stored, so that the queues' length checks include them.
    if (first.isFound) await this.stored()
    const destination = first.isFound ? this.#destinations.require(envelope) : await this.#destinations.lookUp(envelope)
    if (!first.isFound && destination.guarded !== undefined)
      await this.#parts.topics.gate.check(destination.guarded, body, envelope.headers)
    this.#last = destination
    const { outcomes } = this
    const tag = this.#begin(destination, body, destination.targets.length, onUnroutable)
    let bytes = 0
    for (const target of destination.targets) {
      const letter = { value: body, headers: destination.headers }
      const admission = target.mustAdmit
        ? await intake.admit(target.name, letter, envelope.expiresMs).catch(this.#reporting)
        : 'admitted'
      if (admission === 'refused' || admission === undefined) outcomes.onFailed(tag, admission === 'refused')
      else if (admission === 'dropped') outcomes.onStored(tag)
      else this.#collect(target, body, tag)
      bytes += body.length
      if (bytes < limits.fanOutBytesMax) continue
      bytes = 0
      await this.stored()
    }
  }

  /** Reports the message as routed, sends it to any temporary queues, and returns its tag. */
  #begin(destination: Destination, body: Uint8Array, targets: number, onUnroutable?: () => void): number {
    const { envelope, headers, sendToOthers } = destination
    const { outcomes } = this
    // Copy the body. Temporary queues keep the value in memory, and `body` is a view that would keep the whole network
    // buffer alive.
    const others =
      sendToOthers?.(new Uint8Array(body), {
        headers,
        expiresMs: envelope.expiresMs,
        confirm: outcomes.isConfirmed ? undefined : 0,
      }) ?? []
    destination.flow?.onPublished(targets + others.length, onUnroutable !== undefined)
    if (targets + others.length === 0) onUnroutable?.()
    const tag = outcomes.onRouted(targets + others.length)
    for (const sent of others) {
      if (sent === 'stored') outcomes.onStored(tag)
      else this.#await(sent, tag, body.length + overheadOf(headers))
    }
    return tag
  }

  #await(sent: Promise<unknown>, tag: number, bytes: number): void {
    const { outcomes } = this
    const settle = (isStored: boolean) => {
      this.#hold(-bytes)
      this.#settle(outcomes, tag, isStored)
    }
    this.#storing++
    this.#hold(bytes)
    sent.then(
      () => settle(true),
      (error) => {
        this.#reporting(error)
        settle(false)
      },
    )
  }

  #collect(target: Target, body: Uint8Array, tag: number): void {
    const { name, key, headers, overhead } = target
    const value = valueFor(target, body)
    const batch = getOrAdd(this.#batches, name, () => ({ records: [], tags: [], bytes: 0 }))
    batch.records.push({ value, key, headers })
    batch.tags.push(tag)
    batch.bytes += body.length + overhead
    this.#storing++
  }

  #flushBatches(): void {
    if (this.#batches.size === 0) return
    const batches = [...this.#batches]
    this.#batches.clear()
    for (const [queue, batch] of batches) {
      this.#hold(batch.bytes)
      this.#parts.queues.engines.senderTo(queue).publishEach(batch.records, this.#confirming, this.#outcomesOf(batch))
    }
  }

  #outcomesOf({ tags, bytes }: Batch): Outcomes {
    const { outcomes } = this
    const settle = (first: number, count: number, isStored: boolean, error?: unknown) => {
      this.#hold((-bytes / tags.length) * count)
      for (let at = first; at < first + count; at++) this.#settle(outcomes, tags[at] as number, isStored, error)
    }
    return {
      onDone: (first, count) => settle(first, count, true),
      onFailed: (first, count, error) => settle(first, count, false, error),
    }
  }

  #settle(outcomes: SendOutcomes, tag: number, isStored: boolean, error?: unknown): void {
    if (isStored) outcomes.onStored(tag)
    else outcomes.onFailed(tag, isError(error, 'QueueTooLong'))
    this.#onSettled(1)
  }

  #onSettled(count: number): void {
    this.#storing -= count
    if (this.#storing === 0) for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
