/** The format `protobuf`. The rules for compatibility follow those that Confluent documents. */
import { hash } from 'node:crypto'
import { type Budget, type Compiled, type Forms, type Imported, Misfit } from '../compiled.ts'
import { Cursor } from '../cursor.ts'
import { base64Of, type FileProto, fileOf, filesIn, labels, wellKnown } from './files.ts'
import { exactFormOf, inNormalOrder, normalFormOf } from './forms.ts'
import { type Field, link, type Message, withNested } from './messages.ts'
import { textOf } from './text.ts'
import { checkMessageJson, readMessage } from './values.ts'

/** The types in one of these sets have the same encoding. */
const alike = [
  'int32 uint32 int64 uint64 bool enum',
  'sint32 sint64',
  'string bytes',
  'fixed32 sfixed32',
  'fixed64 sfixed64',
]

export class ProtobufSchema implements Compiled {
  readonly kind = 'Protobuf'
  readonly canonical: string
  readonly #file: FileProto
  /** Taken before the type names are resolved. */
  readonly #exact: string
  readonly #messages: readonly Message[]
  /** The message of a value that does not name its message. */
  readonly root: Message | undefined

  /** The last file is the schema itself. Throws if a file is invalid. */
  private constructor(given: readonly FileProto[], rootName?: string) {
    const names = new Set(given.map(({ name }) => name))
    const missing = [...new Set(given.flatMap(({ dependency = [] }) => dependency))].filter((name) => !names.has(name))
    const unknown = missing.find((name) => !/^(google|confluent)\//.test(name))
    // As in Confluent's registry, a reference under another name may supply the types.
    if (unknown !== undefined && given.length === 1)
      throw new Error(`it imports ${unknown}, but has no reference of that name`)
    this.#exact = hash('sha256', exactFormOf(given.at(-1) ?? {}))
    const linked = link([...missing.flatMap((name) => wellKnown(name) ?? []), ...given])
    this.#file = given.at(-1) ?? {}
    this.#messages = linked.at(-1) ?? []
    const { package: name, enumType = [], service = [], extension = [] } = this.#file
    const messages = withNested(this.#messages)
    if (messages.length + enumType.length + service.length + extension.length + given.length < 2)
      throw new Error('it declares nothing')
    this.root = rootName === undefined ? messages[0] : withNested(linked.flat()).find((each) => each.name === rootName)
    if (rootName !== undefined && this.root === undefined) throw new Error(`it has no message ${rootName}`)
    const ordered = [...messages.filter((each) => !each.isMapEntry), ...messages.filter((each) => each.isMapEntry)]
    this.canonical = JSON.stringify([
      name ?? '',
      ordered.map((message) => [message.name, [...message.fields.values()].map(canonicalOf)]),
      enumType.map((each) => [each.name, each.value?.map((value) => [value.name, value.number ?? 0])]),
      [...service, ...extension].map((each) => each.name),
    ])
  }

  static of(text: string, imported: readonly Imported[] = []): ProtobufSchema {
    return new ProtobufSchema([...imported.map(({ name, schema }) => ({ ...fileOf(schema), name })), fileOf(text)])
  }

  /** Reads the JSON in which Pulsar describes a schema of the type `PROTOBUF_NATIVE`. */
  static ofPulsar(text: string): ProtobufSchema {
    const { fileDescriptorSet, rootMessageTypeName, rootFileDescriptorName } = JSON.parse(text)
    const files = filesIn(fileDescriptorSet)
    const isRoot = ({ name }: FileProto) => Number(name === rootFileDescriptorName)
    return new ProtobufSchema(
      files.sort((one, other) => isRoot(one) - isRoot(other)),
      String(rootMessageTypeName),
    )
  }

  forms(): Forms {
    return { exact: this.#exact, normal: normalFormOf(this.#file) }
  }

  fieldNames(): string[] {
    return this.#messages.flatMap(({ fields }) => Array.from(fields.values(), ({ name }) => name))
  }

  /** Returns the file's descriptor in base64. */
  serialized(): string {
    return base64Of({ name: 'default', ...this.#file })
  }

  /** Returns the file as text, optionally in its normal order, or undefined if the text would be another schema. */
  text(isNormal = false): string | undefined {
    try {
      const text = textOf(isNormal ? inNormalOrder(this.#file) : this.#file)
      if (isNormal) return normalFormOf(fileOf(text)) === normalFormOf(this.#file) ? text : undefined
      return hash('sha256', exactFormOf(fileOf(text))) === this.#exact ? text : undefined
    } catch {
      // A descriptor can have parts that give no valid text. The caller then keeps what it has.
      return undefined
    }
  }

  read(payload: Buffer, budget: Budget, isFramed = false): unknown {
    const cursor = new Cursor(payload)
    return readMessage(known(isFramed ? this.#messageAt(cursor) : this.root), cursor, budget)
  }

  checkJson(value: unknown, budget: Budget): void {
    checkMessageJson(known(this.root), value, budget)
  }

  problemsReading(writer: ProtobufSchema, budget: Budget): string[] {
    const [own, other] = [this.#file.package ?? '', writer.#file.package ?? '']
    if (own !== other) return [`the package is written as '${other}' but read as '${own}'`]
    const read = new Map(withNested(this.#messages).map((message) => [message.name, message]))
    const missing = withNested(writer.#messages).filter(({ name, isMapEntry }) => !read.has(name) && !isMapEntry)
    const changed = pairsOf(read, withNested(writer.#messages), budget).flatMap((pair) => messageProblems(...pair))
    return [...missing.map(({ name }) => `message ${name} is missing in the reader`), ...changed]
  }

  /** Confluent's framing names the message by its position in the file. An empty list means the first message. */
  #messageAt(cursor: Cursor): Message | undefined {
    let [found, candidates] = [this.#messages[0], this.#messages]
    for (let left = Number(cursor.zigzag()); left > 0 && found !== undefined; left--) {
      found = candidates[Number(cursor.zigzag())]
      candidates = found?.nested ?? []
    }
    return found
  }
}

/** Pairs the messages of the same name, and the messages that their fields use. These may come from other packages. */
function pairsOf(
  read: ReadonlyMap<string, Message>,
  written: readonly Message[],
  budget: Budget,
): [Message, Message][] {
  const pairs = new Map<string, [Message, Message]>()
  const add = (reader?: Message, writer?: Message) => {
    if (reader === undefined || writer === undefined) return
    if (reader.localName === writer.localName || (reader.isMapEntry && writer.isMapEntry))
      pairs.set(`${reader.name} ${writer.name}`, [reader, writer])
  }
  for (const message of written) add(read.get(message.name), message)
  // The iteration also visits the pairs that it adds.
  for (const [reader, writer] of pairs.values()) {
    budget.spend(10 * (reader.fields.size + writer.fields.size))
    for (const { number, message } of reader.fields.values()) add(message, writer.fields.get(number)?.message)
  }
  return [...pairs.values()]
}

function known(message: Message | undefined): Message {
  if (message === undefined) throw new Misfit('names a message that the schema lacks')
  return message
}

function canonicalOf({ name, number, type, typeName, label, oneof, symbols = new Map() }: Field): unknown[] {
  return [name, number, typeName ?? type, label, oneof, [...symbols]]
}

function messageProblems(reader: Message, writer: Message): string[] {
  const problems: string[] = []
  const say = ({ name, number }: Field, text: string) =>
    problems.push(`field ${name} (${number}) of ${reader.name} ${text}`)
  /** For each oneof of the reader, where the writer has the last of its fields. */
  const sources = new Map<string, string | number>()
  for (const field of reader.fields.values()) {
    const written = writer.fields.get(field.number)
    if (field.label === labels.required && written?.label !== labels.required)
      say(field, 'is required by the reader, but may not be written')
    if (written === undefined) continue
    if (!isSameEncoding(field, written))
      say(field, `is written as ${written.typeName ?? written.type} but read as ${field.typeName ?? field.type}`)
    else if (written.label === labels.repeated && field.label !== labels.repeated && !isSized(field))
      say(field, 'is repeated only in the writer')
    else if (field.label === labels.repeated && written.label !== field.label && written.isLabelled && !isSized(field))
      say(field, 'is repeated only in the reader')
    if (field.oneof === undefined) continue
    const source = written.oneof ?? written.number
    if ((sources.get(field.oneof) ?? source) !== source) say(field, `has joined other fields in oneof ${field.oneof}`)
    sources.set(field.oneof, source)
  }
  // A oneof may go as a whole. It stays if the reader has its name or one of its fields.
  const kept = [...writer.fields.values()].filter(({ number }) => reader.fields.has(number))
  const oneofs = new Set([...reader.fields.values(), ...kept].map(({ oneof }) => oneof))
  for (const written of writer.fields.values()) {
    if (reader.fields.has(written.number)) continue
    if (written.label === labels.required) say(written, 'is required, but is missing in the reader')
    else if (written.oneof !== undefined && oneofs.has(written.oneof))
      say(written, `is missing from oneof ${written.oneof} in the reader`)
  }
  return problems
}

function isSized({ type }: Field): boolean {
  return type === 'string' || type === 'bytes' || type === 'message'
}

function isSameEncoding(one: Field, other: Field): boolean {
  // The keys and values of two maps are compared as the fields of their entries.
  if (one.message?.isMapEntry && other.message?.isMapEntry) return true
  const isSameName =
    one.message && other.message ? one.message.localName === other.message.localName : one.typeName === other.typeName
  if (one.type === 'message' || one.type === 'group') return one.type === other.type && isSameName
  return one.type === other.type || alike.some((set) => [one, other].every(({ type }) => set.split(' ').includes(type)))
}
