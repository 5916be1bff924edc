/**
 * Heartbeats of whole peers. They renew the last beats of all groups that rest, here and on other peers. See
 * docs/architecture/groups.md, "Rest".
 */
import { SteadyClock } from '../../feed/steady.ts'
import { limits } from '../../limits.ts'
import type { Clock, Random, Timer } from '../../ports.ts'
import type { PeerId } from '../../types.ts'
import { type IdleMember, Parking } from './parking.ts'

export interface Pulse {
  /** Drawn for each run of a peer: the groups of an earlier run do not rest, they are gone. */
  run: number
  /** Groups of the sender rest or will soon, so it wants pulses too. */
  isWanted: boolean
}

export interface PulsesOptions {
  clock: Clock
  random: Random
  /** To all friends, or to one. */
  send(pulse: Pulse, to?: PeerId): void
}

export interface RestingMember {
  /** Such records may be in the slots of a member that is gone, so they do not wait for a turn. */
  readonly hasOpenRecords?: boolean
  /** Our peer sent no pulses for so long that others may have taken over. */
  onPause(): void
  wakeUp(): void
  /** A peer came, or carries other topics. */
  wakeUnlessQuiet(): void
}

interface HeardPulse extends Pulse {
  at: number
  isOverdue: boolean
}

const pulseMs = limits.groupBeatMs
/** From then on, a record wakes its group at once. Heirs still have time to claim before a lease is over. */
const overdueMs = 2.2 * pulseMs
/** Groups without records wait this much longer for the peer, which mostly was only slow. */
const slowMs = pulseMs
/** A group says that it is about to rest at least this often. */
const wantedMs = 3 * pulseMs
/** After a shorter pause, the leases of all resting members still hold: they last at least five beats. */
const pausedMs = 4 * pulseMs
const stuckMs = 2.5 * pulseMs
/** So many groups wake up at once, the others in turn: a thousand would keep their peers busy for minutes. */
const wokenAtOnce = 50
const wakeMs = 100
const wokenInTurn = 5
/** Others have woken up by then, and count the lease of the member from its last pulse. */
const forgetMs = 3 * stuckMs

export class Pulses {
  readonly run: number
  readonly parking = new Parking()
  readonly #options: PulsesOptions
  readonly #clock: SteadyClock
  readonly #timer: Timer
  readonly #heard = new Map<PeerId, HeardPulse>()
  readonly #resting = new Set<RestingMember>()
  /** Resting members that are to look whether another one is gone. */
  readonly #due = new Set<RestingMember>()
  /** Why they are: these peers were silent. Undefined: they must look, also if all peers are back. */
  #silent: Set<PeerId> | undefined = new Set()
  #wakeTimer: Timer | undefined
  /**
   * Awake members whose last written beat says that they rest, and when that was written. If the next one cannot be
   * written, pulses would renew a beat that is out of date.
   */
  readonly #awake = new Map<RestingMember, number>()
  #wantedUntil = Number.NEGATIVE_INFINITY
  #sentAt: number

  constructor(options: PulsesOptions) {
    this.#options = options
    this.#clock = new SteadyClock(options.clock)
    this.#sentAt = this.#clock.now()
    this.run = Buffer.from(options.random.bytes(6)).readUIntBE(0, 6)
    this.#timer = options.clock.every(pulseMs, () => this.#tick())
  }

  /** How long ago we last renewed the beats of our resting groups. */
  get sentAgeMs(): number {
    return this.#clock.now() - this.#sentAt
  }

  /** How long ago this run of the peer renewed its beats. Infinite if it never did. */
  readonly ageMs = (peer: PeerId, run: number): number => {
    if (run === this.run) return this.sentAgeMs
    const heard = this.#heard.get(peer)
    return heard?.run === run ? this.#clock.now() - heard.at : Number.POSITIVE_INFINITY
  }

  /** False also if nothing is known of its present run. */
  isOtherRun(peer: PeerId, run: number): boolean {
    const heard = this.#heard.get(peer)
    return heard !== undefined && heard.run !== run
  }

