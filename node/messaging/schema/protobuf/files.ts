/**
 * Converts the forms of a Protobuf schema to file descriptors. Java clients and people send the text of a `.proto`
 * file. Other clients send its `FileDescriptorProto` in base64, and Pulsar sends a `FileDescriptorSet`.
 */
import protobuf from 'protobufjs'
import descriptorJson from 'protobufjs/google/protobuf/descriptor.json' with { type: 'json' }
import { isDescriptor, isObject, type JsonObject } from '../compiled.ts'

/** The parts of `descriptor.proto` that matter here. */
export interface FieldProto {
  name: string
  number: number
  label: number
  /** Missing for a message or an enum whose name has not been resolved. */
  type?: number
  typeName?: string
  oneofIndex?: number
  proto3Optional?: boolean
}

export interface EnumProto {
  name: string
  value?: { name: string; number?: number }[]
}

export interface MessageProto {
  name: string
  field?: FieldProto[]
  nestedType?: MessageProto[]
  enumType?: EnumProto[]
  oneofDecl?: { name: string }[]
  options?: { mapEntry?: boolean }
}

export interface FileProto {
  name?: string
  package?: string
  dependency?: string[]
  messageType?: MessageProto[]
  enumType?: EnumProto[]
  extension?: { name: string }[]
  service?: { name: string }[]
  syntax?: string
}

/** The types in the order of their numbers in a descriptor, from 1. */
export const fieldTypes = `double float int64 uint64 int32 fixed64 fixed32 bool string group message bytes uint32 enum
  sfixed32 sfixed64 sint32 sint64`.split(/\s+/)
export const labels = { optional: 1, required: 2, repeated: 3 } as const

const descriptors = protobuf.Root.fromJSON(descriptorJson as protobuf.INamespace)
// Confluent's serializers read a field's tags from the option `confluent.field_meta`, and run their rules by them.
descriptors.define('confluent').add(
  new protobuf.Type('Meta')
    .add(new protobuf.Field('doc', 1, 'string'))
    .add(new protobuf.MapField('params', 2, 'string', 'string'))
    .add(new protobuf.Field('tags', 3, 'string', 'repeated')),
)
for (const kind of ['File', 'Message', 'Field', 'Enum', 'EnumValue'])
  descriptors.lookupType(`${kind}Options`).add(new protobuf.Field('meta', 1088, '.confluent.Meta'))
const FileDescriptorProto = descriptors.lookupType('FileDescriptorProto')
const FileDescriptorSet = descriptors.lookupType('FileDescriptorSet')

/** Throws if the text is neither a `.proto` file nor a descriptor. */
export function fileOf(text: string): FileProto {
  if (isDescriptor(text)) {
    const reader = Object.assign(protobuf.Reader.create(Buffer.from(text, 'base64')), { discardUnknown: false })
    const decoded = FileDescriptorProto.decode(reader)
    return withUnknown(FileDescriptorProto.toObject(decoded), decoded)
  }
  const { root, package: name, imports = [] } = protobuf.parse(text, { keepCase: true })
  const syntax = /^\s*syntax\s*=\s*["']proto3["']|^\s*edition\s*=/m.test(text.replace(/^\s*$/gm, ''))
    ? 'proto3'
    : 'proto2'
  return { ...described(root, name), dependency: imports, syntax }
}

/** Copies the fields that the decoder does not know, which are custom options. */
function withUnknown<T>(plain: T, decoded: { $unknowns?: Uint8Array[] }): T {
  if (typeof plain !== 'object' || plain === null) return plain
  for (const [key, value] of Object.entries(plain)) withUnknown(value, Object(Object(decoded)[key]))
  return decoded.$unknowns
    ? Object.assign(plain, { unknown: Buffer.concat(decoded.$unknowns).toString('base64') })
    : plain
}

export function filesIn(set: string): FileProto[] {
  return FileDescriptorSet.toObject(FileDescriptorSet.decode(Buffer.from(set, 'base64'))).file ?? []
}

/** Keeps only what a serializer needs. The other parts would have to be resolved to be valid in a descriptor. */
export function base64Of(file: FileProto): string {
  const needed = JSON.stringify(file, (key, value) => {
    if (key === 'options') return { mapEntry: value.mapEntry, allowAlias: value.allowAlias, meta: value.meta }
    return ['service', 'extension', 'defaultValue'].includes(key) ? undefined : value
  })
  const message = FileDescriptorProto.fromObject(JSON.parse(needed))
  return Buffer.from(FileDescriptorProto.encode(message).finish()).toString('base64')
}

/** Returns a file that comes with Protobuf, such as `google/protobuf/timestamp.proto`. */
export function wellKnown(name: string): FileProto | undefined {
  const json = name.startsWith('google/protobuf/') ? protobuf.common.get(name) : undefined
  return json ? { ...described(protobuf.Root.fromJSON(json), 'google.protobuf'), name } : undefined
}

function described(root: protobuf.Root, name: string | undefined): FileProto {
  const scope = name === undefined ? root : root.define(name)
  const { nestedArray } = scope
  return {
    ...(name !== undefined && { package: name }),
    // The options that stand before `package` belong to the root.
    ...optionsOf({ parsedOptions: [...new Set([root, scope])].flatMap(({ parsedOptions }) => parsedOptions ?? []) }),
    messageType: nestedArray.filter((each) => each instanceof protobuf.Type).map(messageOf),
    enumType: nestedArray.filter((each) => each instanceof protobuf.Enum).map(enumOf),
    service: nestedArray.filter((each) => each instanceof protobuf.Service).map(serviceOf),
    extension: extensionsIn(scope),
  }
}

/** Names the options as a descriptor does. Custom options keep their names, with the parentheses. */
function optionsOf({ parsedOptions }: { parsedOptions?: JsonObject[] | null }): object {
  const options = new Map<string, unknown>()
  const own: JsonObject = {}
  for (const [name, value] of (parsedOptions ?? []).flatMap((each) => Object.entries(each))) {
    const key = name.startsWith('(') ? name : name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())
    if (name === 'default' || name === 'json_name') own[name === 'default' ? 'defaultValue' : key] = String(value)
    else if (/^\(\.?confluent\.\w+_meta\)$/.test(name) && isObject(value)) options.set('meta', metaOf(value))
    else if (name === 'optimize_for') options.set(key, descriptors.lookupEnum('OptimizeMode').values[String(value)])
    else options.set(key, options.has(key) ? [options.get(key), value] : value)
  }
  return options.size > 0 ? { ...own, options: Object.fromEntries(options) } : own
}

