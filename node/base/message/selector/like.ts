/**
 * Matches LIKE patterns without backtracking. The `%` signs split a pattern into segments of fixed length. The first
 * and last segment are anchored, and for each other segment the leftmost occurrence is always the best choice.
 */
import { getOrAdd } from '../../wire/maps.ts'

export interface LikePattern {
  /** The number of characters that `test` searches for. */
  readonly searchedChars: number
  /** The time of `test` is about this many passes over the text. */
  readonly passes: number
  /** Like `passes`, but a search for plain text, which is native and mostly fast, counts only once. */
  readonly usualPasses: number
  test(text: string): boolean
}

/** One character of the text for each element. Undefined stands for `_`. */
type Segment = (string | undefined)[]

export function likePatternOf(pattern: string, escapeChar: string | undefined): LikePattern {
  const [first = [], ...middle] = segmentsOf(pattern, escapeChar)
  const last = middle.pop()
  const searched = middle.filter((segment) => segment.length > 0)
  const passes = searched.reduce((most, { length }) => Math.max(most, 4 + length / wordBits), 0)
  let searches: Search[] | undefined
  return {
    passes,
    usualPasses: searched.every(isPlain) ? Math.min(1, passes) : passes,
    searchedChars: searched.reduce((sum, segment) => sum + segment.length, 0),
    test(text) {
      let at = endOf(first, text, 0)
      if (last === undefined) return at === text.length
      // Built on first use, because the parser has not yet limited their size.
      searches ??= searched.map(searchOf)
      for (const search of searches) if (at >= 0) at = search(text, at)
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
type Search = (text: string, from: number) => number

const wordBits = 32

function isPlain(segment: Segment): boolean {
  return segment.length <= wordBits && !segment.includes(undefined) && segment.join('').isWellFormed()
}

/** The shift-and algorithm: bit `i` of `state` says that the last `i + 1` characters match the segment's beginning. */
function searchOf(segment: Segment): Search {
  const plain = segment.join('')
  if (isPlain(segment))
    return (text, from) => {
      const at = text.indexOf(plain, from)
      return at < 0 ? at : at + plain.length
    }
  const state = new Int32Array(Math.ceil(segment.length / wordBits))
  const [ofOthers, masks] = [state.slice(), new Map<number | undefined, Int32Array>()]
  const set = (mask: Int32Array, bit: number) => mask.set([(mask[bit >> 5] as number) | (1 << bit)], bit >> 5)
  for (const [bit, char] of segment.entries()) if (char === undefined) set(ofOthers, bit)
  for (const [bit, char] of segment.entries())
    if (char !== undefined)
      set(
        getOrAdd(masks, char.codePointAt(0), () => ofOthers.slice()),
        bit,
      )
  if (state.length === 1) return shortSearchOf(segment.length, ofOthers, masks)
  return (text, from) => {
    state.fill(0)
    for (let at = from; at < text.length; ) {
      const mask = masks.get(text.codePointAt(at)) ?? ofOthers
      at += widthAt(text, at)
      for (let word = 0, carry = 1; word < state.length; word++) {
        const before = state[word] as number
        state[word] = ((before << 1) | carry) & (mask[word] as number)
        carry = before >>> 31
      }
      if ((state[state.length - 1] as number) & (1 << (segment.length - 1))) return at
    }
    return -1
  }
}

/** The same for a segment that fits into one word, which is several times faster. */
function shortSearchOf(length: number, ofOthers: Int32Array, masks: Map<number | undefined, Int32Array>): Search {
  const maskOf = (code: number | undefined) => (masks.get(code) ?? ofOthers)[0] as number
  const ofAscii = Int32Array.from({ length: 128 }, (_, code) => maskOf(code))
  const found = 1 << (length - 1)
  return (text, from) => {
    let state = 0
    for (let at = from; at < text.length; ) {
      const unit = text.charCodeAt(at)
      state = ((state << 1) | 1) & (unit < 128 ? (ofAscii[unit] as number) : maskOf(text.codePointAt(at)))
      at += unit < 128 ? 1 : widthAt(text, at)
      if (state & found) return at
    }
    return -1
  }
}

/** Returns where the last `count` characters begin. The result is negative if the text is shorter. */
function startOfLast(count: number, text: string): number {
  let at = text.length
  for (let left = count; left > 0 && at >= 0; left--) at -= widthAt(text, at - 2)
  return at
}
