/**
 * Members as entries of the registry: `member/PEER`, which a peer with a data folder writes about itself, and
 * `removed/PEER`, which any peer writes to decommission a member. See docs/architecture/members.md.
 */
import { z } from 'zod'
import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import type { PeerId } from '../types.ts'

const memberEntries = 'member/'
const removalEntries = 'removed/'

const memberRecord = z.object({
  name: z
    .string()
    .regex(/^\P{C}*$/u)
    .optional(),
  /** The peer stopped in order. A peer that crashed still has false. */
  isStopped: z.boolean(),
})
export type MemberRecord = z.infer<typeof memberRecord>

/** `begun`: the votes and copies of the peer move to other peers. */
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
  /** Kept, because the registry finds names only by looking at all of them. */
  readonly #peers = new Set<PeerId>()
  readonly #removals = new Map<PeerId, Removal>()

  /** `tell` resolves when friends have the entry. */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#tell = tell
    for (const name of [...registry.names(memberEntries), ...registry.names(removalEntries)])
      this.onEntry(registry.get(name) as Entry)
  }

  /** The members with a data folder, present or not. */
  peers(): PeerId[] {
    for (const peer of this.#peers) if (this.removalOf(peer) === 'done') this.#peers.delete(peer)
    return [...this.#peers].filter((peer) => this.recordOf(peer) !== undefined)
  }

  recordOf(peer: PeerId): MemberRecord | undefined {
    const entry = this.#registry.get(`${memberEntries}${peer}`)
    return entry?.author === peer ? parseValue(memberRecord, entry.value) : undefined
  }

  removalOf(peer: PeerId): Removal | undefined {
    return this.#removals.get(peer)
  }

  /** Resolves when the entry is stored here and on its way to friends. */
  async describe(peer: PeerId, record: MemberRecord): Promise<void> {
    const entry = await this.#registry.put(`${memberEntries}${peer}`, JSON.stringify(record), 0, { mayOverfill: true })
    this.#tell(entry).catch(() => undefined)
  }

  async setRemoval(peer: PeerId, removal: Removal): Promise<void> {
    await this.#tell(await this.#registry.put(`${removalEntries}${peer}`, removal, 0, { mayOverfill: true }))
  }

  /** Returns the peer whose removal the entry tells, if it does. */
  onEntry({ name, value }: Entry): PeerId | undefined {
    if (name.startsWith(memberEntries)) this.#peers.add(name.slice(memberEntries.length) as PeerId)
    if (!name.startsWith(removalEntries)) return undefined
    const peer = name.slice(removalEntries.length) as PeerId
    this.#removals.set(peer, value as Removal)
    return peer
  }
}
