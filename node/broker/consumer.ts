/** The interfaces through which a gateway consumes. They are the same for durable and temporary queues. */

import { limits } from '../base/limits.ts'
import type { Selector } from '../base/message/selector/selector.ts'
import type { Clock, Timer } from '../base/ports.ts'
import type { Headers } from '../base/types.ts'
import type { QueueReceipt } from '../messaging/commit/commits.ts'

/** A message that is being delivered to a client. */
export interface Delivery extends Settleable {
  readonly value: Uint8Array
  readonly headers: Headers
  /** The number of times that the message has been delivered, including this delivery. */
  readonly attempt: number
  /** If true, the message must be marked as redelivered even in its first attempt, because it has lost its place. */
  readonly isOvertaken?: boolean
  /** Set for a message of a stream. */
  readonly streamOffset?: number
  /**
   * The methods that acknowledge or return the message. Keep this object instead of the whole delivery, because it does
   * not keep the body of a durable queue's message in memory.
   */
  readonly settlement: Settleable
}

/**
 * An unacknowledged message that a client holds. A returned promise resolves when the outcome would survive a crash.
 */
export interface Settleable {
  /**
   * The message is redelivered after this time, unless `extend` is called. Undefined means that there is no timeout.
   */
  readonly visibilityMs: number | undefined
  /** Lets another peer acknowledge the message when it finishes a commit. Undefined for a temporary queue. */
  readonly queueReceipt: QueueReceipt | undefined
  /** Whether the message is unsettled, and has not been given to another consumer. */
  isHeld(): boolean
  extend(ms: number): Promise<void> | void
  ack(): Promise<void> | void
  /**
   * Like `ack`, for clients that do not wait for the result. A busy peer may delay the acknowledgement, so that it can
   * replicate many at once.
   */
  ackPatiently(): Promise<void> | void
  /** Returns the message to the queue for redelivery. */
  nack(options?: { delayMs?: number }): Promise<void> | void
  /** Returns a message that the client's application never saw. The delivery does not count as an attempt. */
  returnUnused(): void
  /** Makes the message a dead letter. */
  reject(): Promise<void> | void
}

export interface Connected {
  describe(): { protocol: string; remoteHost: string; remotePort: number; user: string }
}

/** The gateway's object that receives a consumer's messages. */
export interface Sink {
  /** Describes the consumer for the inventory. A `prefetch` of 0 or `Infinity` means no limit. */
  holding?(): { connection: Connected; name?: string; prefetch: number; unacknowledged: number }
  /** Whether the client can accept a message now. Call `Consumer.resume` when the result changes. */
  hasRoom(): boolean
  /** For a durable queue: whether the user may read a message. The other messages wait for other consumers. */
  mayRead?(headers: Headers): boolean
  /** Passes a message to the client. Must not throw. */
  onDelivery(delivery: Delivery): void
  /**
   * Called when the core has ended the consumer. Either the queue was deleted or has failed, or another consumer has
   * replaced this one as the queue's exclusive or single active consumer.
   */
  onCancelled(): void
}

/** `last` is the newest message, and `latest` the first message after it. */
export type StreamStart = 'earliest' | 'last' | 'latest' | number | Date

export interface ConsumeOptions {
  /** For a stream: where to start. Default: `latest`. */
  readonly from?: StreamStart | undefined
  /** The maximum number of unacknowledged messages that the client accepts. It can be `Infinity`. */
  readonly credit: number
  /** If true, the queue allows no other consumer in the whole cluster. */
  readonly isExclusive: boolean
  /** Consumers with a lower priority get messages only while this one is full. */
  readonly priority: number
  /** If set, the consumer receives only matching messages. The other messages wait for other consumers. */
  readonly selector?: Selector | undefined
}

export interface Consumer {
  /**
   * Changes the credit. The queue reserves at most this many messages for the consumer. With `isFirm`, a lower credit
   * frees the reserved messages at once.
   */
  grant(credit: number, isFirm?: boolean): void
  resume(): void
  /** Resolves when all peers have offered their waiting messages, or soon after `isOver` returns true. */
  offered?(isOver: () => boolean): Promise<void>
  /**
   * Ends the consumer. The client can still acknowledge the messages that it holds. Resolves when the queue's rules,
   * such as `autoDelete`, have been applied.
   */
  close(): Promise<void>
}

/**
 * Holds a consumer's credit. An increase applies immediately, but a decrease applies only after a short delay.
 * Consumers that share one limit lose and regain credit with every message, and should keep their prefetched messages.
 */
export class Credit {
  value: number
  readonly #clock: Clock
  readonly #onChange: () => void
  #wanted: number
  #lowering: Timer | undefined

  constructor(value: number, clock: Clock, onChange: () => void) {
    this.value = value
    this.#wanted = value
    this.#clock = clock
    this.#onChange = onChange
  }

  grant(credit: number, isFirm = false): void {
    this.#wanted = credit
    if (isFirm || credit >= this.value) this.#apply()
    else this.#lowering ??= this.#clock.after(limits.queueCreditGraceMs, () => this.#apply())
  }

  close(): void {
    this.#lowering?.cancel()
  }

  #apply(): void {
    this.#lowering?.cancel()
    this.#lowering = undefined
    if (this.value === this.#wanted) return
    this.value = this.#wanted
    this.#onChange()
  }
}
