/** Bounds the work of one request, where sizes multiply. It counts steps, so every machine gives the same verdict. */
export class Work {
  steps = 0
  readonly #max: number
  readonly #refusal: () => Error

  constructor(max: number, refusal: () => Error) {
    this.#max = max
    this.#refusal = refusal
  }

  /** Throws the refusal once the steps are used up. */
  spend(steps: number): void {
    this.steps += steps
    if (this.steps > this.#max) throw this.#refusal()
  }
}
