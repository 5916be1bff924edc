/** A temporary queue as its users see it, whether it is on this peer or on another one. */
import type { TypedBindOptions } from '../../message/properties.ts'
import type { Headers } from '../../types.ts'

export interface TemporaryMessage {
  readonly value: Uint8Array
  readonly headers: Headers
}

export interface TemporarySendOptions {
  headers?: Headers | undefined
  expiresMs?: number | undefined
}

export interface TemporaryConsumer {
  /** Gets each record, also in the middle of `send`. It must not throw. */
  onRecord(record: TemporaryRecord): void
  /** Whether it takes a record now. Call `queue.deliver()` when that changes, unless a record was settled. */
  hasRoom(): boolean
  /** Others get records only while those with a higher priority have no room. Default 0. */
  readonly priority?: number | undefined
  /**
   * The most unsettled records that it can have, for queues of other peers, which send so many in advance. Call
   * `queue.deliver()` when it changes.
   */
  readonly credit?: number | undefined
  /** Allows no other consumer beside it. */
  readonly isExclusive?: boolean | undefined
  /** Called once, before the first record. False: the consumer conflicts with an exclusive one, and has ended. */
  onAdmitted?(isAdmitted: boolean): void
  /** The queue was deleted, or its peer is gone. Not called once the consumer has ended. */
  onQueueGone?(): void
}

/** A message in the hands of a consumer. Each is settled once; later calls do nothing. */
export interface TemporaryRecord extends TemporaryMessage {
  /** How often it was delivered, from 1. */
  readonly attempt: number
  readonly redelivered: boolean
  /** The record itself, whose bytes count for the memory of temporary queues until it is settled. */
  readonly settlement: this
  /** A record stays with its consumer for any time, so `extend` does nothing. */
  readonly visibilityMs: undefined
  extend(): void
  ack(): void
  ackPatiently(): void
  /** Puts it back in its old place. */
  nack(): void
  /** As `nack`, for a record that no application has seen. The delivery does not count. */
  returnUnused(): void
  /** Makes it a dead letter. */
  reject(): void
}

/** What the records of all temporary queues have in common. */
export abstract class BaseRecord {
  abstract readonly attempt: number
  abstract ack(): void

  get redelivered(): boolean {
    return this.attempt > 1
  }

  get settlement(): this {
    return this
  }

  get visibilityMs(): undefined {
    return undefined
  }

  extend(): void {}

  ackPatiently(): void {
    this.ack()
  }
}

export interface QueueCounts {
  /** Messages that wait, and messages that consumers have. */
  ready: number
  inFlight: number
  consumers: number
}

/** A queue of this peer answers at once. Calls to another peer reject with `TopicDeleted` and `RequestTimeout`. */
export interface SharedQueue {
  readonly name: string
  /** The settings that a protocol keeps. Of a queue with a generated name on another peer, known after `counts`. */
  readonly about: string
  /** Also when its peer is gone. Another queue may have the name by then. */
  readonly isDeleted: boolean
  /** Returns what ends the consumer. The records that it has stay with it. */
  consume(consumer: TemporaryConsumer): () => void
  /** Call this when a consumer has room again for another reason than a settled record. */
  deliver(): void
  /** The next message that waits, without a consumer. */
  take(): TemporaryRecord | undefined | Promise<TemporaryRecord | undefined>
  counts(): QueueCounts | Promise<QueueCounts>
  /** Counts as a use of the queue. */
  touch(): void
  /** Removes the messages that wait, and returns their number. */
  purge(): number | Promise<number>
  /** Others can send to it through the exchange once this resolves. Rejects with `NoExchange`, `InvalidOption`. */
  bind(exchange: string, options?: TypedBindOptions): Promise<void>
  unbind(exchange: string, options?: TypedBindOptions): Promise<void>
  /** Drops all messages; those that consumers have can no longer be settled. */
  delete(): void | Promise<void>
}
