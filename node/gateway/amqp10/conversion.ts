/** Converts between AMQP's values and JMS's properties, ids, and the values in map and stream messages. */
import type { Property } from '../../base/message/properties.ts'
import { propertyOfValue, typedValueOf } from '../../base/message/values.ts'
import type { Primitive } from '../jms/primitives.ts'
import { isTyped, textIn, type Value } from './values.ts'

const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const uuidTextOf = (bytes: Uint8Array) => hexOf(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

/**
 * Returns the closest JMS value, or undefined if there is none. Calls `onInexact` if `valueOfPrimitive` would not give
 * the same type back.
 */
export function primitiveOf(each: Value, onInexact: () => void = () => undefined): Primitive | undefined {
  if (each === null) return { type: 'null' }
  if (typeof each === 'boolean') return { type: 'boolean', value: each }
  if (typeof each === 'string') return { type: 'string', value: each }
  switch (each.type) {
    case 'byte':
    case 'short':
    case 'int':
    case 'float':
    case 'double':
      return { type: each.type, value: each.value }
    case 'long':
      return { type: 'long', value: each.value }
    case 'binary':
      return { type: 'bytes', value: each.value }
    case 'char':
      return each.value > 0xffff ? undefined : { type: 'char', value: String.fromCharCode(each.value) }
    case 'list':
    case 'array': {
      if (each.type === 'array') onInexact()
      const value = each.value.map((item) => primitiveOf(item, onInexact))
      return value.every((item) => item !== undefined) ? { type: 'list', value } : undefined
    }
    case 'map': {
      const value = new Map<string, Primitive>()
      for (const [key, item] of each.value) {
        const [name, primitive] = [textIn(key), primitiveOf(item, onInexact)]
        if (name === undefined || primitive === undefined) return undefined
        if (typeof key !== 'string' || name.length > 0xffff / 3 || value.has(name)) onInexact()
        value.set(name, primitive)
      }
      return { type: 'map', value }
    }
    default:
      onInexact()
      return widened(each)
  }
}

function widened({ type, value }: Extract<Value, object>): Primitive | undefined {
  if (type === 'symbol') return { type: 'string', value }
  if (type === 'uuid') return { type: 'string', value: uuidTextOf(value) }
  if (typeof value !== 'number' && typeof value !== 'bigint') return undefined
  if (typeof value === 'number' && value < 2 ** 31) return { type: 'int', value }
  return value < 2n ** 63n ? { type: 'long', value: BigInt(value) } : { type: 'double', value: Number(value) }
}

export function valueOfPrimitive(each: Primitive): Value {
  switch (each.type) {
    case 'null':
      return null
    case 'boolean':
    case 'string':
      return each.value
    case 'char':
      return { type: 'char', value: each.value.charCodeAt(0) }
    case 'bytes':
      return { type: 'binary', value: each.value }
    case 'list':
      return { type: 'list', value: each.value.map(valueOfPrimitive) }
    case 'map':
      return { type: 'map', value: Array.from(each.value, ([name, item]) => [name, valueOfPrimitive(item)]) }
    case 'long':
      return each
    default:
      return { type: each.type, value: each.value }
  }
}

/** Returns undefined for a value that only AMQP 1.0 consumers can receive, such as a list. */
export function propertyOf(value: Value): Property | undefined {
  const each = primitiveOf(value)
  if (each === undefined || each.type === 'list' || each.type === 'map') return undefined
  if (each.type === 'null') return propertyOfValue({ type: 'null', value: null })
  if (each.type === 'char' || each.type === 'string') return { text: each.value, type: 'string' }
  return propertyOfValue(each as Parameters<typeof propertyOfValue>[0])
}

export function valueOfProperty(property: Property): Value {
  return valueOfPrimitive(typedValueOf(property))
}

/** An id that is not a string gets the text that Qpid JMS and ActiveMQ give it, so a reply finds its request. */
export function idTextOf(id: Value | undefined): string | undefined {
  if (!isTyped(id)) return textIn(id)
  if (id.type === 'ulong') return `ID:AMQP_ULONG:${id.value}`
  if (id.type === 'uuid') return `ID:AMQP_UUID:${uuidTextOf(id.value)}`
  return id.type === 'binary' ? `ID:AMQP_BINARY:${hexOf(id.value).toUpperCase()}` : textIn(id)
}

/** Reverses `idTextOf`. */
export function idOf(text: string | undefined): Value | undefined {
  const [, kind, rest = ''] = /^ID:AMQP_(ULONG|UUID|BINARY):([\da-fA-F-]*)$/.exec(text ?? '') ?? []
  if (kind === undefined) return text
  const bytes = Buffer.from(rest.replaceAll('-', ''), 'hex')
  if (kind === 'ULONG') return /^\d{1,20}$/.test(rest) ? { type: 'ulong', value: BigInt(rest) } : text
  if (kind === 'UUID') return bytes.length === 16 ? { type: 'uuid', value: bytes } : text
  return { type: 'binary', value: bytes }
}
