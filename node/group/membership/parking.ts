/**
 * Lets idle members take turns on an overloaded peer. Late heartbeats keep groups from resting, and their heartbeats
 * keep the peer overloaded. Pure. See docs/architecture/groups.md, "Rest on a busy machine".
 */
import { limits } from '../../limits.ts'

export interface IdleMember {
  /** The same on all peers, so that all peers give the same groups their turn. */
  readonly name: string
  wakeUp(): void
}

/** A heartbeat that came late counts as a sign of overload for this long. */
const overloadMs = 10_000
/** Groups that cannot rest keep their turn. So one more member goes on at this interval once the overload is over. */
const resumeMs = 3_000

export class Parking {
  /** Members that write heartbeats and have no records. */
  readonly #beating = new Set<IdleMember>()
  readonly #parked = new Set<IdleMember>()
  #lateAt = Number.NEGATIVE_INFINITY
  #resumedAt = Number.NEGATIVE_INFINITY

  onLate(now: number): void {
    this.#lateAt = now
  }

  onIdleBeat(member: IdleMember): void {
    this.#beating.add(member)
  }

  /** The member rests, has work, goes on after being parked, or has ended. */
  forget(member: IdleMember): void {
    this.#beating.delete(member)
    this.#parked.delete(member)
  }

  isParked(member: IdleMember): boolean {
    return this.#parked.has(member)
  }

  /** How many more idle members may begin to write heartbeats. */
  room(now: number): number {
    return this.#isOverloaded(now)
      ? Math.max(0, limits.groupsBeatingMax - this.#beating.size)
      : Number.POSITIVE_INFINITY
  }

  /** Parks the member if the peer is overloaded and enough others come before it. */
  park(member: IdleMember, now: number): boolean {
    if (!this.#isOverloaded(now)) return false
    let before = 0
    for (const { name } of this.#beating) if (name < member.name && ++before === limits.groupsBeatingMax) break
    if (before < limits.groupsBeatingMax) return false
    this.#beating.delete(member)
    this.#parked.add(member)
    return true
  }

  /** Wakes the parked members whose turn has come. */
  tick(now: number): void {
    if (this.#parked.size === 0) return
    const isExtraDue = !this.#isOverloaded(now) && now - this.#resumedAt >= resumeMs
    const room = Math.max(limits.groupsBeatingMax - this.#beating.size, isExtraDue ? 1 : 0)
    if (room === 0) return
    this.#resumedAt = now
    const inTurn = [...this.#parked].sort((a, b) => (a.name < b.name ? -1 : 1))
    for (const member of inTurn.slice(0, room)) member.wakeUp()
  }

  #isOverloaded(now: number): boolean {
    return now - this.#lateAt < overloadMs
  }
}
