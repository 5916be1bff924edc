/**
 * One OpenWire consumer: its prefetch window, its pulls, and the messages that it has not acknowledged.
 *
 * The client redelivers messages itself after a rollback or `recover`. A message therefore stays with its consumer
 * until it is acknowledged, declared poison, or the consumer closes.
 */
import type { Timer } from '../contract.ts'
import type { Destination } from '../jms/destination.ts'
import { JmsError, jmsErrors } from '../jms/errors.ts'
import type { Held, JmsDelivery, JmsSink, JmsSubscription } from '../jms/types.ts'
import { throwableOf } from './errors.ts'
import { destinationIn, keyOf, messageFor, messageIdOf } from './message.ts'
import type { Draft, Structure } from './structures.ts'
import type { Wire } from './wire.ts'

export interface Dispatched {
  readonly consumer: Consumer
  readonly tag: number
  readonly messageId: Draft<'MessageId'>
  readonly held: Held
  /** The application has seen the message, so the message no longer counts towards the prefetch size. */
  isSeen: boolean
  isInTransaction: boolean
}

export interface ConsumerParts {
  wire: Wire
  id: Structure<'ConsumerId'>
  info: Structure<'ConsumerInfo'>
  onReplyTo(destination: Destination): void
}

/** The `lastDeliveredSequenceId` of a client that does not know which messages its application has seen. */
export const lastSeenUnknown = -2
/** The timeouts of a pull that are no durations. */
const pullTimeouts = { none: -1, endless: 0 } as const
/** The longest delay that Node's timers support. */
const timerMsMax = 2 ** 31 - 1

export class Consumer implements JmsSink {
  readonly id: Structure<'ConsumerId'>
  readonly #parts: ConsumerParts
  /** The unacknowledged messages by tag, in delivery order. */
  readonly #dispatched = new Map<number, Dispatched>()
  #subscription: JmsSubscription | undefined
  #prefetch: number
  #seen = 0
  /** Set while a consumer without prefetch waits for a message. */
  #pull: { timer?: Timer } | undefined
  isClosed = false

  constructor(parts: ConsumerParts) {
    this.#parts = parts
    this.id = parts.id
    this.#prefetch = Math.max(0, parts.info.prefetchSize)
  }

  async open(): Promise<void> {
    const { wire, info } = this.#parts
    const name = info.subscriptionName
    const named = name === undefined ? undefined : { name, isDurable: true, isShared: false }
    const options = { named, isBrowser: info.browser, more: info }
    const destination = destinationIn(info.destination)
    this.#subscription = await wire.client.subscribe({ ...options, destination, credit: this.#prefetch }, this)
  }

  start(): void {
    this.#subscription?.start()
  }

  hasRoom(): boolean {
    return this.#dispatched.size < this.#credit
  }

