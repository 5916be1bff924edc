/**
 * Matches LIKE patterns without backtracking. The `%` signs split a pattern into segments of fixed length. The first
 * and last segment are anchored, and for each other segment the leftmost occurrence is always the best choice.
 */

export interface LikePattern {
  /** The number of characters that `test` searches for. Its time is at most this times the length of the text. */
  readonly searchedChars: number
  test(text: string): boolean
}

/** One character of the text for each element. Undefined stands for `_`. */
type Segment = (string | undefined)[]

export function likePatternOf(pattern: string, escapeChar: string | undefined): LikePattern {
  const [first = [], ...middle] = segmentsOf(pattern, escapeChar)
  const last = middle.pop()
  const searched = middle.filter((segment) => segment.length > 0)
  return {
    searchedChars: searched.reduce((sum, segment) => sum + segment.length, 0),
    test(text) {
      let at = endOf(first, text, 0)
      if (last === undefined) return at === text.length
      for (const segment of searched) if (at >= 0) at = search(segment, text, at)
      if (at < 0) return false
      const start = startOfLast(last.length, text)
      return start >= at && endOf(last, text, start) === text.length
    },
  }
}

/** As in ActiveMQ, the escape character is an ordinary character unless `%`, `_` or itself follows. */
function segmentsOf(pattern: string, escapeChar: string | undefined): Segment[] {
  const chars = [...pattern]
  let segment: Segment = []
  const segments = [segment]
  for (let at = 0; at < chars.length; at++) {
    const [char, next] = [chars[at], chars[at + 1]]
    if (char === escapeChar && (next === '%' || next === '_' || next === escapeChar)) segment.push(chars[++at])
    else if (char !== '%') segment.push(char === '_' ? undefined : char)
    else {
      segment = []
      segments.push(segment)
    }
  }
  return segments
}

const widthAt = (text: string, at: number) => ((text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1)

/** Returns where the segment ends if it stands at `start`, or else -1. */
function endOf(segment: Segment, text: string, start: number): number {
  let at = start
  for (const char of segment) {
    if (at >= text.length || (char !== undefined && !text.startsWith(char, at))) return -1
    at += char?.length ?? widthAt(text, at)
  }
  return at
}

/** Returns the end of the first occurrence at or after `from`, or -1. */
function search(segment: Segment, text: string, from: number): number {
  for (let at = from; at + segment.length <= text.length; at += widthAt(text, at)) {
    const end = endOf(segment, text, at)
    if (end >= 0) return end
  }
  return -1
}

/** Returns where the last `count` characters begin. The result is negative if the text is shorter. */
function startOfLast(count: number, text: string): number {
  let at = text.length
  for (let left = count; left > 0 && at >= 0; left--) at -= widthAt(text, at - 2)
  return at
}
