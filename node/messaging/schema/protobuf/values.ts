/** Decodes Protobuf's binary encoding, and checks JSON values against messages. The functions throw `Misfit`. */
import { type Budget, exactly, isObject, type JsonObject, Misfit, textIn, within } from '../compiled.ts'
import { Cursor } from '../cursor.ts'
import { labels } from './files.ts'
import type { Field, Message } from './messages.ts'

const wires = { varint: 0, eightBytes: 1, sized: 2, groupStart: 3, groupEnd: 4, fourBytes: 5 } as const

function wireOf(type: string): number {
  if (type === 'double' || type.endsWith('fixed64')) return wires.eightBytes
  if (type === 'float' || type.endsWith('fixed32')) return wires.fourBytes
  if (type === 'group') return wires.groupStart
  return type === 'string' || type === 'bytes' || type === 'message' ? wires.sized : wires.varint
}

const unknownGroup: Message = { name: '', localName: '', fields: new Map(), nested: [], isMapEntry: false }

/** Skips unknown fields, as every Protobuf reader does. Returns bytes as base64. */
export function readMessage(message: Message, cursor: Cursor, budget: Budget, depth = 1, isGroup = false): JsonObject {
  const result: JsonObject = Object.create(null)
  budget.spend(2 + message.fields.size, depth)
  while (isGroup || cursor.left > 0) {
    budget.spend(2)
    const tag = Number(cursor.varint())
    const [number, wire] = [Math.floor(tag / 8), tag % 8]
    if (isGroup && wire === wires.groupEnd) break
    if (number === 0 || wire === wires.groupEnd || wire > wires.fourBytes) throw new Misfit('is not a Protobuf message')
    const field = message.fields.get(number)
    try {
      if (field !== undefined) readField(field, wire, result, { cursor, budget, depth })
      else if (wire === wires.varint) cursor.varint()
      else if (wire === wires.groupStart) readMessage(unknownGroup, cursor, budget, depth + 1, true)
      else cursor.take(wire === wires.sized ? Number(cursor.varint()) : wire === wires.eightBytes ? 8 : 4)
    } catch (error) {
      throw field === undefined ? error : within(error, field.name)
    }
  }
  for (const { name, label } of message.fields.values())
    if (label === labels.required && !(name in result)) throw within(new Misfit('is missing'), name)
  return result
}

interface Reading {
  readonly cursor: Cursor
  readonly budget: Budget
  readonly depth: number
}

function readField(field: Field, wire: number, result: JsonObject, reading: Reading): void {
  const { name, type, label, message } = field
  const isRepeated = label === labels.repeated
  const values: unknown[] = []
  if (wire === wireOf(type)) values.push(readValue(field, reading))
  else if (isRepeated && wire === wires.sized && type !== 'group') {
    const cursor = new Cursor(reading.cursor.take(Number(reading.cursor.varint())))
    while (cursor.left > 0) values.push(readValue(field, { ...reading, cursor }))
  } else throw new Misfit(`is not of type ${field.typeName ?? type}`)
  if (!isRepeated) result[name] = values[0]
  else if (message?.isMapEntry) {
    const { key = '', value = null } = values[0] as JsonObject
    result[name] ??= Object.create(null)
    ;(result[name] as JsonObject)[typeof key === 'string' ? key : JSON.stringify(key)] = value
  } else {
    result[name] ??= []
    for (const value of values) (result[name] as unknown[]).push(value)
  }
}

function readValue({ type, message, symbols }: Field, { cursor, budget, depth }: Reading): unknown {
  budget.spend(2)
  if (type === 'group') return readMessage(message ?? unknownGroup, cursor, budget, depth + 1, true)
  if (wireOf(type) === wires.sized) {
    const bytes = cursor.take(Number(cursor.varint()))
    if (message !== undefined) return readMessage(message, new Cursor(bytes), budget, depth + 1)
    return type === 'string' ? textIn(bytes) : bytes.toString('base64')
  }
  if (type === 'double') return cursor.take(8).readDoubleLE()
  if (type === 'float') return cursor.take(4).readFloatLE()
  if (type === 'fixed32') return cursor.take(4).readUInt32LE()
  if (type === 'sfixed32') return cursor.take(4).readInt32LE()
  if (type === 'fixed64') return exactly(cursor.take(8).readBigUInt64LE())
  if (type === 'sfixed64') return exactly(cursor.take(8).readBigInt64LE())
  const raw = type.startsWith('sint') ? cursor.zigzag() : cursor.varint()
  const value = typeof raw === 'number' ? raw : exactly(type === 'uint64' ? raw : BigInt.asIntN(64, raw))
  return type === 'bool' ? value !== 0 : (symbols?.get(value as number) ?? value)
}

/** Accepts Protobuf's JSON mapping, with the names of the fields as declared or in camel case. */
export function checkMessageJson(message: Message, value: unknown, budget: Budget, depth = 1): void {
  // The standard types have JSON forms of their own, such as a text for a time.
  if (message.name.startsWith('google.protobuf.')) return
  if (!isObject(value)) throw new Misfit(`is not of type ${message.name}`)
  budget.spend(2 + 4 * message.fields.size, depth)
  const unknown = new Set(Object.keys(value))
  for (const field of message.fields.values()) {
    const camel = field.name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())
    const name = unknown.has(field.name) ? field.name : camel
    const given = unknown.delete(name) ? value[name] : null
    try {
      if (given !== null) checkFieldJson(field, given, budget, depth + 1)
      else if (field.label === labels.required) throw new Misfit('is missing')
    } catch (error) {
      throw within(error, field.name)
    }
  }
  for (const name of unknown) throw within(new Misfit('is not in the schema'), name)
}

function checkFieldJson(field: Field, given: unknown, budget: Budget, depth: number): void {
  const { type, message, symbols, label } = field
  budget.spend(2 + (symbols?.size ?? 0))
  if (label === labels.repeated) {
    const ofMap = message?.isMapEntry ? message.fields.get(2) : undefined
    if (ofMap ? !isObject(given) : !Array.isArray(given)) throw new Misfit(ofMap ? 'is not a map' : 'is not a list')
    for (const [key, item] of Object.entries(given as object)) {
      try {
        checkFieldJson({ ...(ofMap ?? field), label: labels.optional }, item, budget, depth)
      } catch (error) {
        throw within(error, ofMap ? key : Number(key))
      }
    }
  } else if (message !== undefined) checkMessageJson(message, given, budget, depth)
  else if (!isScalar(field, given)) throw new Misfit(`is not of type ${field.typeName ?? type}`)
}

function isScalar({ type, symbols }: Field, given: unknown): boolean {
  if (type === 'message' || type === 'group') return true
  if (type === 'bool') return typeof given === 'boolean'
  if (type === 'string' || type === 'bytes') return typeof given === 'string'
  if (type === 'enum')
    return Number.isInteger(given) || (symbols ? [...symbols.values()].includes(given as string) : true)
  const number = typeof given === 'string' && given.trim() !== '' ? Number(given) : given
  if (type === 'float' || type === 'double')
    return typeof number === 'number' && (!Number.isNaN(number) || given === 'NaN')
  const size = 2 ** Number(type.slice(-2))
  const [min, max] = /^(u|fixed)/.test(type) ? [0, size - 1] : [-size / 2, size / 2 - 1]
  return typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max
}
