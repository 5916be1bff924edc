/** Converts between the values of AMQP 1.0 and the field tables of AMQP 0-9-1. */
import type { FieldValue, Table } from '../../amqp091/field-table.ts'
import { entriesIn, isTyped, type Value } from '../values.ts'

export function fieldValueOf(each: Value): FieldValue {
  if (!isTyped(each)) return each
  if (each.type === 'map') return tableOf(each)
  if (each.type === 'list' || each.type === 'array') return each.value.map(fieldValueOf)
  if (each.type === 'described') return fieldValueOf(each.value)
  if (each.type === 'timestamp') return new Date(Math.max(0, Math.min(Number(each.value), 8e15)))
  if (typeof each.value !== 'bigint') return each.value
  return Number.isSafeInteger(Number(each.value)) ? Number(each.value) : BigInt.asIntN(64, each.value)
}

/** Leaves out the entries whose keys a table cannot have. */
export function tableOf(map: Value | undefined): Table {
  const table: Record<string, FieldValue> = Object.create(null)
  for (const [name, value] of entriesIn(map)) if (Buffer.byteLength(name) <= 255) table[name] = fieldValueOf(value)
  return table
}

export function valueOfField(each: FieldValue): Value {
  if (each === null || typeof each === 'string' || typeof each === 'boolean') return each
  if (typeof each === 'bigint') return { type: 'long', value: each }
  if (typeof each === 'number')
    return Number.isSafeInteger(each) ? { type: 'long', value: BigInt(each) } : { type: 'double', value: each }
  if (each instanceof Date) return { type: 'timestamp', value: BigInt(each.getTime() || 0) }
  if (each instanceof Uint8Array) return { type: 'binary', value: each }
  if (Array.isArray(each)) return { type: 'list', value: each.map(valueOfField) }
  return { type: 'map', value: Object.entries(each).map(([name, value]) => [name, valueOfField(value)]) }
}
