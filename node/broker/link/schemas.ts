/**
 * A record names its schema by a number, which means another schema in the next cluster. So the sender marks such
 * records, and adds each schema to its first record in a run. The receiver registers it, and changes the numbers.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import { framedIdOf, schemaVersionHeader, subjectOf, withFramedId } from '../../base/wire/schema.ts'
import { FlowBlocked } from '../../messaging/forward/forwarder.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import type { Version } from '../../messaging/schema/catalog.ts'
import type { NamespaceSchemas } from '../../messaging/schema/schema.ts'
import type { ForwardParts } from '../forward/parts.ts'
import type { End } from './sources.ts'

/** The places where a record can name a schema: Confluent's framing of its value or key, and Pulsar's header. */
const places = ['value', 'key', 'version'] as const
type Place = (typeof places)[number]

const mark = z.object({ place: z.enum(places), id: z.int(), bundle: z.unknown().optional() })
type Mark = z.infer<typeof mark>
const marks = z.array(mark).max(places.length)

/** Subjects have no name under which their schemas could be registered. */
function nameOf({ link, channel }: End): string {
  return channel.kind === 'subject' ? `link-${link}` : (channel.names[0] as string)
}

function keyBytesOf({ exact }: Parcel): Buffer | undefined {
  return exact?.key?.startsWith('\0') ? Buffer.from(exact.key, 'latin1') : undefined
}

/** Returns the ids in a record's framing. No schema has the id 0. */
function framedIdsOf(parcel: Parcel): number[] {
  const key = keyBytesOf(parcel)
  return [framedIdOf(parcel.value), key && framedIdOf(key)].filter((id): id is number => Boolean(id))
}

function mayNameSchema(parcel: Parcel): boolean {
  if (parcel.headers[schemaVersionHeader] !== undefined) return true
  return (parcel.value[0] === 0 || parcel.exact?.key?.[0] === '\0') && framedIdsOf(parcel).length > 0
}

export class SchemaSender {
  readonly #parts: ForwardParts
  readonly #end: End
  /** The places and ids of the schemas that this run has sent. The size of the registry limits them. */
  readonly #sent = new Set<string>()

  constructor(parts: ForwardParts, end: End) {
    this.#parts = parts
    this.#end = end
  }

  /** Call this for one batch after the other. Rejects with `NoMajority`. */
  async mark(parcels: readonly Parcel[]): Promise<readonly Parcel[]> {
    const { schemas: all, view } = this.#parts
    const { namespace } = this.#end
    const named = parcels.filter(mayNameSchema)
    if (named.length === 0) return parcels
    if (!all.isUsed(namespace)) await view.lookUp()
    if (!all.isUsed(namespace)) return parcels
    const schemas = await all.in(namespace)
    const { journal } = schemas
    const isKnown = (parcel: Parcel): boolean =>
      framedIdsOf(parcel).every((id) => journal.catalog.withId(id).length > 0) &&
      (parcel.headers[schemaVersionHeader] === undefined || this.#numberedIn(schemas, parcel) !== undefined)
    // Another peer may just have registered the schema.
    if (!named.every(isKnown)) await journal.confirm()
    const marked: Parcel[] = []
    for (const parcel of parcels) marked.push(mayNameSchema(parcel) ? await this.#marked(schemas, parcel) : parcel)
    return marked
  }

  async #marked(schemas: NamespaceSchemas, parcel: Parcel): Promise<Parcel> {
    const name = nameOf(this.#end)
    const key = keyBytesOf(parcel)
    const version = this.#numberedIn(schemas, parcel)
    // The values of Pulsar's producers have no framing, whatever their first bytes are.
    const value = version ? undefined : await schemas.values.writerOf(subjectOf(name), unpackContent(parcel).value)
    const found = { value, version, key: key && (await schemas.values.writerOf(`${name}-key`, key)) }
    const own: Mark[] = []
    for (const place of places) {
      const schema = found[place]
      if (schema === undefined) continue
      const { id } = schema
      const isSent = this.#sent.has(`${place} ${id}`)
      this.#sent.add(`${place} ${id}`)
      own.push({ place, id, bundle: isSent ? undefined : schemas.bundleOf(schema) })
    }
    // A version that this cluster lacks must not name one of the other cluster.
    const { [schemaVersionHeader]: number, ...others } = parcel.headers
    const headers = number !== undefined && version === undefined ? others : parcel.headers
    return { ...parcel, headers, schemas: own.length > 0 ? own : undefined }
  }

  #numberedIn({ journal }: NamespaceSchemas, { headers }: Parcel): Version | undefined {
    const number = headers[schemaVersionHeader]
    return number ? journal.catalog.find(subjectOf(nameOf(this.#end)), Number(number) + 1) : undefined
  }
}

export class SchemaReceiver {
  readonly #parts: ForwardParts
  readonly #end: End
  /** This cluster's versions, by the place and the id that the sender uses. */
  readonly #adopted = new Map<string, Pick<Version, 'subject' | 'version' | 'id'>>()

  constructor(parts: ForwardParts, end: End) {
    this.#parts = parts
    this.#end = end
  }

  /** Returns the parcels with this cluster's numbers. Rejects with the reason for which a schema is not accepted. */
  async renumber(parcels: readonly Parcel[]): Promise<readonly Parcel[]> {
    if (parcels.every((parcel) => parcel.schemas === undefined)) return parcels
    const schemas = await this.#parts.schemas.in(this.#end.namespace)
    const renumbered: Parcel[] = []
    for (let parcel of parcels) {
      const own = marks.safeParse(parcel.schemas ?? []).data
      if (own === undefined) throw new FlowBlocked('a message names its schemas in an unknown form')
      for (const each of own) {
        if (each.bundle !== undefined) await this.#adopt(schemas, each)
        parcel = this.#renumbered(schemas, parcel, each)
      }
      renumbered.push(parcel)
    }
    return renumbered
  }

  async #adopt(schemas: NamespaceSchemas, { place, id: given, bundle }: Mark): Promise<void> {
    if (this.#adopted.size >= limits.meshLinkSchemasMax) throw new FlowBlocked('the flow has too many schemas at once')
    const arrival = { name: nameOf(this.#end), isNumbered: place === 'version' }
    const { subject, version, id } = await schemas.adopt(bundle, arrival)
    this.#adopted.set(`${place} ${given}`, { subject, version, id })
  }

  #renumbered({ journal }: NamespaceSchemas, parcel: Parcel, { place, id }: Mark): Parcel {
    const own = this.#adopted.get(`${place} ${id}`)
    // The next run brings the schema again.
    if (own === undefined || journal.catalog.find(own.subject, own.version)?.id !== own.id)
      throw new FlowBlocked('the schema of a message is missing')
    return withSchema(parcel, place, own)
  }
}

function withSchema(parcel: Parcel, place: Place, { id, version }: Pick<Version, 'id' | 'version'>): Parcel {
  if (place === 'value') return { ...parcel, value: withFramedId(parcel.value, id) }
  if (place === 'version') return { ...parcel, headers: { ...parcel.headers, [schemaVersionHeader]: `${version - 1}` } }
  const key = keyBytesOf(parcel)
  if (key === undefined || parcel.exact === undefined) return parcel
  return { ...parcel, exact: { ...parcel.exact, key: withFramedId(key, id).toString('latin1') } }
}
