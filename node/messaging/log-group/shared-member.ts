/** Connects one `consume()` call to a shared group, with one `Share` for each partition. */
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import type { LogDelivery } from './holding.ts'
import { Share, type SharedMemberOptions } from './share.ts'

export class SharedMember {
  readonly #options: SharedMemberOptions
  readonly #shares: Share[] = []
  readonly #ticking: Timer
  #turn = 0
  #leaving: Promise<void> | undefined

  constructor(options: SharedMemberOptions) {
    this.#options = options
    this.#ticking = options.logs.steady.every(limits.logTickMs, () => this.#tick())
    for (const [number, topic] of options.topics().entries()) this.#shares.push(new Share(options, number, topic))
  }

  take(onEnd: () => void): LogDelivery | undefined {
    const shares = this.#shares
    const room = this.#options.concurrency - shares.reduce((sum, { inFlight }) => sum + inFlight, 0)
    for (let left = shares.length; left > 0; left--) {
      this.#turn = (this.#turn + 1) % shares.length
      const delivery = shares[this.#turn]?.take(Math.min(room, limits.logGroupAheadMin), onEnd)
      if (delivery !== undefined) return delivery
    }
    return undefined
  }

  /** Waits up to one lease for the records in flight, and then returns the remaining records to the group. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  close(): void {
    this.#ticking.cancel()
    this.#options.onLeaving()
    for (const share of this.#shares) share.close()
    this.#options.onLeft()
  }

  async #leave(): Promise<void> {
    await null
    this.#options.onLeaving()
    await Promise.all(this.#shares.map((share) => share.leave()))
    this.close()
  }

  #tick(): void {
    const topics = this.#leaving === undefined ? this.#options.topics() : []
    // A partition that is added later is read from its start.
    for (let number = this.#shares.length; number < topics.length; number++)
      this.#shares.push(new Share({ ...this.#options, start: 'earliest' }, number, topics[number] as TopicName))
    for (const share of this.#shares) share.tick()
  }
}
