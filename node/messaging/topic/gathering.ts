/**
 * Holds a batch while several publishers keep adding to it. Publishers that were confirmed together send again
 * together, and waiting for the last of them halves the syncs. A lone publisher never waits.
 */
import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'

export class Gathering {
  readonly #clock: Clock
  #wasShared = false
  #turns = 0
  #publishes = 0
  #beganAt = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns undefined if the batch should be sealed now, or else a promise of the event loop's next turn. */
  wait(publishes: number, isFull: boolean): Promise<void> | undefined {
    const isGrowing = (publishes > 1 || this.#wasShared) && publishes > this.#publishes
    this.#publishes = publishes
    if (isGrowing && !isFull && this.#takeTurn()) return sleep(this.#clock, 0)
    this.#wasShared = publishes > 1
    this.#turns = this.#publishes = 0
    return undefined
  }

  /** The turns of an overloaded peer are long, so the time is limited too. */
  #takeTurn(): boolean {
    const now = this.#clock.now()
    if (this.#turns === 0) this.#beganAt = now
    return this.#turns++ < limits.gatherTurnsMax && now - this.#beganAt < limits.turnMs
  }
}
