/**
 * Carries schemas from one cluster's registry to another's, which gives them its own numbers. The sender is not
 * trusted: it adds versions only to the subjects of the name that it may write to. See docs/internals/links.md.
 */
import { z } from 'zod'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { expecting } from '../../base/tasks.ts'
import type { SchemaReference } from '../../base/types.ts'
import { linkedSubjectOf, subjectOf } from '../../base/wire/schema.ts'
import type { Catalog, Version } from './catalog.ts'
import type { Source } from './compiled.ts'
import { metadataShape, numbered, ruleSetShape } from './contract.ts'
import { invalidSchema, refused } from './errors.ts'
import { type RegisterOptions, requireWritable } from './registration.ts'

const name = z.string().min(1).max(limits.schemaSubjectBytesMax)
const versionShape = z.object({
  subject: name,
  version: z.int(),
  format: z.enum(['avro', 'json', 'protobuf', 'pulsar']),
  schema: z.string(),
  references: z.array(z.object({ name, subject: name, version: z.int() })).max(limits.schemaReferencesMax),
  metadata: metadataShape.optional(),
  ruleSet: ruleSetShape.optional(),
  label: z.object({ name: z.string(), properties: z.record(z.string(), z.string()) }).optional(),
})
type Carried = z.infer<typeof versionShape>

const bundleShape = z.object({
  schema: versionShape,
  /** The versions that the schema needs, each after the versions that it needs itself. */
  needed: z.array(versionShape).max(limits.schemaReferencesMax),
})

interface Registry {
  readonly journal: { readonly catalog: Catalog }
  find(subject: string, source: Source): Promise<Version | undefined>
  register(subject: string, source: Source, options: RegisterOptions): Promise<Version>
}

export interface Arrival {
  /** The topic, queue or log of the records. */
  readonly name: string
  /** Set if the records name the number of a version, as Pulsar's do, which only `NAME-value` can give them. */
  readonly isNumbered: boolean
}

const placeOf = ({ subject, version }: Pick<SchemaReference, 'subject' | 'version'>): string => `${version} ${subject}`

/** Returns a version with all that it refers to, for JSON. */
export function bundleOf(catalog: Catalog, version: Version): object {
  const needed = new Map<string, object>()
  const carriedOf = (own: Version): object => {
    for (const reference of own.references) {
      const found = needed.has(placeOf(reference)) ? undefined : catalog.find(reference.subject, reference.version)
      if (found !== undefined) needed.set(placeOf(reference), carriedOf(found))
    }
    const { subject, version, format, schema, references, label } = own
    return { subject, version, format, schema, references, label, ...numbered(own, undefined) }
  }
  const schema = carriedOf(version)
  return { schema, needed: [...needed.values()] }
}

/** Registers the result of `bundleOf`. Rejects with `InvalidSchema`, `IncompatibleSchema` or `SchemaRefused`. */
export async function adopt(schemas: Registry, given: unknown, arrival: Arrival): Promise<Version> {
  const bundle = bundleShape.safeParse(given).data
  if (bundle === undefined) throw invalidSchema('the other cluster has sent it in an unknown form')
  const known = new Map<string, Version>()
  const sourceOf = ({ format, schema, references, metadata, ruleSet }: Carried): Source => {
    const own = references.map((reference) => {
      const found = known.get(placeOf(reference))
      if (found === undefined) throw invalidSchema(`it has come without ${reference.name}, which it refers to`)
      return { name: reference.name, subject: found.subject, version: found.version }
    })
    return { format, schema, references: own, metadata, ruleSet }
  }
  // Unrelated schemas share this subject, so they are not compared.
  const setAside = (source: Source): Promise<Version> =>
    add(schemas, linkedSubjectOf(arrival.name), source, { isImport: true })
  for (const each of bundle.needed) {
    const source = sourceOf(each)
    known.set(placeOf(each), (await schemas.find(each.subject, source)) ?? (await setAside(source)))
  }

  const source = sourceOf(bundle.schema)
  const { subject, label } = bundle.schema
  if (arrival.isNumbered) return add(schemas, subjectOf(arrival.name), source, { label, dialect: 'pulsar' })
  if (subject !== subjectOf(arrival.name) && subject !== `${arrival.name}-key`) return setAside(source)
  const isUnwelcome = (error: unknown): boolean =>
    isError(error, 'IncompatibleSchema') || isError(error, 'SchemaRefused')
  // Confluent's serializers register a schema without checking its defaults, so the source may have such a schema.
  const added = await add(schemas, subject, source, { isExact: true }).catch(expecting(isUnwelcome))
  return added ?? setAside(source)
}

async function add(schemas: Registry, subject: string, source: Source, options: RegisterOptions): Promise<Version> {
  const found = await schemas.find(subject, source)
  if (found !== undefined) return found
  const { catalog } = schemas.journal
  requireWritable(catalog, subject)
  const { isFrozen, isAutoUpdated } = catalog.settingsOf(subject)
  if (!options.isImport && (isFrozen || isAutoUpdated === false))
    throw refused(subject, 'mode', `subject ${subject} takes no versions from producers: register the schema there`)
  const versions = catalog.subjects.get(subject) ?? []
  const bytes = JSON.stringify([versions, source, options.label]).length
  if (versions.length >= limits.meshLinkSchemasMax || bytes > limits.meshLinkSchemaBytesMax)
    throw refused(subject, 'full', `subject ${subject} is too large for a link: delete unused versions permanently`)
  return schemas.register(subject, source, options)
}
