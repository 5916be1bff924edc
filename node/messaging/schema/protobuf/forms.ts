/** Writes a file descriptor so that equal files give equal text, whether they came as text or as a descriptor. */
import { isObject, type JsonObject, sortedJson } from '../compiled.ts'
import type { FileProto } from './files.ts'

/** Keeps the order of fields and options, and the spelling of type names. */
export function exactFormOf(file: FileProto): string {
  return JSON.stringify(formOf({ ...file, name: undefined }, false))
}

/** The type names in `file` must be resolved. */
export function normalFormOf(file: FileProto): string {
  return sortedJson(formOf({ ...file, name: undefined }, true))
}

/** Returns a copy with sorted imports, options, fields and symbols. */
export function inNormalOrder(file: FileProto): FileProto {
  return JSON.parse(JSON.stringify(file), (key, value) => {
    if (key === 'options') return JSON.parse(sortedJson(value))
    if (key === 'dependency') return value.sort()
    const isNumbered = (key === 'field' || key === 'value') && Array.isArray(value)
    return isNumbered ? value.sort((one, other) => (one.number ?? 0) - (other.number ?? 0)) : value
  })
}

/** The lists whose order has no meaning. The order of messages has, because Confluent's framing counts them. */
const unordered = [
  'field',
  'value',
  'dependency',
  'reservedRange',
  'reservedName',
  'extensionRange',
  'extension',
  'mapEntries',
]
const ignored = ['sourceCodeInfo', 'publicDependency', 'weakDependency']

function formOf(given: unknown, isNormal: boolean): unknown {
  if (!isObject(given)) return given
  const entries = Object.entries(withoutDefaults(given)).flatMap(([key, value]): [string, unknown][] => {
    if (!value || ignored.includes(key) || (typeof value === 'object' && Object.keys(value).length === 0)) return []
    if (!Array.isArray(value)) return [[key, value]]
    const items = value.map((each) => formOf(each, isNormal))
    return [[key, isNormal && unordered.includes(key) ? sorted(items) : items]]
  })
  return Object.fromEntries(entries.sort(([one], [other]) => (one < other ? -1 : 1)))
}

function sorted(items: unknown[]): unknown[] {
  const texts = new Map(items.map((item) => [sortedJson(item), item]))
  return [...texts.keys()].sort().map((text) => texts.get(text))
}

/** Removes what only one of the two forms states, and names the oneof of each field. */
function withoutDefaults(proto: JsonObject): JsonObject {
  const { name, jsonName, typeName, syntax, field, oneofDecl, nestedType } = proto
  const camel = String(name).replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
  const [fields, oneofs, nested] = [field, oneofDecl, nestedType].map((list) => (list ?? []) as JsonObject[]) as [
    JsonObject[],
    JsonObject[],
    JsonObject[],
  ]
  const isEntry = ({ options }: JsonObject) => Object(options).mapEntry === true
  const oneofOf = ({ oneofIndex, proto3Optional }: JsonObject) =>
    proto3Optional ? undefined : oneofs[Number(oneofIndex)]?.name
  // The text of a map does not spell the name of its entry.
  const entries = new Set(nested.filter(isEntry).map((each) => each.name))
  const typeNameOf = (each: JsonObject) => {
    const last = String(each.typeName).split('.').at(-1)
    return entries.has(last) ? last : each.typeName
  }
  return {
    ...proto,
    jsonName: jsonName !== camel && jsonName,
    type: !typeName && proto.type,
    syntax: syntax !== 'proto2' && syntax,
    field: fields.map((each) => ({ ...each, oneofIndex: oneofOf(each), typeName: typeNameOf(each) })),
    oneofDecl: oneofs.filter(({ options }) => Object.keys(Object(options)).length > 0),
    nestedType: nested.filter((each) => !isEntry(each)),
    mapEntries: nested.filter(isEntry),
  }
}
