/** Turns the tree of a selector into closures. A condition is true, false or `unknown`, as in SQL. */
import { getOrAdd } from '../../wire/maps.ts'
import { type Reader, readerOf, type Selectable, stepChars } from './identifiers.ts'
import { calculate, compare, converted, equals, negate, no, truthOf, unknown, type Value, yes } from './operators.ts'
import type { Expression } from './parser.ts'

export interface CompileOptions {
  /** If true, every string may stand for a number or a boolean, even if its sender gave it the type string. */
  readonly convertsStrings: boolean
  /** The values that were read from the current message. The caller empties it after each message. */
  readonly values: Map<string, Value>
}

/** The returned function throws if an operator does not apply to the message's values. */
export function matcherOf(expression: Expression, options: CompileOptions): (message: Selectable) => boolean {
  // At the top of the tree, unknown counts as false, so AND can stop at the first unknown operand.
  if (expression.kind === 'and' || expression.kind === 'or') {
    const matchers = expression.operands.map((each) => matcherOf(each, options))
    if (expression.kind === 'and') return (message) => matchers.every((matches) => matches(message))
    return (message) => matchers.some((matches) => matches(message))
  }
  const read = compile(expression, options)
  return (message) => conditionOf(read(message)) === yes
}

/** Returns one of the objects `yes`, `no` and `unknown`. */
function conditionOf(value: Value): Value {
  return value.type === 'null' ? unknown : truthOf(converted(value).value === true)
}

function inverse(condition: Value): Value {
  return condition === unknown ? unknown : truthOf(condition === no)
}

function untyped(value: Value): Value {
  return value.type === 'string' ? { type: 'text', value: value.value } : value
}

/** Evaluates operands until one gives `decisive`, which is false for AND and true for OR. */
function logic(decisive: Value, operands: readonly Reader[], message: Selectable): Value {
  let result = inverse(decisive)
  for (const read of operands) {
    const condition = conditionOf(read(message))
    if (condition === decisive) return decisive
    if (condition === unknown) result = unknown
  }
  return result
}

/** Applies an operator whose result is unknown if either operand is. */
function strict(left: Value, right: Reader, message: Selectable, apply: (left: Value, right: Value) => Value): Value {
  if (left.type === 'null') return unknown
  const value = right(message)
  return value.type === 'null' ? unknown : apply(left, value)
}

function compile(expression: Expression, options: CompileOptions): Reader {
  const operands = expression.operands.map((each) => compile(each, options))
  const [first, second, third] = operands as [Reader, Reader, Reader]
  switch (expression.kind) {
    case 'constant': {
      const value = options.convertsStrings ? untyped(expression.value) : expression.value
      return () => value
    }
    case 'name': {
      const { name } = expression
      const read = readerOf(name)
      const readOnce = options.convertsStrings ? (message: Selectable) => untyped(read(message)) : read
      return (message) => {
        message.work?.spend(1)
        return getOrAdd(options.values, name, () => readOnce(message))
      }
    }
    case 'and':
      return (message) => logic(no, operands, message)
    case 'or':
      return (message) => logic(yes, operands, message)
    case 'not':
      return (message) => inverse(conditionOf(first(message)))
    case 'equals':
      return (message) => equals(first(message), second(message))
    case 'is-null':
      return (message) => truthOf(first(message).type === 'null')
    case 'negate':
      return (message) => negate(first(message))
    case 'compare': {
      const apply = compare.bind(undefined, expression.operator)
      return (message) => strict(first(message), second, message, apply)
    }
    case 'calculate': {
      const apply = calculate.bind(undefined, expression.operator)
      return (message) => strict(first(message), second, message, apply)
    }
    case 'between':
      return between(expression.isNegated, first, second, third)
    case 'like':
      return (message) => {
        const { value } = first(message)
        if (typeof value === 'string') message.work?.spend((value.length * expression.pattern.passes) / stepChars)
        return value === null ? unknown : truthOf(typeof value === 'string' && expression.pattern.test(value))
      }
    case 'in':
      return (message) => {
        const { value } = first(message)
        return typeof value === 'string' ? truthOf(expression.texts.has(value)) : unknown
      }
  }
}

/** NOT BETWEEN is not the inverse of BETWEEN: both are false for a value that is not a number. */
function between(isNegated: boolean, subject: Reader, low: Reader, high: Reader): Reader {
  const withLow = compare.bind(undefined, isNegated ? '<' : '>=')
  const withHigh = compare.bind(undefined, isNegated ? '>' : '<=')
  return (message) => {
    const value = subject(message)
    const sides = [() => strict(value, low, message, withLow), () => strict(value, high, message, withHigh)]
    return logic(truthOf(isNegated), sides, message)
  }
}
