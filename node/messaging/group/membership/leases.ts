/**
 * Decides which member may deliver the records of each slot. A member needs a lease on the slot, and each new lease has
 * a higher term. See docs/internals/queues.md, "Leases".
 *
 * The file is pure. Call `tick` for each heartbeat of this member, and `onBeat` for each heartbeat of another member.
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import type { VersionVector } from '../journal/coverage.ts'
import { ranksHigher } from './slots.ts'

/**
 * After this many heartbeat intervals, a claim is granted even if other members have not acknowledged it. Otherwise a
 * member that receives no messages could block a slot for ever. The value is an estimate.
 */
const unansweredClaimBeats = 10

export type SlotTerm = [slot: number, term: number]

/**
 * A slot that its holder has released. `term` is the holder's term, and `to` is the member that should hold the slot
 * next.
 */
export type HandedOverSlot = [slot: number, term: number, to: PeerId]

/** The slots of a member, as listed in each of its heartbeats. A slot in neither `held` nor `claims` is released. */
export interface LeaseState {
  held: SlotTerm[]
  claims: SlotTerm[]
  /**
   * The slots that the member will claim if their holders turn out to be dead. Each of these holders is overdue with
   * its heartbeat.
   */
  heirs?: SlotTerm[] | undefined
  passed?: HandedOverSlot[] | undefined
}

export type ReportedSlot = [slot: number, term: number, holder: PeerId, held: boolean]

export type LeaseEffect =
  | { type: 'granted'; slot: number; term: number }
  | { type: 'lost'; slot: number; term: number; to: PeerId | undefined }

export type HeardBeats = Readonly<Record<string, number>>

/** How far a voter had read the control topic when it voted for a claim. */
export interface Vote {
  heard: HeardBeats
  /**
   * How far the voter had read the feeds of members whose heartbeats are overdue. Such a member may have written more
   * messages after its last heartbeat.
   */
  tails: VersionVector
}

export interface LeaseView {
  now: number
  beat: number
  assignment: readonly PeerId[]
  assignmentWithNewcomers: readonly PeerId[]
  heirs: readonly PeerId[]
  isSuspect(peer: PeerId): boolean
  isLive(peer: PeerId): boolean
  /** Whether any record of the slot is in flight. */
  isBusy(slot: number): boolean
  isLeaseValid: boolean
  mayClaim: boolean
  /**
   * False while a connected peer could be a member that we do not know of, because its messages have not reached us
   * yet.
   */
  isEveryoneKnown: boolean
  isLeaving: boolean
  wasLastBeatWritten: boolean
  hasMajority(votes: ReadonlyMap<PeerId, Vote>): boolean
  /**
   * Whether every member that competes for our slots has confirmed that it received our heartbeat number `beat`. Always
   * true in a group with a quorum, because such a group grants claims by vote.
   */
  isBeatHeard(beat: number): boolean
  /**
   * Whether our heartbeat number `beat` is a known heartbeat. That means that no other member can get a free slot
   * without first seeing this heartbeat. Always false in a group with a quorum.
   */
  isBeatKnown(beat: number): boolean
}

type ClaimView = Pick<LeaseView, 'now' | 'isBeatHeard' | 'isBeatKnown'>

interface Claim {
  term: number
  madeAt: number
  firstBeat: number
  beatCount: number
  wasFree: boolean
  /**
   * The votes for this claim, keyed by voter. A voter casts its vote by listing the claim in a heartbeat. If later
   * heartbeats repeat the vote, we keep the first vote.
   */
  votes: ReadonlyMap<PeerId, Vote>
}

interface Slot {
  /** The highest known term of the slot. */
  term: number
  /** The member that holds or claims the slot. */
  holder: PeerId | undefined
  stage: 'claimed' | 'held' | 'leaving'
  /**
   * In stage `held`, the slot is not handed over before this time. In stage `leaving`, the handover is abandoned at
   * this time.
   */
  until: number | undefined
  /** True if the holder is known only from another member's report, and not from the holder's own heartbeat. */
  isSecondHand: boolean
  /**
   * The member that last released the slot, and the term under which it held the slot. If another member still reports
   * that member as the holder, this field shows that the report is outdated.
   */
  released: { peer: PeerId; term: number } | undefined
  /**
   * An earlier holder of the slot, if we have not seen that member release the slot. Its last acknowledgements may not
   * have reached us.
   */
  previousHolder: PeerId | undefined
  /** Our own pending claim. Allocated only when needed, because each group has 64 slots and most have no claim. */
  claim: Claim | undefined
  heirClaim: Claim | undefined
}

