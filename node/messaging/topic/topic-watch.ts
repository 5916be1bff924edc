/**
 * Discovers topics from three sources: this peer's own topics, the digests in which friends report each topic as soon
 * as they hold it, and the presence cards of all other peers. A card has room for about 2,000 topics, so this peer
 * also connects to each peer with a truncated card in turn.
 */

import type { Timer } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import type { TopicsOptions } from './topics.ts'

type TopicWatchOptions = Pick<TopicsOptions, 'presence' | 'placement' | 'sync' | 'clock' | 'friends' | 'logQueueNames'>

type OnTopic = (topic: TopicName) => void

const visitMs = 5_000

export class TopicWatch {
  readonly #options: TopicWatchOptions
  readonly #listeners = new Set<OnTopic>()
  #off: (() => void) | undefined
  #visiting: Timer | undefined
  #visited = ''

  constructor(options: TopicWatchOptions) {
    this.#options = options
  }

  /** Calls `act` for every known topic, and for each topic discovered later. A topic may be reported several times. */
  watch(act: OnTopic): () => void {
    const { presence, placement, sync } = this.#options
    this.#listeners.add(act)
    this.#visiting ??= this.#options.clock.every(visitMs, () => this.#visitNext())
    this.#off ??= presence.onChange((peer) => {
      for (const topic of presence.card(peer)?.topics ?? []) this.onTopic(topic)
    })
    for (const topic of new Set([...placement.known(), ...sync.topicsOfFriends(), ...this.#options.logQueueNames()]))
      if (!placement.isDeleted(topic)) act(topic)
    return () => {
      this.#listeners.delete(act)
      if (this.#listeners.size > 0) return
      this.#off?.()
      this.#off = undefined
      this.#visiting?.cancel()
      this.#visiting = undefined
    }
  }

  #visitNext(): void {
    const { presence, sync, friends } = this.#options
    const linked = new Set(sync.friends())
    const peers = [...presence.cards()]
      .flatMap(({ peer, truncated }) => (truncated && !linked.has(peer) ? peer : []))
      .sort()
    const next = peers.find((peer) => peer > this.#visited) ?? peers[0]
    if (next === undefined) return
    this.#visited = next
    friends.keep(next)
    friends.reach(next)
  }

  onTopic(topic: TopicName): void {
    // Ignore a deleted topic. Other peers may still list it, and subscribing would recreate it.
    if (this.#listeners.size === 0 || this.#options.placement.isDeleted(topic)) return
    for (const act of this.#listeners) act(topic)
  }

  onCompared(topics: readonly { topic: TopicName; held: boolean }[]): void {
    for (const { topic, held } of topics) if (held) this.onTopic(topic)
  }
}
