/**
 * Decides how many extra records are assigned to a consumer in advance, beyond its concurrency. The file is pure.
 *
 * Each delivery attempt is written to the control topic before the consumer gets the record. Without prefetching, a
 * fast consumer would keep waiting for those writes. The drawback is that a crash costs every prefetched record one
 * delivery attempt, so the dispatcher never prefetches a record's last attempt.
 *
 * A consumer with a low concurrency gets no prefetch. The user may have chosen a low concurrency so that a crash
 * affects few records.
 */
import { limits } from '../../../base/limits.ts'

export class Prefetch {
  readonly #concurrency: number
  #size = 0
  #countedSince = Number.NEGATIVE_INFINITY
  #delivered = 0
  #first: unknown

  constructor(concurrency: number) {
    this.#concurrency = concurrency
  }

  get size(): number {
    return this.#size
  }

  onDelivered(): void {
    this.#delivered++
  }

  onRefilled(now: number): void {
    const isInTime = now - this.#countedSince <= limits.groupAheadMs
    if (isInTime && this.#delivered < this.#concurrency) return
    const isFast = isInTime && this.#concurrency >= limits.groupBusyRecords
    if (isFast) this.#size = Math.min(limits.groupAheadSets * this.#concurrency, limits.groupConcurrencyMax)
    this.#countedSince = now
    this.#delivered = 0
  }

  /**
   * Call this on each heartbeat, with the first record in the consumer's buffer. If that record is the same as on the
   * previous call, the consumer is too slow. The method then turns prefetching off and returns true.
   */
  isSlow(first: unknown): boolean {
    const isSlow = this.#size > 0 && first !== undefined && first === this.#first
    if (isSlow) this.#size = 0
    this.#first = first
    return isSlow
  }
}
