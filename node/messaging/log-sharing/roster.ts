/**
 * The consumers of a shared group in one partition, in the order in which they joined. A new leader knows the consumers
 * from the stored member list, and treats them as absent until they report which records they have.
 */
import type { GroupMemberEntry } from '../log-progress/members.ts'
import type { Seat } from './seat.ts'

interface Absent {
  readonly leaseMs: number
  heardAt: number
}

export class Roster {
  /** Undefined for an absent consumer. */
  readonly #seats = new Map<string, Seat | undefined>()
  readonly #absent = new Map<string, Absent>()

  constructor(members: readonly GroupMemberEntry[], now: number) {
    for (const { id, leaseMs } of members) {
      this.#seats.set(id, undefined)
      this.#absent.set(id, { leaseMs, heardAt: now })
    }
  }

  get ids(): string[] {
    return [...this.#seats.keys()]
  }

  get isEmpty(): boolean {
    return this.#seats.size === 0
  }

  get isComplete(): boolean {
    return this.#absent.size === 0
  }

  get seats(): Seat[] {
    return [...this.#seats.values()].filter((seat) => seat !== undefined)
  }

  get members(): GroupMemberEntry[] {
    const leaseOf = (id: string) => this.#seats.get(id)?.terms.leaseMs ?? (this.#absent.get(id) as Absent).leaseMs
    return this.ids.map((id) => ({ id, leaseMs: leaseOf(id), partitions: [] }))
  }

  has(id: string): boolean {
    return this.#seats.has(id)
  }

  seatOf(id: string): Seat | undefined {
    return this.#seats.get(id)
  }

  add(seat: Seat): void {
    this.#seats.set(seat.id, seat)
    this.#absent.delete(seat.id)
  }

  remove(id: string): void {
    this.#seats.delete(id)
    this.#absent.delete(id)
  }

  /** Returns the consumers whose lease has expired. `pausedMs` is the time for which this process has just not run. */
  expired(now: number, pausedMs: number): string[] {
    return this.ids.filter((id) => {
      const seat = this.#seats.get(id)
      const known = seat ?? (this.#absent.get(id) as Absent)
      known.heardAt = Math.min(now, known.heardAt + pausedMs)
      return now - known.heardAt >= (seat?.terms ?? (known as Absent)).leaseMs
    })
  }
}
