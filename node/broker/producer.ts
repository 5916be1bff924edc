/**
 * Sends one client's messages in order. Consecutive messages with the same `Envelope` object are routed only once per
 * turn of the event loop. Messages for each durable queue are collected into a batch, which `flush` publishes.
 * `checked-messages.ts` keeps the messages that a late binding can give a further queue.
 */

import { Wakeup } from '../base/async.ts'
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Headers, Outgoing, PublishOptions, TopicName } from '../base/types.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import { Rerouting } from '../messaging/routing/rerouting.ts'
import type { Outcomes } from '../messaging/topic/sender.ts'
import { type CheckedMessage, CheckedMessages } from './checked-messages.ts'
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
  /** Producers that share this object keep one order. By default, a producer has its own. */
  rerouting?: Rerouting
}

interface Batch {
  readonly records: Outgoing<Uint8Array>[]
  readonly tags: number[]
  /** For each record, the receiver of its outcome. */
  readonly outcomes: SendOutcomes[]
  bytes: number
}

type Others = ReturnType<NonNullable<Destination['sendToOthers']>>
const noOthers: Others = []

/** A sender caches the encoding of headers by their object. */
const noHeaders: Headers = {}
const confirmed: PublishOptions = {}
const unconfirmed: PublishOptions = { confirm: 0 }

export class Producer {
  outcomes: SendOutcomes
  readonly #parts: BrokerParts
  readonly #destinations: Destinations
  readonly #hold: ProducerOptions['hold']
  readonly #rerouting: Rerouting
  readonly #checked: CheckedMessages
  /** The most recent result of routing again, because consecutive messages share their destination. */
  #again: { earlier: Destination; result: Destination } | undefined
  readonly #batches = new Map<TopicName, Batch>()
  /** The most recent routing result. `flush` clears it after each turn, because queues can be created and deleted. */
  #last: Destination | undefined
  /** The number of pending writes. A message counts once for each queue that has not stored it yet. */
  #storing = 0
  readonly #written = new Wakeup()
  readonly #ended = new Wakeup()

