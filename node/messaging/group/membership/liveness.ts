/**
 * Tracks which members are live, based on their heartbeats. A member is dead after it has been silent for one lease
 * duration. The silence starts when the member's last heartbeat first reaches any other member. This file does no I/O.
 * See docs/internals/queues.md, "Joining a group".
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import { setRecent } from '../../../base/wire/maps.ts'

export interface BeatHeader {
  /**
   * The time at which the member started, according to the member's own clock. Heartbeats with a higher `run` supersede
   * the heartbeats from before a restart.
   */
  run: number
  /** The sequence number of the heartbeat. It keeps increasing across restarts. */
  n: number
  /** True if the member is giving up all its slots. Its final heartbeat lists none. */
  leaving: boolean
  /** True if the member holds no slots and may not claim any yet. */
  listening?: boolean | undefined
  /** The member's consumers, if more than one. Its share of the slots is proportional to this number. */
  consumers?: number | undefined
  /**
   * Set if the member may stop writing heartbeats because the group is idle. The value is a random number that the
   * member's peer picks at each start. The member counts as alive for as long as that peer sends pulses with this
   * number.
   */
  rests?: number | undefined
}

/**
 * Returns the milliseconds since the peer last sent a pulse (a peer-wide heartbeat) with this `run` number. The number
 * changes when the peer restarts.
 */
export type PulseAge = (peer: PeerId, run: number) => number

/**
 * A member whose heartbeat is overdue. `n` is the number of its last heartbeat, and `ms` is the time since that
 * heartbeat arrived.
 */
export type SilentMember = [peer: PeerId, n: number, ms: number]

/** A heartbeat is overdue after this many intervals. The margin allows for heartbeats that are slightly late. */
const overdueBeats = 1.2

interface HeardMember extends BeatHeader {
  heardAt: number
  /**
   * True once two of the member's heartbeats have arrived a normal time apart. A burst of heartbeats does not prove
   * that the member is running, because they may be old messages from the control topic.
   */
  isConfirmed: boolean
  /**
   * True if the member's last heartbeat arrived before our process paused. A newer heartbeat may have arrived during
   * the pause and still be unread.
   */
  isStale: boolean
  listeningSince: number | undefined
}

export class Liveness {
  readonly #leaseMs: number
  readonly #beatMs: number
  readonly #pulseAge: PulseAge
  readonly #heard = new Map<PeerId, HeardMember>()
  /**
   * For each member, the newest heartbeat that has reached other members but not us. `n` is the heartbeat's number, and
   * `at` is when we learned of it.
   */
  readonly #heardByOthers = new Map<PeerId, { n: number; at: number }>()
  readonly #inSnapshots = new Map<PeerId, number>()

  constructor(leaseMs: number, beatMs: number, pulseAge: PulseAge = () => Number.POSITIVE_INFINITY) {
    this.#leaseMs = leaseMs
    this.#beatMs = beatMs
    this.#pulseAge = pulseAge
  }

