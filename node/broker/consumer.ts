/** A consumer as gateways see it, of a durable or a temporary queue alike. */
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { Headers } from '../types.ts'

/** A message on its way to a client. */
export interface Delivery extends Settleable {
  readonly value: Uint8Array
  readonly headers: Headers
  /** How often the message was delivered, from 1. */
  readonly attempt: number
  /** Keep this until the client settles the message. It does not keep the bytes of a durable message in memory. */
  readonly settlement: Settleable
}

/** A message in the hands of a client. A promise resolves when the peer would remember the outcome after a crash. */
export interface Settleable {
  /** Others get the message after this time unless it is extended. Undefined: it stays with the client. */
  readonly visibilityMs: number | undefined
  extend(ms: number): Promise<void> | void
  ack(): Promise<void> | void
  /** As `ack`, for clients that do not wait for the result: a busy peer tells others of many at once. */
  ackPatiently(): Promise<void> | void
  /** Puts the message back. */
  nack(): Promise<void> | void
  /** Makes the message a dead letter. */
  reject(): Promise<void> | void
}

/** Where the messages of a consumer go. */
export interface Sink {
  /** Whether the client takes a message now. Call `Consumer.resume` when that changes. */
  hasRoom(): boolean
  /** Must not throw. */
  onDelivery(delivery: Delivery): void
  /** The queue was deleted or has failed, or the consumer has lost its place. The consumer has ended. */
  onCancelled(): void
}

export interface ConsumeOptions {
  /** The most unsettled messages that the client takes. May be `Infinity`. */
  readonly credit: number
  /** Allows no other consumer in the whole mesh. */
  readonly isExclusive: boolean
  /** Among the consumers of a temporary queue, others get messages only while this one has no room. */
  readonly priority: number
}

export interface Consumer {
  /** Changes the credit. The queue sets no more messages aside for the consumer than this. */
  grant(credit: number): void
  resume(): void
  /** The client keeps the messages that it has. Resolves when the rules of the queue have been applied. */
  close(): Promise<void>
}

/** Lowers a credit only after a moment, since consumers that share a limit lose and regain credit with each message. */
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

  grant(credit: number): void {
    this.#wanted = credit
    if (credit < this.value) this.#lowering ??= this.#clock.after(limits.queueCreditGraceMs, () => this.#apply())
    else this.#apply()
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
