/**
 * Which peer has the only consumer of a durable queue: an exclusive consumer, or the single active one. The owner
 * writes an entry to the registry, which counts while that peer is in the mesh.
 */
import type { Entry } from '../registry/entry.ts'
import type { EntryKind } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import type { PeerId, TopicName } from '../types.ts'
import type { NameRace } from './name-race.ts'

export interface SoleConsumersOptions {
  me: PeerId
  registry: Registry
  race: NameRace
  isHere(peer: PeerId): boolean
  /** Resolves when friends have the entry. */
  tell(entry: Entry): Promise<void>
  /** Another peer took the queue while the two were cut off from each other. */
  onLost(queue: TopicName): void
  onFree(queue: TopicName): void
}

const prefix = 'consumer/'
const taken = 'sole'

export const soleConsumerKind: EntryKind = { prefix, isRemoval: (value) => value === '', isTemporary: () => true }

export class SoleConsumers {
  readonly #options: SoleConsumersOptions
  /** Each with the function that ends its claim. */
  readonly #owned = new Map<TopicName, () => void>()

  constructor(options: SoleConsumersOptions) {
    this.#options = options
  }

  /** Undefined if no other peer owns the queue. */
  otherOwnerOf(queue: TopicName): PeerId | undefined {
    const { me, registry, isHere } = this.#options
    const entry = registry.get(`${prefix}${queue}`)
    return entry?.value === taken && entry.author !== me && isHere(entry.author) ? entry.author : undefined
  }

  /** False if another peer owns the queue. One call at a time for each queue. Rejects with `PeerClosed`. */
  async acquire(queue: TopicName): Promise<boolean> {
    const endClaim = await this.#options.race.enter(`${prefix}${queue}`, () => this.otherOwnerOf(queue) !== undefined)
    if (endClaim === undefined) return false
    this.#owned.set(queue, endClaim)
    await this.#write(queue, taken)
    return this.#owned.has(queue)
  }

  /** Resolves when friends know. */
  async release(queue: TopicName): Promise<void> {
    const endClaim = this.#owned.get(queue)
    if (!this.#owned.delete(queue)) return
    endClaim?.()
    if (this.otherOwnerOf(queue) === undefined) await this.#write(queue, '')
  }

  /** Takes back what an earlier run of this peer left in the registry. */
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
      if (value !== '' && !isOwned) this.#write(queue, '').catch(() => undefined)
    } else if (!isOwned) onFree(queue)
    else if (value === '') this.#write(queue, taken).catch(() => undefined)
    else {
      this.#owned.get(queue)?.()
      this.#owned.delete(queue)
      onLost(queue)
    }
  }

  async #write(queue: TopicName, value: string): Promise<void> {
    const { registry, tell } = this.#options
    // While the disk is full, the entry counts here, and friends get it later.
    await registry.put(`${prefix}${queue}`, value, 0, { mayOverfill: true }).then(tell, () => undefined)
  }
}