  /** A heartbeat or a pulse came late, or took long to write. */
  onLate(): void {
    this.parking.onLate(this.#clock.now())
  }

  /** As `Parking.park`, by the clock of the peer. */
  park(member: IdleMember): boolean {
    return this.parking.park(member, this.#clock.now())
  }

  isPulsing(peer: PeerId): boolean {
    return this.#heard.get(peer)?.isOverdue === false
  }

  /** A group is about to rest, for which all its carriers have to send pulses. */
  want(): void {
    const isNew = !this.#isWanted
    this.#wantedUntil = this.#clock.now() + wantedMs
    if (isNew) this.#send()
  }

  onRest(member: RestingMember): void {
    this.#awake.delete(member)
    this.#resting.add(member)
  }

  onWake(member: RestingMember): void {
    this.#due.delete(member)
    if (this.#resting.delete(member)) this.#awake.set(member, this.#clock.now())
  }

  /** `rests`: whether the beat says that its member may rest. */
  onBeatWritten(member: RestingMember, rests: boolean): void {
    if (rests) this.#awake.set(member, this.#clock.now())
    else this.#awake.delete(member)
  }

  /** Whether a resting member waits for its turn to wake up. */
  isDue(member: RestingMember): boolean {
    return this.#due.has(member)
  }

  get resting(): readonly RestingMember[] {
    return [...this.#resting]
  }

  onFriend(peer: PeerId): void {
    this.#options.send({ run: this.run, isWanted: this.#isWanted }, peer)
  }

  onPulse(peer: PeerId, pulse: Pulse): void {
    const before = this.#heard.get(peer)
    const isAnswerDue = pulse.isWanted && before?.isWanted !== true && !this.#isActive
    this.#heard.delete(peer)
    this.#heard.set(peer, { ...pulse, at: this.#clock.now(), isOverdue: false })
    if (this.#heard.size > limits.cardsMax) this.#heard.delete(this.#heard.keys().next().value as PeerId)
    if (before !== undefined && before.run !== pulse.run) this.#wakeAll()
    else if (before?.isOverdue) this.#onBack(peer)
    if (isAnswerDue) this.#send()
  }

  onLost(peer: PeerId): void {
    const heard = this.#heard.get(peer)
    if (heard === undefined) return
    Object.assign(heard, { isOverdue: true, isWanted: false })
    this.#wakeAll([peer])
  }

  close(): void {
    this.#timer.cancel()
    this.#wakeTimer?.cancel()
    this.#resting.clear()
    this.#due.clear()
    this.#awake.clear()
  }

  get #isWanted(): boolean {
    return this.#resting.size > 0 || this.#clock.now() <= this.#wantedUntil
  }

  get #isActive(): boolean {
    return this.#isWanted || [...this.#heard.values()].some(({ isWanted, isOverdue }) => isWanted && !isOverdue)
  }

  #tick(): void {
    const now = this.#clock.now()
    // Before the pulse is renewed: the groups must see how long we were paused.
    if (now - this.#sentAt > pausedMs && this.#resting.size > 0) {
      for (const member of this.#resting) member.onPause()
      this.onLate()
      this.#wakeAll()
    }
    const silent: PeerId[] = []
    for (const [peer, heard] of this.#heard) {
      if (heard.isOverdue || now - heard.at <= overdueMs) continue
      heard.isOverdue = true
      silent.push(peer)
    }
    if (silent.length > 0) this.#wakeAll(silent, slowMs)
    this.parking.tick(now)
    if (!this.#isActive) this.#sentAt = now
    else if (!this.#isStuck(now)) this.#send()
  }

  #isStuck(now: number): boolean {
    for (const [member, writtenAt] of this.#awake) {
      if (now - writtenAt > forgetMs) this.#awake.delete(member)
      else if (now - writtenAt > stuckMs) return true
    }
    return false
  }

  #send(): void {
    this.#sentAt = this.#clock.now()
    this.#options.send({ run: this.run, isWanted: this.#isWanted })
  }

  #wakeAll(silent?: readonly PeerId[], afterMs = 0): void {
    const isWaking = this.#due.size > 0
    if (!isWaking) this.#silent = new Set()
    if (silent === undefined) this.#silent = undefined
    for (const peer of silent ?? []) this.#silent?.add(peer)
    for (const member of this.resting) {
      if (member.hasOpenRecords) member.wakeUp()
      else this.#due.add(member)
    }
    if (afterMs === 0) this.#wakeDue(wokenAtOnce)
    else if (!isWaking) {
      this.#wakeTimer?.cancel()
      this.#wakeTimer = this.#clock.after(afterMs, () => this.#wakeDue(wokenAtOnce))
    }
  }

  /** Groups that still wait for their turn find everything as it was: the peer was slow, or its connection broke. */
  #onBack(peer: PeerId): void {
    this.onLate()
    if (this.#silent?.delete(peer) && this.#silent.size === 0) this.#due.clear()
  }

  #wakeDue(count: number): void {
    for (const member of [...this.#due].slice(0, Math.min(count, this.parking.room(this.#clock.now())))) {
      this.#due.delete(member)
      member.wakeUp()
    }
    this.#wakeTimer?.cancel()
    this.#wakeTimer = this.#due.size > 0 ? this.#clock.after(wakeMs, () => this.#wakeDue(wokenInTurn)) : undefined
  }
}