function metaOf({ doc, params, tags }: JsonObject): object {
  const pairs = [params ?? []].flat().map((pair) => [String(Object(pair).key), String(Object(pair).value)])
  return {
    ...(doc !== undefined && { doc: String(doc) }),
    ...(pairs.length > 0 && { params: Object.fromEntries(pairs) }),
    ...(tags !== undefined && { tags: [tags].flat().map(String) }),
  }
}

/** In a descriptor, a message's range ends after its last number, and an enum's range at its last number. */
function rangesOf(list: readonly (string | number[])[] | undefined, past: 0 | 1): object[] {
  return (list ?? []).flatMap((each) =>
    typeof each === 'string' ? [] : { start: each[0], end: Number(each[1]) + past },
  )
}

function reservedOf({ reserved }: protobuf.Type | protobuf.Enum, past: 0 | 1): object {
  return { reservedRange: rangesOf(reserved, past), reservedName: reserved?.filter((each) => typeof each === 'string') }
}

function extensionsIn({ nestedArray }: protobuf.Namespace): FieldProto[] {
  return nestedArray
    .filter((each) => each instanceof protobuf.Field)
    .map((each) => ({
      ...fieldOf(each.name, each.id, each.type),
      ...optionsOf(each),
      ...(each.repeated && { label: labels.repeated }),
      extendee: each.extend,
    }))
}

function serviceOf(service: protobuf.Service): { name: string; method: object[] } {
  const method = service.methodsArray.map((each) => ({
    name: each.name,
    inputType: each.requestType,
    outputType: each.responseType,
    clientStreaming: each.requestStream,
    serverStreaming: each.responseStream,
    ...optionsOf(each as { parsedOptions?: JsonObject[] }),
  }))
  return { name: service.name, method, ...optionsOf(service) }
}

function enumOf(type: protobuf.Enum): EnumProto {
  const value = Object.entries(type.values).map(([name, number]) => ({
    name,
    number,
    ...optionsOf({ parsedOptions: [type.valuesOptions?.[name] ?? {}] }),
  }))
  return { name: type.name, value, ...optionsOf(type), ...reservedOf(type, 0) }
}

function messageOf(type: protobuf.Type): MessageProto {
  const { name, nestedArray, fieldsArray, oneofsArray } = type
  const nestedType = nestedArray.filter((each) => each instanceof protobuf.Type).map(messageOf)
  // A descriptor lists the oneofs of `optional` fields after the real ones.
  const isOptional = (field?: protobuf.Field) => field?.options?.proto3_optional === true
  const isSynthetic = ({ oneof }: protobuf.OneOf) => isOptional(type.fields[oneof[0] ?? ''])
  const oneofs = [...oneofsArray.filter((each) => !isSynthetic(each)), ...oneofsArray.filter(isSynthetic)]
  const field = fieldsArray.map((each): FieldProto => {
    const { rule, keyType } = each as unknown as { rule?: keyof typeof labels; keyType?: string }
    if (keyType === undefined) {
      const oneofIndex = each.partOf ? oneofs.indexOf(each.partOf) : -1
      return {
        ...fieldOf(each.name, each.id, each.type),
        ...optionsOf(each),
        label: labels[rule ?? 'optional'] ?? labels.optional,
        ...(oneofIndex >= 0 && { oneofIndex }),
        ...(isOptional(each) && { proto3Optional: true }),
      }
    }
    const entry = `${each.name.replace(/(?:^|_+)(.)/g, (_, letter: string) => letter.toUpperCase())}Entry`
    const parts = [fieldOf('key', 1, keyType), fieldOf('value', 2, each.type)]
    nestedType.push({ name: entry, field: parts, options: { mapEntry: true } })
    return { ...fieldOf(each.name, each.id, entry), ...optionsOf(each), label: labels.repeated }
  })
  const enumType = nestedArray.filter((each) => each instanceof protobuf.Enum).map(enumOf)
  const oneofDecl = oneofs.map((each) => ({ name: each.name, ...optionsOf(each) }))
  const extensions = { extension: extensionsIn(type), extensionRange: rangesOf(type.extensions, 1) }
  return { name, field, nestedType, enumType, oneofDecl, ...extensions, ...optionsOf(type), ...reservedOf(type, 1) }
}

function fieldOf(name: string, number: number, type: string): FieldProto {
  const scalar = ['group', 'message', 'enum'].includes(type) ? 0 : fieldTypes.indexOf(type) + 1
  return { name, number, label: labels.optional, ...(scalar > 0 ? { type: scalar } : { typeName: type }) }
}
