/** Counts what the judges have judged. A run that passes proves nothing about the cases that were excused. */
import type { PromiseName } from './judge.ts'

/** The cases that one check has judged, and the cases that it has excused, by reason. */
export interface Coverage {
  promise: PromiseName
  /** The cases, and the property that they must have. */
  check: string
  judged: number
  /** The number of cases in which a failure would have been excused, by reason. Most of them did not fail. */
  excused: Record<string, number>
}

/** `excuseOf` returns the reason why a case is not judged, if there is one. */
export function tally<T>(
  promise: PromiseName,
  check: string,
  cases: readonly T[],
  excuseOf?: (each: T) => string | undefined,
): Coverage {
  const coverage: Coverage = { promise, check, judged: 0, excused: {} }
  for (const each of cases) {
    const reason = excuseOf?.(each)
    if (reason === undefined) coverage.judged++
    else coverage.excused[reason] = (coverage.excused[reason] ?? 0) + 1
  }
  return coverage
}

/** Adds up the counts of each check, and leaves out the checks without cases. */
export function sumCoverage(all: readonly Coverage[]): Coverage[] {
  const sums = new Map<string, Coverage>()
  for (const { promise, check, judged, excused } of all) {
    if (judged + Object.keys(excused).length === 0) continue
    const sum = sums.get(`${promise} ${check}`) ?? tally(promise, check, [])
    sums.set(`${promise} ${check}`, sum)
    sum.judged += judged
    for (const [reason, count] of Object.entries(excused)) sum.excused[reason] = (sum.excused[reason] ?? 0) + count
  }
  return [...sums].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, sum]) => sum)
}
