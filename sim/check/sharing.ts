/** Checks G7 for shared groups. See docs/architecture/simulator.md, "How the simulator judges shared groups". */
import type { PeerPlan } from '../plan.ts'
import { sharingGroups, sharingLog } from '../workload/work/history.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { isLogLost } from './ordered.ts'

export class Sharing implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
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
    const texts = this.#isJudged ? [...wrongs, ...timed] : []
    return some(texts, (text) => text).map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { plan, history } = this.#evidence
    const { events, finished } = history.work.sharing
    if (!this.#isJudged) return []
    const senders = plan.peers.filter(({ name }) => !finished.has(name))
    const open = sharingGroups.flatMap((mode) =>
      events
        .filter(({ place, groups }) => place !== undefined && !groups.has(mode))
        .map(({ id }) => `event ${id} is lost or stalled in the ${mode} group`),
    )
    const refused = events.filter(({ isLate, place }) => isLate && place === undefined)
    return [
      ...senders.map(({ name }) => `${name} has not appended its last events`),
      ...some(refused, ({ id }) => `event ${id} was not confirmed, although the faults had ended`),
      ...some(open, (text) => text),
    ]
  }

  get #isJudged(): boolean {
    const { plan, history } = this.#evidence
    return plan.workload.kinds.includes('sharing') && !isLogLost(history, sharingLog)
  }
}
