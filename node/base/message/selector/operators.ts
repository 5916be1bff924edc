/** Compares and combines values, with Java's rules for numbers. */
import { limits } from '../../limits.ts'
import { getOrAdd } from '../../wire/maps.ts'
import { javaTextOf, type NumberValue, numberIn, type TypedValue } from '../values.ts'

/** A `text` is a string whose sender recorded no type, so it may stand for a number or a boolean. */
export type Value = TypedValue | { readonly type: 'text'; readonly value: string }
export type Ordering = '<' | '<=' | '>' | '>='
export type Arithmetic = '+' | '-' | '*' | '/' | '%'

export const unknown: Value = { type: 'null', value: null }
export const yes: Value = { type: 'boolean', value: true }
export const no: Value = { type: 'boolean', value: false }
export const truthOf = (isTrue: boolean): Value => (isTrue ? yes : no)

/** Thrown if an operator does not apply to its operands. The message then does not match, as in ActiveMQ. */
const mismatch = new TypeError('the operator does not apply to these values')
const numeral = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i

const isNumber = (value: Value): value is NumberValue =>
  typeof value.value === 'number' || typeof value.value === 'bigint'
const isFloating = ({ type }: NumberValue) => type === 'float' || type === 'double'

/** Converts a `text` that spells a number or a boolean. Returns any other value unchanged. */
export function converted(value: Value): Value {
  if (value.type !== 'text') return value
  return value.value.length > longChars ? getOrAdd(conversions, value, () => spelled(value)) : spelled(value)
}

/** A text of this length is converted once for a message, however often the selector names it. */
const longChars = 64
const conversions = new WeakMap<Value, Value>()

function spelled(text: Value & { type: 'text' }): Value {
  if (numeral.test(text.value)) return numberIn(text.value)
  return /^(?:true|false)$/i.test(text.value) ? truthOf(text.value.length === 4) : text
}

export function equals(left: Value, right: Value): Value {
  // SQL makes all of these unknown. ActiveMQ does so only if just the left side is missing.
  if (left.type === 'null') return right.type === 'null' ? yes : unknown
  return truthOf(right.type !== 'null' && order(left, right) === 0)
}

export function compare(operator: Ordering, left: Value, right: Value): Value {
  if (left.type === 'null' || right.type === 'null') return unknown
  const sign = order(left, right)
  return truthOf(operator === '<' ? sign < 0 : operator === '<=' ? sign <= 0 : operator === '>' ? sign > 0 : sign >= 0)
}

/** Returns -1, 0 or 1, or NaN if the types cannot be compared. */
function order(first: Value, second: Value): number {
  if (typeof first.value === 'string' && typeof second.value === 'string') return signOf(first.value, second.value)
  const [left, right] = [converted(first), converted(second)]
  if (left.type === 'boolean' && right.type === 'boolean') return signOf(left.value, right.value)
  if (!isNumber(left) || !isNumber(right)) return Number.NaN
  if (!isFloating(left) && !isFloating(right)) return signOf(left.value, right.value)
  const round = left.type === 'double' || right.type === 'double' ? Number : Math.fround
  return orderFloating(round(Number(left.value)), round(Number(right.value)))
}

function signOf<T>(left: T, right: T): number {
  return left < right ? -1 : left > right ? 1 : 0
}

/** The total order of Java's `Double.compare`, in which -0 is below 0 and NaN is above all other numbers. */
function orderFloating(left: number, right: number): number {
  if (Number.isNaN(left) || Number.isNaN(right)) return signOf(Number.isNaN(left), Number.isNaN(right))
  return left === 0 && right === 0 ? signOf(1 / left, 1 / right) : signOf(left, right)
}

export function negate(operand: Value): Value {
  const number = converted(operand)
  if (!isNumber(number)) return unknown
  if (number.type === 'long') return { type: 'long', value: BigInt.asIntN(64, -number.value) }
  return isFloating(number) ? { type: number.type, value: -number.value } : { type: 'int', value: -number.value | 0 }
}

/** Neither operand may be null. Throws if the operator does not apply to the operands. */
export function calculate(operator: Arithmetic, first: Value, second: Value): Value {
  const [left, right] = [converted(first), converted(second)]
  if (isNumber(left) && isNumber(right)) return calculateNumbers(operator, left, right)
  if (operator !== '+' || typeof first.value !== 'string' || second.type === 'bytes') throw mismatch
  const value = first.value + (isNumber(second) ? javaTextOf(second) : String(second.value))
  if (value.length > limits.selectorCharsMax) throw mismatch
  return { type: first.type === 'text' ? 'text' : 'string', value }
}

function calculateNumbers(operator: Arithmetic, left: NumberValue, right: NumberValue): NumberValue {
  const [a, b] = [Number(left.value), Number(right.value)]
  if (operator === '/') return { type: 'double', value: a / b }
  if (operator === '%') return { type: 'double', value: a % b }
  if (isFloating(left) || isFloating(right))
    return { type: 'double', value: operator === '+' ? a + b : operator === '-' ? a - b : a * b }
  if (left.type !== 'long' && right.type !== 'long')
    return { type: 'int', value: operator === '*' ? Math.imul(a, b) : (operator === '+' ? a + b : a - b) | 0 }
  const [x, y] = [BigInt(left.value), BigInt(right.value)]
  return { type: 'long', value: BigInt.asIntN(64, operator === '+' ? x + y : operator === '-' ? x - y : x * y) }
}
