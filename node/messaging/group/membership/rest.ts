/**
 * Decides when a member of an idle group rests, and when it wakes again. A resting member writes no heartbeats.
 * Instead, its peer sends pulses: peer-wide heartbeats that keep all of its resting members alive. See
 * docs/internals/queues.md, "Rest".
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Heartbeat } from './heartbeat.ts'
import type { IdleMember } from './parking.ts'
import type { Pulses, RestingMember } from './pulses.ts'
import type { Rivals } from './rivals.ts'
import type { Beat, Roster } from './roster.ts'

/**
 * A heartbeat as written to the control topic. If `rests` is set, the member may stop writing heartbeats, and counts as
 * alive until its peer stops or restarts.
 */
type WrittenBeat = Beat & { rests?: number }

export interface RestOptions {
  me: PeerId
  control: TopicName
  beatMs: number
  /** A steady (monotonic) clock. */
  clock: Clock
  heartbeat: Heartbeat
  roster: Roster
  pulses: Pulses
  rivals: Rivals
  /** Whether this member has records that are waiting, delayed, lent or borrowed. */
  hasRecords(): boolean
  /** Whether the log may contain unacknowledged records, in any slot. */
  hasOpenRecords(): boolean
  onRest(): void
}

export class Rest implements RestingMember, IdleMember {
  readonly #options: RestOptions
  /** When an event on this peer last woke this member. */
  #changedAt = Number.NEGATIVE_INFINITY
  /** The time of the last activity in the group, by any member. */
  #lastActivityAt = Number.NEGATIVE_INFINITY
  #lastBeat: WrittenBeat | undefined
  /**
   * The last heartbeat, kept while heartbeats are suspended. It is stored as JSON, which takes a tenth of the memory.
   */
  #restingBeat: string | undefined
  /**
   * The creation time of our last heartbeat. Set only if that heartbeat announces that we may rest, and only after the
   * heartbeat has been written.
   */
  #since: number | undefined
  /** When this member became idle. Undefined if the member has work, or has stopped or is resting. */
  #idleSince: number | undefined

  constructor(options: RestOptions) {
    this.#options = options
  }

  get name(): string {
    return this.#options.control
  }

  get hasOpenRecords(): boolean {
    return this.#options.hasOpenRecords()
  }

  /**
   * Whether this member is parked, which means that its heartbeats are suspended because our peer is overloaded. To
   * other members, it looks like a paused process.
   *
   * The idle members of an overloaded peer take turns at writing heartbeats. A parked member resumes when its turn
   * comes, or when it gets a record.
   */
  get isParked(): boolean {
    return this.#options.pulses.parking.isParked(this)
  }

  /**
   * Parks this member (suspends its heartbeats) if the member is idle and our peer is overloaded. Returns true if the
   * member was parked. Call this before each heartbeat. Pass true for `isNeeded` to forbid parking.
   */
  park(isNeeded: boolean): boolean {
    const { heartbeat, clock, pulses, beatMs, hasRecords } = this.#options
    if (isNeeded || hasRecords() || this.hasOpenRecords || beatMs < limits.groupBeatMs) {
      this.onWork()
      return false
    }
    this.#idleSince ??= clock.now()
    pulses.parking.onIdleBeat(this)
    // Do not park if our last heartbeat has the `rests` field. Parking is meant to let our leases expire, but that
    // field makes other members treat us as alive for as long as our peer runs.
    const isRestless = clock.now() - this.#idleSince >= limits.groupRestlessMs && this.#lastBeat?.rests === undefined
    if (!isRestless || !pulses.park(this)) return false
    heartbeat.rest()
    return true
  }

  /** Call this when the group has records, or a consumer requests records. */
  onWork(): void {
    if (this.isParked) this.wakeUp()
    else this.#endIdle()
  }

  /** Call this when the member stops writing heartbeats. */
  onStop(): void {
    this.#endIdle()
  }

