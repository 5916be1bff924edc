/** The format `pulsar`, which has all of Pulsar's schema types except `AVRO`. They are compared as Pulsar does. */
import { type PulsarDefinition, splitKeyValue } from '../../base/wire/schema.ts'
import { type Budget, type Compiled, type Dialect, exactly, jsonIn, Misfit, textIn, within } from './compiled.ts'

type Reader = (payload: Buffer) => unknown

const long: [number, Reader] = [8, (bytes) => exactly(bytes.readBigInt64BE())]
/** The size and the decoder of each type that has a fixed size. */
const fixed = new Map<string, [number, Reader]>([
  ['BOOLEAN', [1, (bytes) => bytes[0] !== 0]],
  ['INT8', [1, (bytes) => bytes.readInt8()]],
  ['INT16', [2, (bytes) => bytes.readInt16BE()]],
  ['INT32', [4, (bytes) => bytes.readInt32BE()]],
  ['FLOAT', [4, (bytes) => bytes.readFloatBE()]],
  ['DOUBLE', [8, (bytes) => bytes.readDoubleBE()]],
  ...['INT64', 'DATE', 'TIME', 'TIMESTAMP', 'LOCAL_DATE', 'LOCAL_TIME'].map((type) => [type, long] as const),
  ['INSTANT', [12, (bytes) => ({ seconds: long[1](bytes), nanos: bytes.readInt32BE(8) })]],
  ['LOCAL_DATE_TIME', [16, (bytes) => ({ day: long[1](bytes), nanos: long[1](bytes.subarray(8)) })]],
])

/** Throws if the definition is invalid. */
export async function compilePulsar(definition: PulsarDefinition): Promise<Compiled> {
  const { type, schema = '', key, value, isSeparated = false } = definition
  const kind = `Pulsar ${type}`
  if (type === 'KEY_VALUE' && key !== undefined && value !== undefined)
    return new KeyValue(await compilePulsar(key), await compilePulsar(value), isSeparated)
  if (type === 'PROTOBUF_NATIVE') {
    const { ProtobufSchema } = await import('./protobuf/protobuf.ts')
    const inner = ProtobufSchema.ofPulsar(schema)
    const name = inner.root?.name
    const native = {
      kind,
      name,
      canonical: `${name} ${inner.canonical}`,
      read: (payload: Buffer, budget: Budget) => inner.read(payload, budget),
      problemsReading: (writer: Compiled & { name: unknown }) =>
        writer.name === name ? [] : [`the message is written as ${writer.name} but read as ${name}`],
    }
    return native
  }
  if (type === 'AVRO' || type === 'JSON' || type === 'PROTOBUF') {
    const { AvroSchema } = await import('./avro/avro.ts')
    const inner = new AvroSchema(schema)
    const described = {
      kind,
      inner,
      canonical: inner.canonical,
      read(payload: Buffer, budget: Budget): unknown {
        if (type === 'AVRO') return inner.read(payload, budget)
        // The Avro description of a Protobuf message lacks the numbers of the fields.
        if (type === 'PROTOBUF') return payload.toString('base64')
        const parsed = jsonIn(payload)
        inner.checkJson(parsed, budget)
        return parsed
      },
      problemsReading: (writer: Compiled & { inner: typeof inner }, budget: Budget) =>
        inner.problemsReading(writer.inner, budget, 'pulsar'),
    }
    return described
  }
  return { kind, canonical: '', read: readerOf(type), problemsReading: () => [] }
}

function readerOf(type: string): Reader {
  if (type === 'STRING') return textIn
  if (type === 'NONE' || type === 'BYTES') return (payload) => payload.toString('base64')
  const [size, read] = fixed.get(type) ?? []
  if (read === undefined) throw new Error(`${String(type).slice(0, 50)} is not one of Pulsar's types`)
  return (payload) => {
    if (payload.length !== size) throw new Misfit(`has ${payload.length} bytes, but ${type} takes ${size}`)
    return read(payload)
  }
}

class KeyValue implements Compiled {
  readonly kind = 'Pulsar KEY_VALUE'
  readonly canonical: string
  readonly #parts: { readonly key: Compiled; readonly value: Compiled }
  readonly #isSeparated: boolean

  constructor(key: Compiled, value: Compiled, isSeparated: boolean) {
    this.canonical = JSON.stringify([key.kind, key.canonical, value.kind, value.canonical, isSeparated])
    this.#parts = { key, value }
    this.#isSeparated = isSeparated
  }

  read(payload: Buffer, budget: Budget): unknown {
    if (this.#isSeparated) return this.#parts.value.read(payload, budget)
    const [key, value] = splitKeyValue(payload) ?? []
    const read = (name: 'key' | 'value', bytes: Buffer | null | undefined) => {
      if (bytes === undefined) throw new Misfit('is not a key and a value')
      try {
        return bytes && this.#parts[name].read(bytes, budget)
      } catch (error) {
        throw within(error, name)
      }
    }
    return { key: read('key', key), value: read('value', value) }
  }

  problemsReading(writer: KeyValue, budget: Budget, dialect: Dialect): string[] {
    return (['key', 'value'] as const).flatMap((name) => {
      const [read, written] = [this.#parts[name], writer.#parts[name]]
      if (read.kind !== written.kind) return `the ${name} is written as ${written.kind} but read as ${read.kind}`
      return read.problemsReading(written, budget, dialect).map((problem) => `in the ${name}, ${problem}`)
    })
  }
}
