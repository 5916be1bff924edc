/** Writes an Avro schema with full names and with its standard attributes in a fixed order, as Avro's library does. */
import { type Forms, isObject, type JsonObject, parsedExactly, sortedJson } from '../compiled.ts'

const primitives = 'null boolean int long float double bytes string'.split(' ')
const named = ['record', 'error', 'enum', 'fixed']

/** The schema must be valid. */
export function avroForms(text: string): Forms {
  const form = typeIn(parsedExactly(text), '')
  return { exact: JSON.stringify(form), normal: sortedJson(form) }
}

function typeIn(schema: unknown, scope: string): unknown {
  if (Array.isArray(schema)) return schema.map((each) => typeIn(each, scope))
  if (!isObject(schema)) return primitives.includes(String(schema)) ? schema : fullName(schema, scope)
  const { type, items, values, ...others } = schema
  if (type === 'array' || type === 'map') return { type, of: typeIn(items ?? values, scope), others }
  const { name: given, namespace, doc, aliases, fields, symbols, size, default: fallback, ...custom } = others
  if (!named.includes(String(type)))
    return Object.keys(custom).length === 0 ? typeIn(type, scope) : { type: typeIn(type, scope), custom }
  const name = fullName(given, typeof namespace === 'string' ? namespace : scope)
  const inner = name.slice(0, name.lastIndexOf('.'))
  const members = Array.isArray(fields) ? fields.map((field) => fieldIn(field, inner)) : undefined
  return [
    type,
    name,
    doc,
    listOf(aliases).map((each) => fullName(each, inner)),
    members,
    symbols,
    size,
    fallback,
    custom,
  ]
}

function fieldIn(
  { name, type, doc, aliases, order, default: fallback, ...custom }: JsonObject,
  scope: string,
): unknown {
  const sorting = String(order ?? 'ascending').toLowerCase()
  return [name, typeIn(type, scope), doc, listOf(aliases), sorting, fallback === undefined ? [] : [fallback], custom]
}

function fullName(name: unknown, scope: string): string {
  return String(name).includes('.') ? String(name) : `${scope}.${name}`
}

function listOf(value: unknown): unknown[] {
  return Array.isArray(value) ? value : []
}
