/**
 * Lets operators list and remove the members of the cluster. See docs/internals/claims.md.
 *
 * - `member-list.ts` lists the members and finds missing replicas.
 * - `members/holdings.ts` remembers the topics of absent members.
 * - `catch-up.ts` decides when a starting peer is ready.
 * - `removal.ts` runs on the peer that received the removal command.
 * - `departure.ts` runs on the peer that is being removed, or is becoming a guest.
 * - `handover.ts` makes sure that other peers have the records of a peer that stops or leaves.
 */

import type { PeerEvents } from '../../base/peer-events.ts'
import type { Clock, StateDb } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { LogStatus, PeerId } from '../../base/types.ts'
import type { StateDamage } from '../../cluster/backup/damage.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import { Holdings } from '../../cluster/members/holdings.ts'
import type { Joining } from '../../cluster/members/joining.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { RegistryExchange } from '../../cluster/registry/exchange.ts'
import type { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import type { OnLimit } from '../../messaging/topic/stall-alerts.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import { CatchUp } from './catch-up.ts'
import { Departure } from './departure.ts'
import { Handover } from './handover.ts'
import { MemberList } from './member-list.ts'
import { Removal } from './removal.ts'

export interface MembershipOptions {
  readonly me: PeerId
  readonly members: Members
  readonly claims: Claims
  readonly calls: Calls
  readonly presence: Presence
  isExcluded(peer: PeerId): boolean
  readonly placement: ReplicaPlacement
  readonly sync: Sync
  readonly friends: Pick<Friends, 'requestCarry' | 'forget' | 'retry'>
  readonly joining: Joining
  readonly events: Pick<PeerEvents, 'warn'>
  readonly state: StateDb
  /** A monotonic clock. */
  readonly clock: Clock
  readonly damage: StateDamage
  readonly exchange: Pick<RegistryExchange, 'firstSync' | 'wasEverLevel' | 'isBlank' | 'settleFor'>
  readonly logs: {
    statuses(isLocal: boolean): Promise<LogStatus[]>
    countVotes(): number
    readonly recovery: { recoverOwn(): Promise<void> }
  }
  /** Resolves when this peer's registry has what the registries of the connected peers have. */
  level(): Promise<void>
  readonly onLimit: OnLimit
  /** Stops the clients of this peer, so that the peer accepts no new records that its heirs would lack. */
  drain(): Promise<void>
  /** Called after this peer has been removed and has handed over its data. */
  onRemoved(): void
}

export class Membership {
  readonly list: MemberList
  readonly removal: Removal
  readonly departure: Departure
  readonly handover: Handover
  readonly catchUp: CatchUp
  readonly #options: MembershipOptions
  readonly #holdings: Holdings
  #isClosed = false

  constructor(options: MembershipOptions) {
    const { me, claims, presence, state, clock, logs } = options
    this.#options = options
    this.#holdings = new Holdings(presence, state, clock)
    this.list = new MemberList({ ...options, holdings: this.#holdings, logs: (isLocal) => logs.statuses(isLocal) })
    this.catchUp = new CatchUp(options)
    const isClosed = () => this.#isClosed
    this.removal = new Removal({
      ...options,
      memberList: this.list,
      holdings: this.#holdings,
      logs: () => logs.statuses(false),
      isClosed,
    })
    this.handover = new Handover(options)
    this.departure = new Departure({
      ...options,
      handover: this.handover,
      votes: () => logs.countVotes() + Number(claims.arbiters.includes(me)),
    })
  }

  /** Call this when a registry entry about the membership of `peer` has changed. */
  onEntry(peer: PeerId): void {
    const { members, friends } = this.#options
    this.departure.look()
    if (members.entries.removalOf(peer) !== 'done') return
    friends.forget(peer)
    this.#options.clock.tasks.run('forget a peer', this.#holdings.forget(peer), diskErrors)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.departure.close()
    this.handover.close()
    this.catchUp.close()
    await this.#holdings.close()
  }
}
