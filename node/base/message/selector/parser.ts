/**
 * Parses a selector into a tree. From the loosest binding to the tightest, the levels are: OR, AND, NOT, equality and
 * IS NULL, the other comparisons, addition, multiplication, and signs.
 */
import { limits } from '../../limits.ts'
import { type LikePattern, likePatternOf } from './like.ts'
import { type Arithmetic, no, type Ordering, unknown, type Value, yes } from './operators.ts'
import { invalidSelector, type Token, tokensIn } from './tokens.ts'

type Shape =
  | { readonly kind: 'constant'; readonly value: Value }
  | { readonly kind: 'name'; readonly name: string }
  | { readonly kind: 'and' | 'or' | 'not' | 'equals' | 'is-null' | 'negate' }
  | { readonly kind: 'compare'; readonly operator: Ordering }
  | { readonly kind: 'calculate'; readonly operator: Arithmetic }
  | { readonly kind: 'between'; readonly isNegated: boolean }
  | { readonly kind: 'like'; readonly pattern: LikePattern }
  | { readonly kind: 'in'; readonly texts: ReadonlySet<string> }

export type Expression = Shape & {
  readonly operands: readonly Expression[]
  readonly position: number
  readonly depth: number
}

const words: Readonly<Record<string, Value>> = { TRUE: yes, FALSE: no, NULL: unknown }
const longMin = -(2n ** 63n)

function isCondition(expression: Expression): boolean {
  if (expression.kind === 'constant') return expression.value.type === 'boolean' || expression.value.type === 'null'
  return expression.kind !== 'name' && expression.kind !== 'negate' && expression.kind !== 'calculate'
}

/** Parses the selector from the index `start` on. Throws `InvalidSelector`. */
export function parse(selector: string, start: number): Expression {
  if (selector.length > limits.selectorCharsMax)
    throw invalidSelector(selector, limits.selectorCharsMax, `it is longer than ${limits.selectorCharsMax} characters`)
  return new Parser(selector, tokensIn(selector, start)).whole()
}

class Parser {
  readonly #selector: string
  readonly #tokens: readonly Token[]
  #at = 0
  #nesting = 0
  #searchedChars = 0

  constructor(selector: string, tokens: readonly Token[]) {
    this.#selector = selector
    this.#tokens = tokens
  }

  whole(): Expression {
    const expression = this.#or()
    if (this.#next.kind !== 'end') this.#fail(this.#next, 'expected an operator')
    return this.#condition(expression)
  }

  #or(): Expression {
    return this.#chain('or', () => this.#chain('and', () => this.#not()))
  }

  #chain(kind: 'and' | 'or', operand: () => Expression): Expression {
    const first = operand()
    const operands = [first]
    while (this.#take(kind.toUpperCase())) operands.push(operand())
    if (operands.length === 1) return first
    for (const each of operands) this.#condition(each)
    return this.#node({ kind }, first, operands)
  }

  #not(): Expression {
    const token = this.#next
    if (!this.#take('NOT')) return this.#equality()
    return this.#node({ kind: 'not' }, token, [this.#condition(this.#nested(() => this.#not()))])
  }

  #equality(): Expression {
    let left = this.#comparison()
    for (;;) {
      const operator = this.#take('=', '<>', 'IS')
      if (operator === undefined) return left
      const isNegated = operator === '<>' || (operator === 'IS' && this.#take('NOT') !== undefined)
      if (operator === 'IS') this.#expect('NULL')
      left = operator === 'IS' ? this.#node({ kind: 'is-null' }, left, [left]) : this.#equals(left, this.#comparison())
      if (isNegated) left = this.#node({ kind: 'not' }, left, [left])
    }
  }

