/**
 * Limits how many groups start on this peer at the same time. A starting member writes many control messages. If
 * hundreds of groups start at once, heartbeats arrive late and live members are declared dead, which causes even more
 * messages.
 */
import type { Clock, Timer } from '../../../base/ports.ts'

/**
 * The maximum number of groups that may start at once. In measurements with three peers on two cores, this value let
 * the groups start as fast as the CPUs allowed.
 */
const startingMax = 16
/** If a group takes longer than this to start, the next waiting group may start anyway. */
const patienceMs = 2_000

export class Admission {
  readonly #clock: Clock
  readonly #starting = new Map<object, Timer>()
  readonly #waiting = new Map<object, () => void>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves when the group may start. */
  async enter(group: object): Promise<void> {
    if (this.#starting.size >= startingMax) await new Promise<void>((resolve) => this.#waiting.set(group, resolve))
    else this.#begin(group)
  }

  isStarting(group: object): boolean {
    return this.#starting.has(group)
  }

  /** Lets the next group start. Call this when the group has finished starting, or is closed. */
  leave(group: object): void {
    this.#waiting.get(group)?.()
    this.#waiting.delete(group)
    const timer = this.#starting.get(group)
    if (timer === undefined) return
    timer.cancel()
    this.#starting.delete(group)
    for (const [next, resolve] of this.#waiting) {
      this.#waiting.delete(next)
      this.#begin(next)
      resolve()
      return
    }
  }

  #begin(group: object): void {
    this.#starting.set(
      group,
      this.#clock.after(patienceMs, () => this.leave(group)),
    )
  }
}
