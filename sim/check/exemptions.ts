/**
 * Finds the periods in which G7 does not hold for a group or queue. Where the members have disks, no network partition,
 * pause or crash is among them. See docs/internals/simulator.md, "Exemptions for groups".
 */

import { limits } from '../../node/index.ts'
import { never } from '../disks/history.ts'
import { flagsOf } from '../fault/kinds.ts'
import type { GroupPlan } from '../plan.ts'
import { isServer } from '../shape.ts'
import { queueNameOf } from '../workload/group/history.ts'
import { deletionsOf } from './deletions.ts'
import { type Period, reasonIn, settleMs } from './disturbances.ts'
import { type Evidence, isHonest } from './judge.ts'
import { queueLostAt } from './majority.ts'

type Group = Pick<GroupPlan, 'topic' | 'name' | 'leaseMs' | 'visibilityMs'>

export class Exemptions {
  /** The reason why the group may have stopped for good. Without disks, the survivors must go on. */
  readonly loss: string | undefined
  readonly #evidence: Evidence
  readonly #group: Group
  readonly #periods: Period[]

  constructor(evidence: Evidence, group: Group) {
    this.#evidence = evidence
    this.#group = group
    const losses = this.#losses()
    const lies = this.#lies()
    this.loss = lies[0]?.why ?? (evidence.plan.peers.some(isServer) ? losses[0]?.why : undefined)
    this.#periods = [...losses, ...lies, ...this.#splitsInMemory(), ...this.#deletions()]
  }

  /** Returns a reason why the group may have forgotten, by the time `to`, what happened at the time `from`. */
  between(from: number, to: number): string | undefined {
    return reasonIn(this.#periods, from, to)
  }

  #losses(): Period[] {
    const from = queueLostAt(this.#evidence, queueNameOf(this.#group))
    return from === never ? [] : [{ from, to: never, why: 'half of the voters lost data' }]
  }

  #lies(): Period[] {
    const { plan } = this.#evidence
    const hasLiar = plan.peers.some(({ name }) => !isHonest(plan, name))
    return hasLiar ? [{ from: 0, to: never, why: 'a voter may be dishonest' }] : []
  }

  /** Members in memory that are silent for a minute are gone, so each side of a longer partition goes on. */
  #splitsInMemory(): Period[] {
    const { plan, history } = this.#evidence
    if (plan.peers.some(isServer)) return []
    return history.faults
      .filter(({ event }) => ['links', 'process'].includes(flagsOf(event).disturbs))
      .map(({ at, endedAt = never }) => ({ from: at + limits.memberAbsentMs, to: endedAt + settleMs }))
      .filter(({ from, to }) => from < to)
      .map((period) => ({ ...period, why: 'members in memory were silent for a minute' }))
  }

  /** The deliveries of a simulated run name their logs, so the judges can tell a deleted group from its successor. */
  #deletions(): Period[] {
    const { history } = this.#evidence
    const { topic, name, leaseMs } = this.#group
    if (history.disks.isWatched) return []
    return deletionsOf(history, { topic, group: name }).map(({ from, to }) => ({
      from,
      to: to + settleMs + leaseMs,
      why: 'the group was deleted',
    }))
  }
}
