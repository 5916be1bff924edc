/**
 * The births that a partition has stored, over any link. They are ranges, so a path that begins later, or lacks some
 * records, hides nothing that another path brings. This file does no IO.
 */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Registers } from '../log/state/registers.ts'
import { type Birth, secretAfter } from './birth.ts'
import { Positions } from './positions.ts'

/** The link that brings records. */
export interface Path {
  readonly name: string
  /** The number of partitions that the receiver has divided the records among. */
  readonly partitions: number
}

/**
 * Finds how far back a run has brought each origin without a gap. A partition gets only some of an origin's records,
 * and would otherwise need a range for each.
 */
export class Trail {
  readonly #stretches = new Map<string, { from: number; next: number }>()

  /** Call this in the order of the records, and again for a batch that is repeated. */
  startOf({ secret, from, position }: Birth): number {
    if (this.#stretches.size > limits.forwardRangesMax) this.#stretches.clear()
    const stretch = getOrAdd(this.#stretches, secret, () => ({ from, next: from }))
    if (stretch.next !== from) stretch.from = from
    stretch.next = position + 1
    return stretch.from
  }
}

interface Family {
  readonly positions: Positions
  readonly register: string
  /** The name of the origin, which is the same after any number of descents. */
  readonly name: string
}

export class BornPositions {
  readonly #registers: Pick<Registers, 'get'>
  readonly #path: Path
  readonly #families = new Map<string, Family>()
  readonly #read = new Map<string, Positions>()
  readonly #changed = new Map<string, Positions>()

  constructor(registers: Pick<Registers, 'get'>, path: Path) {
    this.#registers = registers
    this.#path = path
  }

  /**
   * A site may have learnt a secret from its hub and sent false positions back, but only with a higher rank than the
   * real records have. So a position counts only against records of the same or a higher rank.
   */
  has(birth: Birth): boolean {
    const { position, isSought } = birth
    const { positions, name } = this.#familyOf(birth)
    // A seek asks for the link's own records again.
    if (isSought && positions.has({ origin: `${name} ${this.#path.name}`, position })) return false
    for (let rank = 0; rank <= birth.rank; rank++)
      if (positions.has({ origin: `${name} ${rank}`, position })) return true
    return false
  }

  /** The path has brought all records of the origin from `since` on. */
  add(birth: Birth, since: number): void {
    const { rank, position } = birth
    const { positions, register, name } = this.#familyOf(birth)
    positions.addFrom(since, { origin: `${name} ${rank}`, position })
    positions.addFrom(0, { origin: `${name} ${this.#path.name}`, position })
    this.#changed.set(register, positions)
  }

  /** All links share these registers, so no link may make a register too large. */
  changes(): [register: string, value: Uint8Array][] {
    return Array.from(this.#changed, ([register, positions]) => [register, positions.encode(limits.forwardRangesMin)])
  }

  #familyOf({ secret, descents }: Birth): Family {
    return getOrAdd(this.#families, `${secret} ${descents}`, () => {
      let last = secret
      for (let count = descents; count < limits.meshLinkDescentsMax; count++) last = secretAfter(last)
      const register = `born/${last[0]}`
      const positions = getOrAdd(this.#read, register, () => new Positions(this.#registers.get(register)?.value))
      // When the log grows, a key moves to a partition whose ranges may cover it.
      return { positions, register, name: `${last}/${this.#path.partitions}` }
    })
  }
}
