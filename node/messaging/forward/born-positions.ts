/**
 * The births that a partition has stored, over any link. They are ranges, so a path that begins later, or lacks some
 * records, hides nothing that another path brings. This file does no IO.
 */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Registers } from '../log/state/registers.ts'
import { type Birth, familyOf } from './birth.ts'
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
  /** By origin and partition of an earlier layout, a position from which that partition has no records. */
  readonly absentFrom: Map<string, number> = new Map()

  /** Call this in the order of the records, and again for a batch that is repeated. */
  startOf({ secret, from, position }: Birth): number {
    if (this.#stretches.size > limits.forwardRangesMax) this.#stretches.clear()
    const stretch = getOrAdd(this.#stretches, secret, () => ({ from, next: from }))
    if (stretch.next !== from) stretch.from = from
    stretch.next = position + 1
    return stretch.from
  }
}

/** An `unsure` record may be stored although no range proves it. `born-copies.ts` then looks for it. */
export type Verdict = 'stored' | 'unsure' | 'new'

interface Family {
  readonly name: string
  /** The register with the stored ranges. */
  readonly ranges: string
  /** The register with each link's highest position. Many small ranges must not displace these. */
  readonly marks: string
}

/** The names of two marks beside those of the links: of all links together, and a flag that there are several. */
const anyLink = 'any'
const severalLinks = 'several'

export class BornPositions {
  readonly #registers: Pick<Registers, 'get'>
  readonly #path: Path
  readonly #families = new Map<string, Family>()
  readonly #read = new Map<string, Positions>()
  /** The added birth with the highest position in each family. */
  readonly #highest = new Map<Family, Birth>()

  constructor(registers: Pick<Registers, 'get'>, path: Path) {
    this.#registers = registers
    this.#path = path
  }

  /**
   * A site may have learnt a secret from its hub and sent false positions back, but only with a higher rank than the
   * real records have. So a range proves a position only to records of the same or a higher rank.
   */
  verdictOn(birth: Birth, { isEarlierLayout = false } = {}): Verdict {
    const { position, isSought } = birth
    const { name, ranges } = this.#familyOf(birth)
    if (!this.hasReached(birth)) return 'new'
    // A seek asks for the link's own records again.
    if (isSought && this.#isMarked(birth, this.#path.name, position)) return 'new'
    for (let rank = 0; rank <= birth.rank; rank++)
      if (this.#positionsIn(ranges).has({ origin: `${name} ${rank}`, position })) return 'stored'
    // A link's own positions drop its repeats, but only within one layout.
    return this.#isOnlyPath(birth) && !isEarlierLayout ? 'new' : 'unsure'
  }

  /** Whether any link has brought this or a later record of the origin. */
  hasReached(birth: Birth): boolean {
    return this.#isMarked(birth, anyLink, birth.position)
  }

  /** The path has brought all records of the origin from `since` on. */
  add(birth: Birth, since: number): void {
    const { rank, position } = birth
    const family = this.#familyOf(birth)
    this.#positionsIn(family.ranges).addFrom(since, { origin: `${family.name} ${rank}`, position })
    if (position > (this.#highest.get(family)?.position ?? -1)) this.#highest.set(family, birth)
  }

  /** All links share these registers, so no link may make a register too large. */
  changes(): [register: string, value: Uint8Array][] {
    const changed = new Set<string>()
    for (const [{ name, ranges, marks }, birth] of this.#highest) {
      const flags = this.#isOnlyPath(birth) ? [] : [severalLinks]
      for (const mark of [anyLink, this.#path.name, ...flags])
        this.#positionsIn(marks).addFrom(0, { origin: `${name} ${mark}`, position: birth.position })
      changed.add(ranges).add(marks)
    }
    return Array.from(changed, (name) => [name, this.#positionsIn(name).encode(limits.forwardRangesMin)])
  }

  #isOnlyPath(birth: Birth): boolean {
    if (!this.#isMarked(birth, anyLink)) return true
    return this.#isMarked(birth, this.#path.name) && !this.#isMarked(birth, severalLinks)
  }

  #isMarked(birth: Birth, mark: string, position = 0): boolean {
    const { name, marks } = this.#familyOf(birth)
    return this.#positionsIn(marks).has({ origin: `${name} ${mark}`, position })
  }

  #positionsIn(register: string): Positions {
    return getOrAdd(this.#read, register, () => new Positions(this.#registers.get(register)?.value))
  }

  #familyOf(birth: Birth): Family {
    return getOrAdd(this.#families, `${birth.secret} ${birth.descents}`, () => {
      const family = familyOf(birth)
      // When the log grows, a key moves to a partition whose ranges may cover it.
      const name = `${family}/${this.#path.partitions}`
      return { name, ranges: `born/${family[0]}`, marks: `reached/${family[0]}` }
    })
  }
}
