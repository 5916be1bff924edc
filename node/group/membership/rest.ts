/** When a member writes no more beats because nothing happens in its group. See docs/architecture/groups.md, "Rest". */
import { limits } from '../../limits.ts'
import type { Clock } from '../../ports.ts'
import type { PeerId, TopicName } from '../../types.ts'
import type { Heartbeat } from './heartbeat.ts'
import type { IdleMember } from './parking.ts'
import type { Pulses, RestingMember } from './pulses.ts'
import type { Rivals } from './rivals.ts'
import type { Beat, Roster } from './roster.ts'

/** With `rests`, pulses of that run renew it. */
type WrittenBeat = Beat & { rests?: number }

export interface RestOptions {
  me: PeerId
  control: TopicName
  beatMs: number
  /** Steady. */
  clock: Clock
  heartbeat: Heartbeat
  roster: Roster
  pulses: Pulses
  rivals: Rivals
  /** Whether records wait here, are delayed, lent or borrowed. */
  hasRecords(): boolean
  /** Whether the log may have records that are not done, in any slot. */
  hasOpenRecords(): boolean
  onRest(): void
}

export class Rest implements RestingMember, IdleMember {
  readonly #options: RestOptions
  /** When something changed here, and when we last heard of a change elsewhere. */
  #changedAt = Number.NEGATIVE_INFINITY
  #disturbedAt = Number.NEGATIVE_INFINITY
  #lastBeat: WrittenBeat | undefined
  /** While the member rests, its last beat as JSON, which takes a tenth of the memory. */
  #restingBeat: string | undefined
  /** When the last beat was made, if it is written and says that we may rest. */
  #since: number | undefined
  /** Since when the member has written beats although nothing was to be done. */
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

  /** A parked member writes no beats, like one whose process is paused, until it has a record or its turn. */
  get isParked(): boolean {
    return this.#options.pulses.parking.isParked(this)
  }

  /** Call this before each beat. Returns whether the member is parked instead. `isNeeded`: it must go on beating. */
  park(isNeeded: boolean): boolean {
    const { heartbeat, clock, pulses, beatMs, hasRecords } = this.#options
    if (isNeeded || hasRecords() || this.hasOpenRecords || beatMs < limits.groupBeatMs) {
      this.onWork()
      return false
    }
    this.#idleSince ??= clock.now()
    pulses.parking.onIdleBeat(this)
    // Pulses would renew a beat that says `rests`.
    const isRestless = clock.now() - this.#idleSince >= limits.groupRestlessMs && this.#lastBeat?.rests === undefined
    if (!isRestless || !pulses.park(this)) return false
    heartbeat.rest()
    return true
  }

  /** The group has records, or somebody asks for them. */
  onWork(): void {
    if (this.isParked) this.wakeUp()
    else this.#endIdle()
  }

  /** Call this when the member stops writing beats. */
  onStop(): void {
    this.#endIdle()
  }

  #endIdle(): void {
    this.#idleSince = undefined
    this.#options.pulses.parking.forget(this)
  }

  /** How long the member has rested since it last heard of anything; 0 if it does not rest. */
  get calmMs(): number {
    const { heartbeat, clock } = this.#options
    return heartbeat.isResting ? clock.now() - this.#disturbedAt : 0
  }

  wakeUp(): void {
    const { heartbeat, clock } = this.#options
    if (heartbeat.isResting) this.#changedAt = clock.now()
    if (this.isParked) this.#endIdle()
    this.disturb()
  }

  /** Another member wrote that something happens. */
  disturb(): void {
    const { heartbeat, clock, pulses, roster } = this.#options
    this.#disturbedAt = clock.now()
    if (!heartbeat.isResting || this.isParked) return
    pulses.onWake(this)
    roster.wake(clock.now())
    heartbeat.start()
  }

  /** From now on, our lease counts from the last pulse before the pause. */
  onPause(): void {
    const { roster, clock } = this.#options
    roster.wake(clock.now())
  }

  wakeUnlessQuiet(): void {
    const { rivals, control } = this.#options
    if (!rivals.arePulsing(control)) this.wakeUp()
  }

  /** Whether the group could go without our beats, as long as our peer sends pulses. */
  isPossible(beat: Beat, now: number): boolean {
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

  /** Rests if everybody else does, or is about to, and nothing has changed since our last beat said that we may. */
  begin(): boolean {
    const { heartbeat, roster, pulses, clock, hasRecords, onRest } = this.#options
    const isCalm = this.#since !== undefined && this.#since > this.#disturbedAt && this.#since > this.#changedAt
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
   * The member closes, while our peer may go on sending pulses: these must not renew its last beat. `write` gets one
   * that replaces it.
   */
  end(write: (beat: Beat) => Promise<unknown>): void {
    const { pulses, roster } = this.#options
    this.#endIdle()
    pulses.onWake(this)
    const lastBeat: WrittenBeat | undefined = this.#restingBeat ? JSON.parse(this.#restingBeat) : this.#lastBeat
    if (lastBeat?.rests === undefined) return
    const { rests: _, ...beat } = lastBeat
    const ended = write({ ...beat, n: roster.nextBeat })
    ended.then(() => pulses.onBeatWritten(this, false)).catch(() => undefined)
  }

  #isPulsing(peer: PeerId): boolean {
    return peer === this.#options.me || this.#options.pulses.isPulsing(peer)
  }
}
