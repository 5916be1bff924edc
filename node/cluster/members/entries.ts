/**
 * Stores members in the registry. A peer that has a data directory describes itself in the entry `member/PEER`, or in
 * `guest/PEER`. Any peer can write the entry `removed/PEER` to decommission a peer. See docs/internals/claims.md.
 */

import { z } from 'zod'
import type { PeerId } from '../../base/types.ts'
import { interned } from '../../base/wire/maps.ts'
import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'

const memberEntries = 'member/'
const guestEntries = 'guest/'
const removalEntries = 'removed/'

const label = z.string().regex(/^\P{C}*$/u)
const memberRecord = z.object({
  name: label.optional(),
  zone: label.optional(),
  /** True if the peer shut down gracefully. It remains false after a crash. */
  isStopped: z.boolean(),
  /** The peer's option `expectPeers`, if it is above 1. */
  expects: z.int().optional(),
  /** Set until another member has admitted the peer, or the peer has founded a cluster. */
  isJoining: z.literal(true).optional(),
  /** Set if the member has restarted as a guest. It remains a member until it has handed over. */
  resignation: z.enum(['begun', 'done']).optional(),
})
export type MemberRecord = z.infer<typeof memberRecord>

/** The stage of a removal. During `begun`, other members take over the peer's voter roles and replicas. */
export type Removal = 'begun' | 'done'

const peerShape = /^[A-Za-z0-9]{40,64}$/

export const memberKinds: readonly EntryKind[] = [
  ...[memberEntries, guestEntries].map(
    (prefix): EntryKind => ({
      prefix,
      needsNoMajority: true,
      problemOf: (peer, value) =>
        !peerShape.test(peer) ? invalidName : parseValue(memberRecord, value) === undefined ? invalidValue : undefined,
    }),
  ),
  {
    prefix: removalEntries,
    needsNoMajority: true,
    problemOf: (peer, value) =>
      !peerShape.test(peer) ? invalidName : value === 'begun' || value === 'done' ? undefined : invalidValue,
  },
]

interface Summary {
  readonly peers: readonly PeerId[]
  readonly expected: number
  readonly hasRemovals: boolean
}

export class MemberEntries {
  readonly #registry: Registry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #members = new Map<PeerId, MemberRecord>()
  readonly #guests = new Map<PeerId, MemberRecord>()
  readonly #removals = new Map<PeerId, Removal>()
  #summary: Summary | undefined

  /** `tell` sends an entry to the connected peers, and resolves when they have it. */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#tell = tell
    for (const name of memberKinds.flatMap(({ prefix }) => [...registry.names(prefix)]))
      this.onEntry(registry.get(name) as Entry)
  }

  /** Returns the members that have a data directory, whether they are present or absent. */
  peers(): PeerId[] {
    return [...this.#members.keys()].filter((peer) => this.has(peer))
  }

  /** Whether any peer but `me` is or was a member. */
  knowsOther(me: PeerId): boolean {
    return this.#members.size > Number(this.#members.has(me))
  }

  /** Whether `me` has been in a founded cluster with another member. */
  isFounded(me: PeerId): boolean {
    return this.knowsOther(me) && this.#members.values().some(({ isJoining }) => !isJoining)
  }

  has(peer: PeerId): boolean {
    const record = this.#members.get(peer)
    return record !== undefined && record.resignation !== 'done' && this.removalOf(peer) !== 'done'
  }

  /** Returns the guests that have a data directory, whether they are present or absent. */
  guests(): PeerId[] {
    return [...this.#guests.keys()].filter((peer) => !this.has(peer) && this.removalOf(peer) !== 'done')
  }

  /** The length of `peers()`. */
  get count(): number {
    return this.#summarised.peers.length
  }

  /** The members, if there are exactly two. */
  get pair(): readonly PeerId[] | undefined {
    return this.count === 2 ? this.#summarised.peers : undefined
  }

  /** The largest number of peers that a member expects. */
  get expected(): number {
    return this.#summarised.expected
  }

  /** Whether a member was removed, or has become a guest. */
  get hasRemovals(): boolean {
    return this.#summarised.hasRemovals
  }

  /** Cached, because each confirmation asks. */
  get #summarised(): Summary {
    this.#summary ??= {
      peers: this.peers(),
      expected: this.#members.values().reduce((most, { expects = 1 }) => Math.max(most, expects), 1),
      hasRemovals:
        this.#removals.keys().some((peer) => this.#members.has(peer) || !this.#guests.has(peer)) ||
        this.#members.values().some(({ resignation }) => resignation === 'done'),
    }
    return this.#summary
  }

  recordOf(peer: PeerId): MemberRecord | undefined {
    return this.#members.get(peer)
  }

  guestRecordOf(peer: PeerId): MemberRecord | undefined {
    return this.#guests.get(peer)
  }

  removalOf(peer: PeerId): Removal | undefined {
    return this.#removals.get(peer)
  }

  /** Writes a peer's record if it has changed. Resolves when the entry is stored here, before other peers have it. */
  async describe(peer: PeerId, record: MemberRecord, as: 'member' | 'guest' = 'member'): Promise<void> {
    const [name, value] = [`${as}/${peer}`, JSON.stringify(record)]
    const known = this.#registry.get(name)
    if (known?.author === peer && known.value === value) return
    const entry = await this.#registry.put(name, value, 0, { mayOverfill: as === 'member' })
    this.#registry.tasks.run('send a registry entry', this.#tell(entry))
  }

  async setRemoval(peer: PeerId, removal: Removal): Promise<void> {
    await this.#tell(await this.#registry.put(`${removalEntries}${peer}`, removal, 0, { mayOverfill: true }))
  }

  /** Call this for each new registry entry. Returns the peer whose membership the entry describes, if any. */
  onEntry({ name, value, author }: Entry): PeerId | undefined {
    const prefix = memberKinds.find((kind) => name.startsWith(kind.prefix))?.prefix
    if (prefix === undefined) return undefined
    const peer = interned(name.slice(prefix.length) as PeerId)
    this.#summary = undefined
    if (prefix === removalEntries) this.#removals.set(peer, value as Removal)
    else {
      const records = prefix === memberEntries ? this.#members : this.#guests
      const record = author === peer ? parseValue(memberRecord, value) : undefined
      if (record === undefined) records.delete(peer)
      else records.set(peer, record)
    }
    return peer
  }

  /** Call this when the registry drops an entry that a forgotten deletion may have outdated. */
  onDropped(name: string): void {
    const records = name.startsWith(memberEntries)
      ? this.#members
      : name.startsWith(guestEntries)
        ? this.#guests
        : undefined
    if (records?.delete(name.slice(name.indexOf('/') + 1) as PeerId)) this.#summary = undefined
  }
}
