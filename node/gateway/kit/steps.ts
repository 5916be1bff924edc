/** Runs a client's requests in order. While one request waits, the later ones queue up and count towards the budget. */
import type { Budget } from './budget.ts'

/** Returns a promise if later steps must wait. */
export type Step = () => Promise<void> | void

/** The memory of a queued step, apart from its frame. */
const stepBytes = 512

export class Steps {
  readonly #budget: Pick<Budget, 'hold'>
  readonly #onError: (error: unknown) => void
  #waiting: { step: Step; bytes: number }[] = []
  #isBusy = false

  constructor(budget: Pick<Budget, 'hold'>, onError: (error: unknown) => void) {
    this.#budget = budget
    this.#onError = onError
  }

  /** Runs the step at once if no earlier step is unfinished. `bytes` is the size of the step's frame. */
  run(bytes: number, step: Step): void {
    if (this.#isBusy) {
      this.#waiting.push({ step, bytes: bytes + stepBytes })
      this.#budget.hold(bytes + stepBytes)
      return
    }
    const unfinished = this.#attempt(step)
    if (unfinished !== undefined) this.#continueAfter(unfinished).catch(this.#onError)
  }

  async #continueAfter(first: Promise<void>): Promise<void> {
    this.#isBusy = true
    await first
    while (this.#waiting.length > 0) {
      const steps = this.#waiting
      this.#waiting = []
      for (const { step, bytes } of steps) {
        const unfinished = this.#attempt(step)
        if (unfinished !== undefined) await unfinished
        this.#budget.hold(-bytes)
      }
    }
    this.#isBusy = false
  }

  #attempt(step: Step): Promise<void> | undefined {
    try {
      const result = step()
      return result instanceof Promise ? result.catch(this.#onError) : undefined
    } catch (error) {
      this.#onError(error)
      return undefined
    }
  }
}
