/**
 * Stores members in the registry. A peer that has a data directory describes itself in the entry `member/PEER`. Any
 * peer can write the entry `removed/PEER` to decommission a member. See docs/internals/claims.md.
 */
import { z } from 'zod'
import type { PeerId } from '../../base/types.ts'
import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'

const memberEntries = 'member/'
const removalEntries = 'removed/'

const label = z.string().regex(/^\P{C}*$/u)
const memberRecord = z.object({
  name: label.optional(),
  zone: label.optional(),
  /** True if the peer shut down gracefully. It remains false after a crash. */
  isStopped: z.boolean(),
  /** What the peer's version can do, beyond version 0.2.0. */
  features: z.array(z.string()).optional(),
})
export type MemberRecord = z.infer<typeof memberRecord>

/** The stage of a removal. During `begun`, other members take over the peer's voter roles and replicas. */
export type Removal = 'begun' | 'done'

const peerShape = /^[A-Za-z0-9]{40,64}$/

export const memberKinds: readonly EntryKind[] = [
  {
    prefix: memberEntries,
    problemOf: (peer, value) =>
      !peerShape.test(peer) ? invalidName : parseValue(memberRecord, value) === undefined ? invalidValue : undefined,
  },
  {
    prefix: removalEntries,
    problemOf: (peer, value) =>
      !peerShape.test(peer) ? invalidName : value === 'begun' || value === 'done' ? undefined : invalidValue,
  },
]

export class MemberEntries {
  readonly #registry: Registry
  readonly #tell: (entry: Entry) => Promise<void>
  /**
   * Caches the ids from the `member/` entries, because the registry can find entries by prefix only with a full scan.
   */
  readonly #peers = new Set<PeerId>()
  readonly #removals = new Map<PeerId, Removal>()
  #count: number | undefined

  /** `tell` sends an entry to the connected peers, and resolves when they have it. */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#tell = tell
    for (const name of [...registry.names(memberEntries), ...registry.names(removalEntries)])
      this.onEntry(registry.get(name) as Entry)
  }

  /** Returns the members that have a data directory, whether they are present or absent. */
  peers(): PeerId[] {
    for (const peer of this.#peers) if (this.removalOf(peer) === 'done') this.#peers.delete(peer)
    return [...this.#peers].filter((peer) => this.recordOf(peer) !== undefined)
  }

  /** The length of `peers()`. It is cached, because each confirmation asks. */
  get count(): number {
    this.#count ??= this.peers().length
    return this.#count
  }

  get hasRemovals(): boolean {
    return this.#removals.size > 0
  }

  recordOf(peer: PeerId): MemberRecord | undefined {
    const entry = this.#registry.get(`${memberEntries}${peer}`)
    return entry?.author === peer ? parseValue(memberRecord, entry.value) : undefined
  }

  removalOf(peer: PeerId): Removal | undefined {
    return this.#removals.get(peer)
  }

  /** Writes a member's record. Resolves when the entry is stored locally, without waiting for other peers. */
  async describe(peer: PeerId, record: MemberRecord): Promise<void> {
    const entry = await this.#registry.put(`${memberEntries}${peer}`, JSON.stringify(record), 0, { mayOverfill: true })
    this.#registry.tasks.run('send a registry entry', this.#tell(entry))
  }

  async setRemoval(peer: PeerId, removal: Removal): Promise<void> {
    await this.#tell(await this.#registry.put(`${removalEntries}${peer}`, removal, 0, { mayOverfill: true }))
  }

  /** Call this for each new registry entry. If the entry is about a removal, returns the peer that is being removed. */
  onEntry({ name, value }: Entry): PeerId | undefined {
    if (name.startsWith(memberEntries) || name.startsWith(removalEntries)) this.#count = undefined
    if (name.startsWith(memberEntries)) this.#peers.add(name.slice(memberEntries.length) as PeerId)
    if (!name.startsWith(removalEntries)) return undefined
    const peer = name.slice(removalEntries.length) as PeerId
    this.#removals.set(peer, value as Removal)
    return peer
  }
}
