/**
 * Lets a saturated peer deliver a steady stream of messages several at a time, because most of a delivery's cost does
 * not depend on its size. See docs/internals/queues.md, "A saturated peer".
 *
 * A bundle leaves with an arriving message, so that both can share a write. If none arrives, the senders may be waiting
 * for the consumer, as in request and reply. The queue then waits more and more rarely. A single caller never waits,
 * because each of its messages finds the queue empty.
 */
import { limits } from '../../../base/limits.ts'
import type { Timer, Timers } from '../../../base/ports.ts'

const skipsMax = 255
/** Each useless wait costs a round trip of request and reply up to 60 ms, so two of them must be enough. */
const backOffFactor = 16
/** The size of a bundle that an overloaded peer aims at. */
const bundleMessages = 4
/** The weight of the latest gap in their mean. */
const gapWeight = 1 / 4

export class Bundler {
  readonly #clock: Timers
  readonly #release: () => void
  #deliveredAt = Number.NEGATIVE_INFINITY
  #arrivedAt = Number.NEGATIVE_INFINITY
  /** The recent mean time between arrivals. */
  #gapMs = 0
  #timer: Timer | undefined
  #isDue = false
  /** Whether a message has arrived before an earlier one was finished, since the last useless wait. */
  #isStream = false
  /** The deliveries that will not wait, and how many those were after the last useless wait. */
  #skips = 0
  #backOff = 0

  /** `release` must call `holds` again. */
  constructor(clock: Timers, release: () => void) {
    this.#clock = clock
    this.#release = release
  }

  /** Call this before the `holds` that first counts a new message. `unfinished` counts the earlier messages. */
  onArrival(unfinished: number): void {
    const now = this.#clock.now()
    this.#gapMs += gapWeight * (Math.min(now - this.#arrivedAt, limits.bundleMsMax) - this.#gapMs)
    this.#arrivedAt = now
    this.#isStream ||= unfinished > 0
    this.#isDue ||= now - this.#deliveredAt >= this.#intervalMs()
  }

  /** Takes the place of `holds` if no message is ready, or no consumer waits. */
  onNothingToHold(): void {
    this.#isDue = false
  }

  /** Whether the `ready` messages should wait for more. `room` is the credit of the consumers that can wait. */
  holds(ready: number, room: number, expiresInMs: number): boolean {
    const isDue = this.#isDue
    this.#isDue = false
    if (isDue || !this.#isStream || ready === 0 || ready >= Math.min(room / 2, limits.groupBusyRecords)) return false
    const intervalMs = this.#intervalMs()
    const leftMs = this.#deliveredAt + 2 * intervalMs - this.#clock.now()
    if (this.#timer === undefined && (this.#skips > 0 || leftMs <= 0 || !this.#clock.isSaturated?.())) return false
    if (expiresInMs < limits.queueImmediateMs) return false
    this.#timer ??= this.#clock.after(Math.max(intervalMs, leftMs), () => this.#onSilence())
    return true
  }

  onDelivered(): void {
    this.#deliveredAt = this.#clock.now()
    if (this.#skips > 0) this.#skips--
    if (this.#timer !== undefined) this.#backOff >>= 1
    this.close()
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** The more queues share an overloaded peer, the slower each stream is. A fixed interval would bundle nothing. */
  #intervalMs(): number {
    if (!this.#clock.isOverloaded?.()) return limits.bundleMs
    return Math.min(limits.bundleMsMax, Math.max(limits.bundleMs, bundleMessages * this.#gapMs))
  }

  #onSilence(): void {
    this.#timer = undefined
    this.#isStream = false
    this.#skips = this.#backOff = Math.min(skipsMax, backOffFactor * (this.#backOff + 1) - 1)
    this.#release()
  }
}
