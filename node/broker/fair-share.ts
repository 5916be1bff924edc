/**
 * Slows the heaviest publishers while the peer is overloaded, so that heartbeats, deliveries and other namespaces keep
 * their turn. One rate limits every namespace. It falls while the peer is overloaded, and rises otherwise. The state is
 * local. See docs/tenants.md, "Floods".
 */
import { limits } from '../base/limits.ts'
import type { Clock, Ports, Timer } from '../base/ports.ts'

interface Sender {
  bytes: number
  /** The smoothed bytes per ms. */
  rate: number
  /** The time at which the limit has paid for all bytes. */
  paidAt: number
}

/** The limit changes by these factors in each step. */
const [fall, rise] = [0.8, 1.1]
const smoothing = 0.3
/** A namespace below this many bytes per ms is forgotten. */
const idleRate = 0.01

export class FairShare {
  readonly #clock: Clock
  readonly #load: Ports['load']
  readonly #senders = new Map<string, Sender>()
  #rateMax = Number.POSITIVE_INFINITY
  #steppedAt = 0
  #timer: Timer | undefined

  /** `clock` is monotonic. Without `load`, nobody is slowed. */
  constructor(clock: Clock, load: Ports['load']) {
    this.#clock = clock
    this.#load = load
  }

  /** Counts published bytes. Returns for how many ms the peer must now stop reading from the publisher. */
  charge(namespace: string, bytes: number): number {
    if (this.#load === undefined) return 0
    const now = this.#clock.now()
    const sender = this.#senders.get(namespace) ?? { bytes: 0, rate: 0, paidAt: 0 }
    this.#senders.set(namespace, sender)
    sender.bytes += bytes
    sender.paidAt = Math.max(sender.paidAt, now - limits.fairStepMs / 2) + bytes / this.#rateMax
    if (this.#timer === undefined) this.#plan(now)
    return Math.min(limits.fairWaitMsMax, sender.paidAt - now)
  }

  close(): void {
    this.#timer?.cancel()
  }

  #plan(now: number): void {
    this.#steppedAt = now
    this.#timer = this.#clock.after(limits.fairStepMs, () => this.#step())
  }

  #step(): void {
    const now = this.#clock.now()
    const ms = Math.max(1, now - this.#steppedAt)
    let [first, second] = [0, 0]
    for (const [namespace, sender] of this.#senders) {
      sender.rate += smoothing * (sender.bytes / ms - sender.rate)
      sender.bytes = 0
      sender.paidAt = Math.min(sender.paidAt, now + limits.fairWaitMsMax)
      if (sender.rate < idleRate) this.#senders.delete(namespace)
      else [first, second] = [Math.max(first, sender.rate), Math.max(second, Math.min(first, sender.rate))]
    }
    const isLate = ms - limits.fairStepMs > limits.fairLateMs
    const isContended = (this.#load?.() ?? 0) > limits.fairLoadMax && second > 0
    // A namespace is slowed only to the rate of the next one, unless the whole peer is late.
    const rateMin = Math.max(limits.fairBytesPerSecondMin / 1_000, isLate ? 0 : second * rise)
    if (isLate || isContended) this.#rateMax = Math.max(rateMin, Math.min(this.#rateMax, first) * fall)
    else this.#rateMax = this.#rateMax > 4 * first ? Number.POSITIVE_INFINITY : this.#rateMax * rise
    this.#timer = undefined
    if (this.#senders.size > 0) this.#plan(now)
    else this.#rateMax = Number.POSITIVE_INFINITY
  }
}
