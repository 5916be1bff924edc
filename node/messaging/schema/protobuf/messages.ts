/** Resolves the type names in file descriptors, and builds the messages that decoding and comparing work with. */
import { type FieldProto, type FileProto, fieldTypes, labels, type MessageProto } from './files.ts'

export interface Field {
  readonly name: string
  readonly number: number
  /** One of `fieldTypes`. */
  readonly type: string
  readonly label: number
  /** Whether the file says `optional`, `required` or `repeated`. */
  readonly isLabelled: boolean
  readonly oneof: string | undefined
  readonly typeName: string | undefined
  /** Undefined for a message of a standard file that is not available here, such as `google/type/date.proto`. */
  readonly message: Message | undefined
  readonly symbols: ReadonlyMap<number, string> | undefined
}

export interface Message {
  /** The full name, without a leading dot. */
  readonly name: string
  /** The name without the package. */
  readonly localName: string
  readonly fields: Map<number, Field>
  readonly nested: readonly Message[]
  readonly isMapEntry: boolean
}

const standardName = /^\.?(google|confluent)\./

/**
 * Returns the top-level messages of each file. Writes the resolved names into the descriptors. Throws if a type is
 * unknown or a field is invalid.
 */
export function link(files: readonly FileProto[]): Message[][] {
  const messages = new Map<string, Message>()
  const enums = new Map<string, Map<number, string>>()
  const declared: [Message, MessageProto, FileProto][] = []
  const declare = (
    file: FileProto,
    scope: string,
    { enumType = [] }: FileProto | MessageProto,
    protos: MessageProto[] = [],
  ): Message[] => {
    const prefix = scope === '' ? '' : `${scope}.`
    for (const { name, value = [] } of enumType)
      enums.set(prefix + name, new Map(value.map((each) => [each.number ?? 0, each.name])))
    return protos.map((proto) => {
      if (!/^\w+$/.test(proto.name ?? '')) throw new Error('a message has no valid name')
      const name = prefix + proto.name
      const nested = declare(file, name, proto, proto.nestedType)
      const localName = file.package ? name.slice(file.package.length + 1) : name
      const message = { name, localName, fields: new Map(), nested, isMapEntry: proto.options?.mapEntry === true }
      messages.set(name, message)
      declared.push([message, proto, file])
      return message
    })
  }
  const resolve = (scope: string, { typeName = '', name }: FieldProto): string => {
    const parts = typeName.startsWith('.') ? [] : scope.split('.')
    for (let count = parts.length; count >= 0; count--) {
      const full = [...parts.slice(0, count), typeName.replace(/^\./, '')].join('.')
      if (messages.has(full) || enums.has(full)) return full
    }
    if (standardName.test(typeName)) return typeName.replace(/^\./, '')
    throw new Error(`field ${name} of ${scope} has the unknown type ${typeName}`)
  }
  if (files.some((file) => (file.package ?? '').length > 255)) throw new Error('the name of a package is too long')
  const tops = files.map((file) => declare(file, file.package ?? '', file, file.messageType))
  for (const [{ name: scope, fields }, { field = [], oneofDecl = [] }, { syntax }] of declared)
    for (const proto of field) {
      const typeName = proto.typeName ? resolve(scope, proto) : undefined
      if (typeName !== undefined) {
        proto.typeName = `.${typeName}`
        proto.type ??= fieldTypes.indexOf(enums.has(typeName) ? 'enum' : 'message') + 1
      }
      const { name, number, label = labels.optional, oneofIndex = -1, proto3Optional } = proto
      const type = fieldTypes[(proto.type ?? 0) - 1]
      if (!name || type === undefined || !(number > 0) || fields.has(number))
        throw new Error(`field ${name} of ${scope} has an invalid name, type or number`)
      const oneof = proto3Optional ? undefined : oneofDecl[oneofIndex]?.name
      const [message, symbols] = [messages.get(typeName ?? ''), enums.get(typeName ?? '')]
      const isLabelled = label !== labels.optional || proto3Optional === true || (syntax !== 'proto3' && !oneof)
      fields.set(number, { name, number, type, label, isLabelled, oneof, typeName, message, symbols })
    }
  return tops
}

/** Returns the messages together with all messages that are declared inside them. */
export function withNested(messages: readonly Message[]): Message[] {
  return messages.flatMap((message) => [message, ...withNested(message.nested)])
}
