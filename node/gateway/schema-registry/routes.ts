/** The routes of Confluent's Schema Registry API. They translate names and errors, and the core decides. */
import { z } from 'zod'
import type { SchemaDefinition } from '../../base/types.ts'
import { levels, type ScopeSchemas, type Version } from '../../broker/scope-schemas.ts'

/** The first three digits of `code` are the HTTP status. */
export class RegistryError extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** A response that is the text of a schema, which is not wrapped in JSON. */
export class SchemaText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export interface Request {
  readonly method: string
  readonly path: readonly string[]
  readonly query: URLSearchParams
  readonly body: unknown
}

const formats = { AVRO: 'avro', JSON: 'json', PROTOBUF: 'protobuf' } as const
const modes = ['read-write', 'read-only', 'import'] as const
const schemaBody = z.object({
  schema: z.string(),
  schemaType: z.enum(['AVRO', 'JSON', 'PROTOBUF']).nullish(),
  references: z.array(z.object({ name: z.string(), subject: z.string(), version: z.int() })).nullish(),
})

export async function answer(schemas: ScopeSchemas, { method, path, query, body }: Request): Promise<unknown> {
  const isCheck = path[0] === 'compatibility'
  const [subject = '', , number = 'latest'] = path.slice(isCheck ? 2 : 1)
  const [withDeleted, permanent] = ['deleted', 'permanent'].map((name) => query.get(name)?.toLowerCase() === 'true')
  const version = () => schemas.get(subject, numberOf(number), withDeleted)
  const shown = async (found: Version) => ({
    subject: found.subject,
    version: found.version,
    id: found.id,
    schemaType: found.format.toUpperCase(),
    ...(found.references.length > 0 && { references: found.references }),
    schema: query.get('format') === 'serialized' ? await schemas.serialized(found) : found.schema,
  })
  const live = async () => (await schemas.withId(Number(path[2]))).filter((each) => withDeleted || !each.isDeleted)
  const listed = async () =>
    (await schemas.subjects(withDeleted)).filter(([name]) => name.startsWith(query.get('subjectPrefix') ?? ''))
  const shape = path.map((part, at) => (at % 2 === (isCheck || path[0] === 'schemas' ? 0 : 1) && at > 0 ? '*' : part))
  switch (`${method} ${shape.join('/')}`) {
    case 'GET ':
      return {}
    case 'GET schemas/types':
      return Object.keys(formats)
    case 'GET schemas/ids/*':
      return shown((await schemas.withId(Number(path[2])))[0] as Version)
    case 'GET schemas/ids/*/schema':
      return new SchemaText((await shown((await schemas.withId(Number(path[2])))[0] as Version)).schema)
    case 'GET schemas': {
      const isLatestOnly = query.get('latestOnly') === 'true'
      return Promise.all((await listed()).flatMap(([, all]) => all.slice(isLatestOnly ? -1 : 0).map(shown)))
    }
    case 'GET schemas/ids/*/subjects':
      return (await live()).map((each) => each.subject)
    case 'GET schemas/ids/*/versions':
      return (await live()).map((each) => ({ subject: each.subject, version: each.version }))
    case 'GET subjects':
      return (await listed()).map(([name]) => name)
    case 'GET subjects/*/versions':
      await version()
      return (await schemas.versions(subject, withDeleted)).map((each) => each.version)
    case 'GET subjects/*/versions/*':
      return shown(await version())
    case 'GET subjects/*/versions/*/schema':
      return new SchemaText((await shown(await version())).schema)
    case 'GET subjects/*/versions/*/referencedby':
      return (await schemas.referrersOf(await version())).map(({ id }) => id)
    case 'POST subjects/*/versions':
      return shown(await schemas.register(subject, definitionIn(body), { imported: numbersIn(body) }))
    case 'POST subjects/*':
      await version()
      return shown((await schemas.find(subject, definitionIn(body), withDeleted)) ?? fail(40403, 'Schema not found'))
    case 'DELETE subjects/*':
      return schemas.delete(subject, { permanent })
    case 'DELETE subjects/*/versions/*':
      return (await schemas.delete(subject, { version: numberOf(number) ?? (await version()).version, permanent }))[0]
    case 'POST compatibility/subjects/*/versions':
    case 'POST compatibility/subjects/*/versions/*': {
      // With a version, even a transitive level compares the schema with that version only.
      const only = path.length < 5 ? undefined : (numberOf(number) ?? (await schemas.versions(subject)).at(-1)?.version)
      const messages = await schemas.check(subject, definitionIn(body), { version: only })
      return { is_compatible: messages.length === 0, messages }
    }
    case 'GET config':
    case 'GET config/*': {
      const { own, all } = await schemas.settings(path[1])
      if (subject !== '' && own.compatibility === undefined && query.get('defaultToGlobal') !== 'true')
        fail(40408, `Subject '${subject}' does not have subject-level compatibility configured`)
      return { compatibilityLevel: levelName(all.compatibility) }
    }
    case 'PUT config':
    case 'PUT config/*': {
      const given: unknown = Object(body).compatibility
      const compatibility =
        levels.find((each) => levelName(each) === given) ?? fail(42203, 'Invalid compatibility level')
      await schemas.configure(path[1], { compatibility, isFrozen: undefined })
      return { compatibility: given }
    }
    case 'DELETE config':
    case 'DELETE config/*': {
      const { all } = await schemas.settings(path[1])
      await schemas.configure(path[1], { compatibility: undefined })
      return { compatibilityLevel: levelName(all.compatibility) }
    }
    case 'GET mode':
    case 'GET mode/*':
      return { mode: modeName((await schemas.settings(path[1])).all.mode) }
    case 'PUT mode':
    case 'PUT mode/*': {
      const mode = modes.find((each) => modeName(each) === Object(body).mode) ?? fail(42204, 'Invalid mode')
      await schemas.configure(path[1], { mode })
      return { mode: modeName(mode) }
    }
    case 'DELETE mode/*': {
      const { all } = await schemas.settings(subject)
      await schemas.configure(subject, { mode: undefined })
      return { mode: modeName(all.mode) }
    }
    default:
      return fail(404, 'HTTP 404 Not Found')
  }
}

export function fail(code: number, message: string): never {
  throw new RegistryError(code, message)
}

function levelName(level = 'backward'): string {
  return level.toUpperCase().replace('-', '_')
}

function modeName(mode = 'read-write'): string {
  return mode.toUpperCase().replace('-', '')
}

/** Returns the numbers of a schema that is imported from another registry. Clients send 0 or -1 for no number. */
function numbersIn(body: unknown): { id: number; version: number | undefined } | undefined {
  const [id, version] = [Object(body).id, Object(body).version].map((given) => z.int32().min(1).safeParse(given).data)
  return id === undefined ? undefined : { id, version }
}

function numberOf(text: string): number | undefined {
  if (text === 'latest' || text === '-1') return undefined
  return /^[1-9]\d{0,8}$/.test(text) ? Number(text) : fail(42202, 'The version must be a positive number or latest')
}

function definitionIn(body: unknown): SchemaDefinition {
  const { schema, schemaType, references } = schemaBody.safeParse(body).data ?? fail(42201, 'Invalid schema')
  return { format: formats[schemaType ?? 'AVRO'], schema, references: references ?? [] }
}