  #equals(left: Expression, right: Expression): Expression {
    for (const each of [left, right])
      if (each.kind === 'constant' && each.value.type === 'null') this.#fail(each, 'write IS NULL or IS NOT NULL')
    if (left.kind === 'constant' && right.kind === 'constant' && isCondition(left) && !isCondition(right))
      this.#fail(right, 'expected TRUE or FALSE')
    return this.#node({ kind: 'equals' }, left, [left, right])
  }

  #comparison(): Expression {
    let left = this.#sum()
    for (;;) {
      const operator = this.#take('<', '<=', '>', '>=')
      if (operator !== undefined) {
        left = this.#node({ kind: 'compare', operator }, left, this.#ordered(left, this.#sum()))
        continue
      }
      const isNegated = this.#take('NOT') !== undefined
      const word = this.#take('BETWEEN', 'LIKE', 'IN')
      if (word === undefined) return isNegated ? this.#fail(this.#next, 'expected BETWEEN, LIKE or IN') : left
      if (word === 'BETWEEN') left = this.#between(left, isNegated)
      else {
        left = word === 'LIKE' ? this.#like(left) : this.#in(left)
        if (isNegated) left = this.#node({ kind: 'not' }, left, [left])
      }
    }
  }

  #between(left: Expression, isNegated: boolean): Expression {
    const low = this.#sum()
    this.#expect('AND')
    return this.#node({ kind: 'between', isNegated }, left, this.#ordered(left, low, this.#sum()))
  }

  #like(left: Expression): Expression {
    const { text, position } = this.#string()
    const escaping = this.#take('ESCAPE') && this.#string()
    if (escaping !== undefined && escaping.text.length !== 1) this.#fail(escaping, 'ESCAPE takes one character')
    const pattern = likePatternOf(text, escaping?.text)
    this.#searchedChars += pattern.searchedChars
    if (this.#searchedChars > limits.selectorSearchedCharsMax)
      this.#fail(
        { position },
        `its patterns have more than ${limits.selectorSearchedCharsMax} characters between two %`,
      )
    return this.#node({ kind: 'like', pattern }, left, [left])
  }

  #in(left: Expression): Expression {
    if (left.kind !== 'name') this.#fail(left, 'expected the name of a property before IN')
    this.#expect('(')
    const texts = new Set([this.#string().text])
    while (this.#take(',')) texts.add(this.#string().text)
    this.#expect(')')
    return this.#node({ kind: 'in', texts }, left, [left])
  }

  #sum(): Expression {
    return this.#calculation(['+', '-'], () => this.#calculation(['*', '/', '%'], () => this.#signed()))
  }

  #calculation(operators: Arithmetic[], operand: () => Expression): Expression {
    let left = operand()
    for (let operator = this.#take(...operators); operator !== undefined; operator = this.#take(...operators))
      left = this.#node({ kind: 'calculate', operator }, left, [left, operand()])
    return left
  }

  #signed(): Expression {
    const token = this.#next
    const sign = this.#take('+', '-', 'NOT')
    if (sign === undefined) return this.#primary()
    // The smallest long has no positive counterpart, so it cannot be read as a negated number.
    if (sign === '-' && this.#next.kind === 'integer' && /^9223372036854775808l?$/i.test(this.#next.text)) {
      this.#at++
      return this.#node({ kind: 'constant', value: { type: 'long', value: longMin } }, token)
    }
    const operand = this.#nested(() => this.#signed())
    if (sign === '+') return operand
    if (sign === '-') return this.#node({ kind: 'negate' }, token, [operand])
    return this.#node({ kind: 'not' }, token, [this.#condition(operand)])
  }

  #primary(): Expression {
    const token = this.#next
    if (this.#take('(')) {
      const inner = this.#nested(() => this.#or())
      this.#expect(')')
      return inner
    }
    if (token.kind !== 'name') {
      const value = this.#constant(token)
      this.#at++
      return this.#node({ kind: 'constant', value }, token)
    }
    this.#at++
    if (this.#take('(')) this.#fail(token, 'functions are not supported')
    if (/^(?:xpath|xquery)$/i.test(token.text) && this.#next.kind === 'string')
      this.#fail(token, 'XPATH and XQUERY are not supported')
    return this.#node({ kind: 'name', name: token.text }, token)
  }

  #constant(token: Token): Value {
    const { kind, text } = token
    if (kind === 'string') return { type: 'string', value: text }
    if (kind === 'float') {
      const value = Number.parseFloat(text)
      return /f$/i.test(text) ? { type: 'float', value: Math.fround(value) } : { type: 'double', value }
    }
    if (kind !== 'integer') return words[text] ?? this.#fail(token, 'expected a name or a value')
    if (/^0\d*[89]/.test(text)) this.#fail(token, 'a number that begins with 0 is octal')
    const value = BigInt(text.replace(/l$/i, '').replace(/^0(?=\d)/, '0o'))
    if (value >= -longMin) this.#fail(token, 'the number does not fit into 64 bits')
    return value < 2n ** 31n ? { type: 'int', value: Number(value) } : { type: 'long', value }
  }

  #condition(expression: Expression): Expression {
    if (expression.kind !== 'name' && !isCondition(expression)) this.#fail(expression, 'expected a condition')
    return expression
  }

  #ordered(...operands: Expression[]): Expression[] {
    for (const each of operands)
      if (isCondition(each) || (each.kind === 'constant' && each.value.type === 'string'))
        this.#fail(each, 'only numbers can be compared with <, > and BETWEEN')
    return operands
  }

  #node(shape: Shape, place: { position: number }, operands: readonly Expression[] = []): Expression {
    const depth = 1 + operands.reduce((deepest, each) => Math.max(deepest, each.depth), 0)
    this.#checkDepth(depth)
    return { ...shape, operands, position: place.position, depth }
  }

  #nested(read: () => Expression): Expression {
    this.#checkDepth(++this.#nesting)
    const expression = read()
    this.#nesting--
    return expression
  }

  #checkDepth(depth: number): void {
    if (depth > limits.selectorDepthMax)
      this.#fail(this.#next, `it nests deeper than ${limits.selectorDepthMax} levels`)
  }

  get #next(): Token {
    return this.#tokens[this.#at] as Token
  }

  #take<S extends string>(...symbols: S[]): S | undefined {
    const { kind, text } = this.#next
    if (kind !== 'symbol' || !symbols.includes(text as S)) return undefined
    this.#at++
    return text as S
  }

  #expect(symbol: string): void {
    if (this.#take(symbol) === undefined) this.#fail(this.#next, `expected ${symbol}`)
  }

  #string(): Token {
    const token = this.#next
    if (token.kind !== 'string') this.#fail(token, 'expected a string in single quotes')
    this.#at++
    return token
  }

  #fail({ position }: { position: number }, problem: string): never {
    throw invalidSelector(this.#selector, position, problem)
  }
}
