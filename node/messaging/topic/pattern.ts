/** Matches topic names against patterns. `*` matches exactly one level, and `#` matches zero or more levels. */
import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { StartPosition, TopicName } from '../../base/types.ts'
import { shown } from '../../base/wire/given.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { hasWildcard, isOwn } from '../../base/wire/topic.ts'

const level = /^(?:[A-Za-z0-9_-]+|\*|#)$/

export class TopicPattern {
  /** The pattern's text, which serves as the name of a read-only topic. */
  readonly name: TopicName
  readonly #levels: readonly string[]
  readonly #namespace: string

  /** Throws `InvalidTopic` if no valid topic name could match the pattern. */
  constructor(text: string) {
    const wrong = wrongWith(text)
    if (wrong !== undefined)
      throw new GrapevineError('InvalidTopic', `pattern ${shown(text)} ${wrong}`, { topic: text })
    this.name = text as TopicName
    this.#levels = text.split('.')
    this.#namespace = namespaceOf(text)
  }

  /** Whether the topic matches. Internal topics and topics in another namespace never match. */
  matches(topic: TopicName): boolean {
    if (isOwn(topic) || namespaceOf(topic) !== this.#namespace) return false
    const levels = this.#levels
    const names = topic.split('.')
    let [at, name] = [0, 0]
    // The backtracking point. If the rest does not match, the last `#` consumes one more level.
    let [lastHash, taken] = [-1, 0]
    while (name < names.length) {
      if (levels[at] === '#') {
        lastHash = at++
        taken = name
      } else if (levels[at] === '*' || levels[at] === names[name]) {
        at++
        name++
      } else if (lastHash >= 0) {
        at = lastHash + 1
        name = ++taken
      } else return false
    }
    return levels.slice(at).every((each) => each === '#')
  }

  /** Whether any topic name matches both patterns. */
  overlaps(other: TopicPattern): boolean {
    if (other.#namespace !== this.#namespace) return false
    const [ours, theirs] = [this.#levels, other.#levels]
    // Dynamic programming, from the last level back. `row[its]` is true if our levels from `at` on overlap their levels
    // from `its` on. `below` is the row for `at + 1`.
    let below: boolean[] = []
    for (let at = ours.length; at >= 0; at--) {
      const row: boolean[] = []
      for (let its = theirs.length; its >= 0; its--) {
        const [a, b] = [ours[at], theirs[its]]
        if (a === undefined && b === undefined) row[its] = true
        else if (a === '#' || b === '#')
          row[its] = (a !== undefined && below[its] === true) || (b !== undefined && row[its + 1] === true)
        else row[its] = a !== undefined && b !== undefined && isSame(a, b) && below[its + 1] === true
      }
      below = row
    }
    return below[0] === true
  }
}

function isSame(a: string, b: string): boolean {
  return a === b || a === '*' || b === '*'
}

/** Parses `name` as a pattern, or returns undefined if it has no wildcard. Throws `InvalidTopic` if it is invalid. */
export function patternIn(name: string): TopicPattern | undefined {
  return hasWildcard(name) ? new TopicPattern(name) : undefined
}

/** Throws `InvalidOption` unless `from` is a valid start for a pattern. An offset is not valid. */
export function checkPatternStart(from: StartPosition): asserts from is Exclude<StartPosition, number> {
  if (from === 'earliest' || from === 'latest' || (from instanceof Date && !Number.isNaN(from.getTime()))) return
  const problem = typeof from === 'number' ? ', but offsets are those of one topic' : ''
  throw optionError('from', `from is ${shown(from)}${problem}: read a pattern from 'earliest', 'latest' or a Date`)
}

function wrongWith(text: string): string | undefined {
  if (text.length > limits.topicBytesMax)
    return `is ${text.length} characters long: at most ${limits.topicBytesMax} are allowed`
  if (text.startsWith('$')) return 'begins with $: such names are reserved for Grapevine itself'
  if (text.split('.').every((each) => level.test(each))) return undefined
  return 'matches no name: * and # stand for whole levels, as in orders.*.created or orders.#'
}
