/**
 * The memory budget that all temporary queues of a peer share. When the budget is used up, the peer emits a
 * `limit-reached` event.
 */
import { limits } from '../../../base/limits.ts'
import type { OnLimit } from '../../topic/stall-alerts.ts'

const max = limits.temporaryBytesMax
const reason = `Temporary queues hold ${max / 2 ** 20} MiB of unconsumed messages, and are rejecting new messages. Consume the messages, close the connections that own the queues, or give the queues a maximum length.`

export class SharedMemory {
  readonly #onLimit: OnLimit
  #bytes = 0
  #endReport: (() => void) | undefined

  constructor(onLimit: OnLimit) {
    this.#onLimit = onLimit
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Reserves `bytes`. Returns false and reserves nothing if the budget has too little left. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > max) {
      this.#endReport ??= this.#onLimit('temporaryBytesMax', reason)
      return false
    }
    this.#bytes += bytes
    return true
  }

  giveBack(bytes: number): void {
    this.#bytes -= bytes
    // Clear the `limit-reached` warning only when memory use has fallen to half of the limit. Otherwise the warning
    // would be raised again and again while memory use stays near the limit.
    if (this.#endReport === undefined || this.#bytes > max / 2) return
    this.#endReport()
    this.#endReport = undefined
  }
}
