/** Checks G5: buffers are bounded, as far as this can be observed from outside a peer. */

import { limits } from '../../node/index.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

/** A peer with more timers than this is assumed to leak timers. The number is a guess. */
const timersMax = 2_000

export class Bounded implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return [tally('G5', 'peers stay within their limits', [...this.#evidence.views.values()])]
  }

  verdict(): Violation[] {
    const { peakInFlight, views } = this.#evidence
    const violations: Violation[] = []
    // Allow for several flow-control windows, because one connection carries several protocols as well as gossip.
    const most = limits.windowBytesMax * 4 + limits.gossipBufferBytesMax
    if (peakInFlight > most)
      violations.push({
        promise: 'G5',
        at: 0,
        text: `${peakInFlight} bytes waited on one connection, ${most} at most`,
        ids: [],
      })
    const busy = [...views.values()].filter(({ timers }) => timers > timersMax)
    for (const text of some(busy, ({ peer, timers }) => `${peer} has ${timers} timers set, ${timersMax} at most`))
      violations.push({ promise: 'G5', at: 0, text, ids: [] })
    return violations
  }

  pending(): string[] {
    return []
  }
}
