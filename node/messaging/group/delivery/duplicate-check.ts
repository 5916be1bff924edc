/** Detects expired records and duplicates at the moment of delivery. */

import type { FeedId } from '../../../base/types.ts'
import type { SteadyClock } from '../../../storage/feed/steady.ts'
import type { Progress } from '../progress/progress.ts'
import type { Backlog } from './backlog.ts'
import type { Delivery } from './delivery.ts'
import type { Duplicates } from './duplicates.ts'
import { expiryOf } from './queued-record.ts'

export interface DuplicateCheckOptions {
  clock: SteadyClock
  backlog: Backlog
  progress: Progress
  duplicates: Duplicates
  /**
   * Whether records with this deduplication id are duplicates even if their keys differ. If so, a duplicate is dropped
   * immediately. Other duplicates wait until the original is acknowledged, but records with different keys may be in
   * different slots and cannot wait for each other.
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

  isExpired(delivery: Delivery): boolean {
    return delivery.expires !== undefined && this.#options.clock.of(expiryOf(delivery)) <= this.#options.clock.now()
  }

  /**
   * Whether a duplicate of this record is in flight. That is rare, because duplicates are normally delivered one at a
   * time. It can happen when a late record shifts the start of a deduplication window. Two records that were in
   * separate windows may then become duplicates of each other.
   */
  isDuplicateInFlight(delivery: Delivery): boolean {
    return delivery.dedupId !== undefined && this.#hasDuplicateInFlight(delivery, delivery.dedupId)
  }

  // The next two methods are separate from their callers because they allocate closures. This way, checking a record
  // that has no deduplication id allocates nothing.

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
