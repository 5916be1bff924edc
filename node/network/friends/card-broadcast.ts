/**
 * Floods new presence cards to all friends, and recovers lost cards by exchanging digests (lists of peers with the
 * times of their newest cards). In a large mesh, `card-prints` narrows the digests down to the cards that differ.
 * See docs/internals/mesh.md, "Presence cards".
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import type { Link } from '../host/link.ts'
import { peekCard, renewalOf } from '../presence/card.ts'
import type { HeldCard, Presence } from '../presence/presence.ts'
import { answerList, answerPrints, firstPrints } from './card-prints.ts'
import {
  type CardItem,
  cardFrames,
  type DigestEntry,
  digestFrames,
  encodeFriendFrame,
  type FriendFrame,
  suspectFrames,
} from './frame.ts'

export interface CardBroadcastOptions {
  cards: Presence
  links: () => Link[]
  clock: Clock
  random: Random
  onNew: (held: HeldCard) => void
}

interface PendingCard {
  /** The friends that have sent us the card, and so do not need it. */
  holders: PeerId[]
  /** True if the card only renews an earlier card, whose content the receivers already have. */
  isRenewal: boolean
}

export class CardBroadcast {
  readonly #options: CardBroadcastOptions
  readonly #pending = new Map<PeerId, PendingCard>()
  readonly #compareTimer: Timer
  #soonTimer: Timer | undefined
  #renewalTimer: Timer | undefined
  #burstAt = Number.NEGATIVE_INFINITY

  constructor(options: CardBroadcastOptions) {
    this.#options = options
    options.cards.onIssue(({ card }, isRenewal) => {
      this.#queue(card.peer, { holders: [], isRenewal })
      this.flush()
    })
    this.#compareTimer = options.clock.every(limits.shuffleMs, () => this.#compare())
  }

