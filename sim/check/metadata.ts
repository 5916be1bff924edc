/** Checks G10: a confirmed change of a binding or a permission is in force on every peer. */
import { limits } from '../../node/index.ts'
import type { Probe } from '../workload/metadata/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

export class Metadata implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return [
      tally('G10', 'confirmed messages follow a confirmed binding', this.#bound()),
      tally('G10', 'no message follows a removed binding or permission', this.#forbidden()),
    ]
  }

  verdict(): Violation[] {
    const passed = this.#forbidden().filter(({ isReceived }) => isReceived)
    const texts = some(passed, (probe) => `${nameOf(probe)} arrived, although its ${probe.rule.kind} had been removed`)
    return texts.map((text) => ({ promise: 'G10', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { plan, history } = this.#evidence
    if (plan.workload.metadata === undefined) return []
    const { finished, failures, emptyAt } = history.metadata
    const stuck = plan.peers.filter(({ name }) => !finished.has(name))
    const skipped = this.#bound().filter((probe) => !probe.isReceived)
    return [
      ...stuck.map(({ name }) => `${name} cannot change a binding and publish: ${failures.get(name) ?? 'no answer'}`),
      ...(emptyAt > 0 ? [] : ['the queue has not been emptied']),
      ...some(skipped, (probe) => `${nameOf(probe)} was confirmed, but skipped a queue whose binding was confirmed`),
    ]
  }

  #bound(): Probe[] {
    return this.#evidence.history.metadata.probes.filter((probe) => probe.isConfirmed && stateDuring(probe, 0) === true)
  }

  /** A peer whose connections have just broken may go on for as long as its view is fresh. */
  #forbidden(): Probe[] {
    const freshMs = Math.max(limits.viewFreshMs, limits.viewFreshTrips * this.#longestRoundTripMs())
    return this.#evidence.history.metadata.probes.filter((probe) => stateDuring(probe, freshMs) === false)
  }

  #longestRoundTripMs(): number {
    const { quality, timeline } = this.#evidence.plan
    const isSlowed = timeline.some(({ kind }) => kind === 'delay')
    return isSlowed ? limits.roundTripMsMax : 2 * (quality.delayMs + quality.jitterMs)
  }
}

/** Returns whether the rule was on from `leadMs` before the send until its end. Undefined if it may have changed. */
function stateDuring({ rule, at, endedAt, isConfirmed }: Probe, leadMs: number): boolean | undefined {
  const from = rule.changes.findLastIndex(({ confirmedAt = at }) => confirmedAt + leadMs < at)
  const { isOn } = rule.changes[from] ?? {}
  // A message without a confirmation can be routed at any later time.
  const until = (isConfirmed ? endedAt : undefined) ?? Number.POSITIVE_INFINITY
  return rule.changes.slice(from + 1).some((change) => change.at <= until && change.isOn !== isOn) ? undefined : isOn
}

function nameOf({ id, peer, through, at, rule }: Probe): string {
  return `message ${id} for ${rule.key}, sent on ${peer} through ${through} at ${Math.round(at)} ms,`
}
