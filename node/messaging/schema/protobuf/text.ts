/** Writes a file descriptor as a `.proto` file, for people and for clients that read only text. */
import { isObject, type JsonObject } from '../compiled.ts'
import { type EnumProto, type FieldProto, type FileProto, fieldTypes, labels, type MessageProto } from './files.ts'

/** Leaves out extensions, groups and custom options, so the caller must check that the text is the same schema. */
export function textOf(file: FileProto): string {
  const syntax = file.syntax ?? 'proto2'
  const head = [`syntax = "${syntax}";`, ...(file.package ? [`package ${file.package};`] : [])]
  const imports = (file.dependency ?? []).map((name) => `import ${JSON.stringify(name)};`)
  const types = [
    ...(file.messageType ?? []).flatMap((each) => messageOf(each, syntax)),
    ...(file.enumType ?? []).flatMap(enumOf),
  ]
  const sections = [head, imports, statementsOf(file, 'file'), types, (file.service ?? []).flatMap(serviceOf)]
  return sections
    .filter(({ length }) => length > 0)
    .map((lines) => `${lines.join('\n')}\n`)
    .join('\n')
}

function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => `  ${line}`), '}']
}

function messageOf(message: MessageProto, syntax: string): string[] {
  const { name, field = [], oneofDecl = [], nestedType = [], enumType = [] } = message
  const entries = new Map(nestedType.filter(({ options }) => options?.mapEntry).map((each) => [each.name, each]))
  const lineOf = (each: FieldProto, label: string) => {
    const entry = entries.get(each.typeName?.split('.').at(-1) ?? '')
    const type = entry ? `map<${entry.field?.map(typeOf).join(', ')}>` : `${label}${typeOf(each)}`
    return `${type} ${each.name} = ${each.number}${inlineOf(each, 'field')};`
  }
  const groups = Map.groupBy(field, (each) => (each.proto3Optional ? each : (each.oneofIndex ?? each)))
  const fields = [...groups].flatMap(([key, members]) =>
    typeof key === 'number'
      ? block(
          `oneof ${oneofDecl[key]?.name}`,
          members.map((each) => lineOf(each, '')),
        )
      : lineOf(key, labelOf(key, syntax)),
  )
  const nested = nestedType.filter((each) => !entries.has(each.name)).flatMap((each) => messageOf(each, syntax))
  return block(`message ${name}`, [
    ...reservedOf(message, 1),
    ...statementsOf(message, 'message'),
    ...fields,
    ...nested,
    ...enumType.flatMap(enumOf),
  ])
}

function typeOf({ typeName, type = 0 }: FieldProto): string {
  return typeName || String(fieldTypes[type - 1])
}

function labelOf({ label, proto3Optional }: FieldProto, syntax: string): string {
  if (label === labels.repeated || label === labels.required)
    return label === labels.repeated ? 'repeated ' : 'required '
  return proto3Optional || syntax === 'proto2' ? 'optional ' : ''
}

function enumOf(type: EnumProto): string[] {
  const values = (type.value ?? []).map((each) => `${each.name} = ${each.number ?? 0}${inlineOf(each, 'enum_value')};`)
  return block(`enum ${type.name}`, [...reservedOf(type, 0), ...statementsOf(type, 'enum'), ...values])
}

function serviceOf({ name, method = [] }: { name: string; method?: JsonObject[] }): string[] {
  const side = (type: unknown, isStream: unknown) => `(${isStream ? 'stream ' : ''}${type})`
  const lines = method.map(
    (each) =>
      `rpc ${each.name} ${side(each.inputType, each.clientStreaming)} returns ${side(each.outputType, each.serverStreaming)};`,
  )
  return block(`service ${name}`, lines)
}

function reservedOf(type: object, past: 0 | 1): string[] {
  const { reservedRange = [], reservedName = [] } = type as { reservedRange?: JsonObject[]; reservedName?: string[] }
  const ranges = reservedRange.map(({ start = 0, end = 0 }) => [...new Set([start, Number(end) - past])].join(' to '))
  return [...ranges, ...reservedName.map((name) => JSON.stringify(name))].map((each) => `reserved ${each};`)
}

function statementsOf(part: object, kind: string): string[] {
  return optionsOf(part, kind).map((each) => `option ${each};`)
}

function inlineOf(part: object, kind: string): string {
  const options = optionsOf(part, kind)
  return options.length > 0 ? ` [${options.join(', ')}]` : ''
}

function optionsOf(part: object, kind: string): string[] {
  const { options, defaultValue, jsonName, name, type } = part as JsonObject
  const isText = ['string', 'bytes'].includes(fieldTypes[Number(type) - 1] ?? '')
  const own = [
    ...(defaultValue === undefined ? [] : [`default = ${isText ? JSON.stringify(defaultValue) : defaultValue}`]),
    ...(jsonName === undefined || jsonName === name ? [] : [`json_name = ${JSON.stringify(jsonName)}`]),
  ]
  const others = Object.entries(isObject(options) ? options : {})
    .filter(([key]) => !key.startsWith('('))
    .map(([key, value]) => {
      if (key === 'meta') return `(confluent.${kind}_meta) = { ${metaOf(Object(value)).join(', ')} }`
      return `${key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)} = ${JSON.stringify(value)}`
    })
  return [...own, ...others]
}

function metaOf({ doc, params = {}, tags }: JsonObject): string[] {
  const pairs = Object.entries(Object(params)).map(
    ([key, value]) => `{ key: ${JSON.stringify(key)}, value: ${JSON.stringify(value)} }`,
  )
  return [
    ...(doc === undefined ? [] : [`doc: ${JSON.stringify(doc)}`]),
    ...(pairs.length > 0 ? [`params: [${pairs.join(', ')}]`] : []),
    ...(tags === undefined ? [] : [`tags: ${JSON.stringify(tags)}`]),
  ]
}
