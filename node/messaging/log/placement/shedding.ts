/**
 * Deletes this peer's copies of partitions that are placed on other peers. A copy stays while it is being read, and
 * until the leader has reported twice that the placed peers are the voters, and that all of them keep up.
 *
 * A copy that must stay gets a replica, even without a vote, because only a replica applies retention and compaction.
 */

import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { isLogTopic } from '../../../base/wire/topic.ts'
import { peerOf } from '../consensus/replica-id.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { PartitionView } from '../transport/views.ts'
import { isSameSet } from './placements.ts'

/** How many copies are checked concurrently. */
const atOnce = 100
/** Each check visits every copy, so a peer with thousands of them checks less often. */
const restMsPerReplica = 2

export class Shedding {
  readonly #logs: ReplicatedLogs
  readonly #options: LogsOptions
  /** For each spare copy, the end of its partition at the previous check. */
  #ends = new Map<TopicName, number>()
  /** Since when this peer has been a keeper of each partition of which it has no replica. */
  #keptSince = new Map<TopicName, number>()
  #checkedAt = 0
  #isChecking = false

  constructor(logs: ReplicatedLogs, options: LogsOptions) {
    this.#logs = logs
    this.#options = options
  }

  tick(): void {
    const { steady, clock } = this.#logs
    const restMs = Math.max(limits.logShedMs, restMsPerReplica * this.#logs.replicas.partitions.size)
    if (this.#isChecking || steady.now() - this.#checkedAt < restMs) return
    this.#isChecking = true
    const checking = this.#checkAll().finally(() => {
      this.#isChecking = false
      this.#checkedAt = steady.now()
    })
    clock.tasks.run('delete spare replicas', checking, operatingErrors)
  }

  /** A keeper that stands in for an absent voter waits, because it soon becomes a voter or drops its copy. */
  #openKept(): void {
    const [{ members, placement }, logs] = [this.#options, this.#logs]
    const [before, now] = [this.#keptSince, logs.steady.now()]
    this.#keptSince = new Map()
    for (const [topic] of placement.held()) {
      if (!isLogTopic(topic) || logs.partition(topic) !== undefined || !logs.entries.ofTopic(topic)) continue
      if (!placement.isCarried(topic) || !placement.keepersOf(topic).includes(members.me)) continue
      const since = before.get(topic) ?? now
      const waitMs = logs.copies.wanted(topic) < placement.keepOf(topic) ? limits.logShedMs : 2 * limits.logAbsentMs
      if (now - since < waitMs) this.#keptSince.set(topic, since)
      else logs.clock.tasks.run('open a replica', logs.replicas.open(topic), operatingErrors)
    }
  }

  async #checkAll(): Promise<void> {
    this.#openKept()
    const before = this.#ends
    this.#ends = new Map()
    const spare = [...this.#options.placement.held()].flatMap(([topic]) => (this.#isSpare(topic) ? topic : []))
    for (let from = 0; from < spare.length && !this.#logs.isClosed; from += atOnce)
      await Promise.all(spare.slice(from, from + atOnce).map((topic) => this.#check(topic, before.get(topic))))
  }

  async #check(topic: TopicName, endBefore: number | undefined): Promise<void> {
    const logs = this.#logs
    const view = await logs.leaders.fetch(topic)
    if (view === undefined || logs.isClosed || !this.#isSpare(topic) || !this.#isPlaced(topic, view)) return
    const hasAll = (end: number) =>
      view.voters.every((voter) => view.copies.some((copy) => copy.replica === voter && copy.end >= end))
    this.#ends.set(topic, view.end)
    if (endBefore === undefined || !hasAll(endBefore)) return
    await logs.replicas.shed(topic, view)
    if (this.#isSpare(topic)) this.#options.placement.discard(topic)
  }

  #isSpare(topic: TopicName): boolean {
    const logs = this.#logs
    const { members, placement } = this.#options
    if (logs.placements.peersOf(topic)?.includes(members.me) !== false) return false
    // A keeper would fetch the records again, and only an open replica applies retention to them.
    if (placement.keepersOf(topic).includes(members.me)) return false
    const partition = logs.partition(topic)
    if (partition === undefined) return true
    return !partition.isLeading && !partition.electors.includes(logs.me) && !logs.replicas.isUsed(topic)
  }

  #isPlaced(topic: TopicName, { voters, leader, missing, isOpening }: PartitionView): boolean {
    const { placements, copies } = this.#logs
    // A sole voter may need this copy as its standby or its witness.
    const isWhole = voters.length >= 3 || copies.wanted(topic) === 1
    const isHealthy = leader !== undefined && isOpening !== true && missing.length === 0
    return isWhole && isHealthy && isSameSet(voters.map(peerOf), placements.peersOf(topic) ?? [])
  }
}
