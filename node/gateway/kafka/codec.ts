/**
 * Encodes and decodes Kafka's messages in every version, by the descriptions in `apis.ts`.
 *
 * A field is described by its type and by options, as in `string? from=3 null=5 tag=1 default=null`. The type `[]` is
 * an array of structures, `{}` is one structure, and `?` allows null. `from` and `to` are the versions that have the
 * field, and `null` is the first version that allows null. A decoded message has the default in each absent field.
 */
import { apis } from './own-apis.ts'
import { MalformedRequest, type Reader, Writer } from './wire.ts'

type Struct = { readonly [name: string]: string | readonly [string, Struct] }

export type ApiName = keyof typeof apis

type Basic<T, Bytes> = T extends `[]${infer Item}`
  ? readonly Basic<Item, Bytes>[]
  : T extends 'string' | 'uuid'
    ? string
    : T extends 'bool'
      ? boolean
      : T extends 'bytes'
        ? Bytes
        : number
type TypeOf<Spec> = Spec extends `${infer T} ${string}` ? T : Spec
type WithNull<Spec, V> = TypeOf<Spec> extends `${string}?` ? V | null : V
type Plain<Spec> = TypeOf<Spec> extends `${infer T}?` ? T : TypeOf<Spec>

type Decoded<S> = {
  readonly [N in keyof S]: S[N] extends readonly [infer Spec, infer Inner]
    ? WithNull<Spec, Plain<Spec> extends '[]' ? readonly Decoded<Inner>[] : Decoded<Inner>>
    : WithNull<S[N], Basic<Plain<S[N]>, Buffer>>
}

/** A message to encode. An omitted field gets its default, and bytes may be given in several parts. */
type Given<S> = {
  readonly [N in keyof S]?: S[N] extends readonly [infer Spec, infer Inner]
    ? WithNull<Spec, Plain<Spec> extends '[]' ? readonly Given<Inner>[] : Given<Inner>>
    : WithNull<S[N], Basic<Plain<S[N]>, Uint8Array | readonly Uint8Array[]>>
}

export type Request<A extends ApiName> = Decoded<(typeof apis)[A]['request']>
export type Response<A extends ApiName> = Given<(typeof apis)[A]['response']>
/** The same messages as a client sees them. */
export type SentRequest<A extends ApiName> = Given<(typeof apis)[A]['request']>
export type ReceivedResponse<A extends ApiName> = Decoded<(typeof apis)[A]['response']>

/** The UUID that means "none". UUIDs are 32 hex digits. */
export const noUuid = '0'.repeat(32)

interface Coder {
  read(input: Reader): unknown
  write(out: Writer, value: never): void
  readonly initial: unknown
}

interface Context {
  readonly version: number
  /** Flexible versions write lengths as varints, and end each structure with tagged fields. */
  readonly isFlexible: boolean
}

const fixed: Readonly<Record<string, Coder>> = {
  bool: { initial: false, read: (input) => input.octet() !== 0, write: (out, is: boolean) => out.octet(Number(is)) },
  int8: {
    initial: 0,
    read: (input) => (input.octet() << 24) >> 24,
    write: (out, value: number) => out.octet(value & 255),
  },
  int16: {
    initial: 0,
    read: (input) => (input.short() << 16) >> 16,
    write: (out, value: number) => out.short(value & 65_535),
  },
  uint16: { initial: 0, read: (input) => input.short(), write: (out, value: number) => out.short(value) },
  int32: { initial: 0, read: (input) => input.long() | 0, write: (out, value: number) => out.long(value >>> 0) },
  int64: { initial: 0, read: (input) => input.int64(), write: (out, value: number) => out.int64(value) },
  float64: {
    initial: 0,
    read: (input) => input.raw(8).readDoubleBE(),
    write: (out, value: number) => out.float64(value),
  },
  uuid: {
    initial: noUuid,
    read: (input) => input.raw(16).toString('hex'),
    write: (out, id: string) => out.raw(Buffer.from(id, 'hex')),
  },
}

const coders = new Map<string, Coder>()

function coderOf(api: ApiName, side: 'request' | 'response', version: number): Coder {
  const key = `${api} ${side} ${version}`
  const coder = coders.get(key) ?? structCoder(apis[api][side], { version, isFlexible: version >= apis[api].flexible })
  coders.set(key, coder)
  return coder
}

