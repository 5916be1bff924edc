/**
 * The long-lived peers of the mesh, present or absent. Combines cards, which say who is present, with the registry,
 * which remembers peers with a data folder. Decides nothing. See docs/architecture/members.md.
 */
import type { Friends } from '../friends/friends.ts'
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { Card } from '../presence/card.ts'
import type { Presence } from '../presence/presence.ts'
import type { PeerId, TopicName } from '../types.ts'
import type { MemberEntries } from './entries.ts'
import type { Departure } from './voters.ts'

export interface MembersOptions {
  me: PeerId
  presence: Presence
  entries: MemberEntries
  clock: Clock
  friends(): Pick<Friends, 'untried' | 'isUnreachable'>
  /** Resolves when this peer has a friend or counts as alone, and has looked up the names that it was told to join. */
  searched(): Promise<void>
}

/** A member that takes part in decisions about the whole mesh. */
export interface KnownMember {
  readonly peer: PeerId
  readonly hasDisk: boolean
  readonly isPresent: boolean
}

interface Absence {
  /** Counted in timer ticks, so that neither a pause of this process nor a change of its clock adds to it. */
  ms: number
  /** The peer keeps its data in memory, and was a member when it went silent. */
  readonly isMissed: boolean
}

const tickMs = 1_000
const lookMs = 50

export class Members {
  readonly entries: MemberEntries
  readonly #options: MembersOptions
  readonly #inMemory = new Set<PeerId>()
  readonly #absences = new Map<PeerId, Absence>()
  readonly #offPresence: () => void
  #ticking: Timer | undefined
  #isClosed = false

  constructor(options: MembersOptions) {
    this.#options = options
    this.entries = options.entries
    this.#offPresence = options.presence.onChange((peer) => this.#onCard(peer))
  }

  /** Makes this peer a member, if it has a data folder. */
  async join(): Promise<void> {
    await this.#describe(false)
  }

  /** Tells the mesh that this peer has stopped in order. Does not wait for friends, which get the farewell next. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#offPresence()
    this.#ticking?.cancel()
    await this.#describe(true)
  }

  cardOf(peer: PeerId): Card | undefined {
    const { me, presence } = this.#options
    return peer === me ? presence.self() : presence.card(peer)
  }

  /** The live cards of members, with that of this peer. Guests are no members. */
  cards(): Card[] {
    const { presence } = this.#options
    return [presence.self(), ...presence.cards()].filter(
      ({ peer, role }) => role === 'peer' || this.entries.removalOf(peer) === 'begun',
    )
  }

  departureOf(peer: PeerId): Departure | undefined {
    if (this.entries.removalOf(peer) !== undefined) return 'removed'
    const card = this.cardOf(peer)
    if (card !== undefined) return card.isLeaving ? 'stopped' : undefined
    if (this.entries.recordOf(peer)?.isStopped) return 'stopped'
    return this.#options.presence.hasLeft(peer) ? 'stopped' : undefined
  }

  /** How long a peer has had no card, since this was first asked. */
  absentMs(peer: PeerId): number {
    if (this.cardOf(peer) !== undefined) return 0
    return (this.#absences.get(peer) ?? this.#beginAbsence(peer, false)).ms
  }

  /** Whether everything that the peer had promised is gone for good. */
  isLost(peer: PeerId, hasDisk: boolean): boolean {
    if (this.entries.removalOf(peer) === 'done') return true
    if (hasDisk || this.cardOf(peer) !== undefined) return false
    return this.#options.presence.hasLeft(peer) || this.absentMs(peer) > limits.memberAbsentMs
  }

  isUnreachable(peer: PeerId): boolean {
    return this.#options.friends().isUnreachable(peer)
  }

  /** Leaves out older versions, which know no claims, and members that stopped in order or are lost. */
  known(): KnownMember[] {
    const present = this.cards().flatMap(({ peer, storage }) =>
      storage === undefined ? [] : [{ peer, hasDisk: storage === 'disk', isPresent: true }],
    )
    const missed = [...this.#absences].flatMap(([peer, { isMissed }]) => (isMissed ? [{ peer, hasDisk: false }] : []))
    const absent = [...this.entries.peers().map((peer) => ({ peer, hasDisk: true })), ...missed]
      .filter(({ peer }) => this.cardOf(peer) === undefined && this.departureOf(peer) !== 'stopped')
      .map((member) => ({ ...member, isPresent: false }))
    return [...present, ...absent].filter(({ peer, hasDisk }) => !this.isLost(peer, hasDisk))
  }

  /** The present members that stay, in an order that depends on the name alone. Leaves out older versions. */
  ranked(name: TopicName): PeerId[] {
    const staying = this.cards().filter(({ storage, isLeaving }) => storage !== undefined && !isLeaving)
    return this.#options.presence.ranked(
      name,
      staying.map(({ peer }) => peer),
    )
  }

  /** Peers and addresses that this peer was told to join, has discovered or remembers, and has not tried yet. */
  untried(): string[] {
    return this.#options.friends().untried()
  }

  /** Resolves when this peer has tried all peers that it has heard of, or when `signal` aborts. */
  async met(signal?: AbortSignal): Promise<void> {
    const { clock, searched } = this.#options
    await searched()
    while (!this.#isClosed && !signal?.aborted && this.untried().length > 0)
      await new Promise<void>((resolve) => void clock.after(lookMs, resolve))
  }

  async #describe(isStopped: boolean): Promise<void> {
    const { peer, name, role, storage } = this.#options.presence.self()
    const known = this.entries.recordOf(peer)
    if (role !== 'peer' || storage !== 'disk' || (known?.isStopped === isStopped && known.name === name)) return
    // A peer starts and stops on a full disk too. The registry has the entry in memory then, and saves it later.
    await this.entries.describe(peer, { name, isStopped }).catch(() => undefined)
  }

  #onCard(peer: PeerId): void {
    const card = this.cardOf(peer)
    if (card === undefined) {
      if (this.#inMemory.delete(peer)) this.#beginAbsence(peer, true)
      return
    }
    this.#absences.delete(peer)
    if (card.role === 'peer' && card.storage === 'memory') this.#inMemory.add(peer)
  }

  #beginAbsence(peer: PeerId, isMissed: boolean): Absence {
    const absence = { ms: 0, isMissed }
    this.#absences.set(peer, absence)
    if (this.#absences.size > limits.absencesMax) this.#absences.delete(this.#absences.keys().next().value as PeerId)
    if (!this.#isClosed) this.#ticking ??= this.#options.clock.every(tickMs, () => this.#tick())
    return absence
  }

  #tick(): void {
    const counting = [...this.#absences.values()].filter(({ ms }) => ms <= limits.memberAbsentMs)
    for (const absence of counting) absence.ms += tickMs
    if (counting.length > 0) return
    this.#ticking?.cancel()
    this.#ticking = undefined
  }
}
