/**
 * Apache Avro's Java library accepts names that avsc refuses: letters of any script, and any text as a namespace or an
 * alias, such as Debezium's `my-server.shop`. Such characters are escaped while avsc parses a schema.
 */
import { isObject } from '../compiled.ts'

const code = (character: string) => `__u${character.codePointAt(0)?.toString(16)}_`

export function unescaped(name: string): string {
  return name.replace(/__u([0-9a-f]+)_/g, (_, digits: string) => String.fromCodePoint(Number.parseInt(digits, 16)))
}

/** Returns a copy of a schema with escaped names. Anything invalid is left for avsc to refuse. */
export function withEscapedNames(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(withEscapedNames)
  if (!isObject(schema)) return escapedName(schema)
  const { type, name, namespace, aliases, symbols, items, values, fields } = schema
  const field = (each: unknown) =>
    // The order of sorting does not matter here, and Java accepts it in capitals.
    isObject(each)
      ? { ...each, ...named(each.name, each.aliases), type: withEscapedNames(each.type), order: undefined }
      : each
  return {
    ...schema,
    ...named(name, aliases),
    type: withEscapedNames(type),
    namespace: escapedText(namespace),
    symbols: mapped(symbols, escapedName),
    default: escapedName(schema.default),
    items: withEscapedNames(items),
    values: withEscapedNames(values),
    fields: mapped(fields, field),
  }
}

function named(name: unknown, aliases: unknown): object {
  return { name: escapedName(name), aliases: mapped(aliases, escapedText) }
}

function mapped(list: unknown, convert: (item: unknown) => unknown): unknown {
  return Array.isArray(list) ? list.map(convert) : list
}

function escapedText(text: unknown): unknown {
  return typeof text === 'string' ? text.replace(/[^\w.]|(?<=^|\.)\d|_(?=_u)/gu, code) : text
}

/** The part after the last dot may have only letters, digits and underscores. */
function escapedName(name: unknown): unknown {
  if (typeof name !== 'string') return name
  return /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name.slice(name.lastIndexOf('.') + 1)) ? escapedText(name) : name
}
