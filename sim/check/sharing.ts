/** Checks G7 for shared groups. See docs/internals/simulator.md, "Workloads". */

import type { PeerPlan } from '../plan.ts'
import { sharingGroups, sharingLog } from '../workload/work/history.ts'
import type { Coverage } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { type Commit, commitCoverage, lostAt, minorityCommits } from './majority.ts'

export class Sharing implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return commitCoverage(this.#evidence, this.#commits())
  }

  verdict(): Violation[] {
    const { plan, history } = this.#evidence
    const { wrongs, early } = history.work.sharing
    // A delay ends at a time on the sender's clock, which the leader compares with its own clock.
    const aheadMs = ({ skewMs = 0, driftPerMille = 0 }: PeerPlan, at: number) => skewMs + (at * driftPerMille) / 1_000
    const tooEarly = early.filter(({ sender, earlyMs, at }) => {
      const own = plan.peers.find(({ name }) => name === sender) as PeerPlan
      const behindMs = Math.min(aheadMs(own, 0), aheadMs(own, at))
      return plan.peers.every((peer) => earlyMs > aheadMs(peer, at) - behindMs + 1)
    })
    const hasClockFault = plan.timeline.some(({ kind }) => kind === 'skew')
    const timed = hasClockFault ? [] : tooEarly.map(({ what }) => `${what}, before its time`)
    const texts = [
      ...wrongs.filter(({ partition, at }) => !this.#isLost(partition, at)).map(({ text }) => text),
      ...timed,
    ]
    return [
      ...minorityCommits(this.#evidence, this.#commits()),
      ...some(texts, (text) => text).map((text): Violation => ({ promise: 'G7', at: 0, text, ids: [] })),
    ]
  }

  pending(): string[] {
    const { plan, history } = this.#evidence
    const { events, finished } = history.work.sharing
    if (!plan.workload.kinds.includes('sharing')) return []
    const senders = plan.peers.filter(({ name }) => !finished.has(name) && !this.#isLost())
    const open = sharingGroups.flatMap((mode) =>
      events
        .filter(({ place, groups }) => place !== undefined && !groups.has(mode) && !this.#isLost(place.partition))
        .map(({ id }) => `event ${id} is lost or stalled in the ${mode} group`),
    )
    const refused = events.filter(({ isLate, place }) => isLate && place === undefined && !this.#isLost())
    return [
      ...senders.map(({ name }) => `${name} has not appended its last events`),
      ...some(refused, ({ id }) => `event ${id} was not confirmed, although the faults had ended`),
      ...some(open, (text) => text),
    ]
  }

  #commits(): Commit[] {
    return this.#evidence.history.work.sharing.events.flatMap(({ id, place, confirmedAt = 0 }) =>
      place === undefined ? [] : { log: sharingLog, partition: place.partition, id, confirmedAt },
    )
  }

  #isLost(partition?: number, at = this.#evidence.history.now): boolean {
    return lostAt(this.#evidence, sharingLog, partition) <= at
  }
}
