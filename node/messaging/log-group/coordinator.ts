/**
 * The group coordinator maintains the member list of each group. It runs on the leader of the log's first partition.
 *
 * Heartbeats are tracked only in memory, and only determine when a member list must change. Each change is a
 * compare-and-set that the partition must commit. A deposed leader therefore cannot change a member list.
 */

import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import type { LogContext } from '../log/context.ts'
import type { Register } from '../log/state/registers.ts'
import type { MemberReport } from '../log/transport/message.ts'
import { assign, decodeMembers, encodeMembers, type GroupMemberEntry, peerOfMember } from '../log-progress/members.ts'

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
  readonly #logs: LogContext
  readonly #groups = new Map<string, Watched>()
  #lookedAt = 0
  #pauses: readonly Pause[] = []

  constructor(logs: LogContext) {
    this.#logs = logs
  }

  /**
   * Handles a heartbeat: adds the member if it is new, or removes it if it is leaving. Returns the member list, or
   * undefined if the group was deleted.
   */
  async onReport(topic: TopicName, name: string, report: MemberReport): Promise<Register | undefined> {
    if (this.#committed(topic, name) === undefined && !report.isNew) return undefined
    const group = this.#groupOf(topic, name)
    if (group === undefined) return undefined
    const { id, leaseMs, isLeaving } = report
    if (isLeaving) group.heard.delete(id)
    else group.heard.set(id, { at: this.#logs.steady.now(), leaseMs })
    const isListed = decodeMembers(this.#committed(topic, name)).members.some((member) => member.id === id)
    if (isListed === isLeaving) await this.#rebalance(group, isLeaving ? id : undefined)
    return this.#committed(topic, name)
  }

  /** Removes the members whose leases have expired. Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#logs.steady.now()
    const ms = now - this.#lookedAt
    if (ms > limits.logGroupReportMs) this.#pauses = [...this.#pauses.slice(1 - pausesMax), { endedAt: now, ms }]
    this.#lookedAt = now
    for (const [key, group] of this.#groups) {
      const { topic, name, term, changing } = group
      if (changing !== undefined) continue
      // Stop tracking the group if the leadership has changed or the group was deleted.
      if (this.#termOf(topic) !== term || this.#committed(topic, name) === undefined) this.#groups.delete(key)
      else this.#rebalance(group).catch(this.#logs.steady.tasks.reporting('rebalance a group'))
    }
  }

  #committed(topic: TopicName, name: string): Register | undefined {
    return this.#logs.partition(topic)?.registers.committed(name)
  }

  #termOf(topic: TopicName): number | undefined {
    const partition = this.#logs.partition(topic)
    return partition?.isOpeningCommitted ? partition.term : undefined
  }

  #groupOf(topic: TopicName, name: string): Watched | undefined {
    const key = `${topic} ${name}`
    const term = this.#termOf(topic)
    if (term === undefined) return undefined
    const known = this.#groups.get(key)
    if (known?.term === term) return known
    const since = this.#logs.steady.now()
    const group = { topic, name, term, since, heard: new Map(), changing: undefined }
    this.#groups.set(key, group)
    return group
  }

  /**
   * Writes a new member list and assignment if members have joined or left. Only one write per group runs at a time.
   */
  async #rebalance(group: Watched, leaver?: string): Promise<void> {
    while (group.changing !== undefined) await group.changing
    const { topic, name } = group
    const count = this.#logs.entries.ofTopic(topic)?.partitions ?? 0
    const { version, members } = decodeMembers(this.#committed(topic, name))
    const wanted = this.#liveMembers(group, members).filter(({ id }) => id !== leaver)
    const assigned = members.reduce((sum, { partitions }) => sum + partitions.length, 0)
    const hasGrown = members.length > 0 && assigned < count
    if (!hasGrown && wanted.length === members.length && wanted.every(({ id }, at) => id === members[at]?.id)) return
    const value = encodeMembers(assign(wanted, count), version)
    const peers = new Set(wanted.map(({ id }) => peerOfMember(id)))
    group.changing = this.#logs.setRegister(topic, { name, expect: version, value }).then(
      () => this.#logs.registers.notify(topic, peers),
      // The write fails if this leader has lost its majority. The next leader starts from the committed list.
      () => undefined,
    )
    await group.changing
    group.changing = undefined
  }

  #liveMembers({ heard, since }: Watched, members: readonly GroupMemberEntry[]): GroupMemberEntry[] {
    const now = this.#logs.steady.now()
    const staying = members.filter(({ id, leaseMs }) => {
      // A member that we have not heard from yet may have sent its heartbeats to the previous leader. So its lease
      // starts at `since`, when we began to track the group. If the member's peer fell silent before `since`, the lease
      // starts at that peer's last message.
      const at = heard.get(id)?.at ?? Math.min(since, now - (this.#logs.silentMs(peerOfMember(id)) ?? 0))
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
