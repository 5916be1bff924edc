/**
 * Knows which members have a disk. If a cluster has such members, only they are replicas, and only their copies count.
 * See docs/internals/topics.md, "Placement".
 */
import type { PeerId } from '../../base/types.ts'
import type { Members } from './members.ts'

type Source = Pick<Members, 'me' | 'entries' | 'cardOf' | 'isUnreachable'>

export class Disks {
  readonly #members: Source
  /** The other running members with a disk. */
  readonly #running = new Set<PeerId>()
  /** Whether a card has shown a member with a disk. Its registry entry can arrive later. */
  #hasSeenOne = false

  constructor(members: Source) {
    this.#members = members
  }

  /** Whether the cluster has a member with a disk, running or not. */
  get exist(): boolean {
    return this.#hasSeenOne || this.#members.entries.count > 0
  }

  /** Whether the peer is a member with a disk. */
  has(peer: PeerId): boolean {
    const card = this.#members.cardOf(peer)
    return card?.role === 'peer' ? card.storage !== 'memory' : this.#members.entries.has(peer)
  }

  /** Whether a copy on the peer counts. In a cluster that is wholly in memory, every copy does. */
  counts(peer: PeerId): boolean {
    return !this.exist || this.has(peer)
  }

  /** Whether the peer can be a replica or a voter. Unlike `counts`, this never holds for a guest. */
  isEligible(peer: PeerId): boolean {
    return this.exist ? this.has(peer) : this.#members.cardOf(peer)?.role === 'peer'
  }

  /** The number of other members with a disk, running or not. */
  get others(): number {
    const { me, entries } = this.#members
    return this.exist ? Math.max(this.#running.size, entries.count - Number(entries.has(me))) : 0
  }

  /** Yields the other running members with a disk, unless the last attempt to connect to them failed. */
  *reachable(): Generator<PeerId> {
    if (this.exist) for (const peer of this.#running) if (!this.#members.isUnreachable(peer)) yield peer
  }

  onCard(peer: PeerId): void {
    const card = this.#members.cardOf(peer)
    if (card !== undefined && this.has(peer)) this.#running.add(peer)
    else this.#running.delete(peer)
    this.#hasSeenOne ||= card?.role === 'peer' && card.storage === 'disk'
  }

  /** Call this when the registry has news of the peer's membership. */
  onEntry(peer: PeerId): void {
    if (peer !== this.#members.me) this.onCard(peer)
    if (this.#running.size === 0) this.#hasSeenOne = false
  }
}
