/**
 * Parses Avro schemas with avsc. The types of avsc are used only as a description. Its decoder refuses longs beyond
 * 2^53, names no field in its errors and has no limits, and its resolver differs from Apache Avro's verdicts.
 */
import avsc from 'avsc'
import { type Imported, isObject, type JsonObject } from '../compiled.ts'
import { unescaped, withEscapedNames } from './names.ts'

interface Named {
  /** The full name. The aliases are full names too. */
  readonly name: string
  readonly aliases: readonly string[]
}

export interface AvroField {
  readonly name: string
  readonly aliases: readonly string[]
  readonly type: AvroType
}

export type AvroRecord = Named & { readonly typeName: 'record' | 'error'; readonly fields: readonly AvroField[] }

export type AvroType =
  | { readonly typeName: 'null' | 'boolean' | 'int' | 'long' | 'float' | 'double' | 'bytes' | 'string' }
  | { readonly typeName: 'array'; readonly itemsType: AvroType }
  | { readonly typeName: 'map'; readonly valuesType: AvroType }
  | { readonly typeName: 'union:wrapped'; readonly types: readonly AvroType[] }
  | (Named & { readonly typeName: 'enum'; readonly symbols: readonly string[]; readonly default?: string })
  | (Named & { readonly typeName: 'fixed'; readonly size: number })
  | AvroRecord

/** The defaults are hidden from avsc, which refuses some that Avro 1.12 and Pulsar accept. */
const defaults = new WeakMap<AvroField, unknown>()

/** Returns undefined if the field has no default. */
export function defaultOf(field: AvroField): unknown {
  return defaults.get(field)
}

/** The number of digits after the point, for each type that has the logical type `decimal`. */
const scales = new WeakMap<AvroType, number>()

/** Returns undefined unless the type is a decimal. */
export function scaleOf(type: AvroType): number | undefined {
  return scales.get(type)
}

/** Avro's specification says to ignore an invalid logical type. */
function scaleIn({ type, logicalType, precision, scale = 0 }: JsonObject): number | undefined {
  if (logicalType !== 'decimal' || (type !== 'bytes' && type !== 'fixed')) return undefined
  if (typeof scale !== 'number' || typeof precision !== 'number') return undefined
  return Number.isInteger(scale) && scale >= 0 && scale <= precision ? scale : undefined
}

const builtIn = 'null boolean int long float double bytes string record error enum fixed array map'.split(' ')

/** Returns the type, and all records that the schema itself defines. Throws if the schema is invalid. */
export function parseAvro(text: string, imported: readonly Imported[]): { type: AvroType; records: AvroRecord[] } {
  const stripped = new WeakSet<object>()
  const records: AvroRecord[] = []
  const typeHook = (schema: unknown, options: object): AvroType | undefined => {
    if (!isObject(schema) || stripped.has(schema)) return undefined
    const { type, fields } = schema
    if (typeof type === 'string' && !builtIn.includes(type)) return typeOf(type, options)
    const scale = scaleIn(schema)
    if (scale !== undefined) {
      const decimal = typeOf({ ...schema, logicalType: undefined }, options)
      scales.set(decimal, scale)
      return decimal
    }
    if ((type !== 'record' && type !== 'error') || !Array.isArray(fields)) return undefined
    const copy = { ...schema, fields: fields.map((field) => ({ ...field, default: undefined })) }
    stripped.add(copy)
    const record = typeOf(copy, options) as AvroRecord
    for (const [at, field] of record.fields.entries()) defaults.set(field, fields[at].default)
    records.push(record)
    return record
  }
  const options = { registry: Object.create(null), wrapUnions: true, noAnonymousTypes: true, typeHook }
  const parse = (schema: string) => typeOf(withEscapedNames(JSON.parse(schema)), { ...options })
  for (const { schema } of imported) parse(schema)
  records.length = 0
  const copies = new Map<AvroType, AvroType>()
  return { type: restored(parse(text), copies), records: records.map((each) => restored(each, copies) as AvroRecord) }
}

/** Copies a type of avsc, and gives the copy its original names. */
function restored(type: AvroType, copies: Map<AvroType, AvroType>): AvroType {
  const known = copies.get(type)
  if (known !== undefined) return known
  const { typeName } = type
  // The copy is known before its parts are, because a record can contain itself.
  const copy = { typeName } as AvroType
  copies.set(type, copy)
  const scale = scales.get(type)
  if (scale !== undefined) scales.set(copy, scale)
  const namesOf = ({ name, aliases }: Named) => ({ name: unescaped(name), aliases: aliases.map(unescaped) })
  const fieldOf = (field: AvroField) => {
    const own = { ...namesOf(field), type: restored(field.type, copies) }
    defaults.set(own, defaults.get(field))
    return own
  }
  if (typeName === 'array') return Object.assign(copy, { itemsType: restored(type.itemsType, copies) })
  if (typeName === 'map') return Object.assign(copy, { valuesType: restored(type.valuesType, copies) })
  if (typeName === 'union:wrapped')
    return Object.assign(copy, { types: type.types.map((each) => restored(each, copies)) })
  if (typeName === 'fixed') return Object.assign(copy, namesOf(type), { size: type.size })
  if (typeName === 'enum')
    return Object.assign(copy, namesOf(type), {
      symbols: type.symbols.map(unescaped),
      default: type.default && unescaped(type.default),
    })
  return 'fields' in type ? Object.assign(copy, namesOf(type), { fields: type.fields.map(fieldOf) }) : copy
}

function typeOf(schema: unknown, options: object): AvroType {
  return avsc.Type.forSchema(schema as avsc.Schema, options) as unknown as AvroType
}

export function nameOf(type: AvroType): string {
  if (type.typeName === 'union:wrapped') return type.types.map(nameOf).join(' or ')
  return ('name' in type && type.name) || type.typeName
}
