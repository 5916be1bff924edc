/**
 * Lets idle members take turns at writing heartbeats while the peer is overloaded. A member that waits for its turn is
 * parked, and writes no heartbeats. The file is pure.
 *
 * Parking breaks a feedback loop. An idle group may rest (stop its heartbeats) only when all of its heartbeats arrive
 * on time. But if many groups are awake, their heartbeats overload the peer and arrive late, so no group can rest. See
 * docs/internals/queues.md, "Rest".
 */
import { limits } from '../../../base/limits.ts'

export interface IdleMember {
  /**
   * The sort key that decides which idle members may write heartbeats first. All members of a group have the same name,
   * so every peer prefers the same groups.
   */
  readonly name: string
  wakeUp(): void
}

/** After a late heartbeat, the peer counts as overloaded for this long. */
const overloadMs = 10_000
/**
 * After an overload has ended, one parked member resumes its heartbeats at this interval. Without this rule, a parked
 * member would get a turn only when another idle member stops writing heartbeats, which might never happen.
 */
const resumeMs = 3_000

export class Parking {
  /** The members that are writing heartbeats although they have no records. */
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

  /**
   * Stops tracking a member. Call this when the member stops, gets work, starts to rest, or resumes after being parked.
   */
  forget(member: IdleMember): void {
    this.#beating.delete(member)
    this.#parked.delete(member)
  }

  isParked(member: IdleMember): boolean {
    return this.#parked.has(member)
  }

  /** Returns how many more idle members may start writing heartbeats. */
  room(now: number): number {
    return this.#isOverloaded(now)
      ? Math.max(0, limits.groupsBeatingMax - this.#beating.size)
      : Number.POSITIVE_INFINITY
  }

  /**
   * Parks the member and returns true if both of these conditions hold:
   * - The peer is overloaded.
   * - At least `limits.groupsBeatingMax` other idle members are writing heartbeats and have priority over this member.
   *   Priority follows the sort order of the members' names.
   */
  park(member: IdleMember, now: number): boolean {
    if (!this.#isOverloaded(now)) return false
    let before = 0
    for (const { name } of this.#beating) if (name < member.name && ++before === limits.groupsBeatingMax) break
    if (before < limits.groupsBeatingMax) return false
    this.#beating.delete(member)
    this.#parked.add(member)
    return true
  }

  /** Resumes the heartbeats of the parked members whose turn has come. */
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
