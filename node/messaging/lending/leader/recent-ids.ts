/** The deduplication ids of the last five minutes. The log keeps their messages, so a new leader finds all of them. */
import { hash } from 'node:crypto'
import { limits } from '../../../base/limits.ts'

interface Sent {
  readonly offset: number
  readonly time: number
}

export class RecentIds {
  /** In the order of the offsets. */
  readonly #sent = new Map<string, Sent>()
  readonly #max: number

  /** Beyond `max` ids, the oldest are forgotten early. */
  constructor(max = Number.POSITIVE_INFINITY) {
    this.#max = max
  }

  get size(): number {
    return this.#sent.size
  }

  get firstOffset(): number | undefined {
    return this.#sent.values().next().value?.offset
  }

  /** Returns the offset of the message that was sent with this id. */
  find(id: string, now: number): number | undefined {
    const sent = this.#sent.get(keyOf(id))
    return sent !== undefined && now - sent.time < limits.queueDedupMs ? sent.offset : undefined
  }

  add(id: string, offset: number, time: number): void {
    const key = keyOf(id)
    this.#sent.delete(key)
    this.#sent.set(key, { offset, time })
    // A map finds its first key slowly after many deletions, so forget many at once.
    if (this.#sent.size > this.#max) for (const old of this.#sent.keys().take(this.#max / 10)) this.#sent.delete(old)
  }

  forgetOld(now: number): void {
    for (const [key, { time }] of this.#sent) {
      if (now - time < limits.queueDedupMs) return
      this.#sent.delete(key)
    }
  }

  forgetBefore(end: number): void {
    for (const [key, { offset }] of this.#sent) if (offset < end) this.#sent.delete(key)
  }
}

/** Gives each id the same small size. */
export function keyOf(id: string): string {
  return hash('sha256', id, 'buffer').toString('latin1', 0, 16)
}