  onDelivery(delivery: JmsDelivery): void {
    const { wire, onReplyTo } = this.#parts
    const { held, message: given } = delivery
    const tag = wire.nextTag()
    const messageId = messageIdOf(given, tag, wire.producerId)
    const message = messageFor(delivery, messageId, wire.clock.now())
    const { destination, redeliveryCounter } = message
    this.#dispatched.set(tag, { consumer: this, tag, messageId, held, isSeen: false, isInTransaction: false })
    if (given.replyTo !== undefined) onReplyTo(given.replyTo)
    wire.send({ kind: 'MessageDispatch', consumerId: this.id, destination, message, redeliveryCounter })
    if (this.#pull !== undefined) this.#endPull()
  }

  onEnded(reason: 'browsed' | 'gone'): void {
    const { wire, info } = this.#parts
    if (reason === 'gone') {
      const error = new JmsError('not-found', `${info.destination?.name} was deleted, or could not be read`)
      wire.send({ kind: 'ConnectionError', exception: throwableOf(error) })
    }
    if (info.browser) this.#sendNothing()
    else wire.send({ kind: 'ConsumerControl', consumerId: this.id, destination: info.destination, close: true })
  }

  setPrefetch(prefetch: number): void {
    this.#prefetch = Math.max(0, prefetch)
    this.#endPull()
  }

  pull(timeoutMs: number): void {
    if (this.#prefetch > 0) return
    const pull: { timer?: Timer } = {}
    this.#pull?.timer?.cancel()
    this.#pull = pull
    this.#grant()
    // An empty dispatch would tell a browser that it has seen all messages.
    if (timeoutMs === pullTimeouts.endless || this.#parts.info.browser) return
    const giveUp = () => {
      if (this.#pull !== pull) return
      this.#endPull()
      this.#sendNothing()
    }
    if (timeoutMs <= pullTimeouts.none)
      this.#subscription
        ?.drained()
        .catch(this.#parts.wire.clock.tasks.reporting('answer a pull', jmsErrors))
        .finally(giveUp)
    else pull.timer = this.#parts.wire.clock.after(Math.min(timeoutMs, timerMsMax), giveUp)
  }

  /**
   * Returns the messages from `first` to `last`, or from the oldest if `first` is undefined. Returns undefined if the
   * consumer does not hold both ends, which happens when the client acknowledges deliveries from before a failover.
   */
  range(first: Structure<'MessageId'> | undefined, last: Structure<'MessageId'> | undefined): Dispatched[] | undefined {
    const [from, to] = [first && this.find(first), last && this.find(last)]
    if (to === undefined || (first !== undefined && from === undefined)) return undefined
    if (from === to) return [to]
    const range: Dispatched[] = []
    for (const each of this.#dispatched.values()) {
      if (each.tag > to.tag) break
      if (each.tag >= (from?.tag ?? 0)) range.push(each)
    }
    return range.length === 0 ? undefined : range
  }

  find(id: Structure<'MessageId'>): Dispatched | undefined {
    const tagged = this.#dispatched.get(id.brokerSequenceId)
    if (tagged?.messageId.producerSequenceId === id.producerSequenceId) return tagged
    // After a failover, the client acknowledges a redelivered message with the tag of its first delivery.
    const key = keyOf(id)
    for (const each of this.#dispatched.values())
      if (each.messageId.producerSequenceId === id.producerSequenceId && keyOf(each.messageId) === key) return each
    return undefined
  }

  onSeen(messages: readonly Dispatched[]): void {
    for (const each of messages) {
      if (!each.isSeen) this.#seen++
      each.isSeen = true
    }
    this.#grant()
  }

  /** Call this for a message that is being settled. */
  forget(message: Dispatched): void {
    if (this.#dispatched.delete(message.tag) && message.isSeen) this.#seen--
    this.#grant()
  }

  /** Only the messages up to the tag `lastSeen` count as redelivered afterwards. Never rejects. */
  close(lastSeen: number): Promise<void> | undefined {
    this.isClosed = true
    this.#endPull()
    const closing = this.#subscription?.close()
    for (const { held, tag, isSeen, isInTransaction } of this.#dispatched.values()) {
      if (isInTransaction) continue
      // A peer that keeps sending its clients away must not use up the redeliveries of all that they have prefetched.
      if (!isSeen && lastSeen === lastSeenUnknown && this.#parts.wire.hasEnded()) held.release('uncounted')
      else if (isSeen || lastSeen === lastSeenUnknown || tag <= lastSeen) held.release()
      else held.returnUnused()
    }
    this.#dispatched.clear()
    return closing
  }

  get #credit(): number {
    if (this.#prefetch > 0) return this.#prefetch + this.#seen
    return this.#pull === undefined ? 0 : this.#dispatched.size + 1
  }

  #grant(): void {
    this.#subscription?.grant(this.#credit)
    this.#subscription?.resume()
  }

  #endPull(): void {
    this.#pull?.timer?.cancel()
    this.#pull = undefined
    this.#grant()
  }

  #sendNothing(): void {
    const { wire, info } = this.#parts
    wire.send({ kind: 'MessageDispatch', consumerId: this.id, destination: info.destination })
  }
}
