/**
 * When the carriers of a topic (the peers that store it) cannot reach each other, asks a friend to store the topic too
 * and so act as a bridge between them. See docs/internals/mesh.md, "Bridges".
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { getOrAdd, setBounded } from '../../base/wire/maps.ts'
import type { Link } from '../host/link.ts'
import type { Presence } from '../presence/presence.ts'
import { encodeFriendFrame, type FriendFrame } from './frame.ts'
import type { BridgeNeed } from './policy.ts'

export interface BridgeOptions {
  cards: Presence
  links: () => Link[]
  clock: Clock
  onRequest: (topic: TopicName) => void
  onTooFar: (topic: TopicName) => void
}

interface SplitTopic {
  /** The friend that was last asked to bridge this topic. */
  asked: PeerId | undefined
  since: number
  waitMs: number
}

export class Bridges {
  readonly #options: BridgeOptions
  readonly #splitTopics = new Map<TopicName, SplitTopic>()
  readonly #reached = new Map<PeerId, ReadonlySet<PeerId>>()
  /** For each topic and unreachable carrier, the friend through which the last search found that carrier. */
  readonly #lastSteps = new Map<string, PeerId>()
  #answerTimer: Timer | undefined

  constructor(options: BridgeOptions) {
    this.#options = options
  }

  update(needs: readonly BridgeNeed[]): void {
    const now = this.#options.clock.now()
    const topics = new Set(needs.map(({ topic }) => topic))
    for (const topic of this.#splitTopics.keys()) if (!topics.has(topic)) this.#splitTopics.delete(topic)
    const linked = new Set(this.#options.links().map(({ peer }) => peer))
    const due = needs.filter(({ topic }) => {
      const split = getOrAdd(this.#splitTopics, topic, () => ({ asked: undefined, since: now, waitMs: limits.apartMs }))
      const { asked, since, waitMs } = split
      return Math.abs(now - since) >= waitMs || (asked !== undefined && !linked.has(asked))
    })
    if (due.length > 0) this.#askFriends(due)
  }

  onReached(friend: PeerId, peers: readonly PeerId[]): void {
    if (this.#answerTimer !== undefined) this.#reached.set(friend, new Set(peers))
  }

  /**
   * Handles a `bridge` frame. `found` is set if the frame answers a search, and names the carrier found via `friend`.
   */
  onBridge(friend: PeerId, topic: TopicName, path: readonly PeerId[], found?: PeerId): void {
    if (found !== undefined) {
      setBounded(this.#lastSteps, stepKey(topic, found), friend, limits.bridgeWaysMax)
      // An empty path means that we started the search, so the bridge is complete.
      if (path.length === 0) return
    }
    this.#carryAndPassOn(topic, path, found)
  }

  onSeek(topic: TopicName, path: readonly PeerId[], peer: PeerId): void {
    const { cards, links } = this.#options
    if (links().some((link) => link.peer === peer)) {
      // A truncated presence card may omit the topic, so assume that its peer is a carrier.
      if (cards.carriersOf(topic).includes(peer) || cards.card(peer)?.truncated) this.#carryAndPassOn(topic, path, peer)
      return
    }
    // Drop a search that has come back to us. Routes can form a loop until the carrier's next presence card arrives.
    if (path.includes(cards.self().peer)) return
    if (path.length < limits.bridgeHopsMax) this.#seek(topic, path, peer)
    else this.#options.onTooFar(topic)
  }

  close(): void {
    this.#answerTimer?.cancel()
  }

  #askFriends(due: readonly BridgeNeed[]): void {
    if (this.#answerTimer !== undefined) return
    const { links, clock } = this.#options
    const peers = [...new Set(due.flatMap(({ peer }) => peer ?? []))].slice(0, limits.digestEntriesMax)
    const question = encodeFriendFrame({ type: 'reach', peers })
    if (peers.length > 0) for (const link of links()) link.send(question)
    this.#answerTimer = clock.after(limits.reachMs, () => {
      this.#answerTimer = undefined
      for (const each of due) if (this.#splitTopics.has(each.topic)) this.#findBridge(each)
      this.#reached.clear()
    })
  }

  #findBridge({ topic, peer }: BridgeNeed): void {
    const { cards, links, clock } = this.#options
    const carriers = new Set(cards.carriersOf(topic))
    const score = (friend: PeerId) =>
      (peer !== undefined && this.#reached.get(friend)?.has(peer) ? 2 : 0) + (carriers.has(friend) ? 1 : 0)
    const friends = links().map((link) => link.peer)
    const able = friends.filter((friend) => cards.card(friend)?.role === 'peer')
    const [best] = cards.ranked(topic, able).sort((a, b) => score(b) - score(a))
    const isNear = peer === undefined || (best !== undefined && this.#reached.get(best)?.has(peer))
    const next = isNear ? undefined : this.#seek(topic, [], peer)
    const asked = next ?? best
    // If there is no route to the carrier, retry soon. The friend that delivered its card may just have disconnected.
    const waitMs = isNear || next !== undefined ? limits.bridgeAskMs : limits.apartMs
    this.#splitTopics.set(topic, { asked, since: clock.now(), waitMs })
    // If a search was started instead, the friend begins to store the topic only when the search finds the carrier.
    if (next === undefined && best !== undefined) this.#send(best, { type: 'bridge', topic, path: [] })
  }

  #carryAndPassOn(topic: TopicName, path: readonly PeerId[], found: PeerId | undefined): void {
    this.#options.onRequest(topic)
    const last = path.at(-1)
    if (last !== undefined) this.#send(last, { type: 'bridge', topic, path: path.slice(0, -1), found })
  }

  #seek(topic: TopicName, path: readonly PeerId[], peer: PeerId): PeerId | undefined {
    const { cards, links } = this.#options
    const key = stepKey(topic, peer)
    const known = this.#lastSteps.get(key)
    // A successful search records the friend again. If this search fails, the next search tries another friend.
    this.#lastSteps.delete(key)
    const friends = links().map((link) => link.peer)
    const next = [known, cards.wayTo(peer)].find(
      (friend) => friend !== undefined && friends.includes(friend) && cards.card(friend)?.role === 'peer',
    )
    if (next !== undefined) this.#send(next, { type: 'seek', topic, path: [...path, cards.self().peer], peer })
    return next
  }

  #send(friend: PeerId, frame: FriendFrame): void {
    const link = this.#options.links().find(({ peer }) => peer === friend)
    link?.send(encodeFriendFrame(frame))
  }
}

function stepKey(topic: TopicName, peer: PeerId): string {
  return `${topic} ${peer}`
}
