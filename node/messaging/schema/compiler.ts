/** Compiles schemas together with their references, and caches the results. Each library is loaded on first use. */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { SchemaReference } from '../../base/types.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { Catalog, Version } from './catalog.ts'
import type { Compiled, Forms, Imported, Source } from './compiled.ts'
import { contractBytesOf } from './contract.ts'
import { invalidSchema } from './errors.ts'

export interface Candidate {
  readonly compiled: Compiled
  readonly print: string
  /** As hashes, which include the references. */
  readonly forms: Forms
}

export class Compiler {
  /** By id, and in the order in which they were added. */
  readonly #cache = new Map<number, { version: Version; compiled: Compiled; bytes: number }>()
  readonly #forms = new WeakMap<Version, Forms>()
  #bytes = 0

  cached({ id, print, schema }: Version): Compiled | undefined {
    const entry = this.#cache.get(id)
    // After a recovery of the log, an id can belong to another schema.
    return entry?.version.print === print && entry.version.schema === schema ? entry.compiled : undefined
  }

  async of(version: Version, catalog: Catalog): Promise<Compiled> {
    const known = this.cached(version)
    if (known !== undefined) return known
    const imported = importsOf(version, catalog)
    const compiled = await compile(version, imported)
    // Even a small schema needs several kilobytes when it is compiled.
    const bytes = imported.reduce((sum, { schema }) => sum + schema.length, version.schema.length + 2_000)
    for (const id of [version.id, ...this.#cache.keys()]) {
      this.#bytes -= this.#cache.get(id)?.bytes ?? 0
      this.#cache.delete(id)
      if (this.#bytes + bytes <= limits.schemaCompiledBytesMax) break
    }
    this.#bytes += bytes
    this.#cache.set(version.id, { version, compiled, bytes })
    return compiled
  }

  /** Computes the forms of a version that was stored without them. */
  async formsOf(version: Version, catalog: Catalog): Promise<Forms> {
    const forms = this.#forms.get(version) ?? candidateOf(await this.of(version, catalog), version, catalog).forms
    this.#forms.set(version, forms)
    return forms
  }

  /** Compiles a schema that a client has sent. Rejects with `InvalidSchema`. */
  async candidate(source: Source, catalog: Catalog): Promise<Candidate> {
    if (Buffer.byteLength(source.schema) > limits.schemaBytesMax)
      throw invalidSchema(`it has more than ${limits.schemaBytesMax} bytes`)
    if (contractBytesOf(source) > limits.schemaContractBytesMax)
      throw invalidSchema(`its metadata and rules have more than ${limits.schemaContractBytesMax} bytes`)
    const compiled = await compile(source, importsOf(source, catalog))
    try {
      return candidateOf(compiled, source, catalog)
    } catch (error) {
      throw asInvalid(error)
    }
  }
}

function asInvalid(error: unknown): Error {
  return invalidSchema(error instanceof RangeError ? 'it nests too deeply' : reasonOf(error), error)
}

function candidateOf(compiled: Compiled, source: Source, catalog: Catalog): Candidate {
  const { kind, canonical } = compiled
  const references = source.references.map(({ name, subject, version }) =>
    JSON.stringify([name, subject, version, catalog.find(subject, version)?.id]),
  )
  const hashOf = (text: string, used = references.toSorted()) => hash('sha256', JSON.stringify([kind, text, used]))
  const { exact, normal } = compiled.forms?.() ?? { exact: canonical, normal: canonical }
  return { compiled, print: hashOf(canonical), forms: { exact: hashOf(exact, references), normal: hashOf(normal) } }
}

async function compile({ format, schema }: Source, imported: readonly Imported[]): Promise<Compiled> {
  const build = await builderOf(format)
  try {
    return await build(schema, imported)
  } catch (error) {
    throw asInvalid(error)
  }
}

type Builder = (text: string, imported: readonly Imported[]) => Compiled | Promise<Compiled>

async function builderOf(format: Source['format']): Promise<Builder> {
  if (format === 'protobuf') return (await import('./protobuf/protobuf.ts')).ProtobufSchema.of
  if (format === 'pulsar') {
    const { compilePulsar } = await import('./pulsar.ts')
    return (text) => compilePulsar(JSON.parse(text))
  }
  const Schema =
    format === 'avro' ? (await import('./avro/avro.ts')).AvroSchema : (await import('./json/json.ts')).JsonSchema
  return (text, imported) => new Schema(text, imported)
}

/** Lists the schemas that a schema needs, each after the schemas that it needs itself. Throws `InvalidSchema`. */
function importsOf({ format, references, schema }: Source, catalog: Catalog): Imported[] {
  const imported: Imported[] = []
  const seen = new Set<string>()
  let bytes = schema.length
  const add = ({ name, subject, version }: SchemaReference) => {
    const found = catalog.find(subject, version)
    if (found?.format !== format)
      throw invalidSchema(`it refers to version ${version} of ${subject}, which is missing or has another format`)
    // Avro refuses a type that is defined twice, even under two names of references.
    const key = format === 'avro' ? found.print : name
    if (seen.has(key)) return
    bytes += found.schema.length
    if (seen.add(key).size > limits.schemaReferencesMax || bytes > 4 * limits.schemaBytesMax)
      throw invalidSchema('it refers to too many or too large schemas')
    for (const each of found.references) add(each)
    imported.push({ name, schema: found.schema })
  }
  for (const each of references) add(each)
  return imported
}
