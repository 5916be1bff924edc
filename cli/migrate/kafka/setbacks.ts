/** Runs the steps of a copy, and remembers the latest setback of each step until that step succeeds. */
import { Setback } from './failure.ts'

/** A change of leader takes less, and needs no warning. */
const warnAfterMs = 5_000

export class Setbacks {
  readonly #warn: (sentence: string) => void
  readonly #latest = new Map<string, { sentence: string; since: number }>()
  readonly #told = new Set<string>()

  constructor(warn: (sentence: string) => void) {
    this.#warn = warn
  }

  get sentences(): string[] {
    return [...new Set(Array.from(this.#latest.values(), ({ sentence }) => sentence))]
  }

  /** Rejects only with an error that a retry cannot mend. */
  async attempt(step: string, act: () => Promise<void>): Promise<void> {
    try {
      await act()
      this.forget(step)
    } catch (error) {
      if (!(error instanceof Setback)) throw error
      const since = this.#latest.get(step)?.since ?? Date.now()
      this.#latest.set(step, { sentence: error.message, since })
      if (Date.now() - since < warnAfterMs || this.#told.has(error.message)) return
      this.#told.add(error.message)
      this.#warn(`${error.message}. Trying again`)
    }
  }

  forget(step: string): void {
    this.#latest.delete(step)
    if (this.#latest.size === 0) this.#told.clear()
  }
}
