/**
 * Slows the heaviest publishers while the peer is overloaded, so that heartbeats, deliveries and other namespaces keep
 * their turn. One rate limits the namespace that floods the peer, and a multiple of it the others. It falls while the
 * peer is overloaded, and rises otherwise. The state is local. See docs/operate/security.md, "Floods".
 */
import { limits } from '../base/limits.ts'
import type { Clock, Ports, Timer } from '../base/ports.ts'

interface Sender {
  bytes: number
  /** The smoothed bytes per ms. */
  rate: number
  /** The time at which the limit has paid for all bytes. */
  paidAt: number
  /** When the pause of each waiting publisher ends. */
  pauses: Map<unknown, { endsAt: number; readonly weight: number }>
  /** The sum of their weights. */
  weights: number
  /** Until then, a quota holds the namespace back, so slowing another would not help it. */
  heldUntil: number
}

/** A connection, or the requests that send to one queue. Each gets a share of its namespace's rate. */
export interface Publisher {
  readonly id: unknown
  readonly waitMsMax: number
  /** The size of the share. Default: 1. */
  readonly weight?: number
}

/** The limit changes by these factors in each step. */
const [fall, rise] = [0.8, 1.1]
/** The factors for a low limit on a busy peer. One late timer can have other causes, and must not cost much. */
const [slowFall, slowRise] = [0.94, 1.02]
/**
 * A flood keeps this share of the next namespace's rate. A publisher that awaits its confirmations needs more of the
 * peer's time for each byte, so equal rates would leave it less than half. Another namespace counts as the flood from
 * `floodFactor` times the flood's rate, which its own limit must allow.
 */
const [floodShare, floodFactor, othersFactor] = [1 / 3, 3.75, 6]
const trickleShare = 0.05
const smoothing = 0.3
/** A namespace below this many bytes per ms is forgotten. */
const idleRate = 0.01

export class FairShare {
  readonly #clock: Clock
  readonly #load: Ports['load']
  readonly #isDelivering: () => boolean
  readonly #senders = new Map<string, Sender>()
  #flood: Sender | undefined
  #rateMax = Number.POSITIVE_INFINITY
  #steppedAt = 0
  #timer: Timer | undefined

  /** `clock` is monotonic. Without `load`, nobody is slowed. */
  constructor(clock: Clock, load: Ports['load'], isDelivering: () => boolean) {
    this.#isDelivering = isDelivering
    this.#clock = clock
    this.#load = load
  }

  /** Counts published bytes. Returns for how many ms the peer must now stop reading from the publisher. */
  charge(namespace: string, bytes: number, publisher: Publisher, quotaWaitMs = 0): number {
    if (this.#load === undefined) return 0
    const now = this.#clock.now()
    const sender = this.#senders.get(namespace) ?? {
      bytes: 0,
      rate: 0,
      paidAt: 0,
      pauses: new Map(),
      weights: 0,
      heldUntil: 0,
    }
    this.#senders.set(namespace, sender)
    sender.bytes += bytes
    if (quotaWaitMs > 0) sender.heldUntil = now + quotaWaitMs + limits.fairStepMs
    const rateMax = this.#rateMax * (sender === this.#flood ? 1 : othersFactor)
    sender.paidAt = Math.max(sender.paidAt, now - limits.fairStepMs / 2) + bytes / rateMax
    if (this.#timer === undefined) this.#plan(now)
    // A publisher waits only for its own bytes, so a light one passes the heavy ones.
    const [{ pauses }, { id, waitMsMax, weight = 1 }] = [sender, publisher]
    const known = pauses.get(id)
    const weights = sender.weights - (known?.weight ?? 0) + weight
    const ownMs = Math.max(0, (known?.endsAt ?? now) - now) + (weights * bytes) / (weight * rateMax)
    const waitMs = Math.min(waitMsMax, sender.paidAt - now, ownMs)
    if (waitMs <= 0) return waitMs
    pauses.set(id, { endsAt: now + waitMs, weight })
    sender.weights = weights
    return waitMs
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
    for (const [namespace, sender] of this.#senders) {
      sender.rate += smoothing * (sender.bytes / ms - sender.rate)
      sender.bytes = 0
      // The debt ends with the last pause, or it would grow whenever a pause is cut short.
      let paidAtMax = now + limits.fairWaitMsMax
      for (const [id, { endsAt, weight }] of sender.pauses)
        if (endsAt > now) paidAtMax = Math.max(paidAtMax, endsAt)
        else if (sender.pauses.delete(id)) sender.weights -= weight
      sender.paidAt = Math.min(sender.paidAt, paidAtMax)
      if (sender.rate >= idleRate) continue
      this.#senders.delete(namespace)
      if (sender === this.#flood) this.#flood = undefined
    }
    const senders = [...this.#senders.values()].sort((a, b) => b.rate - a.rate)
    if ((senders[0]?.rate ?? 0) > floodFactor * (this.#flood?.rate ?? 0)) this.#flood = senders[0]
    const [first, lateMs] = [this.#flood?.rate ?? 0, ms - limits.fairStepMs]
    const next = senders.find((each) => each !== this.#flood && each.heldUntil <= now)?.rate ?? 0
    // A trickle suffers only from long turns of the event loop.
    const second = next > first * trickleShare || lateMs > limits.turnMs ? next : 0
    const isLate = lateMs > limits.fairLateMs || (lateMs > limits.fairDeliveryLateMs && this.#isDelivering())
    this.#rateMax = this.#nextRateMax(isLate, first, second)
    this.#timer = undefined
    if (this.#senders.size > 0) this.#plan(now)
    else this.#rateMax = Number.POSITIVE_INFINITY
  }

  /** `first` is the rate of the flood, and `second` that of the heaviest namespace that it may harm. */
  #nextRateMax(isLate: boolean, first: number, second: number): number {
    const [rateMax, low] = [this.#rateMax, limits.fairBytesPerSecondLow / 1_000]
    const isBusy = (this.#load?.() ?? 0) > limits.fairLoadMax
    const lowered = Math.min(rateMax, first) * fall
    if (isLate) return Math.max(lowered, Math.min(rateMax, low) * slowFall, limits.fairBytesPerSecondMin / 1_000)
    if (isBusy && second > 0) return Math.max(lowered, Math.min(rateMax * slowRise, low), second * floodShare)
    if (isBusy && rateMax < low) return rateMax * slowRise
    return rateMax > 4 * first ? Number.POSITIVE_INFINITY : rateMax * rise
  }
}