  /**
   * Applies a heartbeat. Returns one of:
   * - `'taken'`: the heartbeat was applied.
   * - `'old'`: the heartbeat is outdated.
   * - `'full'`: the group has too many members.
   *
   * `isLate` is true if we are behind in reading the control topic. The heartbeat may then have arrived long before
   * `now`.
   */
  onBeat(peer: PeerId, header: BeatHeader, now: number, isLate = false): 'taken' | 'old' | 'full' {
    const known = this.#heard.get(peer)
    if (known !== undefined && this.isLive(peer, now) && header.run < known.run) return 'old'
    if (known !== undefined && header.run === known.run && header.n <= known.n) return 'old'
    if (known === undefined && this.#heard.size >= limits.groupMembersMax && !this.#forgetDead(now)) return 'full'
    const { run, n, leaving, listening, consumers, rests } = header
    const sameRun = known?.run === run ? known : undefined
    const isNext = known !== undefined && !known.isStale && !isLate && now - known.heardAt > this.#beatMs / 2
    this.#heard.set(peer, {
      run,
      n,
      leaving,
      listening,
      consumers,
      rests,
      heardAt: now,
      isConfirmed: sameRun !== undefined && (sameRun.isConfirmed || isNext),
      isStale: false,
      listeningSince: listening === true ? (sameRun?.listeningSince ?? now) : undefined,
    })
    return 'taken'
  }

  /**
   * An expired heartbeat is no sign of life, but it can end a rest. Otherwise a member that left during a network
   * partition would count as alive, and be given slots, for as long as its peer runs.
   */
  onExpiredBeat(peer: PeerId, { n, rests }: BeatHeader): void {
    const known = this.#heard.get(peer)
    if (known !== undefined && n > known.n && rests === undefined) known.rests = undefined
  }

  isLate(peer: PeerId, { run }: BeatHeader, now: number): boolean {
    return this.#heard.get(peer)?.run === run && !this.isOnTime(peer, now)
  }

  onHeardByOthers(peer: PeerId, n: number, now: number): void {
    const known = this.#heardByOthers.get(peer)?.n ?? 0
    if (n <= Math.max(known, this.lastBeatOf(peer))) return
    setRecent(this.#heardByOthers, peer, { n, at: now }, limits.groupMembersMax)
  }

  /**
   * Called when another member reports that `peer` is silent. The last heartbeat that the reporter received from `peer`
   * had the number `n`, and arrived at the time `at`. We then count the silence as starting no later than `at`. We
   * ignore the report if we have a newer heartbeat from `peer`.
   */
  onReportedSilent(peer: PeerId, n: number, at: number): void {
    const known = this.#heard.get(peer)
    if (known !== undefined && known.n <= n) known.heardAt = Math.min(known.heardAt, at)
  }

  /**
   * Returns the members whose heartbeats are overdue, sorted from the shortest silence to the longest. The result omits
   * members that are leaving the group, and members that have been silent for longer than `withinMs`.
   */
  silentMembers(now: number, withinMs: number): SilentMember[] {
    const all = [...this.#heard].flatMap(([peer, { n, leaving }]): SilentMember[] => {
      const silentMs = this.silentFor(peer, now)
      return leaving || this.isOnTime(peer, now) || silentMs > withinMs ? [] : [[peer, n, silentMs]]
    })
    return all.sort(([, , one], [, , other]) => one - other).slice(0, limits.groupSilentMax)
  }

  isLive(peer: PeerId, now: number): boolean {
    return this.silentFor(peer, now) <= this.#leaseMs
  }

  isLiveToOthers(peer: PeerId, now: number): boolean {
    return now - (this.#heardByOthers.get(peer)?.at ?? Number.NEGATIVE_INFINITY) <= this.#leaseMs
  }

  /** Whether the member is live according to a heartbeat that arrived after our process last paused. */
  isConfirmedLive(peer: PeerId, now: number): boolean {
    return this.isLive(peer, now) && this.#heard.get(peer)?.isStale === false
  }

  active(now: number): PeerId[] {
    return [...this.#heard.keys()].filter((peer) => this.isLive(peer, now) && !this.isLeaving(peer)).sort()
  }

  isOnTime(peer: PeerId, now: number): boolean {
    return this.silentFor(peer, now) <= limits.groupSuspectBeats * this.#beatMs
  }

  /**
   * Returns the next time at which the state of a member changes if no more heartbeats arrive. At that time, a member
   * is either suspected of being dead or declared dead.
   */
  nextSilentAt(now: number): number | undefined {
    const suspectMs = limits.groupSuspectBeats * this.#beatMs
    const times = [...this.#heard.keys()].flatMap((peer) => {
      const silentMs = this.silentFor(peer, now)
      if (silentMs > this.#leaseMs) return []
      const isOverdue = silentMs > overdueBeats * this.#beatMs && silentMs <= suspectMs
      return now - silentMs + 1 + (isOverdue ? suspectMs : this.#leaseMs)
    })
    return times.length === 0 ? undefined : Math.min(...times)
  }

  isLeaving(peer: PeerId): boolean {
    return this.#heard.get(peer)?.leaving === true
  }

  consumersOf(peer: PeerId): number {
    return this.#heard.get(peer)?.consumers ?? 1
  }

  isListening(peer: PeerId): boolean {
    return this.#heard.get(peer)?.listening === true
  }

  isNewcomer(peer: PeerId, now: number): boolean {
    const since = this.#heard.get(peer)?.listeningSince
    return since !== undefined && now - since <= limits.groupNewcomerBeats * this.#beatMs
  }

  /**
   * Whether a known member has been silent for one lease duration. A member that has announced that it is leaving does
   * not count as dead any sooner, because it may still be processing borrowed records. Such a member keeps writing
   * heartbeats until it has finished.
   */
  isDead(peer: PeerId, now: number): boolean {
    return this.#heard.has(peer) && !this.isLive(peer, now)
  }

  lastBeats(now: number, withinMs = this.#leaseMs): [PeerId, number][] {
    return [...this.#heard].filter(([peer]) => this.silentFor(peer, now) <= withinMs).map(([peer, { n }]) => [peer, n])
  }

  lastBeatOf(peer: PeerId): number {
    return this.#heard.get(peer)?.n ?? 0
  }

  onSnapshotBeat(peer: PeerId, n: number): void {
    if (n > (this.#inSnapshots.get(peer) ?? 0)) setRecent(this.#inSnapshots, peer, n, limits.groupMembersMax)
  }

  /**
   * Returns the number of the member's latest heartbeat that we have read, or that a snapshot includes. We know all of
   * the member's messages up to that heartbeat.
   */
  lastKnownBeat(peer: PeerId): number {
    return Math.max(this.lastBeatOf(peer), this.#inSnapshots.get(peer) ?? 0)
  }

  silentFor(peer: PeerId, now: number): number {
    const heard = this.#heard.get(peer)
    if (heard === undefined) return Number.POSITIVE_INFINITY
    const silentMs = now - heard.heardAt
    return heard.rests === undefined ? silentMs : Math.min(silentMs, this.#pulseAge(peer, heard.rests))
  }

  /** Subtracts `ms` from the silence of every member, because we were unable to receive heartbeats for that long. */
  excuseSilence(ms: number, now: number): void {
    for (const [peer, heard] of this.#heard) {
      heard.heardAt = Math.min(now, now - this.silentFor(peer, now) + ms)
      heard.isConfirmed = false
      heard.isStale = true
    }
  }

  areAllConfirmed(now: number): boolean {
    return [...this.#heard].every(
      ([peer, { isConfirmed, leaving }]) => isConfirmed || leaving || !this.isLive(peer, now),
    )
  }

  areAllResting(now: number): boolean {
    return [...this.#heard].every(([peer, { rests }]) => rests !== undefined || !this.isLive(peer, now))
  }

  /**
   * Marks the member as certainly running. Call this when the member acknowledges one of our heartbeats. The
   * acknowledgement proves that the member was running recently.
   */
  confirm(peer: PeerId): void {
    const heard = this.#heard.get(peer)
    if (heard !== undefined) Object.assign(heard, { isConfirmed: true, isStale: false })
  }

  #forgetDead(now: number): boolean {
    const before = this.#heard.size
    for (const peer of this.#heard.keys()) if (!this.isLive(peer, now)) this.#heard.delete(peer)
    return this.#heard.size < before
  }
}
