/** The producers and consumers of closed connections that have yet to tell their leaders. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../contract.ts'

export class Departures {
  readonly #leaving = new Set<Promise<void>>()

  readonly add = (leaving: Promise<void>): void => {
    const forget = () => this.#leaving.delete(leaving)
    this.#leaving.add(leaving)
    leaving.then(forget, forget)
  }

  /** Waits briefly, so that the consumers can reconnect elsewhere before their leases expire. */
  async wait(clock: Clock): Promise<void> {
    const { promise: late, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(limits.clientCloseMs, resolve)
    await Promise.race([Promise.allSettled(this.#leaving), late])
    timer.cancel()
  }
}
