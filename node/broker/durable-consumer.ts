/** Passes the records of a durable queue to a gateway's `Sink`, as fast as the sink accepts them. */

import { Wakeup } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { LoadBudget } from '../messaging/group/delivery/load-budget.ts'
import type { QueueConsumer } from '../messaging/queue/consumer.ts'
import type { QueueSeat } from '../messaging/queue/consumers.ts'
import type { PublicQueue } from '../messaging/queue/queue.ts'
import type { Flow } from '../messaging/topic/traffic.ts'
import { type Consumer, Credit, type Sink } from './consumer.ts'
import type { Ranked } from './consumer-ranks.ts'
import { brokerErrors } from './errors.ts'
import type { BrokerParts } from './parts.ts'

export interface DurableConsumerParts {
  queue: PublicQueue<Uint8Array>
  seat: QueueSeat
  credit: number
  /** The text of the consumer's selector. */
  where: string | undefined
  sink: Sink
  budget: LoadBudget
}

export class DurableConsumer implements Consumer {
  readonly #records: QueueConsumer<Uint8Array>
  readonly #sink: Sink
  readonly #flow: Flow
  readonly #budget: LoadBudget
  readonly #credit: Credit
  readonly #seat: QueueSeat
  readonly #parts: BrokerParts
  #unwatchRights: (() => void) | undefined
  #left: Promise<void> | undefined
  readonly #change = new Wakeup()
  readonly #name: string
  readonly #unrank: (() => void) | undefined
  #isPaused = false
  #isClosed = false

  constructor({ queue, seat, credit, where, sink, budget }: DurableConsumerParts, parts: BrokerParts) {
    const { clock, groups } = parts
    this.#parts = parts
    this.#sink = sink
    this.#flow = queue.flow
    this.#seat = seat
    // `consume` accepts neither 0 nor a large concurrency, so `limit` applies the credit.
    const concurrency = Math.max(1, Math.min(credit, limits.groupConcurrencyMax))
    this.#records = queue.consume({ concurrency, where }, { ...seat, leave: () => this.#leave() })
    this.#budget = budget
    this.#records.serveClient(budget)
    if (credit !== concurrency) this.#records.limit(credit)
    this.#credit = new Credit(credit, clock, () => this.#applyLimit())
    this.#name = queue.name
    // The leader of a log applies priorities itself. As in RabbitMQ, a classic queue's single active
    // consumer ignores them.
    const isRanked = !parts.logs.queues.has(queue.name) && !parts.queues.rules.catalog.rulesOf(queue.name)?.singleActive
    this.#unrank = isRanked ? parts.ranks.add(queue.name, this.#ranked(seat.priority ?? 0)) : undefined
    // The pump fails if the queue is deleted on any peer, or if this peer closes. `#onEnded` then notifies the sink.
    this.#pump()
      .catch(clock.tasks.reporting('deliver to a client', brokerErrors))
      .finally(() => this.#onEnded(groups.isDraining))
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
    this.#records.endForNow()
    const leaving = this.#leave()
    return this.#records.left?.then(() => leaving) ?? leaving
  }

  #ranked(priority: number): Ranked {
    return {
      priority,
      hasRoom: () => this.#records.takesAny && this.#sink.hasRoom(),
      setOutranked: (isOutranked) => {
        const isPaused = this.#records.outrank(isOutranked)
        if (isPaused === this.#isPaused) return
        this.#isPaused = isPaused
        this.#applyLimit()
      },
    }
  }

  #applyLimit(): void {
    this.#records.limit(this.#isPaused ? 0 : this.#credit.value)
    this.#change.wake()
  }

  #leave(): Promise<void> {
    this.#unrank?.()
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
      if (mustWait) await this.#awaitRoom(record.value.length)
      // A record that timed out during the wait has gone to another consumer.
      const isLost = mustWait && !record.isHeld()
      const isForbidden = this.#sink.mayRead?.(record.headers) === false
      if (isForbidden && this.#unwatchRights === undefined) this.#selectReadable()
      this.#parts.ranks.update(this.#name)
      if (!isForbidden && !isLost && !this.#isPaused && this.#left === undefined && this.#sink.hasRoom()) {
        record.countIn(this.#flow)
        this.#sink.onDelivery(record)
      } else record.returnUnused()
    }
    return !done
  }

  /** A selector's results are kept under its text, so each change of permissions needs a new text. */
  #selectReadable(): void {
    const text = `readable ${this.#parts.random.float()}`
    this.#unwatchRights ??= this.#parts.users.accounts.watch(() => this.#selectReadable())
    this.#records.select({
      text,
      equality: undefined,
      passes: 0,
      matches: ({ headers }) => this.#sink.mayRead?.(headers) ?? true,
    })
  }

  /** Waits until the sink has room. Meanwhile, a large waiting record counts towards the client's memory budget. */
  async #awaitRoom(bytes: number): Promise<void> {
    const records = this.#records
    const endHold = bytes < limits.groupLargeRecordBytes ? undefined : this.#budget.hold(bytes)
    while (!this.#sink.hasRoom() && this.#left === undefined && !records.isOverLimit) await this.#change.next()
    endHold?.()
  }

  #onEnded(isDraining: boolean): void {
    this.#credit.close()
    this.#unwatchRights?.()
    // A cancelled client would not consume again on another peer. So it only loses its connection.
    if (!this.#isClosed && !isDraining) this.#sink.onCancelled()
  }
}
