/** Makes the messages for one object, and checks that exactly these arrive. */
import { Rng } from '../../world/random.ts'

/** Bodies are slices of this text, so that neighbours do not compress well together. */
const filler = Buffer.from(new Rng('filler').bytes(3 * 2 ** 19)).toString('base64')
const stride = 66_029

export class Ledger {
  readonly #name: string
  readonly #sizes: readonly number[]
  #count = 0

  constructor(name: string, sizes: readonly number[]) {
    this.#name = name
    this.#sizes = sizes
  }

  get count(): number {
    return this.#count
  }

  next(): string {
    return this.#bodyOf(this.#count++)
  }

  /** Throws unless `bodies` has every message of `next`, unchanged, in any order. */
  check(bodies: readonly string[]): void {
    const intact = new Set<number>()
    for (const body of bodies) {
      const number = Number.parseInt(body, 10)
      if (number < this.#count && body === this.#bodyOf(number)) intact.add(number)
    }
    if (intact.size < this.#count) throw new Error(`only ${intact.size} of ${this.#count} messages arrived intact`)
  }

  #bodyOf(number: number): string {
    const size = this.#sizes[number % this.#sizes.length] as number
    const head = `${number}:${this.#name}:`.slice(0, size)
    const from = (number * stride) % (filler.length - size)
    return head + filler.slice(from, from + size - head.length)
  }
}
