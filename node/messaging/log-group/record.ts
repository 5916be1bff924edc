/** Defines the object that an application receives for each record when it consumes a log through a group. */

import type {
  FeedId,
  Headers,
  LogGroupRecord,
  NackOptions,
  PeerId,
  PlainMessage,
  QueueRecord,
  RejectOptions,
  TopicName,
} from '../../base/types.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { receiptOf, Settlement } from '../lending/client/delivered-record.ts'
import { decodeValue } from '../log/state/log-part.ts'
import type { Codec } from '../topic/codec.ts'
import { jsonOf } from '../topic/plain.ts'
import type { LogDelivery } from './holding.ts'

/**
 * A delivered record of an ordered log. It implements `QueueRecord`, so that gateways can treat it like a record of a
 * queue. For that interface, `feed` holds the partition number and `index` holds the offset.
 */
export class DeliveredLogRecord<T> implements LogGroupRecord<T>, QueueRecord<T> {
  readonly topic: TopicName
  readonly value: T
  readonly visibilityMs: number
  readonly #delivery: LogDelivery
  readonly #settlement: Settlement<LogDelivery>

  /** Throws `CodecFailed` if the record's value cannot be decoded. */
  constructor(log: TopicName, codec: Codec, delivery: LogDelivery, leaseMs: number) {
    const { batch, at } = delivery.record
    this.topic = log
    this.value = decodeValue(codec, batch.records.value(at)) as T
    this.visibilityMs = leaseMs
    this.#delivery = delivery
    this.#settlement = new Settlement(delivery.holding, delivery)
  }

  get partition(): number {
    return this.#delivery.holding.number
  }

  get offset(): number {
    return this.#delivery.index
  }

  get id(): string {
    return `${this.partition}/${this.offset}`
  }

  get key(): string | undefined {
    return this.#delivery.record.key
  }

  get headers(): Headers {
    const { batch, at } = this.#delivery.record
    return batch.records.headers(at)
  }

  get time(): number {
    const { batch, at } = this.#delivery.record
    return batch.head.fields.time + batch.records.timeDelta(at)
  }

  get publisher(): PeerId {
    return this.#delivery.record.batch.head.author
  }

  get feed(): FeedId {
    return this.#delivery.feed
  }

  get seq(): number {
    return this.#delivery.record.batch.head.fields.seq
  }

  get index(): number {
    return this.#delivery.index
  }

  get attempt(): number {
    return this.#delivery.attempt
  }

  get exact(): BlockRecord | undefined {
    return this.#delivery.record.exact
  }

  /** The record's number among the redriven dead letters. */
  get redriven(): number | undefined {
    return this.#delivery.record.redriven
  }

  /** Changes with each seek of the group. */
  get seek(): number {
    return this.#delivery.seek ?? 0
  }

  get fencingToken(): number {
    return this.#delivery.term
  }

  get receipt(): string {
    return receiptOf(this.#delivery)
  }

  ack(): Promise<void> {
    return this.#settlement.ack()
  }

  nack(options?: NackOptions): Promise<void> {
    return this.#settlement.nack(options)
  }

  reject(options?: RejectOptions): Promise<void> {
    return this.#settlement.reject(options)
  }

  extend(ms: number): Promise<void> {
    return this.#settlement.extend(ms)
  }

  release(): Promise<void> {
    return this.#settlement.release()
  }

  returnUnused(): void {
    this.#delivery.holding.returnUnused(this.#delivery)
  }

  toJSON(): PlainMessage<unknown> {
    return jsonOf(this)
  }
}
