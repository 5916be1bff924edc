/** Keeps a problem that repeats from flooding a log. */
import { limits } from '../limits.ts'
import { setRecent } from '../wire/maps.ts'

const kindsMax = 1_000

export class LogLimit {
  readonly #kinds = new Map<string, { since: number; written: number; skipped: number }>()

  /** Returns undefined if the line must be left out, and otherwise how many lines of its kind were left out before. */
  admit(kind: string, now: number): number | undefined {
    const known = this.#kinds.get(kind)
    if (known === undefined || Math.abs(now - known.since) >= limits.logLinesMs) {
      setRecent(this.#kinds, kind, { since: now, written: 1, skipped: 0 }, kindsMax)
      return known?.skipped ?? 0
    }
    if (known.written++ < limits.logLinesMax) return 0
    known.skipped++
    return undefined
  }
}

/** One limit or task that fails all the time must not hide the first failure of another. */
export function kindOf(
  { limit, task, option }: { limit?: string; task?: string; option?: string },
  type: string,
): string {
  return `${type} ${limit ?? task ?? option}`
}
