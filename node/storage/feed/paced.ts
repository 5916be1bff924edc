/** Throttles periodic scans, such as those over all topics, so that they stay cheap on a peer that holds many. */
import type { Clock, Timer } from '../../base/ports.ts'

/** After a run, the task pauses for this multiple of the run's duration, which limits it to 0.025 % of a CPU. */
const restFactorDefault = 4_000
const restMsMax = 60_000
/** The duration is the shortest of this many runs, because a busy CPU or a cold first run inflates single runs. */
const timedActs = 3

/** Returns a function that calls `act`, or does nothing if the pause after the previous call has not ended. */
export function paced<T>(clock: Pick<Clock, 'now'>, act: () => T, restFactor = restFactorDefault): () => T | undefined {
  let restsUntil = 0
  const took: number[] = []
  return () => {
    const begun = clock.now()
    // A pause that ends more than `restMsMax` from now dates from before the clock was set back, and is ignored.
    if (begun < restsUntil && restsUntil <= begun + restMsMax) return undefined
    const result = act()
    const ended = clock.now()
    if (took.push(ended - begun) > timedActs) took.shift()
    const restMs = took.length < timedActs ? 0 : restFactor * Math.min(...took)
    restsUntil = ended + Math.min(restMsMax, restMs)
    return result
  }
}

export function everyPaced(clock: Clock, ms: number, act: () => void, restFactor?: number): Timer {
  return clock.every(ms, paced(clock, act, restFactor))
}
