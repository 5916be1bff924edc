/**
 * Tracks the long-lived peers of the cluster, whether they are present or absent. Presence cards show which peers are
 * running now, and the registry remembers the peers that have a data directory. This file only combines the two
 * sources, and makes no decisions. See docs/internals/claims.md.
 */

import { sleep } from '../../base/async.ts'
import { peerText } from '../../base/diagnosis/finding.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Lock, Timer } from '../../base/ports.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Card } from '../../network/presence/card.ts'
import type { Presence } from '../../network/presence/presence.ts'
import { Disks } from './disks.ts'
import type { MemberEntries, MemberRecord } from './entries.ts'
import { Locks } from './locks.ts'
import type { Departure } from './voters.ts'

export interface MembersOptions {
  me: PeerId
  presence: Presence
  entries: MemberEntries
  expectPeers: number
  /** The role with which this peer has started. A temporary guest leaves no trace in the registry. */
  role: 'peer' | 'guest' | 'temporary'
  clock: Clock
  friends(): Pick<Friends, 'untried' | 'isUnreachable'>
  /**
   * Resolves when this peer has looked up the DNS names in `join`, and has either connected to another peer or
   * concluded that it is alone.
   */
  searched(): Promise<void>
  /** Whether this peer has the option `join`. */
  hasJoin: boolean
  lock: Lock | undefined
  /** Called when a member is lost or known to be down, and when a confirmation may need other copies than before. */
  onChange(): void
}

/** A member that counts in cluster-wide decisions, such as the choice of the council. */
export interface KnownMember {
  readonly peer: PeerId
  readonly hasDisk: boolean
  readonly isPresent: boolean
}

interface Absence {
  /**
   * How long the peer has been absent. The time is counted in timer ticks, so that neither a pause of this process nor
   * a jump of the wall clock adds to it.
   */
  ms: number
  /**
   * True if the absent peer was an in-memory member. The registry does not list such members, so only this flag
   * remembers them.
   */
  readonly isMissed: boolean
}

const tickMs = 1_000
const lookMs = 50

export class Members {
  readonly entries: MemberEntries
  readonly disks: Disks = new Disks(this)
  readonly locks: Locks
  readonly #options: MembersOptions
  readonly #inMemory = new Set<PeerId>()
  readonly #lowOnDisk = new Set<PeerId>()
  readonly #absences = new Map<PeerId, Absence>()
  readonly #offPresence: () => void
  #ticking: Timer | undefined
  #isClosed = false

  constructor(options: MembersOptions) {
    this.#options = options
    this.entries = options.entries
    this.locks = new Locks(options.lock, () => this.onChange())
    this.#offPresence = options.presence.onChange((peer) => this.#onCard(peer))
  }

  /** Registers this peer as a member or a guest, if it has a data directory. */
  async join(): Promise<void> {
    await this.#describe(false)
  }

