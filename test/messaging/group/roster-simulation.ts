/** Rosters that exchange beats over a simulated network, under a simulated clock. */

import { Invariants } from '../../../node/base/invariant.ts'
import type { GroupSettings, PeerId } from '../../../node/base/types.ts'
import { type Beat, beatMsOf, Roster, type RosterEffect } from '../../../node/messaging/group/membership/roster.ts'
import { handClock } from '../../helper/clock.ts'

export const settings: GroupSettings = {
  type: 'shared',
  leaseMs: 5_000,
  visibilityMs: 5_000,
  maxReceives: 5,
  deadLetter: 't.dead',
  quorum: false,
}

export interface SimulatedMember {
  id: PeerId
  roster: Roster
  /** Paused. */
  isPaused: boolean
  effects: RosterEffect[]
}

interface SentBeat {
  from: PeerId
  beat: Beat
}

interface PendingBeat {
  at: number
  sent: SentBeat
}

/** A member asks all others what they have written, as `Rivals` does. */
interface Inquiry {
  beat: number
  questions: {
    to: SimulatedMember
    arrivesAt: number
    answer: { arrivesAt: number; after: PendingBeat[] } | undefined
  }[]
}

const stepMs = 100

export class RosterSimulation {
  now = 1_000_000
  readonly members: SimulatedMember[] = []
  readonly #settings: GroupSettings
  readonly #delayMs: () => number
  readonly #nextTick = new Map<SimulatedMember, { beat: number; extra: number | undefined }>()
  readonly #pending = new Map<SimulatedMember, PendingBeat[]>()
  /** The disk of each member, which outlives it. */
  readonly #logs = new Map<PeerId, SentBeat[]>()
  /** The side of a partition that a peer is on. */
  side = (_id: PeerId): number => 0
  /** Extra delay of beats from one peer to another, ms. */
  lag = (_from: PeerId, _to: PeerId): number => 0
  /** Linked peers that may be members and are not heard yet. */
  strangers = (_id: PeerId): PeerId[] => []
  /** With a full disk, a member hears nobody and renews no lease, though others hear it. */
  isFull = (_id: PeerId): boolean => false
  busy = (_id: PeerId, _slot: number): boolean => false
  /** Whether members ask who knows their beats. In a large mesh they cannot. */
  asks = false
  readonly #inquiries = new Map<SimulatedMember, Inquiry>()

  constructor(changes: Partial<GroupSettings>, delayMs: () => number = () => 20) {
    this.#settings = { ...settings, ...changes }
    this.#delayMs = delayMs
  }

