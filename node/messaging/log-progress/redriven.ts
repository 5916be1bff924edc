/**
 * Tracks redriven records. These are dead letters that a group receives again, at their original offsets.
 *
 * A redrive adds the offsets to the redrive list, which the partition stores in the register `redriven/GROUP`. The
 * partition's holder copies the offsets into the group's progress. From that progress, the next holder learns which
 * redriven records are unfinished. This file does no IO.
 */
import { z } from 'zod'
import type { Register } from '../log/state/registers.ts'

/**
 * The list of dead letters that a group must receive again. A partition stores it under the name `redriven/GROUP`.
 * Entries are numbered from 1, in the order in which they were added.
 */
export interface RedriveList {
  /** The number of the last entry in `offsets`. Entries are numbered from 1, in the order in which they were added. */
  readonly last: number
  readonly offsets: readonly number[]
  /**
   * The ids of the dead letters that were added most recently. A peer can crash after it adds a dead letter to this
   * list, but before it acknowledges that dead letter in the dead-letter queue. These ids prevent the dead letter from
   * being added a second time.
   */
  readonly letters: readonly string[]
}

const storedList = z.object({ last: z.number(), offsets: z.array(z.number()), letters: z.array(z.string()) })
const lettersMax = 500

export const redrivenPrefix = 'redriven/'

export function decodeRedriveList(register: Register | undefined): RedriveList {
  if (register === undefined) return { last: 0, offsets: [], letters: [] }
  return storedList.parse(JSON.parse(Buffer.from(register.value).toString()))
}

export function encodeRedriveList({ letters, ...list }: RedriveList): Uint8Array {
  return Buffer.from(JSON.stringify({ ...list, letters: letters.slice(-lettersMax) }))
}

/** Returns the entries of the redrive list whose entry number is greater than `number`. */
export function redrivenAfter({ last, offsets }: RedriveList, number: number): [number: number, offset: number][] {
  const first = last - offsets.length + 1
  return offsets.map((offset, at): [number, number] => [first + at, offset]).slice(Math.max(0, number + 1 - first))
}

export const storedRedriven = z.object({
  taken: z.number(),
  open: z.array(z.tuple([z.number(), z.number(), z.number()])),
})

/**
 * The redriven records (dead letters that are delivered again) that a group has not finished yet. They are stored as
 * part of the group's progress. In this class, `number` is a record's position in the redrive list.
 */
export class Redriven {
  /** The position of the last entry that was copied from the redrive list into this object. */
  #taken: number
  readonly #open = new Map<number, { readonly offset: number; tries: number }>()

  constructor({ taken, open }: z.output<typeof storedRedriven> = { taken: 0, open: [] }) {
    this.#taken = taken
    for (const [number, offset, tries] of open) this.#open.set(number, { offset, tries })
  }

  toJSON(): z.output<typeof storedRedriven> {
    return { taken: this.#taken, open: [...this.#open].map(([number, { offset, tries }]) => [number, offset, tries]) }
  }

  get taken(): number {
    return this.#taken
  }

  get size(): number {
    return this.#open.size
  }

  /** Yields `[position in the redrive list, offset in the log]` for each unfinished record. */
  *[Symbol.iterator](): Generator<[number: number, offset: number]> {
    for (const [number, { offset }] of this.#open) yield [number, offset]
  }

  take(number: number, offset: number): void {
    this.#taken = number
    this.#open.set(number, { offset, tries: 0 })
  }

  finish(number: number): void {
    this.#open.delete(number)
  }

  triesOf(number: number): number {
    return this.#open.get(number)?.tries ?? 0
  }

  addTry(number: number): void {
    const record = this.#open.get(number)
    if (record !== undefined) record.tries++
  }
}