  /**
   * Records in the registry that this peer has shut down gracefully. Does not wait for the connected peers to confirm
   * the entry, because the peer sends them its goodbye message right afterwards.
   */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#offPresence()
    this.locks.close()
    this.#ticking?.cancel()
    await this.#describe(true)
  }

  /** False until a member has admitted this peer, or until this peer has founded a cluster. */
  get isAdmitted(): boolean {
    return this.#options.presence.self().joining === undefined
  }

  onAdmitted(): void {
    if (this.#isClosed) return
    this.#options.presence.setJoining(undefined)
    this.#options.clock.tasks.run('record the admission', this.#describe(false))
    this.onChange()
  }

  onChange(): void {
    if (!this.#isClosed) this.#options.onChange()
  }

  get me(): PeerId {
    return this.#options.me
  }

  cardOf(peer: PeerId): Card | undefined {
    const { me, presence } = this.#options
    return peer === me ? presence.self() : presence.card(peer)
  }

  /**
   * Returns the presence cards of the present members, including this peer. Guests are omitted, but a member that
   * announces itself as a guest while it hands over is included.
   */
  cards(): Card[] {
    const { presence } = this.#options
    return [presence.self(), ...presence.cards()].filter(
      ({ peer, role }) => role === 'peer' || this.isHandingOver(peer),
    )
  }

  /** Whether the member is being removed, or is becoming a guest. */
  isHandingOver(peer: PeerId): boolean {
    const { entries } = this
    if (!entries.has(peer) && entries.guestRecordOf(peer) !== undefined) return false
    return (entries.removalOf(peer) ?? entries.recordOf(peer)?.resignation) === 'begun'
  }

  /** Whether this peer is a command in a member's directory, and has tried in vain to reach any other peer. */
  get isLoneCommand(): boolean {
    const { role, presence } = this.#options
    return role === 'temporary' && this.entries.has(this.me) && presence.size === 0 && this.untried().length === 0
  }

  /** Whether this peer has restarted as a guest, and still has to hand over. */
  get isResigning(): boolean {
    return this.#options.role === 'guest' && this.entries.has(this.me)
  }

  /** Ends the membership of this peer, which stays in the cluster as a guest. */
  resign(): Promise<void> {
    return this.#describe(false, 'done')
  }

  /** Whether some running members have a disk, and others have none. */
  get isMixed(): boolean {
    return this.disks.exist && (this.#inMemory.size > 0 || !this.disks.has(this.me))
  }

  /** How many members have a disk, whether they are running or not. A new cluster counts the members it expects. */
  get expectedDisks(): number {
    const { count, expected, hasRemovals } = this.entries
    return count === 0 || hasRemovals ? count : Math.max(count, expected, this.#options.expectPeers)
  }

  /** The members with a disk, if the cluster has and expects exactly two. */
  get pair(): readonly PeerId[] | undefined {
    const { entries, disks, me } = this
    const { pair } = entries
    return pair && this.expectedDisks === 2 && disks.others + Number(entries.has(me)) === 2 ? pair : undefined
  }

  /** The member of a pair that has the right to go on alone. See `pair.ts`. */
  get aloneMember(): PeerId | undefined {
    return this.pair?.find((peer) => this.cardOf(peer)?.isAlone)
  }

  /** How many members in memory are not lost. The count may stop at two. */
  get inMemoryCount(): number {
    let count = Number(this.cardOf(this.me)?.role === 'peer')
    for (const peer of this.#inMemory) if (!this.isLost(peer, false) && ++count >= 2) return count
    return count + this.missing().length
  }

  /** Yields the other running members whose copies count, unless the last attempt to connect to them failed. */
  *reachable(): Generator<PeerId> {
    for (const peer of this.disks.exist ? this.disks.reachable() : this.#inMemory)
      if (!this.isGone(peer) && !this.isUnreachable(peer)) yield peer
  }

  /** Returns the members whose copies would count, and which are neither reachable nor gone. */
  missing(): PeerId[] {
    if (!this.disks.exist)
      return [...this.#absences].flatMap(([peer, { isMissed }]) => (isMissed && !this.isGone(peer) ? peer : []))
    const isAway = (peer: PeerId) => this.cardOf(peer) === undefined || this.isUnreachable(peer)
    return this.entries.peers().filter((peer) => peer !== this.me && isAway(peer) && !this.isGone(peer))
  }

  /** Arbiters that are gone do not count, because the next claim replaces them. */
  reachesMajorityOf(arbiters: readonly PeerId[]): boolean {
    const seated = arbiters.filter((peer) => !this.isGone(peer))
    const reached = seated.filter((peer) => this.cardOf(peer) !== undefined && !this.isUnreachable(peer))
    return seated.length === 0 || 2 * reached.length > seated.length
  }

  /** Names a peer in a message to the user, also while the peer is absent. */
  titleOf(id: PeerId): string {
    return peerText({ id, name: (this.cardOf(id) ?? this.entries.recordOf(id))?.name })
  }

  get areAllHere(): boolean {
    return this.isAdmitted && this.missing().length === 0
  }

  isLowOnDisk(peer: PeerId): boolean {
    return this.cardOf(peer)?.lowSince !== undefined
  }

  /** Whether the other members go on accepting records that the peer may have no room for. */
  isLeftBehind(peer: PeerId): boolean {
    return this.isLowOnDisk(peer) && !this.areLowOnDisk
  }

  /** Whether the peer has had room for longer than this peer, and therefore has the records that this peer refused. */
  hasOutlasted(peer: PeerId): boolean {
    const sinceOf = (each: PeerId) => this.cardOf(each)?.lowSince ?? Number.POSITIVE_INFINITY
    return sinceOf(peer) > sinceOf(this.me)
  }

  get isAnyLowOnDisk(): boolean {
    return this.#lowOnDisk.size > 0 || this.isLowOnDisk(this.me)
  }

  /** Whether half of the running members with a disk are low on it, so that new records may find no majority. */
  get areLowOnDisk(): boolean {
    if (!this.isAnyLowOnDisk) return false
    const withDisk = this.cards().filter(({ storage }) => storage !== 'memory')
    return (
      withDisk.length > 0 && 2 * withDisk.filter(({ lowSince }) => lowSince !== undefined).length >= withDisk.length
    )
  }

  /** Returns the peer's zone. For an absent member, that is the zone of its last run. */
  zoneOf(peer: PeerId): string | undefined {
    return (this.cardOf(peer) ?? this.entries.recordOf(peer))?.zone
  }

  departureOf(peer: PeerId): Departure | undefined {
    if (this.entries.removalOf(peer) ?? this.entries.recordOf(peer)?.resignation) return 'removed'
    const card = this.cardOf(peer)
    if (card !== undefined) return card.isLeaving ? 'stopped' : undefined
    if (this.entries.recordOf(peer)?.isStopped) return 'stopped'
    return this.#options.presence.hasLeft(peer) ? 'stopped' : undefined
  }

  /**
   * Returns how long a peer has had no presence card. If its absence was not being timed yet, the timing starts now.
   */
  absentMs(peer: PeerId): number {
    if (this.cardOf(peer) !== undefined) return 0
    return (this.#absences.get(peer) ?? this.#beginAbsence(peer, false)).ms
  }

  /** Ends the wait for an absent member in memory, because another member knows that it is lost. */
  giveUp(peer: PeerId): void {
    if (this.cardOf(peer) === undefined) this.#beginAbsence(peer, false).ms = limits.memberAbsentMs + 1
  }

  /**
   * Whether the peer's state is permanently gone. That is the case if the peer was removed. A peer without a disk is
   * also lost once it is known to be down, or has been absent for too long.
   */
  isLost(peer: PeerId, hasDisk: boolean): boolean {
    if (this.entries.removalOf(peer) === 'done') return true
    if (hasDisk) return false
    if (this.locks.stateOf(peer) === 'free') return true
    if (this.cardOf(peer) !== undefined) return false
    return this.#options.presence.hasLeft(peer) || this.absentMs(peer) > limits.memberAbsentMs
  }

  /** Whether the peer's votes and copies no longer count, because it is lost or its partner goes on alone. */
  isGone(peer: PeerId, hasDisk: boolean = this.#hasDisk(peer)): boolean {
    return this.isLost(peer, hasDisk) || ((this.aloneMember ?? peer) !== peer && this.entries.has(peer))
  }

  #hasDisk(peer: PeerId): boolean {
    const record = this.entries.recordOf(peer) ?? this.entries.guestRecordOf(peer)
    return record !== undefined || this.cardOf(peer)?.storage === 'disk'
  }

  isUnreachable(peer: PeerId): boolean {
    return this.#options.friends().isUnreachable(peer)
  }

  /**
   * Returns the present and absent members. Omits members that are lost, and absent members that shut down gracefully.
   */
  known(): KnownMember[] {
    const present = this.cards().map(({ peer, storage }) => ({ peer, hasDisk: storage === 'disk', isPresent: true }))
    const missed = [...this.#absences].flatMap(([peer, { isMissed }]) => (isMissed ? [{ peer, hasDisk: false }] : []))
    const absent = [...this.entries.peers().map((peer) => ({ peer, hasDisk: true })), ...missed]
      .filter(({ peer }) => this.cardOf(peer) === undefined && this.departureOf(peer) !== 'stopped')
      .map((member) => ({ ...member, isPresent: false }))
    return [...present, ...absent].filter(({ peer, hasDisk }) => !this.isLost(peer, hasDisk))
  }

  /**
   * Returns the present members that are not leaving. The order depends only on `name` and the peer ids, so all peers
   * compute the same order.
   */
  ranked(name: TopicName): PeerId[] {
    const staying = this.cards().filter(({ isLeaving }) => !isLeaving)
    return this.#options.presence.ranked(
      name,
      staying.map(({ peer }) => peer),
    )
  }

  /**
   * Returns the peers and addresses that this peer has not tried to reach yet. They come from `join`, from discovery,
   * and from the peer's previous run.
   */
  untried(): string[] {
    return this.#options.friends().untried()
  }

  get isJoining(): boolean {
    return this.#options.hasJoin
  }

  /** Resolves when this peer has tried to reach every peer that it knows of, or when `signal` aborts. */
  async triedAll(signal?: AbortSignal): Promise<void> {
    const { clock, searched } = this.#options
    await searched()
    while (!this.#isClosed && !signal?.aborted && this.untried().length > 0) await sleep(clock, lookMs)
  }

  async #describe(isStopped: boolean, resignation: MemberRecord['resignation'] = 'begun'): Promise<void> {
    const { presence, role, expectPeers } = this.#options
    const { peer, name, zone, storage } = presence.self()
    if (role === 'temporary' || storage !== 'disk' || this.entries.removalOf(peer) !== undefined) return
    // Ignore a failed write, because a peer must be able to start and stop on a full disk. The registry keeps the entry
    // in memory and saves it later.
    const write = (record: MemberRecord, as?: 'guest') =>
      this.entries.describe(peer, record, as).catch(expecting(...operatingErrors))
    const record: MemberRecord = { name, zone, isStopped, ...(!this.isAdmitted && { isJoining: true }) }
    if (role === 'peer') return write({ ...record, ...(expectPeers > 1 && { expects: expectPeers }) })
    await write(record, 'guest')
    if (this.isResigning) await write({ ...record, isStopped: true, resignation })
  }

  #onCard(peer: PeerId): void {
    this.disks.onCard(peer)
    if (this.isLowOnDisk(peer)) this.#lowOnDisk.add(peer)
    else this.#lowOnDisk.delete(peer)
    const card = this.cardOf(peer)
    if (card === undefined) {
      if (!this.entries.has(peer)) this.locks.onAbsent(peer)
      if (this.#inMemory.delete(peer)) this.#beginAbsence(peer, true)
      return
    }
    this.#absences.delete(peer)
    if (card.role !== 'peer' || card.storage !== 'memory') return
    this.#inMemory.add(peer)
    if (!this.disks.exist && this.locks.size < limits.locksWatchedMax) this.locks.watch(card)
  }

  #beginAbsence(peer: PeerId, isMissed: boolean): Absence {
    const absence = { ms: 0, isMissed }
    setBounded(this.#absences, peer, absence, limits.absencesMax)
    if (!this.#isClosed) this.#ticking ??= this.#options.clock.every(tickMs, () => this.#tick())
    return absence
  }

  #tick(): void {
    const counting = [...this.#absences.values()].filter(({ ms }) => ms <= limits.memberAbsentMs)
    for (const absence of counting) absence.ms += tickMs
    if (counting.some(({ ms }) => ms > limits.memberAbsentMs)) this.onChange()
    if (counting.length > 0) return
    this.#ticking?.cancel()
    this.#ticking = undefined
  }
}
