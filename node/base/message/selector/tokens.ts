/** Splits a selector into tokens. */
import { GrapevineError } from '../../errors.ts'

export interface Token {
  /** A `symbol` is an operator or a keyword. Keywords are in upper case. */
  readonly kind: 'symbol' | 'name' | 'string' | 'integer' | 'float' | 'end'
  /** Without quotes, if the token had any. */
  readonly text: string
  readonly position: number
}

const keywords = new Set(['NOT', 'AND', 'OR', 'BETWEEN', 'LIKE', 'ESCAPE', 'IN', 'IS', 'TRUE', 'FALSE', 'NULL'])
const ignored = /\s+|--.*|\/\*[\s\S]*?\*\//y
const patterns = [
  ['float', /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?[fd]?|\d+(?:e[+-]?\d+[fd]?|[fd])/iy],
  ['integer', /(?:0x[\da-f]+|\d+)l?/iy],
  ['name', /[\p{L}\p{Sc}_][\p{L}\p{Sc}\p{N}\p{M}_]*/uy],
  ['symbol', /<>|<=|>=|[-+*/%=<>(),]/y],
] as const

export function invalidSelector(selector: string, position: number, problem: string): GrapevineError {
  const rest = selector.slice(position, position + 20)
  const place = rest === '' ? 'at its end' : `at character ${position + 1} (${JSON.stringify(rest)})`
  return new GrapevineError('InvalidSelector', `the selector is invalid ${place}: ${problem}`, { selector, position })
}

/** Returns the tokens from `start` on. The last token is `end`. Throws `InvalidSelector`. */
export function tokensIn(selector: string, start: number): Token[] {
  const tokens: Token[] = []
  let position = start
  while (position < selector.length) {
    ignored.lastIndex = position
    if (ignored.test(selector)) position = ignored.lastIndex
    else {
      const [token, end] = tokenAt(selector, position)
      tokens.push(token)
      position = end
    }
  }
  tokens.push({ kind: 'end', text: '', position })
  return tokens
}

function tokenAt(selector: string, position: number): [token: Token, end: number] {
  const first = selector[position]
  if (first === "'" || first === '"') return quotedAt(selector, position, first)
  if (selector.startsWith('/*', position)) throw invalidSelector(selector, position, 'the comment is not closed')
  for (const [kind, pattern] of patterns) {
    pattern.lastIndex = position
    const text = pattern.exec(selector)?.[0]
    if (text === undefined) continue
    const word = text.toUpperCase()
    const isKeyword = kind === 'name' && keywords.has(word)
    return [isKeyword ? { kind: 'symbol', text: word, position } : { kind, text, position }, position + text.length]
  }
  const problem = selector.startsWith('!=', position) ? 'write <> for "not equal"' : 'this character is not allowed'
  throw invalidSelector(selector, position, problem)
}

/** Single quotes enclose a string, and double quotes a name. A doubled quote stands for the quote itself. */
function quotedAt(selector: string, position: number, quote: string): [token: Token, end: number] {
  let end = selector.indexOf(quote, position + 1)
  while (end >= 0 && selector[end + 1] === quote) end = selector.indexOf(quote, end + 2)
  if (end < 0) throw invalidSelector(selector, position, 'the quote is not closed')
  const text = selector.slice(position + 1, end).replaceAll(quote + quote, quote)
  return [{ kind: quote === "'" ? 'string' : 'name', text, position }, end + 1]
}
