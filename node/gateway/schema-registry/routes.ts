/** The routes of Confluent's Schema Registry API. They translate names and errors, and the core decides. */
import { z } from 'zod'
import { levels, type ScopeSchemas, type Version } from '../../broker/scope-schemas.ts'
import type { SchemaDefinition } from '../../types.ts'

/** The first three digits of `code` are the HTTP status. */
export class RegistryError extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

export interface Request {
  readonly method: string
  readonly path: readonly string[]
  readonly query: URLSearchParams
  readonly body: unknown
}

const formats = { AVRO: 'avro', JSON: 'json', PROTOBUF: 'protobuf' } as const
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
  const shape = path.map((part, at) => (at % 2 === (isCheck || path[0] === 'schemas' ? 0 : 1) && at > 0 ? '*' : part))
  switch (`${method} ${shape.join('/')}`) {
    case 'GET ':
      return {}
    case 'GET schemas/types':
      return Object.keys(formats)
    case 'GET schemas/ids/*':
      return shown((await schemas.withId(Number(path[2])))[0] as Version)
    case 'GET schemas/ids/*/subjects':
      return (await live()).map((each) => each.subject)
    case 'GET schemas/ids/*/versions':
      return (await live()).map((each) => ({ subject: each.subject, version: each.version }))
    case 'GET subjects':
      return (await schemas.subjects(withDeleted))
        .map(([name]) => name)
        .filter((name) => name.startsWith(query.get('subjectPrefix') ?? ''))
    case 'GET subjects/*/versions':
      await version()
      return (await schemas.versions(subject, withDeleted)).map((each) => each.version)
    case 'GET subjects/*/versions/*':
      return shown(await version())
    case 'GET subjects/*/versions/*/referencedby':
      return (await schemas.referrersOf(await version())).map(({ id }) => id)
    case 'POST subjects/*/versions':
      return shown(await schemas.register(subject, definitionIn(body)))
    case 'POST subjects/*':
      await version()
      return shown((await schemas.find(subject, definitionIn(body), withDeleted)) ?? fail(40403, 'Schema not found'))
    case 'DELETE subjects/*':
      return schemas.delete(subject, { permanent })
    case 'DELETE subjects/*/versions/*':
      return (await schemas.delete(subject, { version: numberOf(number) ?? (await version()).version, permanent }))[0]
    case 'POST compatibility/subjects/*/versions':
    case 'POST compatibility/subjects/*/versions/*': {
      const messages = await schemas.check(subject, definitionIn(body), { version: numberOf(number) })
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
      await schemas.configure(path[1], { compatibility })
      return { compatibility: given }
    }
    case 'DELETE config':
    case 'DELETE config/*': {
      const { all } = await schemas.settings(path[1])
      await schemas.configure(path[1], { compatibility: undefined })
      return { compatibilityLevel: levelName(all.compatibility) }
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

function numberOf(text: string): number | undefined {
  if (text === 'latest' || text === '-1') return undefined
  return /^[1-9]\d{0,8}$/.test(text) ? Number(text) : fail(42202, 'The version must be a positive number or latest')
}

function definitionIn(body: unknown): SchemaDefinition {
  const { schema, schemaType, references } = schemaBody.safeParse(body).data ?? fail(42201, 'Invalid schema')
  return { format: formats[schemaType ?? 'AVRO'], schema, references: references ?? [] }
}
