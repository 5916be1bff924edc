/**
 * Decides how long a member must wait before it may claim slots. A member that has just joined or was paused does not
 * know which slots the other members hold. So it first listens to their heartbeats.
 *
 * This file does no I/O and reads no clock. See docs/internals/queues.md, "Joining a group".
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import type { Liveness } from './liveness.ts'

export class Listening {
  readonly #liveness: Liveness
  readonly #leaseMs: number
  readonly #beatMs: number
  #enteredAt = Number.NEGATIVE_INFINITY
  #tickedAt = Number.NEGATIVE_INFINITY
  #tickDelayMs = 0
  #until = Number.NEGATIVE_INFINITY
  #strangersUntil = Number.NEGATIVE_INFINITY
  #strangersUntilMax = Number.NEGATIVE_INFINITY
  /** The number of the first heartbeat that we wrote in the current listening period. */
  #firstBeat = Number.POSITIVE_INFINITY
  /**
   * The number of our latest heartbeat that every other member is certain to see before it takes a slot. See
   * docs/internals/queues.md, "Leases".
   */
  #knownBeat = 0

  constructor(liveness: Liveness, leaseMs: number, beatMs: number) {
    this.#liveness = liveness
    this.#leaseMs = leaseMs
    this.#beatMs = beatMs
  }

  get tickedAt(): number {
    return this.#tickedAt
  }

  /** How late the last tick ran. Heartbeats that arrived during that delay may still be unread. */
  get tickDelayMs(): number {
    return this.#tickDelayMs
  }

  get until(): number {
    return this.#until
  }

  isOver(now: number): boolean {
    return now >= this.#until && this.isEveryoneKnown(now)
  }

  /**
   * Returns false while we are waiting for control messages from a peer that may be a member of the group. See
   * docs/internals/queues.md, "Joining a group".
   */
  isEveryoneKnown(now: number): boolean {
    return now >= Math.min(this.#strangersUntil, this.#strangersUntilMax)
  }

  /**
   * Starts the period in which this joining member only listens and claims no slots. `nextBeat` is the number of the
   * next heartbeat that we write.
   */
  onEnter(now: number, nextBeat: number, hasPeers: boolean): void {
    this.#enteredAt = now
    this.#firstBeat = nextBeat
    this.#strangersUntilMax = now + this.#leaseMs
    this.#listenToMembers(now)
    // Wait briefly before claiming slots, so that members that start together see each other's first heartbeat. Each
    // member then claims only its share of the slots.
    if (hasPeers) this.#until = Math.max(this.#until, now + limits.groupMeetBeats * this.#beatMs)
  }

  onTick(now: number, nextBeat: number, writtenAt: number): void {
    const missedMs = now - this.#tickedAt - this.#beatMs
    this.#tickDelayMs = Number.isFinite(missedMs) ? Math.max(0, missedMs) : 0
    if (Number.isFinite(this.#tickedAt) && missedMs > this.#beatMs) {
      this.#liveness.excuseSilence(missedMs, now)
      this.#firstBeat = nextBeat
      // If our process was paused after we joined the group, we may have missed other members that joined during the
      // pause. So wait for a full lease before claiming slots.
      if (this.#tickedAt >= this.#enteredAt) this.listenForLease(now)
      else this.#listenToMembers(now)
    } else if (this.#isDiskFull(now, writtenAt)) {
      this.#liveness.excuseSilence(now - this.#tickedAt, now)
      this.#firstBeat = nextBeat
      this.listenForLease(now)
    }
    this.#tickedAt = now
  }

  /**
   * Call this when a resting member resumes its heartbeats. `renewedAt` is the time of our peer's last pulse. That
   * pulse counts as a tick, so that the time spent resting is not mistaken for a pause of the process.
   */
  onWake(renewedAt: number): void {
    this.#tickedAt = Math.max(this.#tickedAt, renewedAt)
  }

  listenForLease(now: number): void {
    this.#until = now + this.#leaseMs
  }

  /** Applies a heartbeat of `peer`. `acked` is the number of our latest heartbeat that `peer` has received. */
  onBeat(peer: PeerId, acked: number, now: number): void {
    if (acked >= this.#firstBeat) this.#liveness.confirm(peer)
    if (!this.#liveness.areAllConfirmed(now)) return
    this.#until = Math.min(this.#until, this.#knownBeat >= this.#firstBeat ? now : now + this.#beatMs)
  }

  onBeatKnown(beat: number, now: number): void {
    this.#knownBeat = beat
    if (beat < this.#firstBeat) return
    this.#strangersUntil = Math.min(this.#strangersUntil, now)
    if (this.#liveness.areAllConfirmed(now)) this.#until = Math.min(this.#until, now)
  }

  onStrangers(now: number): void {
    this.#strangersUntil = now + this.#beatMs
  }

  onGranted(now: number): void {
    this.#strangersUntilMax = now
  }

  #listenToMembers(now: number): void {
    if (this.#liveness.lastBeats(now).length === 0) return
    this.#until = now + (this.#liveness.areAllConfirmed(now) ? this.#beatMs : this.#leaseMs)
  }

  /**
   * Whether we have been unable to write heartbeats for so long that the disk is probably full.
   *
   * A full disk also keeps us from storing other members' heartbeats, so those members would soon look dead to us. The
   * first of them could look dead one interval before our own lease expires. This method therefore starts to return
   * true at that time.
   */
  #isDiskFull(now: number, writtenAt: number): boolean {
    const since = Math.max(writtenAt, this.#enteredAt)
    return now - since > this.#leaseMs - (limits.groupGuardBeats + 1) * this.#beatMs
  }
}
