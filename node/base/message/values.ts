/** Converts between typed values, as JMS has them, and the properties that headers store as text. */
import type { Property, Width } from './properties.ts'

export type NumberValue =
  | { readonly type: Exclude<Width, 'long'>; readonly value: number }
  | { readonly type: 'long'; readonly value: bigint }

export type TypedValue =
  | NumberValue
  | { readonly type: 'string'; readonly value: string }
  | { readonly type: 'boolean'; readonly value: boolean }
  | { readonly type: 'bytes'; readonly value: Uint8Array }
  | { readonly type: 'null'; readonly value: null }

const integer = /^[+-]?\d{1,19}$/
const bits = { byte: 8, short: 16, int: 32 } as const

export function propertyOfValue(typed: TypedValue): Property {
  switch (typed.type) {
    case 'string':
    case 'boolean':
      return { text: String(typed.value), type: typed.type }
    case 'bytes':
      return { text: Buffer.from(typed.value).toString('base64'), type: 'bytes' }
    case 'null':
      return { text: '', type: 'null' }
    default: {
      const text = numberTextOf(typed)
      return numberIn(text).type === typed.type ? { text, type: 'number' } : { text, type: 'number', width: typed.type }
    }
  }
}

/**
 * A property without a type, or with JSON, becomes a string. A timestamp becomes a long, in ms. The result is always
 * within the range of its type, even if an application has written the headers itself.
 */
export function typedValueOf({ text, type, width }: Property): TypedValue {
  switch (type) {
    case 'number':
      return withWidth(text, width)
    case 'boolean':
      return { type, value: text === 'true' }
    case 'bytes':
      return { type, value: Buffer.from(text, 'base64') }
    case 'null':
      return { type, value: null }
    case 'timestamp': {
      const ms = Date.parse(text)
      return Number.isNaN(ms) ? { type: 'string', value: text } : { type: 'long', value: BigInt(ms) }
    }
    default:
      return { type: 'string', value: text }
  }
}

/** Reads a number as the first of int, long and double that holds it. Other text gives the double NaN. */
export function numberIn(text: string): NumberValue {
  const value = Number(text)
  if (!integer.test(text) || text === '-0') return { type: 'double', value }
  if (value === (value | 0)) return { type: 'int', value }
  // Reading thousands of digits as a BigInt takes milliseconds.
  if (Math.abs(value) > 2 ** 63) return { type: 'double', value }
  const long = BigInt(text)
  return long === BigInt.asIntN(64, long) ? { type: 'long', value: long } : { type: 'double', value }
}

/** Formats a number as Java does, which is how ActiveMQ shows a number as text: 5.0 and 1.0E10 for doubles. */
export function javaTextOf(number: NumberValue): string {
  const text = numberTextOf(number)
  if (number.type !== 'float' && number.type !== 'double') return text
  const value = Number(text)
  if (!Number.isFinite(value)) return text
  const size = Math.abs(value)
  const isPlain = size === 0 || (size >= 1e-3 && size < 1e7)
  const [digits = '', exponent] = (isPlain ? text : value.toExponential()).split('e')
  return `${digits}${digits.includes('.') ? '' : '.0'}${exponent === undefined ? '' : `E${Number(exponent)}`}`
}

function withWidth(text: string, width: Width | undefined): NumberValue {
  if (width === 'float') return { type: width, value: Math.fround(Number(text)) }
  if (width === 'double') return { type: width, value: Number(text) }
  const number = numberIn(text)
  if (width === undefined || number.type !== 'int') return number
  if (width === 'long') return { type: width, value: BigInt(number.value) }
  const limit = 2 ** (bits[width] - 1)
  return number.value >= -limit && number.value < limit ? { type: width, value: number.value } : number
}

/** Returns the shortest text that reads back as the same number, so the float 1.1 is not 1.100000023841858. */
function numberTextOf({ type, value }: NumberValue): string {
  if (type !== 'float' && type !== 'double') return String(value)
  if (Object.is(value, -0)) return '-0'
  if (type === 'double' || !Number.isFinite(value)) return String(value)
  const float = Math.fround(value)
  for (let digits = 1; digits < 9; digits++) {
    const short = Number(float.toPrecision(digits))
    if (Math.fround(short) === float) return String(short)
  }
  return String(Number(float.toPrecision(9)))
}
