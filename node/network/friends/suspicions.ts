/**
 * Tells all peers that the issuer of a long-lived card may be dead, because such a card would take too long to expire.
 * `presence` drops a suspected card unless its issuer replaces the card in time. Ordinary cards are never suspected.
 * See docs/internals/mesh.md, "Noticing dead peers".
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import type { Link } from '../host/link.ts'
import { renewMsOf } from '../presence/lifetime.ts'
import type { Presence } from '../presence/presence.ts'
import { type DigestEntry, suspectFrames } from './frame.ts'

export interface SuspicionsOptions {
  cards: Presence
  links: () => Link[]
  clock: Clock
}

export class Suspicions {
  readonly #options: SuspicionsOptions
  readonly #pending = new Map<PeerId, DigestEntry & { from: PeerId | undefined }>()
  /** The peers that we suspect because our own dial failed. */
  readonly #unreached = new Set<PeerId>()
  readonly #offCards: () => void
  #timer: Timer | undefined
  #probes = 0

  constructor(options: SuspicionsOptions) {
    this.#options = options
    this.#offCards = options.cards.onChange((peer) => this.#onCard(peer))
  }

  /** The number of random peers to dial, in order to find dead peers that have no live friend to report them. */
  get probes(): number {
    return this.#probes
  }

  onProbed(): void {
    this.#probes--
  }

  /** Call this before the friend's card is dropped. */
  onFriendDead(peer: PeerId): void {
    const card = this.#options.cards.card(peer)
    if (card !== undefined) this.#suspect(card)
  }

  onDialFailed(peer: PeerId): void {
    const { cards } = this.#options
    const held = cards.held(peer)
    // A firewall can make every dial fail. Sparing young cards keeps the answers as rare as ordinary renewals.
    if (held === undefined || held.ageMs < renewMsOf(cards.size) || !this.#suspect(held.card)) return
    this.#unreached.add(peer)
  }

  onSuspect(link: Link, entries: readonly DigestEntry[]): void {
    for (const entry of entries) this.#suspect(entry, link.peer)
  }

  close(): void {
    this.#offCards()
    this.#timer?.cancel()
  }

  #onCard(peer: PeerId): void {
    const { cards } = this.#options
    if (!this.#unreached.delete(peer) || cards.card(peer) !== undefined) return
    // Each dead peer leads to two more dials, so the search speeds up for as long as most dials find a dead peer.
    this.#probes = Math.min(limits.probesMax, this.#probes + 2)
  }

  /** Returns whether the suspicion is new. */
  #suspect({ peer, issued }: DigestEntry, from?: PeerId): boolean {
    const card = this.#options.cards.suspect(peer, issued)
    if (card === undefined) return false
    // Name the card that we hold. An invented later time would also match the peer's answer, and circulate for ever.
    this.#pending.set(peer, { peer, issued: card.issued, from })
    this.#timer ??= this.#options.clock.after(limits.cardSpreadMs, () => this.#flush())
    return true
  }

  #flush(): void {
    this.#timer = undefined
    const pending = [...this.#pending.values()]
    this.#pending.clear()
    for (const link of this.#options.links())
      for (const frame of suspectFrames(pending.filter(({ from }) => from !== link.peer))) link.send(frame)
  }
}
