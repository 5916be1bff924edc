/** Detects expired records and duplicates at the moment of delivery. */
import type { SteadyClock } from '../../feed/steady.ts'
import type { FeedId } from '../../types.ts'
import type { Progress } from '../progress/progress.ts'
import type { Backlog } from './backlog.ts'
import type { Delivery } from './delivery.ts'
import type { Duplicates } from './duplicates.ts'

export interface DuplicateCheckOptions {
  clock: SteadyClock
  backlog: Backlog
  progress: Progress
  duplicates: Duplicates
  /**
   * Whether this deduplication id applies across all keys. If so, the first record with the id is delivered, and the
   * later records are dropped without waiting for its acknowledgement. They cannot wait, because they may be in
   * different slots.
   */
  isForAllKeys(dedupId: string): boolean
}

export class DuplicateCheck {
  readonly #options: DuplicateCheckOptions

  constructor(options: DuplicateCheckOptions) {
    this.#options = options
  }

  isObsolete(delivery: Delivery): boolean {
    const { dedupId } = delivery
    return this.isExpired(delivery) || (dedupId !== undefined && this.#isDuplicate(delivery, dedupId))
  }

  isExpired({ expires }: Delivery): boolean {
    return expires !== undefined && this.#options.clock.of(expires) <= this.#options.clock.now()
  }

  /**
   * Whether another record of the same deduplication window is in flight. That is rare, because the records of a window
   * are normally delivered one after another. But a record that arrives late can shift the window boundaries, so that
   * records from two windows end up in one.
   */
  isDuplicateInFlight(delivery: Delivery): boolean {
    return delivery.dedupId !== undefined && this.#hasDuplicateInFlight(delivery, delivery.dedupId)
  }

  // The next two methods allocate closures. They are kept apart from their callers, so that checking a record without a
  // deduplication id allocates nothing.

  #isDuplicate({ feed, index }: Delivery, dedupId: string): boolean {
    const { progress, duplicates, isForAllKeys } = this.#options
    const isDone = (other: FeedId, at: number, slot: number) => progress.isDone(slot, other, at)
    return duplicates.isDuplicate(dedupId, feed, index, isDone, isForAllKeys(dedupId))
  }

  #hasDuplicateInFlight({ feed, index }: Delivery, dedupId: string): boolean {
    const { backlog, duplicates } = this.#options
    return duplicates.isDuplicate(dedupId, feed, index, (other, at) => {
      const duplicate = backlog.deliveryOf(other, at)
      return duplicate !== undefined && backlog.isInFlight(duplicate)
    })
  }
}