  #endIdle(): void {
    this.#idleSince = undefined
    this.#options.pulses.parking.forget(this)
  }

  /** The milliseconds since the last activity in the group. Always 0 while the member is writing heartbeats. */
  get restingMs(): number {
    const { heartbeat, clock } = this.#options
    return heartbeat.isResting ? clock.now() - this.#lastActivityAt : 0
  }

  wakeUp(): void {
    const { heartbeat, clock } = this.#options
    if (heartbeat.isResting) this.#changedAt = clock.now()
    if (this.isParked) this.#endIdle()
    this.onActivity()
  }

  /**
   * Call this on any activity in the group, such as a message from another member. It resumes our heartbeats if they
   * are suspended.
   */
  onActivity(): void {
    const { heartbeat, clock, pulses, roster } = this.#options
    this.#lastActivityAt = clock.now()
    if (!heartbeat.isResting || this.isParked) return
    pulses.onWake(this)
    roster.wake(clock.now())
    heartbeat.start()
  }

  /**
   * Call this when our process continues after a pause. Our leases may have expired, because our peer sent no pulses
   * during the pause. This method tells the roster to measure the leases from the last pulse.
   */
  onPause(): void {
    const { roster, clock } = this.#options
    roster.wake(clock.now())
  }

  wakeUnlessAllPulse(): void {
    const { rivals, control } = this.#options
    if (!rivals.arePulsing(control)) this.wakeUp()
  }

  /** Whether this member may rest. A resting member writes no heartbeats, and relies on its peer's pulses. */
  mayRest(beat: Beat, now: number): boolean {
    const { beatMs, roster, pulses, rivals, control, hasRecords } = this.#options
    if (hasRecords() || beatMs < limits.groupBeatMs || now - this.#changedAt < beatMs / 2) return false
    if (!roster.isQuiet(beat, now)) return false
    pulses.want()
    return rivals.arePulsing(control) && roster.active(now).every((peer) => this.#isPulsing(peer))
  }

  onBeat(beat: WrittenBeat): void {
    this.#lastBeat = beat
    this.#restingBeat = undefined
    this.#since = undefined
  }

  onBeatWritten(beat: WrittenBeat, made: number): void {
    const isLast = beat === this.#lastBeat
    const { pulses, clock, beatMs } = this.#options
    pulses.onBeatWritten(this, beat.rests !== undefined)
    if (clock.now() - made > beatMs) pulses.onLate()
    if (beat.rests !== undefined && isLast) this.#since = made
  }

  /**
   * Suspends our heartbeats if possible, and returns whether it did. There are three conditions:
   * - Our last heartbeat announced that we may suspend them (the `rests` field).
   * - Nothing has happened in the group since then.
   * - All other members have made the same announcement.
   */
  begin(): boolean {
    const { heartbeat, roster, pulses, clock, hasRecords, onRest } = this.#options
    const isCalm = this.#since !== undefined && this.#since > this.#lastActivityAt && this.#since > this.#changedAt
    if (!isCalm || hasRecords() || !heartbeat.isRunning || heartbeat.isResting) return false
    if (!roster.areOthersResting(clock.now())) return false
    this.#restingBeat = JSON.stringify(this.#lastBeat)
    this.#lastBeat = undefined
    this.#endIdle()
    heartbeat.rest()
    roster.rest()
    pulses.onRest(this)
    onRest()
    return true
  }

  /**
   * Call this when the member closes. If our last heartbeat has the `rests` field, other members would treat us as
   * alive for as long as our peer runs. To prevent that, this method writes one more heartbeat, without `rests`.
   */
  end(write: (beat: Beat) => Promise<unknown>): void {
    const { pulses, roster } = this.#options
    this.#endIdle()
    pulses.onWake(this)
    const lastBeat: WrittenBeat | undefined = this.#restingBeat ? JSON.parse(this.#restingBeat) : this.#lastBeat
    if (lastBeat?.rests === undefined) return
    const { rests: _, ...beat } = lastBeat
    const ended = write({ ...beat, n: roster.nextBeat })
    const written = ended.then(() => pulses.onBeatWritten(this, false))
    this.#options.clock.tasks.run('write a heartbeat', written, operatingErrors)
  }

  #isPulsing(peer: PeerId): boolean {
    return peer === this.#options.me || this.#options.pulses.isPulsing(peer)
  }
}
