/** Chooses the consumer for each unit, according to the group's mode. This file does no IO. */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { mixed } from '../../network/friends/short-hash.ts'
import { murmur3 } from '../log/access/key-hash.ts'
import { refuse } from '../log-progress/refusal.ts'
import type { SharingMode, Terms } from './calls.ts'
import type { Seat } from './seat.ts'
import type { Unit } from './units.ts'

interface Draining {
  readonly seat: Seat
  readonly from: number
  readonly to: number
}

/** An arrangement of fixed consumers. The lender makes a new one whenever a consumer joins or leaves. */
export class Seating {
  /** The only consumer that receives records, in the modes `exclusive` and `failover`. */
  readonly active: Seat | undefined
  /** Whether the choice depends on a unit's key. */
  readonly usesSlots: boolean
  readonly #seats: readonly Seat[]
  /** The consumers of each priority, with the one whose turn is next. */
  readonly #levels: { readonly seats: Seat[]; next: number }[]
  readonly #seeds: readonly number[]
  readonly #owners = new Map<number, Seat | undefined>()
  /** For each slot that has a new owner, the loans that other consumers must settle first. */
  readonly #draining = new Map<number, Draining[]>()
  /** For each message whose chunks are being lent, the id of its consumer. */
  readonly #chunks: Map<string, string>

  /** `seats` are in the order in which the consumers joined. */
  constructor(seats: readonly Seat[], before?: Seating) {
    const byPriority = seats.toSorted((a, b) => a.terms.priority - b.terms.priority)
    const levels = [...Map.groupBy(byPriority, ({ terms }) => terms.priority).values()]
    const { mode, slots } = seats[0]?.terms ?? {}
    this.#seats = seats
    this.#levels = levels.map((level) => ({ seats: level, next: 0 }))
    this.#seeds = seats.map(({ id }) => murmur3(Buffer.from(id)))
    this.#chunks = before === undefined ? new Map() : before.#chunks
    this.active = mode !== undefined && hasOneActive(mode) ? activeOf(levels[0] as Seat[]) : undefined
    this.usesSlots = mode === 'keys' || slots !== undefined
    if (mode === 'keys') for (const seat of seats) this.#noteDraining(seat)
  }

  get hasRoom(): boolean {
    return this.active?.hasRoom ?? this.#seats.some(({ hasRoom }) => hasRoom)
  }

  isActive(seat: Seat): boolean {
    return this.active === undefined || this.active === seat
  }

  /** Returns `none` if the only consumer has excluded the unit's key, and undefined if the unit must wait. */
  choose({ chunk }: Unit, slot: number | undefined): Seat | 'none' | undefined {
    if (this.active !== undefined) return wants(this.active.terms, slot) ? ifRoom(this.active) : 'none'
    const id = chunk && this.#chunks.get(chunk.message)
    const begun = id === undefined ? undefined : this.#seats.find((seat) => seat.id === id)
    const seat =
      begun === undefined ? (slot === undefined ? this.#nextInTurn() : this.#ownerIfFree(slot)) : ifRoom(begun)
    if (chunk === undefined || seat === undefined) return seat
    if (chunk.isLast) this.#chunks.delete(chunk.message)
    else this.#chunks.set(chunk.message, seat.id)
    // A producer that fails in the middle of a message never sends the last chunk.
    if (this.#chunks.size > limits.logChunkedMax) this.#chunks.delete(this.#chunks.keys().next().value as string)
    return seat
  }

  #nextInTurn(): Seat | undefined {
    for (const level of this.#levels)
      for (let left = level.seats.length; left > 0; left--) {
        const seat = level.seats[level.next] as Seat
        level.next = (level.next + 1) % level.seats.length
        if (seat.hasRoom) return seat
      }
    return undefined
  }

  #ownerIfFree(slot: number): Seat | undefined {
    const owner = this.#ownerOf(slot)
    const draining = this.#draining.get(slot) ?? []
    for (let last = draining.at(-1); last !== undefined; last = draining.at(-1)) {
      if (last.seat.held.offsets.overlaps(last.from, last.to)) return undefined
      draining.pop()
    }
    return owner && ifRoom(owner)
  }

  /** Uses rendezvous hashing, so that only the slots of a consumer that joins or leaves change their owner. */
  #ownerOf(slot: number): Seat | undefined {
    if (this.#owners.has(slot)) return this.#owners.get(slot)
    let [owner, best]: [Seat | undefined, number] = [undefined, Number.NEGATIVE_INFINITY]
    for (const [at, seat] of this.#seats.entries()) {
      const score = mixed((this.#seeds[at] as number) ^ mixed(slot))
      if (score > best && wants(seat.terms, slot)) [owner, best] = [seat, score]
    }
    this.#owners.set(slot, owner)
    return owner
  }

  #noteDraining(seat: Seat): void {
    for (const [from, to, slot] of seat.held.keyed()) {
      const owner = this.#ownerOf(slot)
      if (owner === seat || owner?.terms.isUnordered) continue
      getOrAdd(this.#draining, slot, () => []).push({ seat, from, to })
    }
  }
}

export function hasOneActive(mode: SharingMode): boolean {
  return mode === 'exclusive' || mode === 'failover'
}

/** Throws `SharingRefused` if a consumer cannot join these consumers. */
export function checkTerms(terms: Terms, others: readonly Terms[]): void {
  const [first] = others
  if (first === undefined) return
  if (first.mode !== terms.mode) refuse('other-mode')
  if (terms.mode === 'exclusive') refuse('busy')
  if ((first.slots === undefined) !== (terms.slots === undefined)) refuse('other-mode')
  if (others.length >= Math.min(terms.consumersMax, limits.logGroupMembersMax)) refuse('full')
  const taken = others.flatMap(({ slots = [] }) => slots)
  if (terms.slots?.some(([from, to]) => taken.some(([start, end]) => from < end && start < to))) refuse('slots-taken')
}

function activeOf(seats: readonly Seat[]): Seat | undefined {
  const position = seats[0]?.terms.position
  if (position === undefined) return seats[0]
  const byName = seats.toSorted(({ terms: a }, { terms: b }) => Number(a.name > b.name) - Number(a.name < b.name))
  return byName[position % seats.length]
}

function wants({ slots }: Terms, slot: number | undefined): boolean {
  return slots === undefined || slot === undefined || slots.some(([from, to]) => from <= slot && slot < to)
}

function ifRoom(seat: Seat): Seat | undefined {
  return seat.hasRoom ? seat : undefined
}
