/**
 * Caches responses for five minutes, so that a retried request gets the original response, as in SQS. A retry of
 * `SendMessage` is recognised by its deduplication id, and a retry of `ReceiveMessage` by its attempt id.
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../contract.ts'

const recentMs = 300_000

interface Remembered<T> {
  value: T
  at: number
  bytes: number
}

export class RecentAnswers<T> {
  readonly #clock: Clock
  /** The cached responses, oldest first. */
  readonly #answers = new Map<string, Remembered<T>>()
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get(id: string): T | undefined {
    const known = this.#answers.get(id)
    return known !== undefined && known.at > this.#clock.now() - recentMs ? known.value : undefined
  }

  /** `bytes` is the approximate memory size of the response. */
  set(id: string, value: T, bytes: number): void {
    this.delete(id)
    this.#answers.set(id, { value, at: this.#clock.now(), bytes })
    this.#bytes += bytes
    this.forgetOld()
  }

  forgetOld(): void {
    const now = this.#clock.now()
    for (const [oldest, { at }] of this.#answers) {
      if (at > now - recentMs && this.#bytes <= limits.sqsRecentBytesMax) break
      this.delete(oldest)
    }
  }

  delete(id: string): void {
    this.#bytes -= this.#answers.get(id)?.bytes ?? 0
    this.#answers.delete(id)
  }

  deleteAll(prefix: string): void {
    for (const id of this.#answers.keys()) if (id.startsWith(prefix)) this.delete(id)
  }
}
