/**
 * The members of the mesh as operators see and change them. See docs/architecture/members.md.
 *
 *     member-list   who holds what, and what lacks copies     removal     the peer that got the command
 *     holdings      topics of absent members                  departure   the peer that is being removed
 */
import type { Claims } from '../claim/claims.ts'
import type { Friends } from '../friends/friends.ts'
import type { Calls } from '../members/calls.ts'
import { Holdings } from '../members/holdings.ts'
import type { Members } from '../members/members.ts'
import type { Clock, StateDb } from '../ports.ts'
import type { Presence } from '../presence/presence.ts'
import type { Sync } from '../sync/sync.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { LogStatus, PeerId } from '../types.ts'
import { Departure } from './departure.ts'
import { MemberList } from './member-list.ts'
import { Removal } from './removal.ts'

export interface MembershipOptions {
  readonly me: PeerId
  readonly members: Members
  readonly claims: Claims
  readonly calls: Calls
  readonly presence: Presence
  readonly placement: ReplicaPlacement
  readonly sync: Sync
  readonly friends: Pick<Friends, 'requestCarry' | 'forget'>
  readonly state: StateDb
  /** Never goes back. */
  readonly clock: Clock
  readonly logs: { statuses(isLocal: boolean): Promise<LogStatus[]>; countVotes(): number }
  drain(): Promise<void>
  /** This peer was removed, and has handed over its data. */
  onRemoved(): void
}

export class Membership {
  readonly list: MemberList
  readonly removal: Removal
  readonly departure: Departure
  readonly #options: MembershipOptions
  readonly #holdings: Holdings
  #isClosed = false

  constructor(options: MembershipOptions) {
    const { me, claims, presence, state, clock, logs } = options
    this.#options = options
    this.#holdings = new Holdings(presence, state, clock)
    this.list = new MemberList({ ...options, holdings: this.#holdings, logs: (isLocal) => logs.statuses(isLocal) })
    const isClosed = () => this.#isClosed
    this.removal = new Removal({
      ...options,
      memberList: this.list,
      holdings: this.#holdings,
      logs: () => logs.statuses(false),
      isClosed,
    })
    this.departure = new Departure({
      ...options,
      votes: () => logs.countVotes() + Number(claims.arbiters.includes(me)),
    })
  }

  /** The registry has news of the removal of this member. */
  onRemoval(peer: PeerId): void {
    const { members, friends } = this.#options
    this.departure.look()
    if (members.entries.removalOf(peer) !== 'done') return
    friends.forget(peer)
    this.#holdings.forget(peer).catch(() => undefined)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.departure.close()
    await this.#holdings.close()
  }
}
