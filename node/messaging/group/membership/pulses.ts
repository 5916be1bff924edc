/**
 * Sends and receives pulses. A pulse is one heartbeat for a whole peer. The members of idle groups rest, which means
 * that they stop writing their own heartbeats, and the pulses of their peer keep them alive instead. See
 * docs/internals/queues.md, "Rest".
 */

import { limits } from '../../../base/limits.ts'
import type { Clock, Random, Timer } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import { setRecent } from '../../../base/wire/maps.ts'
import { SteadyClock } from '../../../storage/feed/steady.ts'
import { type IdleMember, Parking } from './parking.ts'

export interface Pulse {
  /**
   * A random number that the peer draws at each start. A new number shows that the peer has restarted, which means that
   * its earlier group members have stopped.
   */
  run: number
  /**
   * True if the sender asks the receiver to send pulses too. A peer needs pulses while any of its members is resting or
   * about to rest.
   */
  isWanted: boolean
}

export interface PulsesOptions {
  clock: Clock
  random: Random
  /** Sends the pulse (our peer-wide heartbeat) to the friend `to`, or to all friends if `to` is omitted. */
  send(pulse: Pulse, to?: PeerId): void
}

export interface RestingMember {
  /**
   * Whether the group has unacknowledged records. If so, the member resumes its heartbeats as soon as another peer goes
   * silent, because the records may be in that peer's slots.
   */
  readonly hasOpenRecords?: boolean
  /**
   * Called when our peer has sent no pulses (peer-wide heartbeats) for so long that other members may have taken over
   * our slots.
   */
  onPause(): void
  wakeUp(): void
  /**
   * Called when a presence card changes. Wakes the member if any peer that stores the control topic is not sending
   * pulses.
   */
  wakeUnlessAllPulse(): void
}

interface HeardPulse extends Pulse {
  at: number
  isOverdue: boolean
}

const pulseMs = limits.groupBeatMs
/**
 * A friend's pulse is overdue after this time. The friend may then be dead, so our resting members wake if their groups
 * have records to deliver. The time is shorter than a lease, so that our members can prepare a takeover before the
 * friend's leases expire.
 */
const overdueMs = 2.2 * pulseMs
/**
 * When a friend's pulse is overdue, a resting member waits this long before it wakes. Usually the friend is just slow,
 * not dead. A member does not wait if its group has unacknowledged records.
 */
const slowMs = pulseMs
/**
 * After each call of `want()`, we keep asking our friends for pulses for this long. A member that is preparing to rest
 * must repeat the call within this time.
 */
const wantedMs = 3 * pulseMs
/**
 * If we send no pulse for longer than this, we assume that our process was paused. A shorter gap is harmless, because a
 * resting member's lease lasts at least five heartbeat intervals.
 */
const pausedMs = 4 * pulseMs
const stuckMs = 2.5 * pulseMs
/**
 * When all idle groups must resume their heartbeats, this many resume immediately. The remaining groups resume a few at
 * a time, because a thousand groups resuming together would keep their peers busy for minutes.
 */
const wokenAtOnce = 50
const wakeMs = 100
const wokenInTurn = 5
/**
 * The maximum time for which we withhold our pulses because one member cannot write its heartbeats. Our pulses would
 * make that member look alive. After this time, the other members have noticed its silence, and our pulses no longer
 * renew its leases.
 */
const forgetMs = 3 * stuckMs

export class Pulses {
  readonly run: number
  readonly parking = new Parking()
  readonly #options: PulsesOptions
  readonly #clock: SteadyClock
  readonly #timer: Timer
  readonly #heard = new Map<PeerId, HeardPulse>()
  readonly #resting = new Set<RestingMember>()
  /**
   * The idle members that are queued to resume their heartbeats, so that they can check whether another member has
   * died.
   */
  readonly #due = new Set<RestingMember>()
  /**
   * The silent peers that caused us to schedule the members in `#due` to wake. If all of these peers send pulses again,
   * the wake-ups are cancelled. Undefined if the wake-ups have another cause and cannot be cancelled.
   */
  #silent: Set<PeerId> | undefined = new Set()
  #wakeTimer: Timer | undefined
  /**
   * The members that have announced that they may rest, but are still writing heartbeats. The value is the time of the
   * member's last heartbeat. Other peers already treat our pulses as proof that these members are alive. So we must
   * stop sending pulses if one of these members cannot write its next heartbeat.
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

  /** The milliseconds since this peer last sent a pulse, the peer-wide heartbeat that keeps its idle members alive. */
  get sentAgeMs(): number {
    return this.#clock.now() - this.#sentAt
  }

  /**
   * Returns the milliseconds since the peer sent a pulse (a peer-wide heartbeat) with this `run` number, or infinity if
   * it never did.
   */
  readonly ageMs = (peer: PeerId, run: number): number => {
    if (run === this.run) return this.sentAgeMs
    const heard = this.#heard.get(peer)
    return heard?.run === run ? this.#clock.now() - heard.at : Number.POSITIVE_INFINITY
  }

  /**
   * Whether the peer's latest pulse has a different `run` number, which means that the peer has restarted. False if the
   * peer has sent us no pulse.
   */
  isOtherRun(peer: PeerId, run: number): boolean {
    const heard = this.#heard.get(peer)
    return heard !== undefined && heard.run !== run
  }

  /**
   * Call this on any sign of overload. For example, a heartbeat arrived late, or one of our heartbeats took long to
   * write.
   */
  onLate(): void {
    this.parking.onLate(this.#clock.now())
  }

  /**
   * Suspends the heartbeats of an idle member if this peer is overloaded and too many of its members are writing
   * heartbeats. Returns true if the member was suspended.
   */
  park(member: IdleMember): boolean {
    return this.parking.park(member, this.#clock.now())
  }

  isPulsing(peer: PeerId): boolean {
    return this.#heard.get(peer)?.isOverdue === false
  }

  /**
   * Asks all friends to send us pulses (peer-wide heartbeats). A group may suspend its own heartbeats only if every
   * peer that stores its control topic sends pulses.
   */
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

  /**
   * Call this when a heartbeat has been written. `rests` is true if the heartbeat announces that the member may suspend
   * its heartbeats.
   */
  onBeatWritten(member: RestingMember, rests: boolean): void {
    if (rests) this.#awake.set(member, this.#clock.now())
    else this.#awake.delete(member)
  }

  /** Whether this resting member is scheduled to wake. */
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
    setRecent(this.#heard, peer, { ...pulse, at: this.#clock.now(), isOverdue: false }, limits.cardsMax)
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
    // Detect a pause of our process. This must come before the next pulse is sent, because sending overwrites
    // `#sentAt`, and the members use `#sentAt` to measure the pause.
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

  /**
   * Called when a silent friend sends a pulse again. If no other friend is silent, cancels the wake-ups that we
   * scheduled for our resting members because of the silence.
   */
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