  constructor(parts: BrokerParts, guard: Guard, { outcomes, hold, rerouting }: ProducerOptions) {
    this.outcomes = outcomes
    this.#parts = parts
    this.#destinations = new Destinations(parts, guard)
    this.#hold = hold
    this.#rerouting = rerouting ?? new Rerouting(parts.view)
    this.#checked = new CheckedMessages({
      view: parts.view,
      rerouting: this.#rerouting,
      routeAgain: (message) => this.#routeAgain(message),
      hold,
      onError: this.#reporting,
      onEnded: () => this.#onSettled(0),
    })
  }

  /**
   * Sends a message. If this returns a promise, the caller must await it before sending the next message. Do not modify
   * `body` until the message's outcome is known. Throws or rejects with `BrokerError`.
   */
  send(envelope: Envelope, body: Uint8Array, onUnroutable?: () => void): void | Promise<void> {
    const waiting = this.#parts.view.loading ?? this.#rerouting.update()
    if (waiting !== undefined) return waiting.then(() => this.send(envelope, body, onUnroutable))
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
    const [outcomes, tag] = this.#begin(destination, body, onUnroutable)
    for (const target of targets) this.#collect(target, body, outcomes, tag)
  }

  /** Whether messages with this envelope can use `sendAlike` in the current turn. Throws `BrokerError`. */
  takesAlike(envelope: Envelope): boolean {
    if ((this.#parts.view.loading ?? this.#rerouting.update()) !== undefined) return false
    const { targets, sendToOthers, guarded } = this.#destinationOf(envelope)
    const [target] = targets
    const isPlain = target?.mustAdmit === false && (target.key ?? target.prefix ?? sendToOthers) === undefined
    return targets.length === 1 && isPlain && guarded === undefined
  }

  /** A much faster equivalent of calling `send` for each body. Each body must be smaller than a batch. */
  sendAlike(envelope: Envelope, bodies: readonly Uint8Array[], bodyBytes: number): void {
    // Publish the collected messages first, to preserve the order.
    this.#flushBatches()
    const destination = this.#destinationOf(envelope)
    const { targets, flow } = destination
    const [{ name, headers = noHeaders, overhead }] = targets as [Target]
    flow?.onPublished(1, false, bodies.length)
    const { outcomes } = this
    const tag = outcomes.onRouted(1, bodies.length)
    const checked = this.#mustCheck(destination)
      ? bodies.map((body, at) => this.#checked.add({ destination, body, onUnroutable: undefined }, outcomes, tag + at))
      : undefined
    for (const message of checked ?? []) message.onRouted(1)
    const bytes = bodyBytes + overhead * bodies.length
    const each = bytes / bodies.length
    this.#storing += bodies.length
    this.#hold(bytes)
    this.#parts.queues.senderTo(name).publishAlike(bodies, headers, this.#confirming, {
      onDone: (first, count) => {
        this.#hold(-each * count)
        if (checked === undefined) outcomes.onStored(tag + first, count)
        else for (const message of checked.slice(first, first + count)) message.onStored()
        this.#onSettled(count)
      },
      onFailed: (first, count) => {
        this.#hold(-each * count)
        for (let at = first; at < first + count; at++) this.#settle(checked?.[at] ?? outcomes, tag + at, false)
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
    return this.#storing + this.#checked.size === 0 ? undefined : this.#ended.next()
  }

  /** Like `stored`, but does not wait for the checks. */
  #allWritten(): Promise<void> | undefined {
    this.flush()
    return this.#storing === 0 ? undefined : this.#written.next()
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#parts.clock.tasks.reporting('send a message', brokerErrors)
  }

  get #confirming(): PublishOptions {
    return this.outcomes.isConfirmed ? confirmed : unconfirmed
  }

  #destinationOf(envelope: Envelope): Destination {
    const { changes } = this.#parts.view
    if (this.#last?.envelope !== envelope || this.#last.isScheduled || (this.#last.changes ?? changes) !== changes)
      this.#last = this.#destinations.of(envelope)
    return this.#last
  }

  #mustCheck({ changes }: Destination): boolean {
    return changes !== undefined && this.outcomes.isConfirmed && this.#parts.view.isStrict
  }

  /**
   * The slow path of `send`. It is used if we must first fetch the latest registry, check a queue's length or
   * consumers, or limit the memory that the copies of a large message take.
   */
  async #sendInSteps(first: Destination, body: Uint8Array, onUnroutable?: () => void): Promise<void> {
    const { envelope } = first
    // Wait until our earlier messages are stored, so that the queues' length checks include them.
    await (first.isFound ? this.#allWritten() : this.#destinations.lookUp(envelope))
    await this.#rerouting.update()
    const destination = this.#destinations.require(envelope)
    if (!first.isFound && destination.guarded !== undefined)
      await this.#parts.topics.gate.check(destination.guarded, body, envelope.headers)
    this.#last = destination
    await this.#admitToEach(destination, body, ...this.#begin(destination, body, onUnroutable))
  }

  async #admitToEach(destination: Destination, body: Uint8Array, outcomes: SendOutcomes, tag: number): Promise<void> {
    const { intake } = this.#parts.queues.rules
    let bytes = 0
    for (const target of destination.targets) {
      const letter = { value: body, headers: destination.headers }
      const admission = target.mustAdmit
        ? await intake.admit(target.name, letter, destination.envelope.expiresMs).catch(this.#reporting)
        : 'admitted'
      if (admission === 'refused' || admission === undefined) outcomes.onFailed(tag, admission === 'refused')
      else if (admission === 'dropped') outcomes.onStored(tag)
      else this.#collect(target, body, outcomes, tag)
      bytes += body.length
      if (bytes < limits.fanOutBytesMax) continue
      bytes = 0
      await this.#allWritten()
    }
  }

  /** Reports the message as routed, and sends it to any temporary queues. Returns where its outcomes go. */
  #begin(destination: Destination, body: Uint8Array, onUnroutable?: () => void): [SendOutcomes, tag: number] {
    const others = this.#sendToOthers(destination, body, this.outcomes)
    const queues = destination.targets.length + others.length
    destination.flow?.onPublished(queues, onUnroutable !== undefined)
    const mustCheck = this.#mustCheck(destination)
    if (queues === 0 && !mustCheck) onUnroutable?.()
    const outcomes = mustCheck
      ? this.#checked.add({ destination, body, onUnroutable }, this.outcomes, this.outcomes.onRouted(1))
      : this.outcomes
    const tag = outcomes.onRouted(queues)
    this.#awaitOthers(others, body.length + overheadOf(destination.headers), outcomes, tag)
    return [outcomes, tag]
  }

  #routeAgain(message: CheckedMessage): Promise<void> | undefined {
    const { destination: earlier, body } = message.routed
    const fail = (error: unknown) => {
      this.#reporting(error)
      message.onFailed(message.onRouted(1))
    }
    try {
      if (this.#again?.earlier !== earlier || this.#again.result.changes !== this.#parts.view.changes)
        this.#again = { earlier, result: this.#destinations.again(earlier) }
    } catch (error) {
      return void fail(error)
    }
    const destination = this.#again.result
    const { targets, guarded, envelope, headers, sendToOthers } = destination
    message.routed.destination = destination
    if (targets.length === 0 && sendToOthers === undefined) return undefined
    const send = async () => {
      if (guarded !== undefined) await this.#parts.topics.gate.check(guarded, body, envelope.headers)
      const others = this.#sendToOthers(destination, body, message)
      const tag = message.onRouted(targets.length + others.length)
      this.#awaitOthers(others, body.length + overheadOf(headers), message, tag)
      if (targets.some(({ mustAdmit }) => mustAdmit)) await this.#allWritten()
      await this.#admitToEach(destination, body, message, tag)
      this.#flushBatches()
    }
    // The message must not end while it is being routed.
    message.left++
    return send()
      .catch(fail)
      .finally(() => message.onStored())
  }

  #sendToOthers(
    { envelope, headers, sendToOthers }: Destination,
    body: Uint8Array,
    { isConfirmed }: SendOutcomes,
  ): Others {
    // Copy the body. Temporary queues keep the value in memory, and `body` is a view that would keep the whole network
    // buffer alive.
    const confirm = isConfirmed ? undefined : 0
    return sendToOthers?.(new Uint8Array(body), { headers, expiresMs: envelope.expiresMs, confirm }) ?? noOthers
  }

  #awaitOthers(others: Others, bytes: number, outcomes: SendOutcomes, tag: number): void {
    for (const sent of others) {
      if (sent === 'stored') outcomes.onStored(tag)
      else this.#await(sent, outcomes, tag, bytes)
    }
  }

  #await(sent: Promise<unknown>, outcomes: SendOutcomes, tag: number, bytes: number): void {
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

  #collect(target: Target, body: Uint8Array, outcomes: SendOutcomes, tag: number): void {
    const { name, key, headers, overhead } = target
    const value = valueFor(target, body)
    const batch = getOrAdd(this.#batches, name, () => ({ records: [], tags: [], outcomes: [], bytes: 0 }))
    batch.records.push({ value, key, headers })
    batch.tags.push(tag)
    batch.outcomes.push(outcomes)
    batch.bytes += body.length + overhead
    this.#storing++
  }

  #flushBatches(): void {
    if (this.#batches.size === 0) return
    const batches = [...this.#batches]
    this.#batches.clear()
    for (const [queue, batch] of batches) {
      this.#hold(batch.bytes)
      this.#parts.queues.senderTo(queue).publishEach(batch.records, this.#confirming, this.#outcomesOf(batch))
    }
  }

  #outcomesOf({ tags, outcomes, bytes }: Batch): Outcomes {
    const settle = (first: number, count: number, isStored: boolean, error?: unknown) => {
      this.#hold((-bytes / tags.length) * count)
      for (let at = first; at < first + count; at++)
        this.#settle(outcomes[at] as SendOutcomes, tags[at] as number, isStored, error)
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
    if (this.#storing > 0) return
    this.#written.wake()
    if (this.#checked.size > 0) return
    this.#again = undefined
    this.#ended.wake()
  }
}
