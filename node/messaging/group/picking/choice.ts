/**
 * Chooses the candidates to request in one round. The file is pure.
 *
 * One rule keeps a message group in order on the whole cluster: a taker may have a record only if it also has every
 * earlier unacknowledged record of the group. The first such record acts as a lock, because the holder of its slot
 * gives it to only one consumer.
 */
import { limits } from '../../../base/limits.ts'
import type { Candidate, Taker } from './candidate.ts'
import type { GroupOwners } from './group-owners.ts'

/**
 * - `gone`: the record is acknowledged or has expired.
 * - `ours`: a taker of this picker has the record.
 * - `free`: as far as we know, the record is waiting for a consumer.
 * - `doubtful`: another member has delivered the record, and only the holder of its slot knows whether it has returned.
 * - `busy`: the record is known to be in flight or delayed.
 * - `unheld`: no member can hand out the record at the moment.
 */
export type Standing = 'gone' | 'ours' | 'free' | 'doubtful' | 'busy' | 'unheld'

export interface ChoiceInput {
  now: number
  candidates: readonly Candidate[]
  /** The takers that have room, and how much. */
  rooms: ReadonlyMap<Taker, number>
  owners: GroupOwners
  /** True if the candidates' groups are ordered keys, which are delivered one record at a time and have no owner. */
  byKey: boolean
  standingOf(candidate: Candidate): Standing
  /** Whether this peer is the first choice for a group that has no owner. */
  isPreferred(group: string): boolean
}

export class Choice {
  readonly chosen: Candidate[] = []
  /** How many candidates were examined. */
  examined = 0
  /** The position after the last candidate that was found to be gone. */
  goneEnd = 0
  /** The earliest time at which a skipped candidate may become available. */
  nextAt = Number.POSITIVE_INFINITY
  /** True if the takers have room for more records than the candidates can supply. */
  isShort = false
  /** True if the choice stopped at a record whose slot is moving, or whose holder is slow to answer. */
  isHeldUp = false
  readonly #input: ChoiceInput
  readonly #rooms: Map<Taker, number>
  /**
   * For each group met so far, the only taker that may have its next record, or null if no taker may. `claimed` stands
   * for the taker that will get the group's first record in this round.
   */
  readonly #next = new Map<string, Taker | 'claimed' | null>()
  /** Whether a taker is a `receive()` call, which gets one record of a group at a time. */
  readonly #hasPollers: boolean
  #room = 0
  /** The room for records without an owner. Outranked takers have none. */
  #openRoom = 0
  #bytes = 0

  constructor(input: ChoiceInput) {
    this.#input = input
    this.#rooms = new Map(input.rooms)
    this.#hasPollers = [...input.rooms.keys()].some(({ keepsGroups }) => !keepsGroups)
    for (const [taker, room] of input.rooms) {
      this.#room += room
      if (!taker.isOutranked) this.#openRoom += room
    }
    for (const candidate of input.candidates) {
      const isFull = this.chosen.length >= limits.groupPickMax || this.#bytes >= limits.groupLoadedBytesMax
      if (this.#room === 0 || isFull) return
      this.examined++
      if (candidate.group !== undefined && this.#next.get(candidate.group) === null) continue
      const standing = input.standingOf(candidate)
      // Later records must not overtake a record whose slot is moving to another member.
      if (standing === 'unheld') {
        this.#waitUntil(input.now + limits.groupPickRetryMs)
        this.isHeldUp = true
        return
      }
      if (standing !== 'gone' && candidate.retryAt > input.now && (candidate.blocksUntil ?? 0) > input.now) {
        this.#waitUntil(candidate.retryAt)
        this.isHeldUp = true
        return
      }
      if (standing === 'gone') this.goneEnd = this.examined
      else if (candidate.group === undefined) this.#consider(candidate, standing)
      else this.#considerInGroup(candidate, candidate.group, standing)
    }
    this.isShort = this.#room > 0
  }

  /** Returns whether the candidate was chosen. */
  #consider(candidate: Candidate, standing: Standing, owner?: Taker): boolean {
    const { now } = this.#input
    if (standing === 'ours' || (this.#openRoom === 0 && !owner?.isOutranked)) return false
    if (standing === 'busy' || candidate.retryAt > now) {
      this.#waitUntil(Math.max(candidate.retryAt, standing === 'busy' ? now + limits.groupPickRetryMs : 0))
      return false
    }
    this.chosen.push(candidate)
    // A doubtful record is usually refused, so it must not use up the room that a free record could fill.
    if (standing === 'doubtful') return true
    this.#room--
    if (!owner?.isOutranked) this.#openRoom--
    this.#bytes += candidate.bytes
    return true
  }

  #considerInGroup(candidate: Candidate, group: string, standing: Standing): void {
    const { owners, byKey } = this.#input
    const next = this.#next.get(group) ?? undefined
    this.#next.set(group, null)
    if (standing === 'ours') {
      const taker = candidate.taken?.taker
      if (taker === undefined || !taker.keepsGroups || byKey || (next ?? taker) !== taker) return
      if (owners.get(group) !== taker) owners.set(group, taker)
      this.#next.set(group, taker)
      return
    }
    const owner = next ?? owners.get(group)
    if (owner === undefined || owner === 'elsewhere' || owner === 'claimed') {
      const isChosen =
        (owner === 'claimed' || this.#mayClaim(candidate, group, owner)) && this.#consider(candidate, standing)
      // If another consumer may have this record, the later records wait for the answer.
      if (isChosen && standing === 'free' && !byKey && !this.#hasPollers) this.#next.set(group, 'claimed')
      return
    }
    const room = this.#rooms.get(owner) ?? 0
    if (room === 0 || !this.#consider(candidate, standing, owner)) return
    this.#rooms.set(owner, room - 1)
    // A consumer on another peer may have taken over the group, so the later records wait for the answer.
    if (next !== undefined || standing === 'free') this.#next.set(group, owner)
  }

  /** The group's owner on another peer, or else the preferred peer, gets a head start. */
  #mayClaim(candidate: Candidate, group: string, owner: 'elsewhere' | undefined): boolean {
    const { now, byKey, isPreferred } = this.#input
    if (byKey || this.#hasPollers || (owner === undefined && isPreferred(group))) return true
    candidate.firstSince ??= Math.max(now, candidate.retryAt)
    const at = candidate.firstSince + limits.queueGroupClaimMs
    if (at > now) this.#waitUntil(at)
    return at <= now
  }

  #waitUntil(at: number): void {
    this.nextAt = Math.min(this.nextAt, at)
  }
}
