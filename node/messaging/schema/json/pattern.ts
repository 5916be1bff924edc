/** Matches the patterns of JSON Schema in linear time, and charges the work to a budget. */
import { limits } from '../../../base/limits.ts'
import { NamePattern } from '../../../base/wire/name-pattern.ts'
import type { Budget } from '../compiled.ts'

/** `NamePattern` remembers the texts that it has matched, so a longer text gets a pattern of its own. */
const rememberedCharsMax = 64
const astral = /[\u{10000}-\u{10ffff}]/gu

export class Pattern {
  /** An estimate of the automaton's size. */
  readonly states: number
  readonly #text: string
  readonly #shared: NamePattern
  /** The pattern's characters beyond U+FFFF, in ascending order. */
  readonly #wide: readonly string[]

  /** Throws if the pattern is not supported. */
  constructor(pattern: string) {
    const plain = pattern.replace(/\\u([\da-fA-F]{4})|\\./gs, (found, digits?: string) => {
      const code = Number.parseInt(digits ?? '', 16)
      return digits === undefined ? found : code < 256 ? `\\x${digits.slice(2)}` : String.fromCharCode(code)
    })
    this.#wide = [...new Set(plain.slice(0, limits.patternCharsMax).match(astral))].sort()
    this.#text = this.#narrowed(plain) || '.*'
    try {
      this.#shared = new NamePattern(this.#text)
    } catch (error) {
      throw new Error(`the pattern ${pattern.slice(0, 100)} is not supported: ${(error as Error).message}`)
    }
    const counts = [...plain.matchAll(/(\d+),?\}/g)].reduce((product, [, count]) => product * (Number(count) || 1), 1)
    this.states = Math.min(limits.patternStatesMax, (plain.length + 1) * counts)
  }

  /** Throws `TooComplex`. */
  matches(text: string, budget: Budget): boolean {
    budget.spend((text.length + 1) * this.states)
    return (text.length > rememberedCharsMax ? new NamePattern(this.#text) : this.#shared).matches(this.#narrowed(text))
  }

  /** The matcher reads UTF-16 units. A surrogate pair becomes one unit, in an order that keeps ranges right. */
  #narrowed(text: string): string {
    return text.replace(astral, (char) => {
      const last = this.#wide.findLastIndex((each) => each <= char)
      return String.fromCharCode(0xd800 + 2 * last + (this.#wide[last] === char ? 1 : 2))
    })
  }
}