  /** Sends a new friend all cards if there are only a few. Otherwise sends our own card, and starts a comparison. */
  greet(link: Link): void {
    const { cards, links } = this.#options
    if (links().every(({ peer }) => peer === link.peer)) cards.withdrawSuspicions()
    const isFew = cards.size < limits.meetingCards
    const sent = isFew ? [...cards.heldCards()] : [cards.held(cards.self().peer) as HeldCard]
    link.sendMany(cardFrames(sent.map(itemOf)))
    if (isFew) return
    for (const frame of this.#usesPrints(link) ? [firstPrints(this.#all())] : digestFrames(this.#all()))
      link.send(frame)
  }

  /** Stores received cards and queues them for forwarding. Throws `WireError` at the first invalid card. */
  onCards(link: Link, { type, items }: FriendFrame & { type: 'cards' | 'renewals' }): void {
    const { cards, clock, onNew } = this.#options
    const wanted: PeerId[] = []
    const dropped: DigestEntry[] = []
    let hasMisfit = false
    for (const item of items) {
      if (hasMisfit) {
        // An earlier renewal in this frame did not match our card of its peer. Detecting a mismatch is expensive, and a
        // hostile friend could send many, so request the full cards for the rest of the frame.
        const { peer, issued } = peekCard(item.bytes)
        if (cards.wants(peer, issued)) wanted.push(peer)
        continue
      }
      const accepted = cards.accept(item.bytes, item.ageMs, type === 'renewals', link.peer)
      const { outcome, peer } = accepted
      if (outcome === 'old' && peer === link.peer)
        link.send(encodeFriendFrame({ type: 'digest', entries: [{ peer, issued: accepted.newest }], answer: true }))
      if ((outcome === 'known' || outcome === 'old') && cards.hasDropped(peer, 0)) dropped.push(peekCard(item.bytes))
      if (outcome === 'known' && cards.isLarge) this.#onDuplicate(peer, link)
      if (outcome === 'partial') {
        wanted.push(peer)
        hasMisfit = cards.held(peer) !== undefined
      }
      // The flood ends because no peer accepts the same card twice.
      if (outcome !== 'new' && outcome !== 'renewed') continue
      const held = cards.held(peer)
      if (held === undefined) {
        // The farewell card of a leaving peer is not stored, so it cannot be queued. Forward it immediately.
        this.#send(cardFrames([item], type), link.peer)
        continue
      }
      onNew(held)
      this.#queue(peer, { holders: [link.peer], isRenewal: outcome === 'renewed' })
      if (outcome === 'new') this.#soonTimer ??= clock.after(this.#spreadMs(), () => this.flush())
      else this.#renewalTimer ??= clock.after(limits.renewalSpreadMs, () => this.flush())
    }
    if (wanted.length > 0) link.send(encodeFriendFrame({ type: 'want', peers: wanted }))
    sendUntilFull(link, suspectFrames(dropped))
  }

  onDigest(link: Link, frame: FriendFrame & { type: 'digest' }): void {
    const { cards } = this.#options
    const wanted: PeerId[] = []
    const newer: CardItem[] = []
    for (const { peer, issued } of frame.entries) {
      if (peer === cards.self().peer) cards.outbid(issued)
      else if (cards.wants(peer, issued)) wanted.push(peer)
      else {
        const held = cards.held(peer)
        if (held !== undefined && held.card.issued > issued) newer.push(itemOf(held))
      }
    }
    // The friend has missed a suspicion, or we have missed its answer. A new suspicion settles both cases.
    const dropped = frame.entries.filter(({ peer, issued }) => cards.hasDropped(peer, issued))
    const frames = [...cardFrames(newer), ...suspectFrames(dropped)]
    if (wanted.length > 0) frames.push(encodeFriendFrame({ type: 'want', peers: wanted }))
    if (!frame.answer) frames.push(this.#digest(true))
    sendUntilFull(link, frames)
  }

  onRange(link: Link, frame: FriendFrame & { type: 'prints' | 'list' }): void {
    sendUntilFull(link, frame.type === 'prints' ? answerPrints(this.#all(), frame) : answerList(this.#all(), frame))
  }

  onWant(link: Link, peers: readonly PeerId[]): void {
    const held = peers.map((peer) => this.#options.cards.held(peer)).filter((card) => card !== undefined)
    sendUntilFull(link, cardFrames(held.map(itemOf)))
  }

  flush(): void {
    this.#soonTimer?.cancel()
    this.#renewalTimer?.cancel()
    this.#soonTimer = this.#renewalTimer = undefined
    const cards = [...this.#pending].flatMap(([peer, { holders, isRenewal }]) => {
      const held = this.#options.cards.held(peer)
      return held === undefined ? [] : { holders, isRenewal, item: isRenewal ? renewalItemOf(held) : itemOf(held) }
    })
    this.#pending.clear()
    if (cards.filter(({ isRenewal }) => !isRenewal).length >= limits.cardBurstMin)
      this.#burstAt = this.#options.clock.now()
    for (const link of this.#options.links()) {
      const items = (ofRenewals: boolean) =>
        cards
          .filter(({ holders, isRenewal }) => !holders.includes(link.peer) && isRenewal === ofRenewals)
          .map(({ item }) => item)
      sendUntilFull(link, [...cardFrames(items(false)), ...cardFrames(items(true), 'renewals')])
    }
  }

  close(): void {
    this.#compareTimer.cancel()
    this.#soonTimer?.cancel()
    this.#renewalTimer?.cancel()
  }

  /** While many peers start, a longer wait saves frames, and most cards that a newer card is about to replace. */
  #spreadMs(): number {
    const isBurst = this.#options.clock.now() - this.#burstAt < limits.cardBurstSpreadMs
    return isBurst ? limits.cardBurstSpreadMs : limits.cardSpreadMs
  }

  #queue(peer: PeerId, card: PendingCard): void {
    // If a card with new content is still queued for this peer, the full card must be sent rather than a renewal.
    const isRenewal = card.isRenewal && (this.#pending.get(peer)?.isRenewal ?? true)
    this.#pending.set(peer, { ...card, isRenewal })
  }

  #onDuplicate(peer: PeerId, link: Link): void {
    const holders = this.#pending.get(peer)?.holders
    if (holders?.includes(link.peer) === false) holders.push(link.peer)
  }

  #send(frames: readonly Uint8Array[], except: PeerId): void {
    for (const link of this.#options.links()) if (link.peer !== except) sendUntilFull(link, frames)
  }

  #compare(): void {
    const links = this.#options.links()
    const link = links[Math.floor(this.#options.random.float() * links.length)]
    link?.send(this.#usesPrints(link) ? firstPrints(this.#all()) : this.#digest(false))
  }

  #usesPrints({ peer }: Link): boolean {
    const card = this.#options.cards.card(peer)
    // A friend whose card is unknown has probably just started, so it gets the full list.
    return this.#options.cards.isLarge && card !== undefined
  }

  #all(): DigestEntry[] {
    return [this.#options.cards.self(), ...this.#options.cards.cards()]
  }

  #digest(answer: boolean): Uint8Array {
    const entries = randomSample(this.#all(), limits.shuffleCards, this.#options.random)
    return encodeFriendFrame({ type: 'digest', entries, answer })
  }
}

export function randomSample<T>(items: readonly T[], count: number, random: Random): T[] {
  const order = [...items]
  const end = Math.min(count, order.length)
  for (let i = 0; i < end; i++) {
    const j = i + Math.floor(random.float() * (order.length - i))
    const other = order[j] as T
    order[j] = order[i] as T
    order[i] = other
  }
  return order.slice(0, end)
}

/** Drops the remaining frames when the link is full. A later exchange of digests recovers the dropped cards. */
function sendUntilFull(link: Link, frames: readonly Uint8Array[]): void {
  for (const frame of frames) if (!link.send(frame)) return
}

function itemOf({ bytes, ageMs }: HeldCard): CardItem {
  return { bytes, ageMs }
}

function renewalItemOf(held: HeldCard): CardItem {
  return { bytes: renewalOf(held.bytes), ageMs: held.ageMs }
}
