/**
 * The group coordinator maintains the member list of each group. It runs on the leader of the log's first partition.
 *
 * Heartbeats are tracked only in memory, and only determine when a member list must change. Each change is a
 * compare-and-set that the partition must commit. A deposed leader therefore cannot change a member list.
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Register } from '../log/state/registers.ts'
import type { MemberReport } from '../log/transport/message.ts'
import type { RegisterAnswer } from '../log/transport/register-requests.ts'
import { assign, decodeMembers, encodeMembers, type GroupMemberEntry, peerOfMember } from '../log-progress/members.ts'

export interface CoordinatorOptions {
  readonly clock: Clock
  /** Returns the committed value of a register (a named value of the partition) from this peer's replica. */
  committed(topic: TopicName, name: string): Register | undefined
  /** Returns the current term, or undefined if this peer is not the partition's leader. */
  termOf(topic: TopicName): number | undefined
  partitionsOf(topic: TopicName): number
  set(topic: TopicName, name: string, expect: number, value: Uint8Array): Promise<RegisterAnswer>
  /** Returns the milliseconds since a peer's last message. Undefined for this peer and for unknown peers. */
  silentMs(peer: PeerId): number | undefined
  /** Called after a member list has changed. `peers` are the peers that run the group's members. */
  onChanged(topic: TopicName, peers: ReadonlySet<PeerId>): void
}

/** A period in which this process was suspended or too busy to receive heartbeats. */
interface Pause {
  readonly endedAt: number
  readonly ms: number
}

/**
 * The maximum number of pauses of this process that the coordinator remembers. Time spent in a pause does not count
 * against a member's lease. So a lease may expire too early if the coordinator has forgotten a pause.
 */
const pausesMax = 100

interface Watched {
  readonly topic: TopicName
  readonly name: string
  readonly term: number
  /** The time at which this leader received the group's first heartbeat. */
  readonly since: number
  readonly heard: Map<string, { at: number; leaseMs: number }>
  changing: Promise<void> | undefined
}

export class Coordinator {
  readonly #options: CoordinatorOptions
  readonly #groups = new Map<string, Watched>()
  #lookedAt = 0
  #pauses: readonly Pause[] = []

  constructor(options: CoordinatorOptions) {
    this.#options = options
  }

  /**
   * Handles a heartbeat: adds the member if it is new, or removes it if it is leaving. Returns the member list, or
   * undefined if the group was deleted.
   */
  async onReport(topic: TopicName, name: string, report: MemberReport): Promise<Register | undefined> {
    const { committed, clock } = this.#options
    if (committed(topic, name) === undefined && !report.isNew) return undefined
    const group = this.#groupOf(topic, name)
    if (group === undefined) return undefined
    const { id, leaseMs, isLeaving } = report
    if (isLeaving) group.heard.delete(id)
    else group.heard.set(id, { at: clock.now(), leaseMs })
    const isListed = decodeMembers(committed(topic, name)).members.some((member) => member.id === id)
    if (isListed === isLeaving) await this.#rebalance(group, isLeaving ? id : undefined)
    return committed(topic, name)
  }

  /** Removes the members whose leases have expired. Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#options.clock.now()
    const ms = now - this.#lookedAt
    if (ms > limits.logGroupReportMs) this.#pauses = [...this.#pauses.slice(1 - pausesMax), { endedAt: now, ms }]
    this.#lookedAt = now
    for (const [key, group] of this.#groups) {
      const { topic, name, term, changing } = group
      if (changing !== undefined) continue
      // Stop tracking the group if the leadership has changed or the group was deleted.
      if (this.#options.termOf(topic) !== term || this.#options.committed(topic, name) === undefined)
        this.#groups.delete(key)
      else this.#rebalance(group).catch(this.#options.clock.tasks.reporting('rebalance a group'))
    }
  }

  #groupOf(topic: TopicName, name: string): Watched | undefined {
    const key = `${topic} ${name}`
    const term = this.#options.termOf(topic)
    if (term === undefined) return undefined
    const known = this.#groups.get(key)
    if (known?.term === term) return known
    const since = this.#options.clock.now()
    const group = { topic, name, term, since, heard: new Map(), changing: undefined }
    this.#groups.set(key, group)
    return group
  }

  /**
   * Writes a new member list and assignment if members have joined or left. Only one write per group runs at a time.
   */
  async #rebalance(group: Watched, leaver?: string): Promise<void> {
    while (group.changing !== undefined) await group.changing
    const { committed, partitionsOf, set } = this.#options
    const { topic, name } = group
    const { version, members } = decodeMembers(committed(topic, name))
    const wanted = this.#liveMembers(group, members).filter(({ id }) => id !== leaver)
    const assigned = members.reduce((sum, { partitions }) => sum + partitions.length, 0)
    const hasGrown = members.length > 0 && assigned < partitionsOf(topic)
    if (!hasGrown && wanted.length === members.length && wanted.every(({ id }, at) => id === members[at]?.id)) return
    const value = encodeMembers(assign(wanted, partitionsOf(topic)), version)
    const peers = new Set(wanted.map(({ id }) => peerOfMember(id)))
    group.changing = set(topic, name, version, value).then(
      () => this.#options.onChanged(topic, peers),
      // The write fails if this leader has lost its majority. The next leader starts from the committed list.
      () => undefined,
    )
    await group.changing
    group.changing = undefined
  }

  #liveMembers({ heard, since }: Watched, members: readonly GroupMemberEntry[]): GroupMemberEntry[] {
    const { clock, silentMs } = this.#options
    const now = clock.now()
    const staying = members.filter(({ id, leaseMs }) => {
      // A member that we have not heard from yet may have sent its heartbeats to the previous leader. So its lease
      // starts at `since`, when we began to track the group. If the member's peer fell silent before `since`, the lease
      // starts at that peer's last message.
      const at = heard.get(id)?.at ?? Math.min(since, now - (silentMs(peerOfMember(id)) ?? 0))
      return now - at - this.#pausedSince(at) < leaseMs
    })
    const known = new Set(members.map(({ id }) => id))
    for (const [id, { at, leaseMs }] of heard) if (!known.has(id) && now - at >= leaseMs) heard.delete(id)
    const added = [...heard]
      .filter(([id]) => !known.has(id))
      .map(([id, { leaseMs }]) => ({ id, leaseMs, partitions: [] }))
    return [...staying, ...added].slice(0, limits.logGroupMembersMax)
  }

  #pausedSince(time: number): number {
    return this.#pauses.reduce((sum, { endedAt, ms }) => sum + Math.max(0, Math.min(ms, endedAt - time)), 0)
  }
}
