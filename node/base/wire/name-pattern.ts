/**
 * Matches the patterns in permissions and policies. As in RabbitMQ, a pattern is a regular expression that matches
 * anywhere in a name unless it is anchored.
 *
 * A backtracking engine can take years for `(a+)+b`. This engine follows all alternatives at once (Thompson's method),
 * so its time is bounded by the pattern's size times the name's length. It reads names from right to left, so one pass
 * finds every position at which a match begins. That also evaluates lookaheads such as `^(?!amq\.)`.
 */
import { limits } from '../limits.ts'
import { type Expression, parsePattern } from './pattern-syntax.ts'
import { Work } from './work.ts'

type State =
  | { readonly type: 'char'; readonly matches: (char: string) => boolean; readonly next: State }
  | { readonly type: 'position'; readonly holds: (name: string, at: number) => boolean; readonly next: State }
  | { readonly type: 'ahead'; readonly start: State; readonly isNegated: boolean; readonly next: State }
  | { readonly type: 'fork'; readonly ways: State[] }
  | { readonly type: 'match' }

const match: State = { type: 'match' }

/** Returns the budget for searching a list of names with the patterns of one request. */
export function patternWork(refusal: (why: string) => Error): Work {
  return new Work(limits.patternStepsMax, () => refusal('the pattern is too complex for this many names: simplify it'))
}

export class NamePattern {
  readonly text: string
  readonly #start: State
  readonly #answers = new Map<string, boolean>()
  #size = 0

  /** The empty pattern matches no name. Throws `SyntaxError`. */
  constructor(text: string, charsMax: number = limits.patternCharsMax) {
    if (text.length > charsMax) throw new SyntaxError(`it has more than ${charsMax} characters`)
    this.text = text
    this.#start = this.#compile(parsePattern(text), match)
  }

  /** Pass `work` if a client has chosen the pattern and there are many names. */
  matches(name: string, work?: Work): boolean {
    if (this.text === '.*') return true
    if (this.text === '') return false
    let answer = this.#answers.get(name)
    if (answer !== undefined) return answer
    answer = beginnings(this.#start, name, new Map(), work).includes(1)
    if (this.#answers.size >= limits.patternAnswersMax) this.#answers.clear()
    this.#answers.set(name, answer)
    return answer
  }

  /** Returns a state that matches `expression` from right to left, and then continues with `next`. */
  #compile(expression: Expression, next: State): State {
    if (++this.#size > Math.max(limits.patternStatesMax, 2 * this.text.length))
      throw new SyntaxError('it is too complex: use fewer or smaller repetition counts')
    switch (expression.type) {
      case 'char':
      case 'position':
        return { ...expression, next }
      case 'ahead':
        return { type: 'ahead', start: this.#compile(expression.inner, match), isNegated: expression.isNegated, next }
      case 'sequence':
        return expression.parts.reduce((after, part) => this.#compile(part, after), next)
      case 'choice':
        return { type: 'fork', ways: expression.ways.map((way) => this.#compile(way, next)) }
      case 'repeat':
        return this.#compileRepeat(expression, next)
    }
  }

  #compileRepeat({ inner, min, max }: Expression & { type: 'repeat' }, next: State): State {
    let start = next
    if (max === Number.POSITIVE_INFINITY) {
      const ways = [next]
      start = { type: 'fork', ways }
      ways.push(this.#compile(inner, start))
    } else
      for (let count = min; count < max; count++) start = { type: 'fork', ways: [next, this.#compile(inner, start)] }
    for (let count = 0; count < min; count++) start = this.#compile(inner, start)
    return start
  }
}

/** Returns an array with a 1 at each position of `name` where a match begins. `known` caches lookahead results. */
function beginnings(start: State, name: string, known: Map<State, Uint8Array>, work?: Work): Uint8Array {
  const found = known.get(start) ?? new Uint8Array(name.length + 1)
  if (known.has(start)) return found
  let open: State[] = []
  for (let at = name.length; at >= 0; at--) {
    const seen = new Set<State>()
    const further: State[] = []
    for (let state: State | undefined = start; state !== undefined; state = open.pop()) {
      if (seen.has(state)) continue
      seen.add(state)
      if (state.type === 'match') found[at] = 1
      else if (state.type === 'fork') open.push(...state.ways)
      else if (state.type === 'char') {
        if (at > 0 && state.matches(name.charAt(at - 1))) further.push(state.next)
      } else if (state.type === 'position') {
        if (state.holds(name, at)) open.push(state.next)
      } else if ((beginnings(state.start, name, known, work)[at] === 1) !== state.isNegated) open.push(state.next)
    }
    work?.spend(seen.size)
    open = further
  }
  known.set(start, found)
  return found
}

/** Splits a regular expression at each `|` that is outside parentheses and brackets. */
export function alternativesIn(pattern: string): string[] {
  const alternatives = ['']
  let depth = 0
  for (const [token] of pattern.matchAll(/\\.|\[(?:\\.|[^\]])*\]|./gs)) {
    depth += token === '(' ? 1 : token === ')' ? -1 : 0
    if (token === '|' && depth === 0) alternatives.push('')
    else alternatives[alternatives.length - 1] += token
  }
  return pattern === '' ? [] : alternatives
}