/** One empty map for all slots of all groups, because most groups have no quorum and collect no votes. */
const noVotes: ReadonlyMap<PeerId, Vote> = new Map()

const newSlot = (): Slot => ({
  term: 0,
  holder: undefined,
  stage: 'held',
  until: undefined,
  isSecondHand: false,
  released: undefined,
  previousHolder: undefined,
  claim: undefined,
  heirClaim: undefined,
})

export class Leases {
  readonly #me: PeerId
  readonly #beatMs: number
  readonly #claimMs: number
  readonly #hasQuorum: boolean
  readonly #slots: Slot[]

  constructor(me: PeerId, count: number, beatMs: number, hasQuorum = false) {
    this.#me = me
    this.#beatMs = beatMs
    this.#claimMs = limits.groupClaimBeats * beatMs
    this.#hasQuorum = hasQuorum
    this.#slots = Array.from({ length: count }, newSlot)
  }

  /** Returns the term under which we may deliver records of the slot, or undefined if we may not. */
  termOf(slot: number): number | undefined {
    const { holder, stage, term } = this.#slots[slot] as Slot
    return holder === this.#me && stage === 'held' ? term : undefined
  }

  /**
   * Returns the term under which records of the slot may be acknowledged. Unlike `termOf`, this includes a slot that is
   * being handed over.
   */
  ackTermOf(slot: number): number | undefined {
    const { holder, stage, term } = this.#slots[slot] as Slot
    return holder === this.#me && stage !== 'claimed' ? term : undefined
  }

  holderOf(slot: number): PeerId | undefined {
    const { holder, stage } = this.#slots[slot] as Slot
    return stage === 'claimed' ? undefined : holder
  }

  /** Returns the member that holds the slot or has the highest-ranking claim to it. */
  claimantOf(slot: number): PeerId | undefined {
    return this.#slots[slot]?.holder
  }

  highestTermOf(slot: number): number {
    return this.#slots[slot]?.term ?? 0
  }

  terms(): number[] {
    return this.#slots.map(({ term }) => term)
  }

  state(): LeaseState {
    const state: LeaseState = { held: [], claims: [] }
    for (const [number, { holder, stage, term }] of this.#slots.entries())
      if (holder === this.#me) state[stage === 'claimed' ? 'claims' : 'held'].push([number, term])
    const heirs = this.#slots.flatMap(({ heirClaim }, number): SlotTerm[] =>
      heirClaim === undefined ? [] : [[number, heirClaim.term]],
    )
    if (heirs.length > 0) state.heirs = heirs
    return state
  }

  /**
   * Returns the holder or claimant of each slot, for our heartbeat to report. A slot is left out if we know its holder
   * only from a third member's report. Otherwise, members would repeat such reports to each other for ever.
   */
  reportedSlots(): ReportedSlot[] {
    return this.#slots.flatMap(({ holder, term, stage, isSecondHand }, number): ReportedSlot[] =>
      holder === undefined || isSecondHand ? [] : [[number, term, holder, stage !== 'claimed']],
    )
  }

  /** Returns our terms of the slots that a member holds under lower terms, unless a live member announces our term. */
  termsMissedBy({ held }: LeaseState, isLive: IsLive): SlotTerm[] {
    const missed: SlotTerm[] = []
    for (const [number, term] of held) {
      const slot = this.#slots[number]
      if (slot === undefined || slot.term <= term || slot.holder === this.#me) continue
      if (slot.holder === undefined || !isLive(slot.holder)) missed.push([number, slot.term])
    }
    return missed
  }

  nextClaimDueAt(): number | undefined {
    const times = this.#slots.flatMap(({ claim }) => claim?.madeAt ?? [])
    return times.length === 0 ? undefined : Math.min(...times) + this.#claimMs
  }

  mayGrant(view: ClaimView): boolean {
    return this.#slots.some(({ claim }) => claim !== undefined && this.#isGrantable(claim, view))
  }

  mayHandOver(isBusy: (slot: number) => boolean): boolean {
    return this.#slots.some(
      ({ holder, stage }, number) => stage === 'leaving' && holder === this.#me && !isBusy(number),
    )
  }

