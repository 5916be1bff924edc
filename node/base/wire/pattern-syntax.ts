/**
 * Parses a regular expression. Rejects features that `name-pattern.ts` cannot match in linear time, or that RabbitMQ
 * and JavaScript interpret differently: back references, lookbehind, possessive repeats, POSIX classes, and all flags
 * but a leading `(?i)`.
 */

export type Expression =
  | { readonly type: 'char'; readonly matches: (char: string) => boolean }
  | { readonly type: 'position'; readonly holds: (name: string, at: number) => boolean }
  | { readonly type: 'ahead'; readonly inner: Expression; readonly isNegated: boolean }
  | { readonly type: 'sequence'; readonly parts: readonly Expression[] }
  | { readonly type: 'choice'; readonly ways: readonly Expression[] }
  | { readonly type: 'repeat'; readonly inner: Expression; readonly min: number; readonly max: number }

/** Matches one token: the opening of a group, a character class, an escape, a quantifier, or a single character. */
const token =
  /\((?:\?(?:[:=!]|P?<\w+>))?|\[\^?\]?(?:\\.|[^\]\\])*\]|\\x[\da-fA-F]{2}|\\.|(?:[*+?]|\{\d+(?:,\d*)?\})\??|./gs
const repeat = /^(?:([*+?])|\{(\d+)(,?)(\d*)\})/

const isWordAt = (name: string, at: number) => /\w/.test(name.charAt(at))
const isStart = (_: string, at: number) => at === 0
const isEnd = (name: string, at: number) => at === name.length
const isBoundary = (name: string, at: number) => isWordAt(name, at - 1) !== isWordAt(name, at)

const positions = new Map<string, (name: string, at: number) => boolean>([
  ['^', isStart],
  ['\\A', isStart],
  ['$', isEnd],
  ['\\z', isEnd],
  ['\\Z', isEnd],
  ['\\b', isBoundary],
  ['\\B', (name, at) => !isBoundary(name, at)],
])

/** Throws `SyntaxError` if the pattern is invalid or unsupported. */
export function parsePattern(text: string): Expression {
  const ignoresCase = text.startsWith('(?i)')
  // Reversed, so that `pop` returns the next token.
  const tokens = (text.slice(ignoresCase ? 4 : 0).match(token) ?? []).reverse()
  const expression = choiceIn(tokens, ignoresCase)
  if (tokens.length > 0) throw new SyntaxError('a ) has no (')
  return expression
}

function choiceIn(tokens: string[], ignoresCase: boolean): Expression {
  const ways = [sequenceIn(tokens, ignoresCase)]
  while (tokens.at(-1) === '|') {
    tokens.pop()
    ways.push(sequenceIn(tokens, ignoresCase))
  }
  return { type: 'choice', ways }
}

function sequenceIn(tokens: string[], ignoresCase: boolean): Expression {
  const parts: Expression[] = []
  while (tokens.length > 0 && tokens.at(-1) !== '|' && tokens.at(-1) !== ')') {
    const inner = atomIn(tokens, ignoresCase)
    const bounds = boundsOf(tokens.at(-1) ?? '')
    if (bounds !== undefined) tokens.pop()
    parts.push(bounds === undefined ? inner : { type: 'repeat', inner, ...bounds })
  }
  return { type: 'sequence', parts }
}

function boundsOf(text: string): { min: number; max: number } | undefined {
  const [found, sign, least, comma, most] = repeat.exec(text) ?? []
  if (found === undefined) return undefined
  if (sign !== undefined) return { min: sign === '+' ? 1 : 0, max: sign === '?' ? 1 : Number.POSITIVE_INFINITY }
  const min = Number(least)
  const max = comma === '' ? min : most === '' ? Number.POSITIVE_INFINITY : Number(most)
  if (max < min) throw new SyntaxError(`the numbers in ${text} are out of order`)
  return { min, max }
}

function atomIn(tokens: string[], ignoresCase: boolean): Expression {
  const text = tokens.pop() as string
  if (text.startsWith('(')) {
    const inner = choiceIn(tokens, ignoresCase)
    if (tokens.pop() !== ')') throw new SyntaxError('a ( has no )')
    return text === '(?=' || text === '(?!' ? { type: 'ahead', inner, isNegated: text === '(?!' } : inner
  }
  if (repeat.test(text))
    throw new SyntaxError(`${text} has nothing to repeat; flags, lookbehind and possessive repeats are not supported`)
  if (text === '[' || text === '\\') throw new SyntaxError(`${text} is not finished`)
  const holds = positions.get(text)
  return holds === undefined ? { type: 'char', matches: matcherOf(text, ignoresCase) } : { type: 'position', holds }
}

function matcherOf(text: string, ignoresCase: boolean): (char: string) => boolean {
  if (text === '.') return (char) => char !== '\n'
  if (text.length === 1 && !(ignoresCase && /[a-z]/i.test(text))) return (char) => char === text
  const escapes = text.match(/\\x[\da-fA-F]{2}|\\./gs) ?? []
  const unknown = escapes.find((each) => !/^\\(?:x..|[dDwWsStnrf]|[^a-zA-Z\d])$/s.test(each))
  if (unknown !== undefined) throw new SyntaxError(`${unknown} is not supported`)
  if (/\[:\^?\w+:\]/.test(text)) throw new SyntaxError('classes such as [:alpha:] are not supported')
  // A native RegExp is safe here, because a single class or escape cannot backtrack. A `]` at the start of a class is
  // escaped, because RabbitMQ treats it as a literal character.
  const single = new RegExp(text.replace(/^(\[\^?)\]/, '$1\\]'), ignoresCase ? 'i' : '')
  return (char) => single.test(char)
}
