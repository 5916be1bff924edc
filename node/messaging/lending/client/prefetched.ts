/** The messages of one response that the application has not received yet. They go back when they are stale. */

import type { Timer } from '../../../base/ports.ts'
import type { Codec } from '../../topic/codec.ts'
import type { DeliveredRecord } from './delivered-record.ts'
import type { Lent, Owner } from './loans.ts'
import type { LogQueue } from './queue.ts'

export class Prefetched {
  readonly #onStale: (used: number) => void
  #queue: LogQueue | undefined
  #lent: readonly Lent[] = []
  /** The application has received the messages before this place. */
  #next = 0
  #filledAt = 0
  #freshUntil = 0
  #timer: Timer | undefined

  /** `onStale` gets the number of messages that the application has received from the response. */
  constructor(onStale: (used: number) => void) {
    this.#onStale = onStale
  }

  get size(): number {
    return this.#lent.length - this.#next
  }

  fill(queue: LogQueue, lent: readonly Lent[], freshUntil: number): void {
    this.#queue = queue
    this.#lent = lent
    this.#filledAt = queue.logs.steady.now()
    this.#freshUntil = freshUntil
  }

  /** Call this if the application has not taken all messages at once. */
  watch(): void {
    const steady = this.#queue?.logs.steady
    if (this.size > 0) this.#timer ??= steady?.after(this.#freshUntil - steady.now(), () => this.#expire())
  }

  /** Hands the next message to the application. */
  deliver<T>(codec: Codec, owner: Owner): DeliveredRecord<T> | undefined {
    const queue = this.#queue as LogQueue
    if (this.size === 0) return undefined
    const now = queue.logs.steady.now()
    if (now > this.#freshUntil) this.#expire()
    while (this.size > 0) {
      const lent = this.#lent[this.#next++] as Lent
      queue.loans.renew(lent.delivery, now - this.#filledAt)
      const record = queue.loans.deliver<T>(lent, codec, owner)
      if (this.size === 0) this.#clear()
      if (record !== undefined) return record
    }
    return undefined
  }

  giveBack(): void {
    for (const { delivery } of this.#lent.slice(this.#next)) this.#queue?.loans.returnUnused(delivery)
    this.#clear()
  }

  #expire(): void {
    const used = this.#next
    this.giveBack()
    this.#onStale(used)
  }

  #clear(): void {
    this.#lent = []
    this.#next = 0
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