/** Reads the body of a request, after the client id. Throws `MalformedRequest`. */
export function readRequest<A extends ApiName>(api: A, version: number, input: Reader): Request<A> {
  if (version >= apis[api].flexible) skipTags(input)
  return coderOf(api, 'request', version).read(input) as Request<A>
}

export function responseFrame<A extends ApiName>(
  api: A,
  version: number,
  id: number,
  response: Response<A>,
): Uint8Array[] {
  const out = new Writer()
  out.long(id)
  if (hasResponseTags(api, version)) out.varint(0)
  coderOf(api, 'response', version).write(out, response as never)
  return out.frame()
}

/** Encodes a request, for the clients in the simulator and the tests. */
export function requestFrame<A extends ApiName>(
  api: A,
  version: number,
  id: number,
  request: SentRequest<A>,
): Uint8Array[] {
  const out = new Writer()
  out.short(apis[api].key)
  out.short(version)
  out.long(id)
  // The client id is empty.
  out.short(0)
  if (version >= apis[api].flexible) out.varint(0)
  coderOf(api, 'request', version).write(out, request as never)
  return out.frame()
}

/** Encodes a request without its header, for a client library that writes the header itself. */
export function requestBody<A extends ApiName>(api: A, version: number, request: SentRequest<A>): Uint8Array[] {
  const out = new Writer()
  coderOf(api, 'request', version).write(out, request as never)
  return out.frame().slice(1)
}

/** Reads a response, after its correlation id. Throws `MalformedRequest`. */
export function readResponse<A extends ApiName>(api: A, version: number, input: Reader): ReceivedResponse<A> {
  if (hasResponseTags(api, version)) skipTags(input)
  return coderOf(api, 'response', version).read(input) as ReceivedResponse<A>
}

/** Reads a structure that is not flexible, such as the member data of consumers. Throws `MalformedRequest`. */
export function readStruct<const S extends Struct>(struct: S, input: Reader): Decoded<S> {
  return structCoder(struct, { version: 0, isFlexible: false }).read(input) as Decoded<S>
}

/** The inverse of `readStruct`. */
export function structBytes<const S extends Struct>(struct: S, value: Given<S>): Uint8Array[] {
  const out = new Writer()
  structCoder(struct, { version: 0, isFlexible: false }).write(out, value as never)
  return out.frame().slice(1)
}

/** A client must be able to read the response to `ApiVersions` before it knows the server's versions. */
function hasResponseTags(api: ApiName, version: number): boolean {
  return version >= apis[api].flexible && api !== 'apiVersions'
}

function skipTags(input: Reader, onTag: (tag: number) => void = () => undefined): void {
  const count = input.varint()
  input.expectItems(count)
  for (let left = count; left > 0; left--) {
    const [tag, size] = [input.varint(), input.varint()]
    const start = input.at
    onTag(tag)
    if (input.at > start + size) throw new MalformedRequest('a tagged field is longer than its size')
    input.at = start
    input.raw(size)
  }
}

function structCoder(struct: Struct, context: Context): Coder {
  const all = Object.entries(struct).map(([name, spec]) => ({ name, ...fieldOf(spec, context) }))
  const fields = all.filter(({ isPresent, tag }) => isPresent && tag === undefined)
  const tagged = all
    .filter(({ isPresent, tag }) => isPresent && tag !== undefined)
    .sort((a, b) => Number(a.tag) - Number(b.tag))
  const initial = Object.fromEntries(all.map(({ name, initial }) => [name, initial]))
  return {
    initial,
    read(input) {
      const value = { ...initial }
      for (const { name, coder } of fields) value[name] = coder.read(input)
      if (context.isFlexible)
        skipTags(input, (tag) => {
          const field = tagged.find((each) => each.tag === tag)
          if (field !== undefined) value[field.name] = field.coder.read(input)
        })
      return value
    },
    write(out, value: Record<string, never>) {
      for (const { name, coder, initial } of fields)
        coder.write(out, (value[name] === undefined ? initial : value[name]) as never)
      if (!context.isFlexible) return
      const given = tagged.filter(({ name }) => value[name] !== undefined)
      out.varint(given.length)
      for (const { name, coder, tag = 0 } of given) {
        const field = new Writer()
        coder.write(field, value[name] as never)
        const bytes = Buffer.concat(field.frame().slice(1))
        out.varint(tag)
        out.varint(bytes.length)
        out.raw(bytes)
      }
    },
  }
}

