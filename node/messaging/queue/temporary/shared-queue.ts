/** The interface of a temporary queue, which is the same whether the queue is on this peer or on another peer. */
import type { TypedBindOptions } from '../../../base/message/properties.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Headers } from '../../../base/types.ts'

export interface TemporaryMessage {
  readonly value: Uint8Array
  readonly headers: Headers
}

export interface TemporarySendOptions {
  headers?: Headers | undefined
  expiresMs?: number | undefined
}

export interface TemporaryConsumer {
  /** Called with each record. It may be called synchronously while a message is being sent, and must not throw. */
  onRecord(record: TemporaryRecord): void
  /**
   * Whether the consumer can take a record now. Whenever the result changes, the consumer must call `queue.deliver()`.
   * That call is unnecessary after settling a record, because settling triggers delivery automatically.
   */
  hasRoom(): boolean
  /** Consumers with a lower priority get records only while all higher-priority consumers are full. Default 0. */
  readonly priority?: number | undefined
  /**
   * The maximum number of unsettled records for this consumer. A queue on another peer sends this many records in
   * advance. Call `queue.deliver()` when the value changes.
   */
  readonly credit?: number | undefined
  /** If set, the consumer gets only matching messages. */
  readonly selector?: Selector | undefined
  /** If true, the queue allows no other consumer. */
  readonly isExclusive?: boolean | undefined
  /**
   * Called once, before the first record, to report whether the queue has accepted the consumer. The queue refuses a
   * consumer that would violate exclusive access. A refused consumer is cancelled.
   */
  onAdmitted?(isAdmitted: boolean): void
  /** Called when the queue is deleted or its peer is gone. Not called after the consumer has ended. */
  onQueueGone?(): void
}

/**
 * A message that has been delivered to a consumer. It can be settled once, and later calls do nothing. Until the
 * message is settled, it counts towards the memory budget of temporary queues.
 */
export interface TemporaryRecord extends TemporaryMessage, BaseRecord {
  /** Requeues the message at its original position. */
  nack(): void
  /** Requeues a record that no application has seen. Unlike with `nack`, the delivery does not count as an attempt. */
  returnUnused(): void
  /** Dead-letters the message. */
  reject(): void
}

/** The behaviour shared by the records of local and remote temporary queues. */
export abstract class BaseRecord {
  /** The number of times that the message has been delivered, starting at 1. */
  abstract readonly attempt: number
  abstract ack(): void

  get redelivered(): boolean {
    return this.attempt > 1
  }

  /** The object that has the methods `ack`, `nack` and `reject`. For a temporary queue, this is the record itself. */
  get settlement(): this {
    return this
  }

  /**
   * Always undefined, because temporary queues have no visibility timeout. For the same reason, `extend` does nothing.
   */
  get visibilityMs(): undefined {
    return undefined
  }

  get queueReceipt(): undefined {
    return undefined
  }

  /** Always true, because a temporary queue never takes a message away from its consumer. */
  isHeld(): boolean {
    return true
  }

  extend(): void {}

  ackPatiently(): void {
    this.ack()
  }
}

export interface QueueCounts {
  /** The number of messages that are waiting for a consumer. Messages in flight are not included. */
  ready: number
  inFlight: number
  consumers: number
}

/**
 * A queue on this peer answers synchronously. For a queue on another peer, the methods return promises, which may
 * reject with `TopicDeleted` or `RequestTimeout`.
 */
export interface SharedQueue {
  readonly name: string
  /**
   * The queue's protocol-specific settings, as JSON. If the queue is on another peer and has a generated name, this
   * field is valid only after a call of `counts()` has resolved.
   */
  readonly about: string
  /** True if the queue was deleted or its peer is gone. A new queue may already have the same name. */
  readonly isDeleted: boolean
  /** Adds a consumer, and returns a function that cancels it. Cancelling does not requeue its unsettled records. */
  consume(consumer: TemporaryConsumer): () => void
  /**
   * Delivers ready messages to the consumers. Call this when a consumer can take more records. Settling a record
   * triggers delivery automatically.
   */
  deliver(): void
  /** Takes the next ready message without registering a consumer. */
  take(): TemporaryRecord | undefined | Promise<TemporaryRecord | undefined>
  /** Yields the messages that are ready now, in arrival order, without consuming them. */
  browse(selector: Selector | undefined): Iterable<TemporaryMessage> | AsyncIterable<TemporaryMessage>
  counts(): QueueCounts | Promise<QueueCounts>
  /** Marks the queue as used, which restarts its `unusedMs` timer. */
  touch(): void
  /** Removes the ready messages, and returns how many were removed. */
  purge(): number | Promise<number>
  /**
   * Binds the queue to an exchange. Once this resolves, other peers can send to the queue through the exchange. Rejects
   * with `NoExchange` or `InvalidOption`.
   */
  bind(exchange: string, options?: TypedBindOptions): Promise<void>
  unbind(exchange: string, options?: TypedBindOptions): Promise<void>
  /** Deletes the queue and all of its messages. Messages in flight can no longer be settled. */
  delete(): void | Promise<void>
}
