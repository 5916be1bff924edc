/**
 * Says whether appends to one log are linearizable: as if each had happened at one moment between its call and its answer.
 * The offsets are the only possible order, so it suffices that no append ended before one with a lower offset began.
 */
export interface TimedAppend {
  /** When it was called and answered, ms; without an answer `endedAt` is infinite. */
  beganAt: number
  endedAt: number
  offset: number
}

/** The first two that are in the wrong order, if any. */
export function misordered(appends: readonly TimedAppend[]): [earlier: TimedAppend, later: TimedAppend] | undefined {
  const sorted = appends.toSorted((a, b) => a.offset - b.offset)
  let last: TimedAppend | undefined
  for (const append of sorted) {
    if (last !== undefined && append.endedAt < last.beganAt) return [last, append]
    if (last === undefined || append.beganAt > last.beganAt) last = append
  }
  return undefined
}
