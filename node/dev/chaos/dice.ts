/** Decides when a fault strikes. The choices depend only on the seed and on the number of earlier occasions. */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import { setRecent } from '../../base/wire/maps.ts'

/** Each fault strikes once in this many occasions, so that even a short test meets it. */
const periods = {
  duplicate: 10,
  reorder: 5,
  /** `disconnect` and `kill` have an occasion in each tick. */
  disconnect: 8,
  'lost-confirm': 10,
  slow: 20,
  /** Kafka's clients send a heartbeat every few seconds. */
  rebalance: 3,
  kill: 40,
} as const
/** The name of a fault of `grapevine dev --chaos`. */
export type Fault = keyof typeof periods
export const faults = Object.keys(periods) as Fault[]

/** A fault that has struck. */
export interface ChaosEvent {
  fault: Fault
  /** A sentence that says what has happened. */
  what: string
}

export class Dice {
  readonly #seed: number
  readonly #enabled: ReadonlySet<Fault>
  readonly #onFault: (event: ChaosEvent) => void
  readonly #occasions = new Map<string, number>()
  readonly #armed = new Set<Fault>()

  constructor(seed: number, enabled: readonly Fault[], onFault: (event: ChaosEvent) => void) {
    this.#seed = seed
    this.#enabled = new Set(enabled)
    this.#onFault = onFault
  }

  /** Makes the fault strike on its next occasion. */
  arm(fault: Fault): void {
    this.#armed.add(fault)
  }

  /** Counts an occasion. Each `place` counts by itself, so that clients do not change each other's faults. */
  strikes(fault: Fault, place: string, what: string): boolean {
    if (!this.#armed.delete(fault)) {
      if (!this.#enabled.has(fault)) return false
      const [occasion, period] = [this.#count(`${fault} ${place}`), periods[fault]]
      if (occasion % period !== this.#number(`${fault} ${Math.floor(occasion / period)}`) % period) return false
    }
    this.#onFault({ fault, what })
    return true
  }

  /** Returns a whole number below `end`. */
  draw(purpose: string, end: number): number {
    return this.#number(`${purpose} ${this.#count(purpose)}`) % end
  }

  #count(key: string): number {
    const count = this.#occasions.get(key) ?? 0
    setRecent(this.#occasions, key, count + 1, limits.devChaosPlacesMax)
    return count
  }

  #number(text: string): number {
    return hash('sha256', `${this.#seed} ${text}`, 'buffer').readUInt32BE()
  }
}
