/** Says which stored messages a filter applies to, if it was added while its subscriber had a backlog. */
import { limits } from '../../base/limits.ts'
import type { SubjectMessage } from './message.ts'
import { hasPassed, type Position } from './position.ts'

export interface FilterStart {
  readonly filter: string
  /** The filter does not apply to the messages before this position, which were published before it was added. */
  from?: Position | undefined
  /** Deleted filters of the subscriber. Their waiting messages are exempt from `from`. */
  replaced?: { filter: string; from?: Position | undefined }[] | undefined
}

/** Whether the filter applies to a message whose subject it matches. */
export function hasBegun({ from, replaced }: FilterStart, { feed, place, name }: SubjectMessage): boolean {
  if (!hasPassed(from, feed, place)) return true
  return replaced?.some((each) => !hasPassed(each.from, feed, place) && overlap(each.filter, name)) === true
}

/** Lets `heir` take the waiting messages of a deleted filter, as far as it matches them. */
export function takeOver(heir: FilterStart, deleted: FilterStart): void {
  if (heir.from === undefined || !overlap(heir.filter, deleted.filter)) return
  const { filter, from, replaced = [] } = deleted
  heir.replaced = [...(heir.replaced ?? []), ...replaced, { filter, from }]
  if (heir.replaced.length > limits.subjectReplacedMax) heir.replaced = [{ filter: '#' }]
}

/** Whether some subject matches both filters. A subject is a filter that matches only itself. */
function overlap(one: string, other: string): boolean {
  const ones = one.split('/')
  const others = other.split('/')
  for (let at = 0; at < Math.max(ones.length, others.length); at++) {
    const a = ones[at]
    const b = others[at]
    if (a === '#' || b === '#') return true
    if (a === undefined || b === undefined || (a !== b && a !== '+' && b !== '+')) return false
  }
  return true
}
