/**
 * Discovers topics from three sources: this peer's own topics, the digests in which friends report each topic as soon
 * as they hold it, and the presence cards of all other peers.
 */

import type { TopicName } from '../../base/types.ts'
import type { TopicsOptions } from './topics.ts'

type TopicWatchOptions = Pick<TopicsOptions, 'presence' | 'placement' | 'sync' | 'logQueueNames'>

type OnTopic = (topic: TopicName) => void

export class TopicWatch {
  readonly #options: TopicWatchOptions
  readonly #listeners = new Set<OnTopic>()
  #off: (() => void) | undefined

  constructor(options: TopicWatchOptions) {
    this.#options = options
  }

  /** Calls `act` for every known topic, and for each topic discovered later. A topic may be reported several times. */
  watch(act: OnTopic): () => void {
    const { presence, placement, sync } = this.#options
    this.#listeners.add(act)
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
    }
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
