/**
 * Limits the memory for large records that are assigned to consumers but not yet delivered. A consumer's concurrency
 * limits the number of records, but not their size. Without a budget, a backlog of large records would be loaded into
 * memory all at once.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'

/** The total number of bytes that all `LoadBudget` objects on this peer have reserved. */
export interface LoadedTotal {
  bytes: number
}

/**
 * The memory budget of one client, shared by its consumers. Each client has its own budget, so that a client that stops
 * reading does not block other clients.
 */
export class LoadBudget {
  readonly #clock: Clock
  readonly #total: LoadedTotal
  readonly #waiting = new Set<() => void>()
  #bytes = 0
  #isWaking = false

  constructor(clock: Clock, total: LoadedTotal) {
    this.#clock = clock
    this.#total = total
  }

  /**
   * Whether a record of this size fits into the budget. If this budget has no bytes reserved, any record fits. If the
   * result is false, `onRoom` is called later, when memory has been released.
   */
  hasRoom(bytes: number, onRoom: () => void): boolean {
    const fits =
      this.#bytes + bytes <= limits.groupLoadedBytesMax && this.#total.bytes + bytes <= limits.allGroupsLoadedBytesMax
    if (fits || this.#bytes === 0) return true
    this.#waiting.add(onRoom)
    return false
  }

  /** Reserves the bytes, and returns a function that releases them. */
  hold(bytes: number): () => void {
    this.#add(bytes)
    return () => {
      this.#add(-bytes)
      this.#wakeSoon()
    }
  }

  #add(bytes: number): void {
    this.#bytes += bytes
    this.#total.bytes += bytes
  }

  /**
   * Calls the waiting `onRoom` callbacks in a later turn of the event loop.
   *
   * The delay is for gateways. A record's memory is released when a gateway receives the record. But if the gateway's
   * client is not ready, the gateway must keep the record and reserve the memory again. The delay lets the gateway do
   * so before a waiting consumer takes the memory.
   */
  #wakeSoon(): void {
    if (this.#isWaking || this.#waiting.size === 0) return
    this.#isWaking = true
    this.#clock.after(0, () => {
      this.#isWaking = false
      const waiting = [...this.#waiting]
      this.#waiting.clear()
      for (const onRoom of waiting) onRoom()
    })
  }
}
