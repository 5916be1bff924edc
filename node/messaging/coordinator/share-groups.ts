/**
 * The members of Kafka's share groups (KIP-932). Every member is assigned all partitions of its logs, so there is no
 * rebalance. The partitions' leaders hold the progress. See docs/internals/logs.md, "Share groups".
 */
import { limits } from '../../base/limits.ts'
import type { HeartbeatAnswer } from './assigned-group.ts'
import type { Journal } from './journal.ts'
import { type MemberInfo, partitionKeyOf } from './member.ts'
import { refuse } from './refusal.ts'
import type { StateParts } from './state.ts'

export interface ShareBeat extends MemberInfo {
  /** The member's epoch. 0 joins the group, and -1 leaves it. */
  readonly generation: number
  /** Null if the subscription has not changed. */
  readonly names: readonly string[] | null
  /** The group's configs, if they are set. */
  readonly sessionMs?: number | undefined
  readonly intervalMs?: number | undefined
}

interface ShareMember extends MemberInfo {
  readonly generation: number
  readonly previous: number
  readonly names: readonly string[]
  readonly sessionMs?: number | undefined
  /** The id and the number of partitions of each assigned log. */
  readonly assigned: readonly (readonly [log: string, partitions: number])[]
}

export interface StoredShareGroup {
  readonly name: string
  readonly generation: number
  readonly members: readonly ShareMember[]
  /** The ids of the logs in which the group may have a position. */
  readonly logs: readonly string[]
}

interface Known {
  stored: StoredShareGroup
  readonly heardAt: Map<string, number>
  /** The number of changes in the journal after the group was last written. */
  written: number
}

export const shareGroupPrefix = 'share/'

export class ShareGroups {
  readonly #parts: StateParts
  readonly #journal: Journal
  readonly #groups = new Map<string, Known>()

  constructor(parts: StateParts, journal: Journal) {
    this.#parts = parts
    this.#journal = journal
  }

  restore(stored: StoredShareGroup): void {
    const heardAt = new Map(stored.members.map(({ id }) => [id, this.#parts.steady.now()]))
    this.#groups.set(stored.name, { stored, heardAt, written: 0 })
  }

  has(name: string): boolean {
    return this.#groups.has(name)
  }

  writtenOf(name: string): number {
    return this.#groups.get(name)?.written ?? 0
  }

  describe(name: string): StoredShareGroup {
    return this.#groups.get(name)?.stored ?? refuse('no-group')
  }

  list(prefix: string): { group: string; type: string; state: string; protocolType: string }[] {
    return [...this.#groups].flatMap(([group, { stored }]) => {
      const state = stored.members.length === 0 ? 'Empty' : 'Stable'
      return group.startsWith(prefix) ? [{ group, type: 'share', state, protocolType: 'share' }] : []
    })
  }

  heartbeat(name: string, { generation, names, intervalMs, ...info }: ShareBeat): HeartbeatAnswer {
    const group = this.#groups.get(name)?.stored ?? (generation === 0 ? this.#fresh(name) : refuse('no-group'))
    const before = group.members.find(({ id }) => id === info.id)
    const others = group.members.filter((member) => member !== before)
    if (before === undefined && generation !== 0) refuse('unknown-member')
    if (generation < 0) {
      this.#save({ ...group, generation: group.generation + 1, members: others })
      return { generation, intervalMs: 0, partitions: null }
    }
    // The previous epoch is accepted because the member may have missed our last response.
    if (![0, before?.generation, before?.previous].includes(generation)) refuse('fenced-member')
    if (others.length >= limits.kafkaShareMembersMax) refuse('full')
    const subscribed = [...new Set(names ?? before?.names)].sort()
    const assigned = [...this.#parts.logsOf(name, { names: subscribed, pattern: '' })]
    const wanted = { ...info, names: subscribed, assigned }
    let member = before as ShareMember
    if (before === undefined || JSON.stringify({ ...before, ...wanted }) !== JSON.stringify(before)) {
      member = { ...wanted, generation: group.generation + 1, previous: generation }
      const logs = [...new Set([...group.logs, ...assigned.map(([log]) => log)])]
      this.#save(checked({ name, generation: member.generation, members: [...others, member], logs }))
    }
    this.#groups.get(name)?.heardAt.set(info.id, this.#parts.steady.now())
    const isCurrent = generation === member.generation && names === null
    const partitions = isCurrent ? null : assigned.flatMap(([log, count]) => keysOf(log, count))
    return { generation: member.generation, intervalMs: intervalMs ?? limits.coordinatorBeatMs, partitions }
  }

  addLogs(name: string, logs: readonly string[]): void {
    const group = this.has(name) ? this.#empty(name) : this.#fresh(name)
    this.#save(checked({ ...group, logs: [...new Set([...group.logs, ...logs])] }))
  }

  /** Refuses to delete a group that has got a position in another log meanwhile. */
  removeLogs(name: string, removed: readonly string[], isDeleted: boolean): void {
    const group = this.#empty(name)
    const gone = new Set(removed)
    const logs = group.logs.filter((log) => !gone.has(log))
    if (!isDeleted) this.#save({ ...group, logs })
    else if (logs.length > 0) refuse('not-empty')
    else {
      this.#groups.delete(name)
      this.#journal.write([shareGroupPrefix + name, undefined])
    }
  }

  /** Takes over a group of a superseded coordinator, unless this coordinator is full. Its members join again. */
  adopt(other: StoredShareGroup): void {
    const own = this.#groups.get(other.name)?.stored
    if (own === undefined && this.#groups.size >= limits.coordinatorGroupsMax) return
    this.#save({ ...(own ?? { ...other, members: [] }), logs: [...new Set([...(own?.logs ?? []), ...other.logs])] })
  }

  /** Removes the members that are silent. */
  tick(): void {
    const now = this.#parts.steady.now()
    for (const { stored, heardAt } of this.#groups.values()) {
      if (stored.members.length === 0) continue
      const members = stored.members.filter(
        ({ id, sessionMs = limits.coordinatorSessionMs }) => now - (heardAt.get(id) ?? now) <= sessionMs,
      )
      if (members.length < stored.members.length) this.#save({ ...stored, generation: stored.generation + 1, members })
    }
  }

  /** Forgets the logs that have been deleted. */
  sweep(): void {
    for (const { stored } of this.#groups.values()) {
      const logs = stored.logs.filter((log) => this.#parts.hasLog(log))
      if (logs.length < stored.logs.length) this.#save({ ...stored, logs })
    }
  }

  #empty(name: string): StoredShareGroup {
    const group = this.describe(name)
    return group.members.length === 0 ? group : refuse('not-empty')
  }

  #fresh(name: string): StoredShareGroup {
    if (this.#groups.size >= limits.coordinatorGroupsMax) refuse('full')
    return { name, generation: 1, members: [], logs: [] }
  }

  #save(stored: StoredShareGroup): void {
    const before = this.#groups.get(stored.name)?.heardAt
    const heardAt = new Map(stored.members.map(({ id }) => [id, before?.get(id) ?? this.#parts.steady.now()]))
    this.#journal.write([shareGroupPrefix + stored.name, stored])
    this.#groups.set(stored.name, { stored, heardAt, written: this.#journal.written })
  }
}

function checked(group: StoredShareGroup): StoredShareGroup {
  return Buffer.byteLength(JSON.stringify(group)) <= limits.coordinatorGroupBytesMax ? group : refuse('full')
}

function keysOf(log: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => partitionKeyOf(log, at))
}
