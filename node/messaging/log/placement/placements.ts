/**
 * Stores where partitions should be, in the registry entry `log-placement/PARTITION`. A placement is only a wish: the
 * leader follows it while its peers are fit to vote. See docs/internals/claims.md, "Rebalancing".
 */

import { z } from 'zod'
import type { PeerId, TopicName } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { isLogTopic } from '../../../base/wire/topic.ts'
import type { Entry } from '../../../cluster/registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../../../cluster/registry/kind.ts'
import { deletionsOf } from '../../../cluster/registry/topics.ts'
import type { LogsOptions } from '../options.ts'

/** In both lists, the first peer is the preferred leader. */
export interface Placement {
  readonly from: readonly PeerId[]
  readonly to: readonly PeerId[]
  /** The time at which `to` replaces `from`. */
  readonly at: number
}

const prefix = 'log-placement/'
const voters = z
  .array(z.custom<PeerId>((peer) => typeof peer === 'string' && /^[A-Za-z0-9]{40,64}$/.test(peer)))
  .refine((peers) => [1, 3, 5].includes(peers.length) && new Set(peers).size === peers.length)
const stored = z.object({ from: voters, to: voters, at: z.number() })

export const placementKind: EntryKind = {
  needsNoMajority: true,
  prefix,
  deletionsOf,
  problemOf: (topic, value) =>
    !isLogTopic(topic as TopicName) ? invalidName : parseValue(stored, value) === undefined ? invalidValue : undefined,
}

export class Placements {
  readonly #options: LogsOptions
  readonly #parsed = new WeakMap<Entry, Placement | undefined>()

  constructor(options: LogsOptions) {
    this.#options = options
  }

  of(topic: TopicName): Placement | undefined {
    const entry = isLogTopic(topic) ? this.#options.registry.live(`${prefix}${topic}`) : undefined
    return entry && getOrAdd(this.#parsed, entry, () => parseValue(stored, entry.value))
  }

  /** Returns the peers that should be the voters now. */
  peersOf(topic: TopicName): readonly PeerId[] | undefined {
    const placement = this.of(topic)
    return placement && (this.#options.clock.now() < placement.at ? placement.from : placement.to)
  }

  /** Returns the placement unless the partition has reached it, or never can because one of its peers was removed. */
  pending(topic: TopicName, voters: readonly PeerId[]): Placement | undefined {
    const placement = this.of(topic)
    if (placement === undefined || isSameSet(placement.to, voters) || placement.to.length < voters.length) return
    return placement.to.some((peer) => this.#options.members.departureOf(peer) === 'removed') ? undefined : placement
  }

  /** Resolves when the connected peers have the placement. Rejects with `RegistryFull`. */
  async set(topic: TopicName, { from, to, at }: Placement): Promise<void> {
    const { registry, tell } = this.#options
    await tell(await registry.put(`${prefix}${topic}`, JSON.stringify({ from, to, at })))
  }
}

export function isSameSet<T>(some: readonly T[], others: readonly T[]): boolean {
  return some.length === others.length && some.every((each) => others.includes(each))
}

export function leaderFirst(voters: readonly PeerId[], leader: PeerId | undefined): PeerId[] {
  return voters.toSorted((a, b) => Number(b === leader) - Number(a === leader))
}
