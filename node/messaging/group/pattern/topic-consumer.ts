/** The part of a pattern's consumer that asks the leader of one topic's group. */

import { limits } from '../../../base/limits.ts'
import { expecting } from '../../../base/tasks.ts'
import type { TakeRequest } from '../../lending/calls.ts'
import type { LocalConsumer } from '../../lending/client/consumer.ts'
import type { Seat } from '../../lending/client/delivery.ts'
import { Prefetched } from '../../lending/client/prefetched.ts'
import type { LogQueue } from '../../lending/client/queue.ts'
import { Take } from '../../lending/client/take.ts'

export interface TopicConsumerParts {
  readonly seat: Seat
  open(): Promise<LogQueue>
  /** Called when the leader has a record. Answer with `takeTurn`. */
  onReady(): void
  /** Called when records that the application has not received in time have gone back. */
  onStale(): void
  onEnd(error: unknown): void
}

export class TopicConsumer implements LocalConsumer {
  left: Promise<void> | undefined
  readonly prefetched: Prefetched
  readonly #parts: TopicConsumerParts
  #queue: LogQueue | undefined
  #take: Take | undefined
  #takes = 0
  #isOver = false
  /** A crash costs each requested record an attempt, so this grows only with what the topic has. */
  #size = 1

  constructor(parts: TopicConsumerParts) {
    this.#parts = parts
    this.prefetched = new Prefetched(() => {
      this.#size = 1
      queueMicrotask(parts.onStale)
    })
    this.#open()
  }

  /** Fetches up to `room` records, and calls `onEnded` when they are in `prefetched`. */
  takeTurn(room: number, onEnded: () => void): void {
    const queue = this.#queue
    const fetch = async (): Promise<void> => {
      if (queue === undefined || this.prefetched.size > 0) return
      const take = this.#ask(queue, { max: Math.min(room, this.#size), waitMs: 0 })
      const lent = (await take.result.catch(expecting('NoMajority'))) ?? []
      this.#size = Math.min(limits.groupConcurrencyMax, Math.max(this.#size, 4 * lent.length))
      this.prefetched.fill(queue, lent, take.freshUntil)
      if (this.#isOver) this.prefetched.giveBack()
    }
    const next = (): Promise<void> | undefined => {
      this.prefetched.watch()
      return queue && this.#peek(queue)
    }
    fetch()
      .finally(onEnded)
      .then(next)
      .catch((error) => this.#onFailed(queue, error))
  }

  giveBack(): void {
    this.#take?.cancel()
    this.prefetched.giveBack()
  }

  onClosed(error: unknown): void {
    if (error === undefined) this.#open()
    else this.fail(error)
  }

  end(): void {
    this.fail(undefined)
  }

  fail(error: unknown): void {
    if (this.#isOver) return
    this.#isOver = true
    this.giveBack()
    this.left = this.#queue?.leave(this, this.#parts.seat, this.#take)
    this.#parts.onEnd(error)
  }

  #open(): void {
    this.#queue = undefined
    const join = async (queue: LogQueue): Promise<void> => {
      if (this.#isOver) return
      this.#queue = queue
      queue.join(this)
      await this.#peek(queue).catch((error) => this.#onFailed(queue, error))
    }
    this.#parts
      .open()
      .then(join)
      .catch((error) => this.fail(error))
  }

  async #peek(queue: LogQueue): Promise<void> {
    while (!this.#isOver && this.#queue === queue) {
      const take = this.#ask(queue, { max: 0, waitMs: limits.queuePollMs, peeks: true })
      await take.result
      if (take.isReady && !this.#isOver) return this.#parts.onReady()
    }
  }

  #ask(queue: LogQueue, wanted: Pick<TakeRequest, 'max' | 'waitMs' | 'peeks'>): Take {
    const asker = { ...queue.askerOf(this.#parts.seat, 0), number: ++this.#takes }
    this.#take = new Take(queue, { ...asker, ...wanted }, queue.settler.returned())
    return this.#take
  }

  #onFailed(queue: LogQueue | undefined, error: unknown): void {
    if (queue === this.#queue) this.fail(error)
  }
}
