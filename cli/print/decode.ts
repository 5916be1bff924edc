/** Decodes the values that name a schema, for the commands that print records. */
import { Option } from 'commander'
import { type Headers, isError, type Peer } from '../../node/index.ts'
import { tell } from '../output.ts'

interface Stored {
  readonly value: Uint8Array
  readonly headers: Headers
}

/** The header of a record that a Pulsar client wrote with a schema. */
const schemaVersionHeader = 'grapevine-schema-version'
/** Any binary value can look as if it named a schema. An id without a schema is not asked about for this long. */
const unknownMs = 10_000
/** A request ends with the value that exceeds this size, so that the local API accepts the request. */
const requestBytes = 256 * 1_024

export function rawOption(): Option {
  return new Option('--raw', 'print the stored bytes of a value that names a schema, instead of decoding it as JSON')
}

export class Decoder {
  readonly #peer: Peer
  readonly #unknownIds = new Set<number | undefined>()
  #unknownSince = 0
  #isRaw: boolean

  constructor(peer: Peer, isRaw: boolean) {
    this.#peer = peer
    this.#isRaw = isRaw
  }

  /** Returns the value of each record: as JSON if its schema can decode it, and otherwise unchanged. */
  async valuesOf<R extends Stored>(records: readonly R[], sourceOf: (record: R) => string): Promise<Uint8Array[]> {
    const decoded = new Map<R, Uint8Array>()
    const marked = this.#isRaw ? [] : records.filter((record) => this.#namesSchema(record))
    try {
      for (const [source, all] of Map.groupBy(marked, sourceOf))
        for (const part of partsOf(all)) await this.#decode(source, part, decoded)
    } catch (error) {
      // The records are worth more than their form.
      if (!isError(error)) throw error
      tell(`values are printed without their schemas: ${error.message}`)
      this.#isRaw = true
    }
    return records.map((record) => decoded.get(record) ?? record.value)
  }

  #namesSchema({ value, headers }: Stored): boolean {
    if (headers[schemaVersionHeader] !== undefined) return true
    const id = framedIdOf(value)
    if (id === undefined || id === 0 || id >= 2 ** 31) return false
    if (performance.now() - this.#unknownSince > unknownMs) this.#unknownIds.clear()
    return !this.#unknownIds.has(id)
  }

  async #decode(name: string, records: readonly Stored[], decoded: Map<Stored, Uint8Array>): Promise<void> {
    const schemas = this.#peer.schemas()
    const texts = await schemas.decode(name, records)
    for (const [at, record] of records.entries()) {
      const text = texts[at]
      if (typeof text === 'string') decoded.set(record, Buffer.from(text))
    }
    const failed = records.find((record) => !decoded.has(record) && record.headers[schemaVersionHeader] === undefined)
    const id = failed && framedIdOf(failed.value)
    if (id === undefined) return
    await schemas.byId(id).catch((error) => {
      if (isError(error, 'SchemaRefused')) return
      if (!isError(error, 'NoSchema')) throw error
      if (this.#unknownIds.size === 0) this.#unknownSince = performance.now()
      this.#unknownIds.add(id)
    })
  }
}

/** Confluent's serializers begin a value with a zero byte and the id of its schema. */
function framedIdOf(value: Uint8Array): number | undefined {
  return value[0] === 0 && value.length >= 5 ? new DataView(value.buffer, value.byteOffset).getUint32(1) : undefined
}

function* partsOf<R extends Stored>(records: readonly R[]): Generator<R[]> {
  let [first, bytes] = [0, 0]
  for (const [at, { value, headers }] of records.entries()) {
    bytes += value.length + JSON.stringify(headers).length
    if (bytes < requestBytes && at < records.length - 1) continue
    yield records.slice(first, at + 1)
    ;[first, bytes] = [at + 1, 0]
  }
}
