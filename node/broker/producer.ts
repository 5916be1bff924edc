/**
 * Sends one client's messages in order. Consecutive messages with the same `Envelope` object are routed only once per
 * turn of the event loop. Messages for each durable queue are collected into a batch, which `flush` publishes.
 */
import { limits } from '../limits.ts'
import { sendHeaders } from '../message/headers.ts'
import { routingHeadersOf } from '../routing/dead-letters.ts'
import type { Route } from '../routing/routing.ts'
import { codecOf } from '../topic/codec.ts'
import type { Outcomes, PublicTopic } from '../topic/topic.ts'
import type { Headers, Outgoing, PublishOptions, TopicName } from '../types.ts'
import type { BrokerParts, Guard } from './parts.ts'

/**
 * Everything about a message except its body. Never modify an envelope. Reuse the same object for messages with equal
 * routing keys and headers, so that they are routed only once.
 */
export interface Envelope {
  /** If the exchange is undefined, each routing key in `routes` is the name of a queue. */
  readonly exchange: string | undefined
  readonly routes: readonly string[]
  readonly headers: Headers
  readonly expiresMs: number | undefined
  /** The message's priority, from 0 to 255. It applies only in queues that have priorities. */
  readonly rank: number
  /** If set, the message is published to this subject, and `exchange` and `routes` are ignored. */
  readonly subject?: SubjectAddress | undefined
  /** A queue drops a message if it received a message with the same id within the last five minutes. */
  readonly dedupId?: string | undefined
  /** If set, the message is stored now, and sent to its destination when it is due. */
  readonly schedule?: Schedule | undefined
}

/** Must survive `JSON.stringify`, because a schedule stores its envelope. */
export interface SubjectAddress {
  readonly name: string
}

/** The first delivery is `delayMs` after the send. With `cron`, it is `delayMs` after each time that matches. */
export interface Schedule {
  readonly delayMs?: number | undefined
  /** The number of further deliveries after the first, `periodMs` apart. */
  readonly repeat?: number | undefined
  readonly periodMs?: number | undefined
  readonly cron?: string | undefined
}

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
  onFailed(tag: number): void
}

export interface ProducerOptions {
  outcomes: SendOutcomes
  /**
   * Adds to the number of bytes that are waiting to be stored, or subtracts if `bytes` is negative. The gateway uses
   * the total to slow down the client.
   */
  hold(bytes: number): void
}

/** Write permission on this name allows a user to send to any queue in the namespace by the queue's name. */
export const defaultExchangeName = 'amq.default'

/** The minimum memory overhead of a record that is waiting to be written to disk. */
const recordBytes = 16

interface Target {
  readonly name: TopicName
  /** The headers to store in this queue. Undefined if there are none. */
  readonly headers: Headers | undefined
  /** The bytes of memory that a message needs in addition to its body. */
  readonly overhead: number
  readonly mustAdmit: boolean
}

interface Destination {
  readonly envelope: Envelope
  readonly headers: Headers
  readonly targets: readonly Target[]
  readonly sendToOthers: Route['sendToOthers']
  /** False if the exchange or queue is unknown here. It may exist anyway, because our copy of the registry can lag. */
  readonly isFound: boolean
}

interface Batch {
  readonly records: Outgoing<Uint8Array>[]
  readonly tags: number[]
  bytes: number
}

