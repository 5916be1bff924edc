/** Decodes Avro's binary encoding, and checks JSON values against Avro types. The functions throw `Misfit`. */
import { limits } from '../../../base/limits.ts'
import {
  type Budget,
  exactly,
  isIntegerOf,
  isObject,
  type JsonObject,
  Misfit,
  rawJson,
  textIn,
  within,
} from '../compiled.ts'
import type { Cursor } from '../cursor.ts'
import { type AvroRecord, type AvroType, defaultOf, nameOf, scaleOf } from './types.ts'

/** Returns a union as the value of its branch, a decimal as a number with all its digits, and bytes as base64. */
export function readAvro(type: AvroType, cursor: Cursor, budget: Budget, depth = 0): unknown {
  budget.spend(2, depth)
  const read = (inner: AvroType, part: string | number): unknown => {
    try {
      return readAvro(inner, cursor, budget, depth + 1)
    } catch (error) {
      throw within(error, part)
    }
  }
  const sized = () => cursor.take(Number(cursor.zigzag()))
  switch (type.typeName) {
    case 'null':
      return null
    case 'boolean':
      return [false, true][cursor.take(1)[0] as number] ?? refuse(type)
    case 'int':
    case 'long': {
      const value = cursor.zigzag()
      if (type.typeName === 'int' && !isIntegerOf(32, value)) refuse(type)
      return typeof value === 'bigint' ? exactly(value) : value
    }
    case 'float':
      return cursor.take(4).readFloatLE()
    case 'double':
      return cursor.take(8).readDoubleLE()
    case 'bytes':
      return bytesOrDecimal(type, sized())
    case 'fixed':
      return bytesOrDecimal(type, cursor.take(type.size))
    case 'string':
      return textIn(sized())
    case 'enum':
      return type.symbols[Number(cursor.zigzag())] ?? refuse(type)
    case 'union:wrapped':
      return readAvro(type.types[Number(cursor.zigzag())] ?? refuse(type), cursor, budget, depth)
    case 'array': {
      const items: unknown[] = []
      eachItem(cursor, () => items.push(read(type.itemsType, items.length)))
      return items
    }
    case 'map': {
      const entries: JsonObject = Object.create(null)
      eachItem(cursor, () => {
        const key = textIn(sized())
        entries[key] = read(type.valuesType, key)
      })
      return entries
    }
    default: {
      const record: JsonObject = Object.create(null)
      for (const { name, type: inner } of type.fields) record[name] = read(inner, name)
      return record
    }
  }
}

function bytesOrDecimal(type: AvroType, bytes: Buffer): unknown {
  const scale = scaleOf(type)
  if (scale === undefined || bytes.length === 0 || Math.max(scale, bytes.length) > limits.schemaDecimalSizeMax)
    return bytes.toString('base64')
  // A value that is only checked is never converted.
  return { toJSON: () => rawJson(decimalText(bytes, scale)) }
}

/** `bytes` is a big-endian integer in two's complement. */
function decimalText(bytes: Buffer, scale: number): string {
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
  const sign = unscaled < 0n ? '-' : ''
  const magnitude = String(unscaled).slice(sign.length)
  const digits = magnitude.padStart(scale + 1, '0')
  return scale === 0 ? sign + digits : `${sign}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}

function eachItem(cursor: Cursor, read: () => void): void {
  for (let count = Number(cursor.zigzag()); count !== 0; count = Number(cursor.zigzag())) {
    // A negative count is followed by the size of the block.
    if (count < 0) cursor.zigzag()
    for (let left = Math.abs(count); left > 0; left--) read()
  }
}

/** Accepts plain JSON, and also Avro's JSON encoding, which writes a union as `{ "TYPE": value }`. */
export function checkAvroJson(type: AvroType, value: unknown, budget: Budget, depth = 0): void {
  budget.spend(2, depth)
  const check = (inner: AvroType, item: unknown, part: string | number): void => {
    try {
      checkAvroJson(inner, item, budget, depth + 1)
    } catch (error) {
      throw within(error, part)
    }
  }
  if (type.typeName === 'union:wrapped') checkUnion(type, value, budget, depth)
  else if (!hasShape(type, value, budget)) refuse(type)
  else if (type.typeName === 'array')
    for (const [at, item] of (value as unknown[]).entries()) check(type.itemsType, item, at)
  else if (type.typeName === 'map')
    for (const [key, item] of Object.entries(value as JsonObject)) check(type.valuesType, item, key)
  else if ('fields' in type) {
    checkFieldNames(type, value as JsonObject, budget)
    for (const { name, type: inner } of type.fields)
      if (Object.hasOwn(value as JsonObject, name)) check(inner, (value as JsonObject)[name], name)
  }
}

function checkFieldNames({ fields }: AvroRecord, value: JsonObject, budget: Budget): void {
  const unknown = new Set(Object.keys(value))
  budget.spend(fields.length + unknown.size)
  for (const field of fields) {
    if (unknown.delete(field.name) || defaultOf(field) !== undefined) continue
    const branches = field.type.typeName === 'union:wrapped' ? field.type.types : [field.type]
    if (!branches.some(({ typeName }) => typeName === 'null')) throw within(new Misfit('is missing'), field.name)
  }
  for (const name of unknown) throw within(new Misfit('is not in the schema'), name)
}

function checkUnion(
  union: AvroType & { typeName: 'union:wrapped' },
  value: unknown,
  budget: Budget,
  depth: number,
): void {
  let deepest: Misfit | undefined
  const keys = isObject(value) ? Object.keys(value) : []
  budget.spend(union.types.length + keys.length)
  for (const branch of union.types) {
    const isWrapped = keys.length === 1 && keys[0] === nameOf(branch)
    for (const candidate of isWrapped ? [value, (value as JsonObject)[nameOf(branch)]] : [value]) {
      if (!hasShape(branch, candidate, budget)) continue
      try {
        checkAvroJson(branch, candidate, budget, depth)
        return
      } catch (error) {
        if (!(error instanceof Misfit)) throw error
        budget.spend(20)
        if (error.path.length > (deepest?.path.length ?? 0)) deepest = error
      }
    }
  }
  throw deepest ?? refuse(union)
}

/** Checks the value itself, but not the values inside it. */
function hasShape(type: AvroType, value: unknown, budget: Budget): boolean {
  switch (type.typeName) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
      return isIntegerOf(32, value)
    case 'long':
      return isIntegerOf(64, value)
    case 'float':
    case 'double':
      // JSON has no numbers for these values, so Avro writes them as text.
      return typeof value === 'number' || value === 'NaN' || value === 'Infinity' || value === '-Infinity'
    case 'string':
    case 'bytes':
      return typeof value === 'string'
    case 'fixed':
      return typeof value === 'string' && (value.length === type.size || value.length === 4 * Math.ceil(type.size / 3))
    case 'enum':
      budget.spend(type.symbols.length >> 4)
      return type.symbols.includes(value as string)
    case 'array':
      return Array.isArray(value)
    default:
      return isObject(value)
  }
}

function refuse(type: AvroType): never {
  throw new Misfit(
    type.typeName === 'enum'
      ? `is not one of ${type.symbols.slice(0, 20).join(', ')}`
      : `is not of type ${nameOf(type).slice(0, 200)}`,
  )
}
