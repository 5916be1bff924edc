/**
 * Computes which live member should hold each slot. The assignment is recomputed before each heartbeat. This file does
 * no I/O and reads no clock. See docs/internals/queues.md, "Slots".
 */
import type { PeerId } from '../../../base/types.ts'
import { sameList } from '../../../network/presence/card.ts'
import type { Liveness } from './liveness.ts'
import { assign } from './slots.ts'

export interface AssignmentOptions {
  me: PeerId
  slotCount: number
  /**
   * Whether members prepare to take over the slots of a member whose heartbeat is overdue. False in a group with a
   * quorum.
   */
  hasHeirs: boolean
  liveness: Liveness
  holderOf(slot: number): PeerId | undefined
}

export interface OwnPart {
  mayClaim: boolean
  consumers: number
}

export class Assignment {
  readonly #options: AssignmentOptions
  #claimants: readonly PeerId[] = []
  #shares: readonly number[] = []
  #hadSuspects = true
  #now: readonly PeerId[] = []
  #withNewcomers: readonly PeerId[] = []
  #heirs: readonly PeerId[] = []
  #hasNewClaimant = false

  constructor(options: AssignmentOptions) {
    this.#options = options
  }

  get claimants(): readonly PeerId[] {
    return this.#claimants
  }

  get now(): readonly PeerId[] {
    return this.#now
  }

  get withNewcomers(): readonly PeerId[] {
    return this.#withNewcomers
  }

  /**
   * For each slot, the member that will take over the slot if the current holder dies. The list is used when a holder's
   * heartbeat is overdue.
   */
  get heirs(): readonly PeerId[] {
    return this.#heirs
  }

  get hasNewClaimant(): boolean {
    return this.#hasNewClaimant
  }

  isOurs(slot: number): boolean {
    return this.#now[slot] === this.#options.me && this.#withNewcomers[slot] === this.#options.me
  }

  onClaimant(peer: PeerId): void {
    if (!this.#claimants.includes(peer)) this.#hasNewClaimant = true
  }

  update(active: readonly PeerId[], now: number, own: OwnPart): void {
    const { me, slotCount, hasHeirs, liveness, holderOf } = this.#options
    const claimants = active.filter((peer) => (peer === me ? own.mayClaim : !liveness.isListening(peer)))
    const onTime = claimants.filter((peer) => peer === me || liveness.isOnTime(peer, now))
    const hasSuspects = onTime.length < claimants.length
    const sharesOf = (peer: PeerId) => (peer === me ? own.consumers : liveness.consumersOf(peer))
    const shares = claimants.map(sharesOf)
    // Normally the assignment changes only when the members or their numbers of consumers change. It also depends on
    // the current holders if the group has a single slot, or if a member is suspected. Always recompute it in those two
    // cases.
    const mayDiffer = slotCount === 1 || hasSuspects || this.#hadSuspects
    if (mayDiffer || !sameList(claimants, this.#claimants) || !sameList(shares, this.#shares))
      this.#now = assign(claimants, slotCount, { onTime, sharesOf, holderOf })
    const coming = active.filter((peer) => claimants.includes(peer) || liveness.isNewcomer(peer, now))
    const hasNewcomers = slotCount > 1 && coming.length > claimants.length
    this.#withNewcomers = hasNewcomers ? assign(coming, slotCount, { sharesOf }) : this.#now
    // Slots need heirs even if `hasSuspects` is false. A member that is leaving the group never sets that flag, but may
    // still die before it has handed over its slots.
    const heirs = hasSuspects ? assign(onTime, slotCount, { sharesOf }) : this.#now
    this.#heirs = hasHeirs ? heirs : []
    this.#claimants = claimants
    this.#shares = shares
    this.#hadSuspects = hasSuspects
    this.#hasNewClaimant = false
  }
}
