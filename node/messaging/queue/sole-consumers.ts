/**
 * A durable queue can be limited to one consumer, either an exclusive consumer or a single active consumer. The peer
 * that has this consumer is called the queue's owner. This file tracks the owner of each queue. The owner announces
 * itself in a registry entry, which is valid for as long as the owner is present in the cluster.
 */

import { diskErrors, expecting } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { EntryKind } from '../../cluster/registry/kind.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'

export interface SoleConsumersOptions extends Pick<RuleKeepingOptions, 'me' | 'registry' | 'race' | 'isHere' | 'tell'> {
  /**
   * Called when this peer loses the queue. That happens if the majority has given the queue to another peer while this
   * peer was cut off.
   */
  onLost(queue: TopicName): void
  onFree(queue: TopicName): void
}

const prefix = 'consumer/'
const taken = 'sole'

export const soleConsumerKind: EntryKind = {
  prefix,
  needsNoMajority: true,
  isRemoval: (value) => value === '',
  isTemporary: () => true,
}

export class SoleConsumers {
  readonly #options: SoleConsumersOptions
  /** The queues that this peer owns. Each value is a function that releases the claim that made this peer the owner. */
  readonly #owned = new Map<TopicName, () => void>()

  constructor(options: SoleConsumersOptions) {
    this.#options = options
  }

  /** Returns the peer that owns the queue. Returns undefined if the queue has no owner, or if this peer owns it. */
  otherOwnerOf(queue: TopicName): PeerId | undefined {
    const { me, registry, isHere } = this.#options
    const entry = registry.get(`${prefix}${queue}`)
    return entry?.value === taken && entry.author !== me && isHere(entry.author) ? entry.author : undefined
  }

  /**
   * Makes this peer the owner of the queue. Resolves with false if another peer owns the queue. Calls for the same
   * queue must not overlap. Rejects with `PeerClosed` if this peer closes.
   */
  async acquire(queue: TopicName): Promise<boolean> {
    const endClaim = await this.#options.race.enter(`${prefix}${queue}`, () => this.otherOwnerOf(queue) !== undefined)
    if (endClaim === undefined) return false
    this.#owned.set(queue, endClaim)
    await this.#write(queue, taken)
    return this.#owned.has(queue)
  }

  /** Gives up ownership. Resolves when friends have the updated registry entry. */
  async release(queue: TopicName): Promise<void> {
    const endClaim = this.#owned.get(queue)
    if (!this.#owned.delete(queue)) return
    endClaim?.()
    if (this.otherOwnerOf(queue) === undefined) await this.#write(queue, '')
  }

  /** After a restart, the registry may still name this peer as the owner of some queues. Clears those entries. */
  withdrawLeftovers(): void {
    const { registry } = this.#options
    for (const name of [...registry.names(prefix)]) this.onEntry(registry.get(name) as Entry)
  }

  onEntry({ name, value, author }: Entry): void {
    if (!name.startsWith(prefix)) return
    const { me, onLost, onFree } = this.#options
    const queue = name.slice(prefix.length) as TopicName
    const isOwned = this.#owned.has(queue)
    if (author === me) {
      if (value !== '' && !isOwned) this.#options.registry.tasks.run('free a queue', this.#write(queue, ''))
    } else if (!isOwned) onFree(queue)
    else if (value === '') this.#options.registry.tasks.run('take a queue', this.#write(queue, taken))
    else {
      this.#owned.get(queue)?.()
      this.#owned.delete(queue)
      onLost(queue)
    }
  }

  async #write(queue: TopicName, value: string): Promise<void> {
    const { registry, tell } = this.#options
    // Ignore a failed write. If the disk is full, the entry still takes effect on this peer, and reaches friends later.
    await registry.put(`${prefix}${queue}`, value, 0, { mayOverfill: true }).then(tell, expecting(...diskErrors))
  }
}