function fieldOf(
  spec: Struct[string],
  context: Context,
): { coder: Coder; initial: unknown; isPresent: boolean; tag: number | undefined } {
  const [text, inner] = typeof spec === 'string' ? [spec] : spec
  const [typeText = '', ...pairs] = text.split(' ')
  const options = new Map(pairs.map((pair) => pair.split('=') as [string, string]))
  const numberOf = (option: string) => (options.has(option) ? Number(options.get(option)) : undefined)
  const { version } = context
  const isNullable = typeText.endsWith('?') && version >= (numberOf('null') ?? 0)
  const coder = coderFor(typeText.replace('?', ''), inner, { ...context, isNullable })
  const given = options.get('default')
  return {
    coder,
    initial: given === undefined ? coder.initial : JSON.parse(given),
    isPresent: version >= (numberOf('from') ?? 0) && version <= (numberOf('to') ?? version),
    tag: numberOf('tag'),
  }
}

function coderFor(type: string, inner: Struct | undefined, context: Context & { isNullable: boolean }): Coder {
  if (type === '{}')
    return context.isNullable ? optional(structCoder(inner ?? {}, context)) : structCoder(inner ?? {}, context)
  if (type.startsWith('[]')) {
    const item = coderFor(type.slice(2) || '{}', inner, { ...context, isNullable: false })
    return sized<readonly never[]>(context, 'int32', {
      initial: [],
      read(input, count) {
        input.expectItems(count)
        return Array.from({ length: count }, () => item.read(input) as never)
      },
      write(out, items, writeLength) {
        writeLength(items.length)
        for (const each of items) item.write(out, each)
      },
    })
  }
  if (type === 'string') return sized(context, 'int16', strings)
  return type === 'bytes' ? sized(context, 'int32', byteStrings) : (fixed[type] as Coder)
}

/** A value that is preceded by its length. */
interface Sized<V> {
  readonly initial: V
  read(input: Reader, length: number): V
  write(out: Writer, value: V, writeLength: (length: number) => void): void
}

const stringBytesMax = 2 ** 15 - 1

const strings: Sized<string> = {
  initial: '',
  read(input, length) {
    if (length > stringBytesMax) throw new MalformedRequest('a string is too long')
    return input.raw(length).toString()
  },
  write(out, text, writeLength) {
    const bytes = Buffer.from(text).subarray(0, stringBytesMax)
    writeLength(bytes.length)
    out.raw(bytes)
  },
}

const byteStrings: Sized<Uint8Array | readonly Uint8Array[]> = {
  initial: Buffer.alloc(0),
  read: (input, length) => input.raw(length),
  write(out, value, writeLength) {
    const parts = value instanceof Uint8Array ? [value] : value
    writeLength(parts.reduce((sum, part) => sum + part.length, 0))
    for (const part of parts) out.part(part)
  },
}

function sized<V>(
  { isFlexible, isNullable }: Context & { isNullable: boolean },
  width: 'int16' | 'int32',
  kind: Sized<V>,
): Coder {
  const plain = fixed[width] as Coder
  return {
    initial: kind.initial,
    read(input) {
      const length = isFlexible ? input.varint() - 1 : (plain.read(input) as number)
      if (length < 0 && !isNullable) throw new MalformedRequest('a field is null, which its version does not allow')
      return length < 0 ? null : kind.read(input, length)
    },
    write(out, value: V | null) {
      const writeLength = (length: number) => (isFlexible ? out.varint(length + 1) : plain.write(out, length as never))
      if (value === null && isNullable) writeLength(-1)
      else kind.write(out, value ?? kind.initial, writeLength)
    },
  }
}

function optional(coder: Coder): Coder {
  return {
    initial: coder.initial,
    read: (input) => (input.octet() >= 128 ? null : coder.read(input)),
    write(out, value) {
      out.octet(value === null ? 255 : 1)
      if (value !== null) coder.write(out, value)
    },
  }
}
