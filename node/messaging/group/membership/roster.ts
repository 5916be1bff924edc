/**
 * Tracks one member's view of its group: which members are live, which member holds each slot, and which slots this
 * member may deliver. See docs/internals/queues.md, "Joining a group".
 *
 * The file is pure. `onBeat` applies a received heartbeat, and `tick` creates this member's next heartbeat.
 */
import type { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import type { GroupSettings, PeerId } from '../../../base/types.ts'
import type { VersionVector } from '../journal/coverage.ts'
import { Assignment } from './assignment.ts'
import { BeatAcks } from './beat-acks.ts'
import {
  type HandedOverSlot,
  type HeardBeats,
  type LeaseEffect,
  type LeaseState,
  Leases,
  type LeaseView,
  type ReportedSlot,
  type Vote,
} from './leases.ts'
import { Listening } from './listening.ts'
import { type BeatHeader, Liveness, type PulseAge, type SilentMember } from './liveness.ts'
import { Quorum, type QuorumView, type Voters } from './quorum.ts'
import { slotCount } from './slots.ts'
import { UnannouncedTerms } from './unannounced-terms.ts'

export interface Beat extends BeatHeader, LeaseState {
  /** Echoes: the last heartbeat received from each claiming or listening member. With a quorum, from all members. */
  heard?: Record<string, number> | undefined
  silent?: SilentMember[] | undefined
  /** This field and the fields below are present only in groups with a quorum. */
  voters?: Voters | undefined
  /** The author's votes: the slots that other members hold or claim, as those members reported them. */
  known?: ReportedSlot[] | undefined
  /** How far the author has read the feeds of silent members. */
  tails?: VersionVector | undefined
}

export interface RosterSnapshot {
  terms: number[]
  voters?: Voters | undefined
  heard?: Record<PeerId, number> | undefined
}

export type RosterEffect = LeaseEffect | { type: 'joined' | 'left'; peer: PeerId }

export interface RosterOptions {
  me: PeerId
  run: number
  settings: GroupSettings
  /** After a failed assertion, the member has no valid lease and cannot enter again. */
  invariants?: Invariants
  hasRead?: (versions: VersionVector) => boolean
  /** Whether our peer is connected to any other peer. Default: true. */
  isLinked?: () => boolean
  /** Whether the peer was removed from the cluster. */
  isRemoved?: ((peer: PeerId) => boolean) | undefined
  /**
   * The time since each peer last sent a pulse (a peer-wide heartbeat). `sentAgeMs` is that time for our own peer.
   * Without this option, the member cannot suspend its own heartbeats when it is idle.
   */
  pulses?: { ageMs: PulseAge; readonly sentAgeMs: number }
}

export function beatMsOf({ leaseMs }: GroupSettings): number {
  return Math.min(limits.groupBeatMs, leaseMs / 5)
}

export class Roster {
  readonly #options: RosterOptions
  readonly #beatMs: number
  readonly #liveness: Liveness
  readonly #listening: Listening
  readonly #assignment: Assignment
  readonly #leases: Leases
  readonly #acks: BeatAcks
  readonly #unannounced: UnannouncedTerms
  readonly #quorum: Quorum | undefined
  /**
   * The number of slots for records. A group with a quorum has one extra slot, which is not counted here. Holding the
   * extra slot allows a member to edit the list of voters.
   */
  readonly #slotCount: number
  /** The term of our latest lease on each slot. */
  readonly #grantedTerms: number[] = []
  #consumers = 1
  #grantedAt = Number.NEGATIVE_INFINITY
  #gathersUntil = Number.NEGATIVE_INFINITY
  #entered = { at: Number.NEGATIVE_INFINITY, beat: 0 }
  #active: readonly PeerId[] = []
  #isLeaving = true
  #firstLeavingBeat = Number.POSITIVE_INFINITY
  #lastBeat: number
  #writtenBeat: number
  #writtenBeatMadeAt = Number.NEGATIVE_INFINITY
  #isResting = false
  #knownBeat = 0
  #saidListening = false
  #lastConnectedAt = Number.NEGATIVE_INFINITY
  /** Until this time, we assume that the heartbeats that we read were delayed, and may be out of date. */
  #staleUntil = Number.NEGATIVE_INFINITY

  constructor(options: RosterOptions) {
    const { me, run, settings } = options
    const { leaseMs, quorum, type } = settings
    this.#options = options
    // `run` is the member's start time. Heartbeat numbers start at that value, so they keep rising across restarts.
    this.#lastBeat = run
    this.#writtenBeat = run
    this.#beatMs = beatMsOf(settings)
    this.#slotCount = slotCount(type)
    this.#liveness = new Liveness(leaseMs, this.#beatMs, options.pulses?.ageMs)
    this.#listening = new Listening(this.#liveness, leaseMs, this.#beatMs)
    this.#leases = new Leases(me, this.#slotCount + (quorum ? 1 : 0), this.#beatMs, quorum)
    this.#assignment = new Assignment({
      me,
      slotCount: this.#slotCount,
      hasHeirs: !quorum,
      liveness: this.#liveness,
      holderOf: (slot) => this.#leases.holderOf(slot),
    })
    this.#quorum = quorum ? new Quorum(me, options.isRemoved) : undefined
    this.#acks = new BeatAcks(me)
    this.#unannounced = new UnannouncedTerms(leaseMs)
  }

  termOf(slot: number, now: number): number | undefined {
    return this.isLeaseValid(now) ? this.#leases.termOf(slot) : undefined
  }

  ackTermOf(slot: number, now: number): number | undefined {
    return this.isLeaseValid(now) ? this.#leases.ackTermOf(slot) : undefined
  }

  /**
   * Whether we hold the slot, and therefore read its records. This stays true while our lease is invalid or the slot is
   * being handed over.
   */
  isHeld(slot: number): boolean {
    return this.#leases.ackTermOf(slot) !== undefined
  }

  /**
   * Whether our lease is still valid. We treat the lease as expired slightly earlier than the other members do, because
   * our next heartbeat may reach them late.
   */
  isLeaseValid(now: number): boolean {
    const { settings, isLinked, invariants } = this.#options
    if (invariants?.isBroken) return false
    const from = this.#quorum ? (this.#quorum.majorityHeardAt() ?? Number.NEGATIVE_INFINITY) : this.#renewedAt(now)
    if (now - from <= settings.leaseMs - limits.groupGuardBeats * this.#beatMs) return true
    // If our peer has been alone for a long time, our lease lasts longer, because no other member could take over. The
    // extension ends as soon as another peer connects, because that peer may already have taken over our slots.
    return this.#wasAlone && now - from <= limits.groupAloneMs && isLinked?.() === false
  }

  /**
   * Returns when our lease was last renewed. Normally that is the creation time of our last written heartbeat. While
   * our heartbeats are suspended, it is the time at which our peer sent its last pulse (peer-wide heartbeat).
   */
  #renewedAt(now: number): number {
    const { pulses } = this.#options
    return this.#isResting && pulses !== undefined ? now - pulses.sentAgeMs : this.#writtenBeatMadeAt
  }

  /**
   * Whether our heartbeat shows that the group is stable. In a stable group, no claim or handover is in progress, no
   * member is overdue, and no member needs us to confirm its heartbeat.
   */
  isQuiet({ listening, claims, heirs, passed, silent, heard = {} }: Beat, now: number): boolean {
    if (this.#quorum !== undefined || this.#isLeaving || listening || claims.length > 0) return false
    const isBusy = heirs !== undefined || passed !== undefined || silent !== undefined || Object.keys(heard).length > 0
    return !isBusy && this.isSettled(now, 'there') && this.isLeaseValid(now)
  }

  /** Whether every other live member has announced, in its last heartbeat, that it may suspend its heartbeats. */
  areOthersResting(now: number): boolean {
    return this.#liveness.areAllResting(now)
  }

  /**
   * Call this when our heartbeats are suspended. Until `wake` is called, the pulses (peer-wide heartbeats) of our peer
   * renew our lease.
   */
  rest(): void {
    this.#isResting = true
  }

  wake(now: number): void {
    const renewedAt = this.#renewedAt(now)
    this.#isResting = false
    if (!this.#wasAlone) this.#lastConnectedAt = Math.max(this.#lastConnectedAt, renewedAt)
    this.#writtenBeatMadeAt = Math.max(this.#writtenBeatMadeAt, renewedAt)
    this.#listening.onWake(renewedAt)
  }

  /**
   * Whether the slot has been claimed under a term higher than `term`. Always false in a group without a quorum,
   * because there we cannot rely on learning of such a claim.
   */
  isOutranked(slot: number, term: number): boolean {
    return this.#quorum !== undefined && this.#leases.highestTermOf(slot) > term
  }

  holderOf(slot: number): PeerId | undefined {
    return this.#leases.holderOf(slot)
  }

  /**
   * Whether every slot has a holder. If `wanted` is `'there'`, the result is true only if all holders are live. After a
   * pause of our process, a holder counts as live only once its next heartbeat has arrived.
   */
  isSettled(now: number, wanted: 'named' | 'there'): boolean {
    const isThere = (peer: PeerId) =>
      wanted === 'named' || peer === this.#options.me || this.#liveness.isConfirmedLive(peer, now)
    return this.terms().every((_, slot) => {
      const holder = this.holderOf(slot)
      return holder !== undefined && isThere(holder)
    })
  }

  /** Call this when this member is granted a slot. */
  onGranted(now: number): void {
    this.#grantedAt = now
    // If another member seems active but is dead, its share of the slots follows when its lease has ended.
    const leaseMs = this.#liveness.active(now).length > 0 ? this.#options.settings.leaseMs : 0
    this.#gathersUntil = now + leaseMs + limits.groupGatherBeats * this.#beatMs
  }

  /** Whether this member was just granted some slots, and expects the others soon. */
  isGathering(now: number): boolean {
    return this.#isSoleHeir(now) && this.terms().some((_, slot) => !this.isHeld(slot))
  }

  /** Whether this member is taking over alone from a member that has recently died. */
  isInheriting(now: number): boolean {
    return this.#isSoleHeir(now) && this.#liveness.silentMembers(now, 3 * this.#options.settings.leaseMs).length > 0
  }

  /**
   * Whether this member was just granted slots, and has no rival. A member that has shown no sign of life since we
   * entered is no rival, because our consumer may have come from that member's dead peer.
   */
  #isSoleHeir(now: number): boolean {
    if (this.#isLeaving || now >= this.#gathersUntil) return false
    const { at, beat } = this.#entered
    // A heartbeat that arrived soon after we entered may be an old one, which our peer was still fetching.
    const freshMs = now - Math.min(this.#grantedAt, at + this.#options.settings.leaseMs)
    const isRival = (peer: PeerId) => this.#acks.hasAcked(peer, beat) || this.silentFor(peer, now) <= freshMs
    return !this.#liveness.active(now).some(isRival)
  }

  claimantOf(slot: number): PeerId | undefined {
    return this.#leases.claimantOf(slot)
  }

  terms(): number[] {
    return this.allTerms().slice(0, this.#slotCount)
  }

  /**
   * Returns the term of every slot. A group with a quorum has one extra slot, which `terms` omits and this method
   * includes. The member that holds the extra slot edits the list of voters.
   */
  allTerms(): number[] {
    return this.#leases.terms()
  }

  get nextBeat(): number {
    return this.#lastBeat + 1
  }

  majorityHeardBeat(): number {
    return this.#quorum?.majorityHeardBeat() ?? 0
  }

  get voters(): Voters | undefined {
    return this.#quorum?.voters
  }

  active(now: number): PeerId[] {
    const others = this.#liveness.active(now)
    return this.#isLeaving ? others : [...others, this.#options.me].sort()
  }

  /**
   * Whether the heartbeat comes from a member that we suspected of being dead. Call this before passing the heartbeat
   * to `onBeat`.
   */
  isLate(peer: PeerId, beat: Beat, now: number): boolean {
    return this.#liveness.isLate(peer, beat, now)
  }

  isDead(peer: PeerId, now: number): boolean {
    return peer !== this.#options.me && this.#liveness.isDead(peer, now)
  }

  silentFor(peer: PeerId, now: number): number {
    return peer === this.#options.me ? 0 : this.#liveness.silentFor(peer, now)
  }

  enter(now: number, hasPeers = false): void {
    if (!this.#isLeaving || this.#options.invariants?.isBroken) return
    this.#isLeaving = false
    this.#firstLeavingBeat = Number.POSITIVE_INFINITY
    this.#entered = { at: now, beat: this.nextBeat }
    this.#listening.onEnter(now, this.nextBeat, hasPeers)
  }

  leave(): void {
    this.#isLeaving = true
  }

  setConsumers(count: number): void {
    this.#consumers = Math.min(Math.max(1, count), limits.groupSharesMax)
  }

  /**
   * Whether this member has finished leaving. The conditions are:
   * - It holds and claims no slots.
   * - In a group with a quorum, it is no longer a voter. Every live voter must also know that it is leaving, so that it
   *   is not made a voter again.
   */
  hasLeft(now: number): boolean {
    if (!this.#isLeaving || this.#hasSlots) return false
    return this.#quorum?.mayLeave(this.#firstLeavingBeat, (peer) => this.#liveness.isLive(peer, now)) !== false
  }

  /**
   * Applies a heartbeat. `isExpired` is true if the heartbeat was written long ago. `isBehind` is true if many control
   * messages are still unread.
   */
  onBeat(peer: PeerId, beat: Beat, now: number, isExpired = false, isBehind = false): RosterEffect[] {
    if (beat.voters !== undefined) this.#quorum?.onVoters(beat.voters)
    if (isExpired) this.#liveness.onExpiredBeat(peer, beat)
    if (peer === this.#options.me || isExpired) return this.onTerms(termsIn(beat))
    this.#lastConnectedAt = now
    // One late heartbeat suggests that other heartbeats are delayed too. So distrust them for one interval.
    if (this.#liveness.isLate(peer, beat, now)) this.#staleUntil = now + this.#beatMs
    const taken = this.#liveness.onBeat(peer, beat, now, isBehind)
    // Adopt the slots' terms even from an outdated heartbeat. It may be the only heartbeat that mentions those terms.
    if (taken !== 'taken') return taken === 'old' ? this.onTerms(termsIn(beat)) : []
    if (!beat.leaving && beat.listening !== true) this.#assignment.onClaimant(peer)
    for (const [other, n, ms] of beat.silent ?? []) this.#liveness.onReportedSilent(other, n, now - ms)
    if (!isBehind) this.#listening.onBeat(peer, beat.heard?.[this.#options.me] ?? 0, now)
    if (this.#quorum !== undefined) this.#onHeard(this.#quorum, peer, beat.heard ?? {}, now)
    else this.#acks.onBeat(peer, beat)
    const isLive = (other: PeerId) => this.#isLiveToAnyone(other, now)
    const isUpToDate = !isBehind && now >= this.#staleUntil
    const mayTake = !this.#isLeaving && isUpToDate && this.#listening.isOver(now) && this.isLeaseValid(now)
    const effects = this.#leases.onBeat(peer, beat, isLive, mayTake)
    if (isUpToDate)
      for (const missed of this.#leases.termsMissedBy(beat, isLive))
        this.#unannounced.onMissed(missed, now, this.nextBeat)
    const { known, heard = {}, tails = {} } = beat
    if (known !== undefined) effects.push(...this.#leases.onReportedSlots(peer, known, { heard, tails }, isLive))
    return this.#ofRecords(effects)
  }

  onTerms(terms: readonly number[]): RosterEffect[] {
    return this.#ofRecords(this.#leases.onTerms(terms))
  }

  /**
   * Returns the number of each member's latest heartbeat, as far as we know. We also know every message that the member
   * wrote before that heartbeat. Returns undefined in a group without a quorum.
   */
  lastBeats(now: number): Record<PeerId, number> | undefined {
    return this.#quorum && Object.fromEntries(this.#liveness.lastBeats(now, limits.groupVoterMs))
  }

  onSnapshot({ terms, voters, heard = {} }: RosterSnapshot): RosterEffect[] {
    if (voters !== undefined) this.#quorum?.onVoters(voters)
    for (const [peer, n] of Object.entries(heard)) this.#liveness.onSnapshotBeat(peer as PeerId, n)
    return this.onTerms(terms)
  }

  /**
   * Creates the next heartbeat. `strangers` are peers that may be members, but whose messages have not reached us yet.
   */
  tick(
    now: number,
    isBusy: (slot: number) => boolean,
    strangers: readonly PeerId[] = [],
    isBehind = false,
  ): { beat: Beat; effects: RosterEffect[] } {
    this.#listening.onTick(now, this.nextBeat, this.#writtenBeatMadeAt)
    if (isBehind) this.#listening.listenForLease(now)
    if (strangers.some((peer) => this.silentFor(peer, now) === Number.POSITIVE_INFINITY))
      this.#listening.onStrangers(now)
    const isLeaseValid = this.isLeaseValid(now)
    if (this.#options.isLinked?.() !== false) this.#lastConnectedAt = now
    const effects = this.#updateMembers(now)
    const assignment = this.#withEditor(this.#assignment.now)
    const assignmentWithNewcomers = this.#withEditor(this.#assignment.withNewcomers)
    if (this.#quorum !== undefined) this.#quorum.tick(this.#quorumView(this.#quorum, now, isLeaseValid))
    const wasLastBeatWritten = this.#writtenBeat === this.#lastBeat
    this.#lastBeat++
    if (this.#isLeaving) this.#firstLeavingBeat = Math.min(this.#firstLeavingBeat, this.#lastBeat)
    const view = this.#leaseView(now, isBusy, isLeaseValid)
    const changes = this.#leases.tick({ ...view, assignment, assignmentWithNewcomers, wasLastBeatWritten })
    this.#checkTick(changes, isLeaseValid, isBusy)
    effects.push(...this.#ofRecords(changes))
    if (effects.some(({ type }) => type === 'granted')) this.#listening.onGranted(now)
    return { beat: this.#makeBeat(changes, now), effects }
  }

  nextAt(now: number): number | undefined {
    const { until } = this.#listening
    const times = [this.#leases.nextClaimDueAt(), this.#liveness.nextSilentAt(now)].filter((at) => at !== undefined)
    const next = Math.min(...times, now < until ? until : Number.POSITIVE_INFINITY)
    return next > now && next < now + this.#beatMs ? next : undefined
  }

  urgentBeatAt(now: number): number | undefined {
    const hasQuorum = this.#quorum !== undefined
    if (this.#isLeaving || !this.#listening.isOver(now) || (hasQuorum && !this.isLeaseValid(now))) return undefined
    // Claims are granted only when we create a heartbeat. So if a claim is ready to be granted, a heartbeat is due now.
    // This cannot cause a flood of heartbeats, because each claim is granted only once.
    if (!hasQuorum && this.#leases.mayGrant({ now, ...this.#claimView(now) })) return now
    const hasLessToClaim = this.#assignment.hasNewClaimant && this.#leases.isClaimingFree
    const hasMoreToClaim = () => this.#leases.hasFree((slot) => this.#assignment.isOurs(slot))
    return this.#saidListening || hasLessToClaim || hasMoreToClaim() ? this.#soon(now) : undefined
  }

  /**
   * Returns when to write an extra heartbeat, or undefined if none is needed. Our heartbeats confirm that we have
   * received the heartbeats of other members. A member waits for this confirmation after it joins or claims a slot.
   */
  ackBeatAt(now: number): number | undefined {
    return !this.#isLeaving && this.#acks.isAwaited ? this.#soon(now) : undefined
  }

  /**
   * The number of the last heartbeat that we wrote. Undefined unless we are waiting to get slots.
   *
   * The caller should make sure that every peer will see this heartbeat, and then call `onBeatKnown`. Our claims can
   * then be granted without the usual wait for rivals.
   */
  get beatToConfirm(): number | undefined {
    const isWaiting = this.#saidListening || this.#leases.isClaimingFree
    return this.#quorum === undefined && !this.#isLeaving && isWaiting ? this.#writtenBeat : undefined
  }

  /**
   * Call this when every possible rival is certain to see our heartbeat number `beat`, and we have read all earlier
   * messages of those rivals.
   */
  onBeatKnown(beat: number, now: number): void {
    if (this.#quorum !== undefined || beat <= this.#knownBeat) return
    this.#knownBeat = beat
    this.#listening.onBeatKnown(beat, now)
  }

  handOverBeatAt(now: number, isBusy: (slot: number) => boolean): number | undefined {
    return this.#leases.mayHandOver(isBusy) ? this.#soon(now) : undefined
  }

  /**
   * Call this when our heartbeat number `beat` is on our disk and is being replicated. `madeAt` is when that heartbeat
   * was created.
   */
  onBeatWritten(beat: number, madeAt: number): void {
    if (beat <= this.#writtenBeat) return
    this.#writtenBeat = beat
    this.#unannounced.onBeatWritten(beat)
    this.#writtenBeatMadeAt = madeAt
    this.#quorum?.onSent(beat, madeAt)
  }

  #checkTick(changes: readonly LeaseEffect[], isLeaseValid: boolean, isBusy: (slot: number) => boolean): void {
    const { invariants } = this.#options
    const isCutShort = ({ type, slot }: LeaseEffect) => type === 'lost' && slot < this.#slotCount && isBusy(slot)
    if (isLeaseValid) invariants?.check(!changes.some(isCutShort), 'lease 7: a released slot has no record in flight')
    else invariants?.check(this.#leases.state().held.length === 0, 'lease 4: an expired lease holds no slot')
  }

  #checkTerm({ type, slot, term }: LeaseEffect): void {
    const { invariants } = this.#options
    const last = this.#grantedTerms[slot] ?? 0
    if (type === 'lost') invariants?.check(term === last, 'lease: a lease keeps its term')
    else if (invariants?.check(term > last, 'lease: each new lease has a higher term')) this.#grantedTerms[slot] = term
  }

  #soon(now: number): number {
    return Math.max(now, this.#listening.tickedAt + limits.groupSoonBeats * this.#beatMs)
  }

  #updateMembers(now: number): RosterEffect[] {
    const before = this.#active
    const active = this.active(now)
    this.#active = active
    this.#assignment.update(active, now, { mayClaim: !this.#isListening(now), consumers: this.#consumers })
    const effect = (type: 'joined' | 'left') => (peer: PeerId) => ({ type, peer })
    return [
      ...active.filter((peer) => !before.includes(peer)).map(effect('joined')),
      ...before.filter((peer) => !active.includes(peer)).map(effect('left')),
    ]
  }

  #leaseView(
    now: number,
    isBusy: (slot: number) => boolean,
    isLeaseValid: boolean,
  ): Omit<LeaseView, 'assignment' | 'assignmentWithNewcomers' | 'wasLastBeatWritten'> {
    const quorum = this.#quorum
    return {
      now,
      beat: this.#lastBeat,
      heirs: this.#assignment.heirs,
      isLive: (peer) => this.#isLiveToAnyone(peer, now),
      isSuspect: (peer) => !this.#liveness.isOnTime(peer, now),
      // The extra slot, `#slotCount`, has no records. Its holder may edit the list of voters. Report that slot as busy
      // while we are a voter, so that we keep the slot until we have removed ourselves from the list.
      isBusy: (slot) =>
        slot < this.#slotCount ? isBusy(slot) : quorum?.voters.peers.includes(this.#options.me) === true,
      isLeaseValid,
      mayClaim: now >= this.#listening.until && (quorum === undefined || isLeaseValid),
      isEveryoneKnown: this.#listening.isEveryoneKnown(now),
      isLeaving: this.#isLeaving,
      hasMajority: (votes) => quorum?.hasMajority((peer) => this.#hasReadAllOf(votes.get(peer))) !== false,
      ...this.#claimView(now),
    }
  }

  #quorumView({ voters }: Quorum, now: number, isLeaseValid: boolean): QuorumView {
    const { me } = this.#options
    return {
      active: this.#active,
      isLeaving: this.#isLeaving,
      editorTerm: this.#editorTerm(voters),
      holdsSlots: this.#leases.state().held.some(([slot]) => slot < this.#slotCount),
      isLeaseValid,
      isOnTime: (peer) => peer === me || this.#liveness.isOnTime(peer, now),
      isGone: (peer) => this.#liveness.isLeaving(peer) || this.silentFor(peer, now) > limits.groupVoterMs,
    }
  }

  #makeBeat(changes: readonly LeaseEffect[], now: number): Beat {
    const { me, run, settings } = this.#options
    const beat: Beat = { run, n: this.#lastBeat, leaving: this.#isLeaving, ...this.#leases.state() }
    const passed = changes.flatMap((change): HandedOverSlot[] =>
      change.type === 'lost' && change.to !== undefined ? [[change.slot, change.term, change.to]] : [],
    )
    for (const [slot, term] of this.#unannounced.onBeat(beat.n, [...beat.held, ...beat.claims, ...passed]))
      passed.push([slot, term, me])
    if (passed.length > 0 && !settings.quorum) beat.passed = passed
    if (this.#consumers > 1) beat.consumers = this.#consumers
    this.#saidListening = this.#isListening(now)
    if (this.#saidListening) beat.listening = true
    // Report the members whose heartbeats are overdue. Omit members that have been silent for very long, because every
    // member already ignores heartbeats that are so old.
    const silent = this.#liveness.silentMembers(now, limits.clockAheadMsMax + settings.leaseMs)
    if (silent.length > 0) beat.silent = silent
    if (this.#quorum === undefined) {
      beat.heard = this.#acks.takeAcks()
      return beat
    }
    beat.voters = this.#quorum.voters
    beat.known = this.#leases.reportedSlots().filter(([, , holder]) => holder !== me)
    // List the number of each member's last heartbeat, even if the member is dead. Before a new holder takes over a
    // dead member's slot, it must read the dead member's messages up to that heartbeat. Those messages say which
    // records are acknowledged.
    const lastBeats = this.#liveness.lastBeats(now, limits.groupVoterMs)
    beat.heard = Object.fromEntries(lastBeats.filter(([peer]) => peer !== me))
    return beat
  }

  #onHeard(quorum: Quorum, peer: PeerId, heard: HeardBeats, now: number): void {
    const { me } = this.#options
    quorum.onHeard(peer, heard[me] ?? 0)
    for (const [other, n] of Object.entries(heard))
      if (other !== me) this.#liveness.onHeardByOthers(other as PeerId, n, now)
  }

  #hasReadAllOf(vote: Vote | undefined): boolean {
    if (vote === undefined) return false
    const { me, hasRead } = this.#options
    const isHeard = ([peer, n]: [string, number]) => peer === me || this.#liveness.lastKnownBeat(peer as PeerId) >= n
    return Object.entries(vote.heard).every(isHeard) && hasRead?.(vote.tails) !== false
  }

  #claimView(now: number): Pick<LeaseView, 'isBeatHeard' | 'isBeatKnown'> {
    if (this.#quorum !== undefined) return { isBeatHeard: () => true, isBeatKnown: () => false }
    let rivals: PeerId[] | undefined
    let members: PeerId[] | undefined
    return {
      isBeatHeard: (beat) => {
        rivals ??= this.#rivals(now)
        return rivals.every((peer) => this.#acks.hasHeard(peer, beat))
      },
      isBeatKnown: (beat) => {
        if (beat > this.#knownBeat) return false
        members ??= this.#liveness.active(now)
        return members.every((peer) => this.#acks.hasAcked(peer, beat))
      },
    }
  }

  /**
   * Returns the members that must confirm that they have seen our claims. See rule 2 in docs/internals/queues.md,
   * "Leases".
   */
  #rivals(now: number): PeerId[] {
    const onTimeMs = limits.groupSuspectBeats * this.#beatMs + this.#listening.tickDelayMs
    // A holder need not wait for a listening member, whose later claims must wait for the holder's echo.
    const holdsNothing = this.#leases.state().held.length === 0
    return this.#liveness
      .active(now)
      .filter((peer) => this.silentFor(peer, now) <= onTimeMs && (holdsNothing || !this.#liveness.isListening(peer)))
  }

  get #wasAlone(): boolean {
    return this.#quorum === undefined && this.#writtenBeatMadeAt - this.#lastConnectedAt > limits.groupAloneMs
  }

  /**
   * Whether any member, including us, still receives heartbeats from `peer`. If so, we do not claim the slots of
   * `peer`. Such a claim would not be granted, but it would cause `peer` to lose its slots.
   */
  #isLiveToAnyone(peer: PeerId, now: number): boolean {
    return this.#liveness.isLive(peer, now) || this.#liveness.isLiveToOthers(peer, now)
  }

  get #hasSlots(): boolean {
    const { held, claims } = this.#leases.state()
    return held.length + claims.length > 0
  }

  #isListening(now: number): boolean {
    return !this.#listening.isOver(now) && !this.#hasSlots
  }

  /**
   * Returns only the effects on slots that have records. A group with a quorum has one extra slot without records, and
   * the holder of that slot may edit the list of voters. If `effects` grants us the extra slot, this method also
   * notifies `#quorum`.
   */
  #ofRecords(effects: LeaseEffect[]): LeaseEffect[] {
    for (const effect of effects) this.#checkTerm(effect)
    const elected = effects.find(({ type, slot }) => type === 'granted' && slot === this.#slotCount)
    if (elected !== undefined) this.#quorum?.onElected(elected.term)
    return effects.filter(({ slot }) => slot < this.#slotCount)
  }

  /**
   * Returns the term under which we may edit the list of voters, or undefined if we may not edit it. We may edit the
   * list in two cases:
   * - We hold the extra slot that is reserved for the editor.
   * - We are the only voter, and that slot is unclaimed. This is safe because no member can win the slot without our
   *   vote.
   */
  #editorTerm({ term, peers }: Voters): number | undefined {
    const isOnlyVoter = peers.length === 1 && peers[0] === this.#options.me
    const isFree = this.#leases.claimantOf(this.#slotCount) === undefined
    return isOnlyVoter && isFree ? term : this.#leases.ackTermOf(this.#slotCount)
  }

  #withEditor(assignment: readonly PeerId[]): readonly PeerId[] {
    if (this.#quorum === undefined) return assignment
    const holder = this.#leases.holderOf(this.#slotCount)
    const { peers } = this.#quorum.voters
    const { claimants } = this.#assignment
    const isStaying = holder !== undefined && claimants.includes(holder)
    const editor = isStaying ? holder : (claimants.find((peer) => peers.includes(peer)) ?? claimants[0])
    return editor === undefined ? assignment : [...assignment, editor]
  }
}

function termsIn({ held, claims, passed = [] }: LeaseState): number[] {
  const terms: number[] = []
  for (const [slot, term] of [...passed, ...held, ...claims]) terms[slot] = term
  return terms
}
