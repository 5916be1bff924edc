/**
 * Converts the forms of a Protobuf schema to file descriptors. Java clients and people send the text of a `.proto`
 * file. Other clients send its `FileDescriptorProto` in base64, and Pulsar sends a `FileDescriptorSet`.
 */
import protobuf from 'protobufjs'
import descriptors from 'protobufjs/ext/descriptor.js'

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

const { FileDescriptorProto, FileDescriptorSet } = descriptors

/** Throws if the text is neither a `.proto` file nor a descriptor. */
export function fileOf(text: string): FileProto {
  if (/^[A-Za-z0-9+/]+={0,2}$/.test(text))
    return FileDescriptorProto.toObject(FileDescriptorProto.decode(Buffer.from(text, 'base64')))
  const { root, package: name, imports = [] } = protobuf.parse(text, { keepCase: true })
  const syntax = /^\s*syntax\s*=\s*["']proto3["']|^\s*edition\s*=/m.test(text.replace(/^\s*$/gm, ''))
    ? 'proto3'
    : 'proto2'
  return { ...described(root, name), dependency: imports, syntax }
}

export function filesIn(set: string): FileProto[] {
  return FileDescriptorSet.toObject(FileDescriptorSet.decode(Buffer.from(set, 'base64'))).file ?? []
}

export function base64Of(file: FileProto): string {
  return Buffer.from(FileDescriptorProto.encode(FileDescriptorProto.fromObject(file)).finish()).toString('base64')
}

/** Returns a file that comes with Protobuf, such as `google/protobuf/timestamp.proto`. */
export function wellKnown(name: string): FileProto | undefined {
  const json = name.startsWith('google/protobuf/') ? protobuf.common.get(name) : undefined
  return json ? { ...described(protobuf.Root.fromJSON(json), 'google.protobuf'), name } : undefined
}

function described(root: protobuf.Root, name: string | undefined): FileProto {
  const { nestedArray } = name === undefined ? root : root.define(name)
  const namesOf = (kind: typeof protobuf.Service | typeof protobuf.Field) =>
    nestedArray.filter((each) => each instanceof kind).map((each) => ({ name: each.name }))
  return {
    ...(name !== undefined && { package: name }),
    messageType: nestedArray.filter((each) => each instanceof protobuf.Type).map(messageOf),
    enumType: nestedArray.filter((each) => each instanceof protobuf.Enum).map(enumOf),
    service: namesOf(protobuf.Service),
    extension: namesOf(protobuf.Field),
  }
}

function enumOf({ name, values }: protobuf.Enum): EnumProto {
  return { name, value: Object.entries(values).map(([symbol, number]) => ({ name: symbol, number })) }
}

function messageOf({ name, nestedArray, fieldsArray, oneofsArray }: protobuf.Type): MessageProto {
  const nestedType = nestedArray.filter((each) => each instanceof protobuf.Type).map(messageOf)
  // A descriptor lists the oneofs of `optional` fields after the real ones.
  const isOptional = (field?: protobuf.Field) => field?.options?.proto3_optional === true
  const isSynthetic = ({ oneof }: protobuf.OneOf) => isOptional(fieldsArray.find((each) => each.name === oneof[0]))
  const oneofs = [...oneofsArray.filter((each) => !isSynthetic(each)), ...oneofsArray.filter(isSynthetic)]
  const field = fieldsArray.map((each): FieldProto => {
    const { rule, keyType } = each as unknown as { rule?: keyof typeof labels; keyType?: string }
    if (keyType === undefined) {
      const oneofIndex = each.partOf ? oneofs.indexOf(each.partOf) : -1
      return {
        ...fieldOf(each.name, each.id, each.type),
        label: labels[rule ?? 'optional'] ?? labels.optional,
        ...(oneofIndex >= 0 && { oneofIndex }),
        ...(isOptional(each) && { proto3Optional: true }),
      }
    }
    const entry = `${each.name.replace(/(?:^|_+)(.)/g, (_, letter: string) => letter.toUpperCase())}Entry`
    const parts = [fieldOf('key', 1, keyType), fieldOf('value', 2, each.type)]
    nestedType.push({ name: entry, field: parts, options: { mapEntry: true } })
    return { ...fieldOf(each.name, each.id, entry), label: labels.repeated }
  })
  const enumType = nestedArray.filter((each) => each instanceof protobuf.Enum).map(enumOf)
  return { name, field, nestedType, enumType, oneofDecl: oneofs.map((each) => ({ name: each.name })) }
}

function fieldOf(name: string, number: number, type: string): FieldProto {
  const scalar = ['group', 'message', 'enum'].includes(type) ? 0 : fieldTypes.indexOf(type) + 1
  return { name, number, label: labels.optional, ...(scalar > 0 ? { type: scalar } : { typeName: type }) }
}
