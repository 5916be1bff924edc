/** Passes the records of a durable queue to a gateway's `Sink`, as fast as the sink accepts them. */

import { Wakeup } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { LogConsumer } from '../messaging/lending/client/consumer.ts'
import type { DeliveredRecord } from '../messaging/lending/client/delivered-record.ts'
import type { QueueSeat } from '../messaging/queue/consumers.ts'
import type { PublicQueue } from '../messaging/queue/queue.ts'
import type { Flow } from '../messaging/topic/traffic.ts'
import { type Consumer, Credit, type Sink } from './consumer.ts'
import { brokerErrors } from './errors.ts'
import type { BrokerParts } from './parts.ts'

export interface DurableConsumerParts {
  queue: PublicQueue<Uint8Array>
  seat: QueueSeat
  credit: number
  /** The text of the consumer's selector. */
  where: string | undefined
  sink: Sink
}

export class DurableConsumer implements Consumer {
  readonly #records: LogConsumer<Uint8Array>
  readonly #sink: Sink
  readonly #flow: Flow
  readonly #credit: Credit
  readonly #seat: QueueSeat
  readonly #parts: BrokerParts
  #unwatchRights: (() => void) | undefined
  #left: Promise<void> | undefined
  readonly #change = new Wakeup()
  /** Names the messages that this consumer has declined under its user's present permissions. */
  #declinedId: string | undefined
  /** The record that waits for room in the sink. */
  #waiting: DeliveredRecord<Uint8Array> | undefined
  #isClosed = false

  constructor({ queue, seat, credit, where, sink }: DurableConsumerParts, parts: BrokerParts) {
    const { clock, logs } = parts
    this.#parts = parts
    this.#sink = sink
    this.#flow = queue.flow
    this.#seat = seat
    // `consume` accepts neither 0 nor a large concurrency, so `limit` applies the credit.
    const concurrency = Math.max(1, Math.min(credit, limits.groupConcurrencyMax))
    this.#records = queue.consume({ concurrency, where }, { ...seat, leave: () => this.#leave() })
    this.#records.serveClient()
    if (credit !== concurrency) this.#records.limit(credit)
    this.#credit = new Credit(credit, clock, () => this.#applyLimit())
    // The pump fails if the queue is deleted on any peer, or if this peer closes. `#onEnded` then notifies the sink.
    this.#pump()
      .catch(clock.tasks.reporting('deliver to a client', brokerErrors))
      .finally(() => this.#onEnded(logs.queues.isDraining))
  }

  grant(credit: number, isFirm?: boolean): void {
    this.#credit.grant(credit, isFirm)
  }

  resume(): void {
    this.#change.wake()
  }

  offered(isOver: () => boolean): Promise<void> {
    return this.#records.offered(isOver)
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#credit.close()
    this.#change.wake()
    // The leader must have this record back when the client opens its next consumer, or later records would pass it.
    this.#waiting?.returnUnused()
    this.#waiting = undefined
    this.#records.end()
    const leaving = this.#leave()
    return this.#records.left?.then(() => leaving) ?? leaving
  }

  #applyLimit(): void {
    this.#records.limit(this.#credit.value)
    this.#change.wake()
  }

  #leave(): Promise<void> {
    this.#left ??= this.#seat.leave()
    this.#change.wake()
    return this.#left
  }

  async #pump(): Promise<void> {
    while (await this.#passReady());
  }

  /**
   * Waits for a record, and delivers all records that are ready. Resolves with false when the consumer has ended. This
   * is separate from `#pump`, so that no variable keeps the last record in memory during the next wait.
   */
  async #passReady(): Promise<boolean> {
    const records = this.#records
    const { done, value } = await records.next()
    for (let record = value; record !== undefined; record = records.nextReady()) {
      const mustWait = !this.#sink.hasRoom()
      if (mustWait) await this.#awaitRoom(record)
      if (mustWait && this.#isClosed) break
      // A record that timed out during the wait has gone to another consumer.
      const isLost = mustWait && !record.isHeld()
      if (this.#sink.mayRead?.(record.headers) === false) this.#decline(record)
      else if (!isLost && this.#left === undefined && this.#sink.hasRoom()) {
        record.countIn(this.#flow)
        this.#sink.onDelivery(record)
      } else record.returnUnused()
    }
    return !done
  }

  /** The message waits for another consumer, or until the permissions change. */
  #decline(record: DeliveredRecord<Uint8Array>): void {
    const { random, users } = this.#parts
    this.#declinedId ??= String(random.float())
    this.#unwatchRights ??= users.accounts.watch(() => {
      this.#declinedId = String(random.float())
      this.#records.resetDeclined(this.#declinedId)
    })
    this.#records.decline(record, this.#declinedId)
  }

  async #awaitRoom(record: DeliveredRecord<Uint8Array>): Promise<void> {
    if (this.#isClosed) return record.returnUnused()
    this.#waiting = record
    while (!this.#sink.hasRoom() && this.#left === undefined && !this.#records.isOverLimit) await this.#change.next()
    this.#waiting = undefined
  }

  #onEnded(isDraining: boolean): void {
    this.#credit.close()
    this.#unwatchRights?.()
    // A cancelled client would not consume again on another peer. So it only loses its connection.
    if (!this.#isClosed && !isDraining) this.#sink.onCancelled()
  }
}