export class Producer {
  outcomes: SendOutcomes
  readonly #parts: BrokerParts
  readonly #guard: Guard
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
    this.#guard = guard
    this.#hold = hold
  }

  /**
   * Sends a message. If this returns a promise, the caller must await it before sending the next message. Do not modify
   * `body` until `flush` has been called and any returned promise has resolved. Throws or rejects with `BrokerError`.
   */
  send(envelope: Envelope, body: Uint8Array, onUnroutable?: () => void): void | Promise<void> {
    const destination = this.#destinationOf(envelope)
    const { targets, isFound } = destination
    const isLarge = body.length * targets.length > limits.fanOutBytesMax
    if (!isFound || isLarge || targets.some(({ mustAdmit }) => mustAdmit))
      return this.#sendInSteps(destination, body, onUnroutable)
    const tag = this.#begin(destination, body, targets.length, onUnroutable)
    for (const target of targets) this.#collect(target, body, tag)
  }

  /** Whether messages with this envelope can use `sendAlike` in the current turn. Throws `BrokerError`. */
  takesAlike(envelope: Envelope): boolean {
    const { targets, sendToOthers } = this.#destinationOf(envelope)
    return targets.length === 1 && sendToOthers === undefined && targets[0]?.mustAdmit === false
  }

  /** A much faster equivalent of calling `send` for each body. Each body must be smaller than a batch. */
  sendAlike(envelope: Envelope, bodies: readonly Uint8Array[], bodyBytes: number): void {
    // Publish the collected messages first, to preserve the order.
    this.#flushBatches()
    const [{ name, headers = {}, overhead }] = this.#destinationOf(envelope).targets as [Target]
    const { outcomes } = this
    const tag = outcomes.onRouted(1, bodies.length)
    const bytes = bodyBytes + overhead * bodies.length
    const each = bytes / bodies.length
    this.#storing += bodies.length
    this.#hold(bytes)
    this.#topic(name).publishAlike(bodies, headers, this.#confirming, {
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

  get #confirming(): PublishOptions {
    return this.outcomes.isConfirmed ? {} : { confirm: 0 }
  }

  #destinationOf(envelope: Envelope): Destination {
    if (this.#last?.envelope === envelope) return this.#last
    const { routing } = this.#parts
    const { routes, rank } = envelope
    const exchange = this.#exchangeOf(envelope)
    const isPlain = exchange === undefined && rank === 0
    const headers = isPlain
      ? envelope.headers
      : {
          ...envelope.headers,
          ...routingHeadersOf(exchange, routes),
          ...(rank > 0 && { [sendHeaders.rank]: String(rank) }),
        }
    const { queues: names, sendToOthers } = routing.route(
      { exchange, namespace: this.#guard.namespace, routes },
      headers,
    )
    const targets = names.size === 0 ? [] : this.#targetsOf(names, envelope, headers)
    const isFound =
      exchange === undefined
        ? targets.length > 0 || sendToOthers !== undefined
        : routing.settings(exchange) !== undefined
    this.#last = { envelope, headers, targets, sendToOthers, isFound }
    return this.#last
  }

  #targetsOf(names: Iterable<TopicName>, { expiresMs, rank }: Envelope, headers: Headers): Target[] {
    const { intake } = this.#parts.queues.rules
    const overhead = overheadOf(headers)
    return Array.from(names, (name) => {
      const ruled = intake.headersFor(name, { expiresMs, rank })
      const all = isEmpty(ruled) ? headers : { ...headers, ...ruled }
      return { name, headers: isEmpty(all) ? undefined : all, overhead, mustAdmit: intake.mustAdmit(name, expiresMs) }
    })
  }

  #exchangeOf({ exchange: name, routes }: Envelope): TopicName | undefined {
    const guard = this.#guard
    if (name === undefined) {
      if (!guard.may('write', defaultExchangeName) && !routes.every((route) => guard.may('write', route)))
        throw guard.refusal('forbidden', 'exchange', defaultExchangeName)
      return undefined
    }
    guard.require('write', 'exchange', name)
    const exchange = guard.storedName('exchange', name)
    if (this.#parts.routing.flags(exchange)?.isInternal) throw guard.refusal('internal-exchange', 'exchange', name)
    return exchange
  }

  /**
   * The slow path of `send`. It is used if we must first fetch the latest registry, check a queue's length or
   * consumers, or limit the memory that the copies of a large message take.
   */
  async #sendInSteps(first: Destination, body: Uint8Array, onUnroutable?: () => void): Promise<void> {
    const { catalog, intake } = this.#parts.queues.rules
    const { envelope } = first
    if (!first.isFound) await catalog.refresh()
    // Wait until our earlier messages are stored, so that the queues' length checks include them.
    else await this.stored()
    this.#last = undefined
    const destination = this.#destinationOf(envelope)
    if (!destination.isFound && envelope.exchange !== undefined)
      throw this.#guard.refusal('not-found', 'exchange', envelope.exchange)
    const { outcomes } = this
    const tag = this.#begin(destination, body, destination.targets.length, onUnroutable)
    let bytes = 0
    for (const target of destination.targets) {
      const letter = { value: body, headers: destination.headers }
      const admission = target.mustAdmit
        ? await intake.admit(target.name, letter, envelope.expiresMs).catch(() => 'refused')
        : 'admitted'
      if (admission === 'refused') outcomes.onFailed(tag)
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
      () => settle(false),
    )
  }

  #collect({ name, headers, overhead }: Target, value: Uint8Array, tag: number): void {
    let batch = this.#batches.get(name)
    if (batch === undefined) {
      batch = { records: [], tags: [], bytes: 0 }
      this.#batches.set(name, batch)
    }
    batch.records.push(headers === undefined ? { value } : { value, headers })
    batch.tags.push(tag)
    batch.bytes += value.length + overhead
    this.#storing++
  }

  #flushBatches(): void {
    if (this.#batches.size === 0) return
    const batches = [...this.#batches]
    this.#batches.clear()
    for (const [queue, batch] of batches) {
      this.#hold(batch.bytes)
      this.#topic(queue).publishEach(batch.records, this.#confirming, this.#outcomesOf(batch))
    }
  }

  #outcomesOf({ tags, bytes }: Batch): Outcomes {
    const { outcomes } = this
    const settle = (first: number, count: number, isStored: boolean) => {
      this.#hold((-bytes / tags.length) * count)
      for (let at = first; at < first + count; at++) this.#settle(outcomes, tags[at] as number, isStored)
    }
    return {
      onDone: (first, count) => settle(first, count, true),
      onFailed: (first, count) => settle(first, count, false),
    }
  }

  #topic(queue: TopicName): PublicTopic<Uint8Array> {
    return this.#parts.topics.own<Uint8Array>(queue, codecOf('bytes'))
  }

  #settle(outcomes: SendOutcomes, tag: number, isStored: boolean): void {
    if (isStored) outcomes.onStored(tag)
    else outcomes.onFailed(tag)
    this.#onSettled(1)
  }

  #onSettled(count: number): void {
    this.#storing -= count
    if (this.#storing === 0) for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

function isEmpty(headers: Headers): boolean {
  for (const _ in headers) return false
  return true
}

function overheadOf(headers: Headers): number {
  let bytes = recordBytes
  for (const name in headers) bytes += name.length + (headers[name]?.length ?? 0)
  return bytes
}
