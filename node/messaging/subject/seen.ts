/** The deduplication ids that one subscriber remembers. See docs/internals/topics.md, "Exactly once". */
import { limits } from '../../base/limits.ts'

export interface Seen {
  readonly ids: string[]
  /** Retries have their own list, as their originals can be late. */
  readonly retries: string[]
  /** Consecutive ids of one MQTT connection. A client that reconnects can repeat far more than the lists hold. */
  runs?: [claim: string, first: number, last: number][] | undefined
}

const ofConnection = /^(\d{3}-[0-9a-f]{8})-([0-9a-z]{1,10})$/

export function dedupIdOf(claim: string, number: number): string {
  return `${claim.slice(-12)}-${number.toString(36)}`
}

/** Returns false if the id was seen before. */
export function addSeen(seen: Seen, id: string, isRetry: boolean): boolean {
  const has = (each: string) => seen.ids.includes(each) || seen.retries.includes(each)
  if (has(id)) return false
  const [, claim, digits = ''] = ofConnection.exec(id) ?? []
  if (claim !== undefined) {
    const number = Number.parseInt(digits, 36)
    if (seen.runs?.some(([its, first, last]) => its === claim && first <= number && number <= last)) return false
    const run = seen.runs?.find(([its, , last]) => its === claim && number === last + 1)
    if (run !== undefined) run[2] = number
    else if (has(dedupIdOf(claim, number - 1))) {
      seen.runs ??= []
      addRecent(seen.runs, [claim, number - 1, number])
    }
  }
  addRecent(isRetry ? seen.retries : seen.ids, id)
  return true
}

function addRecent<T>(list: T[], item: T): void {
  if (list.push(item) > limits.subjectDedupIdsMax) list.shift()
}