  add(id: string, hasPeers = false): SimulatedMember {
    const me = id as PeerId
    const invariants = new Invariants(handClock().tasks, `member ${me}`)
    const roster = new Roster({ me, run: this.now, settings: this.#settings, invariants })
    const member: SimulatedMember = { id: me, roster, isPaused: false, effects: [] }
    // A newcomer reads its own disk and those that it reaches.
    const log = this.#logs.get(me) ?? []
    const reached = this.members.filter(({ id }) => this.side(id) === this.side(me))
    const sent = [...new Set([log, ...reached.map(({ id }) => this.#logs.get(id) ?? [])].flat())]
    this.#logs.set(me, sent)
    for (const { from, beat } of sent) roster.onBeat(from, beat, this.now)
    roster.enter(this.now, hasPeers)
    this.members.push(member)
    this.#nextTick.set(member, { beat: this.now, extra: undefined })
    return member
  }

  remove(member: SimulatedMember): void {
    this.members.splice(this.members.indexOf(member), 1)
  }

  pass(ms: number, look: () => void = () => {}): void {
    for (const end = this.now + ms; this.now < end; ) {
      this.now += stepMs
      for (const member of this.members) this.#step(member)
      look()
    }
  }

  deliverers(slot: number): SimulatedMember[] {
    return this.members.filter(({ isPaused, roster }) => !isPaused && roster.termOf(slot, this.now) !== undefined)
  }

  #step(member: SimulatedMember): void {
    if (member.isPaused) return
    const { roster, effects, id } = member
    const next = this.#nextTick.get(member) ?? { beat: 0, extra: undefined }
    const pending = this.#pending.get(member) ?? []
    const due = pending.filter(({ at }) => at <= this.now && !this.isFull(id)).sort((a, b) => a.at - b.at)
    if (due.length > 0)
      this.#pending.set(
        member,
        pending.filter((beat) => !due.includes(beat)),
      )
    for (const { sent } of due) {
      this.#logs.get(id)?.push(sent)
      const heard = roster.onBeat(sent.from, sent.beat, this.now)
      effects.push(...heard)
      // As `Member` does.
      if (heard.some(({ type }) => type === 'granted')) next.extra = this.now
    }
    this.#ask(member)
    for (const soon of [roster.urgentBeatAt(this.now), this.asks ? roster.ackBeatAt(this.now) : undefined])
      if (soon !== undefined && soon < (next.extra ?? Number.POSITIVE_INFINITY)) next.extra = soon
    if (next.beat > this.now && (next.extra ?? this.now + 1) > this.now) return
    if (next.beat <= this.now) next.beat = this.now + beatMsOf(this.#settings)
    const ticked = roster.tick(this.now, (slot) => this.busy(id, slot), this.strangers(id))
    next.extra = roster.nextAt(this.now)
    effects.push(...ticked.effects)
    if (!this.isFull(id)) roster.onBeatWritten(ticked.beat.n, this.now)
    const sent = { from: id, beat: ticked.beat }
    this.#logs.get(id)?.push(sent)
    for (const to of this.members) {
      if (to === member) continue
      // Beats to the other side of a partition arrive when it heals.
      const cut = this.side(to.id) !== this.side(id)
      const at = cut ? Number.POSITIVE_INFINITY : this.now + this.#delayMs() + this.lag(id, to.id)
      const pending = this.#pending.get(to)
      if (pending === undefined) this.#pending.set(to, [{ at, sent }])
      else pending.push({ at, sent })
    }
  }

  #ask(member: SimulatedMember): void {
    const { roster } = member
    const inquiry = this.#inquiries.get(member)
    const isLinked = (to: SimulatedMember) => this.members.includes(to) && this.side(to.id) === this.side(member.id)
    if (inquiry?.questions.every(({ to }) => isLinked(to)) && this.asks) {
      for (const question of inquiry.questions) {
        const { to, arrivesAt } = question
        if (question.answer !== undefined || to.isPaused || arrivesAt > this.now) continue
        const after = (this.#pending.get(member) ?? []).filter(({ sent }) => sent.from === to.id)
        question.answer = { arrivesAt: this.now + this.#delayMs(), after }
      }
      const isHere = (pending: PendingBeat) => !this.#pending.get(member)?.includes(pending)
      const isAnswered = ({ answer }: Inquiry['questions'][number]) =>
        answer !== undefined && answer.arrivesAt <= this.now && answer.after.every(isHere)
      if (!inquiry.questions.every(isAnswered)) return
      roster.onBeatKnown(inquiry.beat, this.now)
    }
    const beat = this.asks ? roster.beatToConfirm : undefined
    const others = this.members.filter((to) => to !== member)
    const questions = others.map((to) => ({ to, arrivesAt: this.now + this.#delayMs(), answer: undefined }))
    if (beat === undefined || !others.every(isLinked)) this.#inquiries.delete(member)
    else this.#inquiries.set(member, { beat, questions })
  }

  heal(): void {
    this.side = () => 0
    for (const [{ id }, pending] of this.#pending)
      for (const beat of pending)
        if (beat.at === Number.POSITIVE_INFINITY) beat.at = this.now + this.#delayMs() + this.lag(beat.sent.from, id)
  }
}
