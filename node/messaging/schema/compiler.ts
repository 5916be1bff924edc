/** Compiles schemas together with their references, and caches the results. Each library is loaded on first use. */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { SchemaReference } from '../../base/types.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { Catalog, Version } from './catalog.ts'
import type { Compiled, Imported, Source } from './compiled.ts'
import { invalidSchema } from './errors.ts'

export interface Candidate {
  readonly compiled: Compiled
  readonly print: string
}

export class Compiler {
  /** By print, and in the order in which they were added. */
  readonly #cache = new Map<string, { compiled: Compiled; bytes: number }>()
  #bytes = 0

  cached({ print }: Version): Compiled | undefined {
    return this.#cache.get(print)?.compiled
  }

  async of(version: Version, catalog: Catalog): Promise<Compiled> {
    const known = this.cached(version)
    if (known !== undefined) return known
    const imported = importsOf(version, catalog)
    const compiled = await compile(version, imported)
    // Even a small schema needs several kilobytes when it is compiled.
    const bytes = imported.reduce((sum, { schema }) => sum + schema.length, version.schema.length + 2_000)
    for (const [print, each] of this.#cache) {
      if (print !== version.print && this.#bytes + bytes <= limits.schemaCompiledBytesMax) break
      this.#cache.delete(print)
      this.#bytes -= each.bytes
    }
    if (!this.#cache.has(version.print)) this.#bytes += bytes
    this.#cache.set(version.print, { compiled, bytes })
    return compiled
  }

  /** Compiles a schema that a client has sent. Rejects with `InvalidSchema`. */
  async candidate(source: Source, catalog: Catalog): Promise<Candidate> {
    if (Buffer.byteLength(source.schema) > limits.schemaBytesMax)
      throw invalidSchema(`it has more than ${limits.schemaBytesMax} bytes`)
    const compiled = await compile(source, importsOf(source, catalog))
    const references = source.references.map(({ name, subject, version }) =>
      JSON.stringify([name, subject, version, catalog.find(subject, version)?.id]),
    )
    return { compiled, print: hash('sha256', JSON.stringify([compiled.kind, compiled.canonical, references.sort()])) }
  }
}

async function compile({ format, schema }: Source, imported: readonly Imported[]): Promise<Compiled> {
  const build = await builderOf(format)
  try {
    return await build(schema, imported)
  } catch (error) {
    throw invalidSchema(error instanceof RangeError ? 'it nests too deeply' : reasonOf(error), error)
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
