/**
 * Saves the presence cards of other peers in the state database, under `card/<peer>`. Their addresses let this peer
 * find the cluster again after a restart, or after a network partition during which all cards expired. Losing the saved
 * cards does no harm.
 */
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb, Timer } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { type Card, openCard } from '../presence/card.ts'

export interface KnownPeer {
  addresses: string[]
  since: number
}

export class KnownPeers {
  readonly #state: StateDb | undefined
  readonly #clock: Clock
  readonly #peers = new Map<PeerId, KnownPeer>()
  readonly #unsaved = new Map<PeerId, Uint8Array | undefined>()
  #saveTimer: Timer | undefined
  #writing: Promise<void> = Promise.resolve()

  constructor(clock: Clock, state: StateDb | undefined) {
    this.#clock = clock
    this.#state = state
  }

  get peers(): ReadonlyMap<PeerId, KnownPeer> {
    return this.#peers
  }

  async load(): Promise<void> {
    if (this.#state === undefined) return
    const entries = await this.#state.iterator({ gte: 'card/', lt: 'card0', limit: limits.rememberedMax }).all()
    for (const [, bytes] of entries) {
      try {
        const { card } = openCard(bytes)
        if (!this.#peers.has(card.peer)) this.#peers.set(card.peer, this.#knownPeerOf(card))
      } catch {
        // Skip a card that is damaged on disk. Its peer will be discovered again later.
      }
    }
  }

  add(card: Card, bytes: Uint8Array): void {
    if (card.role === 'guest' || card.addresses.length === 0 || card.ttlMs === 0) return
    const known = this.#peers.get(card.peer)
    // Move the peer to the end of the map, because eviction starts at the front.
    this.#peers.delete(card.peer)
    this.#peers.set(card.peer, this.#knownPeerOf(card))
    if (known === undefined || known.addresses.join() !== card.addresses.join()) this.#save(card.peer, bytes)
    if (this.#peers.size <= limits.rememberedMax) return
    const oldest = this.#peers.keys().next().value as PeerId
    this.#peers.delete(oldest)
    this.#save(oldest, undefined)
  }

  remove(peer: PeerId): void {
    if (this.#peers.delete(peer)) this.#save(peer, undefined)
  }

  async close(): Promise<void> {
    this.#saveTimer?.cancel()
    this.#flush()
    await this.#writing
  }

  #knownPeerOf(card: Card): KnownPeer {
    return { addresses: card.addresses, since: this.#clock.now() }
  }

  #save(peer: PeerId, bytes: Uint8Array | undefined): void {
    if (this.#state === undefined) return
    this.#unsaved.set(peer, bytes)
    this.#saveTimer ??= this.#clock.after(limits.rememberMs, () => this.#flush())
  }

  #flush(): void {
    this.#saveTimer = undefined
    const state = this.#state
    if (state === undefined || this.#unsaved.size === 0) return
    const batch = [...this.#unsaved].map(([peer, value]) =>
      value === undefined
        ? { type: 'del' as const, key: `card/${peer}` }
        : { type: 'put' as const, key: `card/${peer}`, value },
    )
    this.#unsaved.clear()
    this.#writing = this.#writing
      .then(() => state.batch(batch))
      .catch(this.#clock.tasks.reporting('save known peers', diskErrors))
  }
}
