/**
 * Encodes and decodes OpenWire's "loose" encoding, without caches and stack traces. The gateway offers nothing else in
 * its greeting, and clients follow. A frame is a 32-bit length, a type code, and the fields from `structures.ts`.
 */
import { limits } from '../../base/limits.ts'
import { javaBytesOf, javaTextIn } from '../jms/java-text.ts'
import { ByteReader, type ByteWriter } from '../kit/bytes.ts'
import { ProtocolError } from './errors.ts'
import {
  type Draft,
  type FieldType,
  isSinceVersion10,
  type Kind,
  type Structure,
  structures,
  type Throwable,
} from './structures.ts'

interface Layout {
  readonly kind: Kind
  readonly code: number
  readonly fields: readonly { name: string; type: FieldType; since: number }[]
  /** Has all fields already. V8 would turn an object that gets so many fields one by one into a slow dictionary. */
  readonly blank: Readonly<Record<string, unknown>>
}

const layouts = Object.entries(structures).map(([name, [code, fields]]): Layout => {
  const kind = name as Kind
  const listed = Object.entries<FieldType>(fields)
  return {
    kind,
    code,
    blank: Object.fromEntries([['kind', kind], ...listed.map(([name]) => [name, undefined])]),
    fields: listed.map(([name, type]) => ({ name, type, since: isSinceVersion10(kind, name) ? 10 : 0 })),
  }
})
const byCode = new Map(layouts.map((layout) => [layout.code, layout]))
const byKind = new Map(layouts.map((layout) => [layout.kind, layout]))

const magicBytes = 8
const textBytesMax = 0xffff
const wordSize = 2 ** 32
/** Names and ids, which are the same bytes in Java's encoding. */
const shortAscii = /^[ -~]{0,100}$/

class Reader extends ByteReader {
  readonly #version: number
  #structures = 0

  constructor(frame: Buffer, version: number) {
    super(frame)
    this.#version = version
  }

  protected overrun(): Error {
    return new ProtocolError('a field extends past the end of its frame')
  }

  structure(depth: number): Structure {
    if (depth > limits.openWireDepthMax) throw new ProtocolError('structures are nested too deeply')
    const code = this.octet()
    const layout = byCode.get(code)
    if (layout === undefined) throw new ProtocolError(`the type ${code} is not supported`)
    const structure = { ...layout.blank }
    for (const { name, type, since } of layout.fields)
      if (since <= this.#version) structure[name] = this.#value(type, depth)
    return structure as Structure
  }

  #value(type: FieldType, depth: number): unknown {
    switch (type) {
      case 'boolean':
        return this.octet() !== 0
      case 'byte':
        return (this.octet() << 24) >> 24
      case 'int':
        return this.long() | 0
      case 'long':
        return (this.long() | 0) * wordSize + this.long()
      case 'magic':
        return this.raw(magicBytes).toString('latin1')
      case 'text':
        return this.#text()
      case 'bytes':
        return this.octet() === 0 ? undefined : this.longstr()
      case 'throwable':
        return this.octet() === 0 ? undefined : { className: this.#text(), message: this.#text() }
      case 'array':
        return this.octet() === 0 ? undefined : Array.from({ length: this.short() }, () => this.#nested('any', depth))
      default:
        return this.#nested(type, depth)
    }
  }

  #text(): string | undefined {
    return this.octet() === 0 ? undefined : this.text(this.short(), javaTextIn)
  }

  #nested(allowed: 'any' | readonly Kind[], depth: number): Structure | undefined {
    if (++this.#structures > limits.openWireStructuresMax) throw new ProtocolError('a frame has too many structures')
    if (this.octet() === 0) return undefined
    const structure = this.structure(depth + 1)
    if (allowed === 'any' || allowed.includes(structure.kind)) return structure
    throw new ProtocolError(`${structure.kind} is not allowed in place of ${allowed.join(' or ')}`)
  }
}

/** Decodes a frame without its length. Byte fields are views of `frame`. Throws `ProtocolError`. */
export function decode(frame: Buffer, version: number): Structure {
  return new Reader(frame, version).structure(0)
}

/** Writes a whole frame. A text is cut to the 65,535 bytes that its field can hold. */
export function encode(to: ByteWriter, command: Draft, version: number): void {
  to.sized(() => writeStructure(to, command, version))
}

function writeStructure(to: ByteWriter, draft: Draft, version: number): void {
  const { code, fields } = byKind.get(draft.kind) as Layout
  to.octet(code)
  for (const { name, type, since } of fields)
    if (since <= version) writeValue(to, type, (draft as Record<string, unknown>)[name], version)
}

function writeValue(to: ByteWriter, type: FieldType, value: unknown, version: number): void {
  if (type === 'boolean' || type === 'byte') to.octet(Number(value ?? 0) & 0xff)
  else if (type === 'int') to.long(Number(value ?? 0) >>> 0)
  else if (type === 'long') writeLong(to, Number(value ?? 0))
  else if (type === 'magic') to.raw(Buffer.from(value as string, 'latin1'))
  else {
    to.octet(value === undefined ? 0 : 1)
    if (value !== undefined) writeObject(to, type, value, version)
  }
}

function writeObject(to: ByteWriter, type: FieldType, value: unknown, version: number): void {
  if (type === 'text') writeText(to, value as string)
  else if (type === 'bytes') to.longstr(value as Buffer)
  else if (type === 'throwable') {
    writeValue(to, 'text', (value as Throwable).className, version)
    writeValue(to, 'text', (value as Throwable).message, version)
  } else if (type === 'array') {
    to.short((value as Draft[]).length)
    for (const each of value as Draft[]) writeValue(to, 'any', each, version)
  } else writeStructure(to, value as Draft, version)
}

function writeLong(to: ByteWriter, value: number): void {
  const high = Math.floor(value / wordSize)
  const isTooLarge = high >= 2 ** 31
  to.long(isTooLarge ? 2 ** 31 - 1 : high >>> 0)
  to.long(isTooLarge ? wordSize - 1 : value >>> 0)
}

function writeText(to: ByteWriter, text: string): void {
  if (shortAscii.test(text)) {
    to.short(text.length)
    to.ascii(text)
    return
  }
  const bytes = javaBytesOf(text)
  let length = Math.min(bytes.length, textBytesMax)
  // Java refuses a text that ends in the middle of a character.
  while (((bytes[length] ?? 0) & 0xc0) === 0x80) length--
  to.short(length)
  to.raw(length === bytes.length ? bytes : bytes.subarray(0, length))
}