  get isClaimingFree(): boolean {
    return this.#slots.some(({ claim }) => claim?.wasFree === true)
  }

  hasFree(isOurs: (slot: number) => boolean): boolean {
    return this.#slots.some(({ holder }, number) => holder === undefined && isOurs(number))
  }

  /**
   * Raises the term of each slot to the value in `terms`, which comes from other members. If we hold a slot under a
   * lower term, we lose that slot.
   */
  onTerms(terms: readonly number[]): LeaseEffect[] {
    const effects: LeaseEffect[] = []
    for (const [number, slot] of this.#slots.entries()) {
      const term = terms[number] ?? 0
      if (term <= slot.term || term > slot.term + limits.groupTermLead) continue
      if (slot.holder === this.#me) effects.push(...this.#lose(number, undefined))
      // The holder under the new term is unknown until its next heartbeat arrives.
      Object.assign(slot, { term, holder: undefined, stage: 'held', claim: undefined })
    }
    return effects
  }

  /** Applies a heartbeat from another member. `mayTake` is true if we currently accept handovers of slots. */
  onBeat(peer: PeerId, state: LeaseState, isLive = noneIsLive, mayTake = false): LeaseEffect[] {
    const { held, claims, heirs = [], passed = [] } = state
    for (const [number, term] of heirs) {
      const slot = this.#slots[number]
      if (slot?.heirClaim?.term === term && ranksHigher(peer, this.#me, number)) slot.heirClaim = undefined
    }
    const effects: LeaseEffect[] = []
    const named = new Set<number>()
    const isNew = (number: number, term: number) => {
      const slot = this.#slots[number]
      return slot !== undefined && !named.has(number) && term <= slot.term + limits.groupTermLead
    }
    for (const [list, stage] of [
      [held, 'held'],
      [claims, 'claimed'],
    ] as const) {
      for (const [number, term] of list) {
        if (!isNew(number, term)) continue
        named.add(number)
        effects.push(...this.#onAnnounced(number, { term, peer, stage }, isLive))
      }
    }
    // `passed` lists the slots that `peer` has handed over. Adopt the terms of these slots, so that no term is used
    // twice. If `peer` held a slot only between two heartbeats, `passed` is the only place where that term appears.
    for (const [number, term] of passed) {
      if (!isNew(number, term)) continue
      const slot = this.#slots[number] as Slot
      const isNews = term > slot.term || (slot.holder !== undefined && slot.stage === 'claimed')
      if (isNews) effects.push(...this.#onAnnounced(number, { term, peer, stage: 'held' }, isLive))
    }
    this.#releaseUnnamed(peer, held, named)
    if (mayTake && !this.#hasQuorum) effects.push(...passed.flatMap((slot) => this.#take(peer, slot, isLive)))
    return effects
  }

  /**
   * Applies another member's report of who holds or claims each slot. If the report is out of date, the holder's next
   * heartbeat corrects it.
   */
  onReportedSlots(
    by: PeerId,
    slots: readonly ReportedSlot[],
    vote: Vote = emptyVote,
    isLive = noneIsLive,
  ): LeaseEffect[] {
    return slots.flatMap(([number, term, peer, held]) => {
      const slot = this.#slots[number]
      if (slot === undefined || term > slot.term + limits.groupTermLead) return []
      if (peer === this.#me) {
        if (slot.claim?.term === term && !slot.claim.votes.has(by))
          slot.claim.votes = new Map(slot.claim.votes).set(by, vote)
        return []
      }
      const hasSaidSoItself = slot.holder === peer && slot.term === term && !slot.isSecondHand
      if (hasSaidSoItself || (slot.released?.peer === peer && slot.released.term >= term)) return []
      return this.#onAnnounced(number, { term, peer, stage: held ? 'held' : 'claimed' }, isLive, true)
    })
  }

  tick(view: LeaseView): LeaseEffect[] {
    return this.#slots.flatMap((slot, number) => {
      // If our own lease has expired, we lose the slot. See rule 4 in docs/internals/queues.md, "Leases".
      if (slot.holder === this.#me && slot.stage !== 'claimed' && !view.isLeaseValid)
        return this.#lose(number, undefined)
      this.#inherit(number, slot, view)
      if (slot.holder !== this.#me) return this.#claim(number, slot, view)
      return slot.claim === undefined
        ? this.#keep(number, slot, view)
        : this.#advanceClaim(number, slot, slot.claim, view)
    })
  }

  /**
   * Claims a slot that is assigned to us, if the slot is free or its holder is dead. See rule 1 in
   * docs/internals/queues.md, "Leases".
   */
  #claim(number: number, slot: Slot, view: LeaseView): [] {
    if (!view.mayClaim || !view.isEveryoneKnown || view.assignment[number] !== this.#me) return []
    const { holder } = slot
    if (holder === undefined ? view.assignmentWithNewcomers[number] !== this.#me : view.isLive(holder)) return []
    this.#make(slot, claimOf(slot, view))
    return []
  }

  #make(slot: Slot, claim: Claim): void {
    const { term } = claim
    Object.assign(slot, { term, claim, holder: this.#me, stage: 'claimed', isSecondHand: false, heirClaim: undefined })
  }

  /**
   * Grants our pending claim, drops it, or repeats it under a higher term. See rules 2 and 5 in
   * docs/internals/queues.md, "Leases".
   */
  #advanceClaim(number: number, slot: Slot, claim: Claim, view: LeaseView): LeaseEffect[] {
    if (view.wasLastBeatWritten) claim.beatCount++
    if (view.isLeaving || !view.mayClaim || (claim.wasFree && view.assignment[number] !== this.#me)) {
      slot.holder = slot.claim = undefined
      return []
    }
    const hasMajority = view.hasMajority(claim.votes)
    if (!hasMajority && view.now - claim.madeAt >= limits.groupClaimAgainBeats * this.#beatMs)
      this.#make(slot, claimOf(slot, view))
    const isDue = hasMajority && view.isEveryoneKnown && this.#isGrantable(claim, view)
    if (!isDue || !view.isLeaseValid) return []
    const until = claim.wasFree ? undefined : view.now + limits.groupTakenBeats * this.#beatMs
    Object.assign(slot, { stage: 'held', until, claim: undefined })
    return [{ type: 'granted', slot: number, term: slot.term }]
  }

  /**
   * Keeps a slot that we hold, or hands it over if the assignment names another member. See rule 7 in
   * docs/internals/queues.md, "Leases".
   */
  #keep(number: number, slot: Slot, view: LeaseView): LeaseEffect[] {
    const { now, isLeaving } = view
    if (slot.stage === 'held') {
      if (view.assignment[number] === this.#me || (now < (slot.until ?? 0) && !isLeaving)) return []
      Object.assign(slot, { stage: 'leaving', until: now + limits.groupHandOverBeats * this.#beatMs })
    }
    // Once no records are in flight, release the slot. Do so even if the slot has been assigned back to us during the
    // handover, because we have already dropped its waiting records from the backlog.
    if (!view.isBusy(number)) return this.#lose(number, view.assignment[number])
    if (!isLeaving && now >= (slot.until ?? 0))
      Object.assign(slot, { stage: 'held', until: now + limits.groupHandOverPauseBeats * this.#beatMs })
    return []
  }

  /**
   * Prepares the takeover of a slot. While the holder's heartbeat is overdue, the slot's heir keeps a provisional claim
   * in `heirClaim`. When the holder is dead, the provisional claim becomes a real claim. See rule 6 in
   * docs/internals/queues.md, "Leases".
   */
  #inherit(number: number, slot: Slot, view: LeaseView): void {
    const { heirClaim, holder } = slot
    slot.heirClaim = undefined
    if (holder === undefined || holder === this.#me) return
    if (view.isLeaving || !view.mayClaim || !view.isEveryoneKnown) return
    const known = heirClaim?.term === slot.term + 1 ? heirClaim : undefined
    if (!view.isLive(holder)) {
      if (known !== undefined) this.#make(slot, known)
      return
    }
    if (!view.isSuspect(holder) || view.heirs[number] !== this.#me) return
    slot.heirClaim = known ?? claimOf(slot, view)
    if (known !== undefined && view.wasLastBeatWritten) known.beatCount++
  }

  #isGrantable(
    { madeAt, firstBeat, beatCount, wasFree }: Claim,
    { now, isBeatHeard, isBeatKnown }: ClaimView,
  ): boolean {
    if (wasFree && isBeatKnown(firstBeat)) return true
    const age = now - madeAt
    if (beatCount < 2 || age < this.#claimMs) return false
    return age >= unansweredClaimBeats * this.#beatMs || isBeatHeard(firstBeat)
  }

  #onAnnounced(number: number, claim: Announced, isLive: IsLive, isSecondHand = false): LeaseEffect[] {
    const slot = this.#slots[number] as Slot
    const { term, peer, stage } = claim
    const wins = outranks(number, slot, claim) || this.#outlives(slot, claim, isLive)
    if (!wins || (stage === 'claimed' && !this.#mayVote(slot, claim, isLive))) return []
    if (slot.holder !== this.#me && slot.holder !== peer && slot.stage !== 'claimed')
      slot.previousHolder = slot.holder ?? slot.previousHolder
    const effects = slot.holder === this.#me ? this.#lose(number, peer) : []
    Object.assign(slot, { term, holder: peer, stage, claim: undefined, isSecondHand })
    return effects
  }

  /**
   * Whether a live member holds the slot under the same term as the dead holder that we know. The two members were
   * separated, and the live member may never read the heartbeats that outrank it.
   */
  #outlives({ holder, term }: Slot, claim: Announced, isLive: IsLive): boolean {
    if (this.#hasQuorum || holder === undefined || holder === this.#me) return false
    return claim.stage === 'held' && claim.term === term && isLive(claim.peer) && !isLive(holder)
  }

  /**
   * Whether we may vote for the claim. In a group with a quorum, we vote for at most one claim in each term. We also do
   * not vote while the slot has a live holder. See rule 5 in docs/internals/queues.md, "Leases".
   */
  #mayVote({ holder, term, stage, isSecondHand }: Slot, claim: Announced, isLive: IsLive): boolean {
    if (!this.#hasQuorum || holder === undefined || holder === this.#me || holder === claim.peer) return true
    return stage === 'claimed' ? isSecondHand || term !== claim.term : !isLive(holder)
  }

  #releaseUnnamed(peer: PeerId, held: readonly SlotTerm[], named: ReadonlySet<number>): void {
    for (const [number, slot] of this.#slots.entries()) {
      if (slot.previousHolder === peer && !held.some(([other]) => other === number)) slot.previousHolder = undefined
      if (slot.holder !== peer || named.has(number)) continue
      if (!slot.isSecondHand) slot.released = { peer, term: slot.term }
      slot.holder = undefined
    }
  }

  /**
   * Takes a slot that was just handed over to us, unless another member holds or claims it. See rule 8 in
   * docs/internals/queues.md, "Leases".
   */
  #take(by: PeerId, [number, term, to]: HandedOverSlot, isLive: IsLive): LeaseEffect[] {
    const slot = this.#slots[number]
    if (slot?.previousHolder !== undefined && isLive(slot.previousHolder)) return []
    const isFree = slot?.holder === undefined && slot?.term === term
    if (to !== this.#me || !isFree || slot.released?.peer !== by || slot.released.term !== term) return []
    const held = { term: term + 1, holder: this.#me, stage: 'held', until: undefined, claim: undefined }
    Object.assign(slot, held, { isSecondHand: false, heirClaim: undefined })
    return [{ type: 'granted', slot: number, term: slot.term }]
  }

  #lose(number: number, to: PeerId | undefined): LeaseEffect[] {
    const slot = this.#slots[number] as Slot
    const { stage, term } = slot
    slot.holder = slot.claim = undefined
    return stage === 'claimed' ? [] : [{ type: 'lost', slot: number, term, to }]
  }
}

type IsLive = (peer: PeerId) => boolean

const emptyVote: Vote = { heard: {}, tails: {} }
const noneIsLive: IsLive = () => false

function claimOf({ term, holder }: Slot, { now, beat }: LeaseView): Claim {
  return { term: term + 1, beatCount: 0, madeAt: now, firstBeat: beat, wasFree: holder === undefined, votes: noVotes }
}

interface Announced {
  term: number
  peer: PeerId
  stage: 'held' | 'claimed'
}

/**
 * Whether `claim` beats the slot's current holder or claimant. A higher term wins. Within one term, a holder beats a
 * claimant. Otherwise the member with the higher rank for the slot wins.
 */
function outranks(number: number, slot: Slot, claim: Announced): boolean {
  if (claim.term !== slot.term) return claim.term > slot.term
  if (slot.holder === undefined || slot.holder === claim.peer) return true
  const isClaimed = slot.stage === 'claimed'
  return isClaimed === (claim.stage === 'claimed') ? ranksHigher(claim.peer, slot.holder, number) : isClaimed
}
