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
const ownContext = /^:[*.]:/
const modes = ['read-write', 'read-only', 'import'] as const
const schemaBody = z.object({
  schema: z.string(),
  schemaType: z.enum(['AVRO', 'JSON', 'PROTOBUF']).nullish(),
  references: z.array(z.object({ name: z.string(), subject: z.string(), version: z.int() })).nullish(),
})

/** These fields change what serializers do, such as encrypting a field, so they must not be dropped. */
const unsupportedField = /metadata$|ruleSet$|^schemaTagsTo|^alias$|^compatibilityGroup$/i

export async function answer(schemas: ScopeSchemas, request: Request): Promise<unknown> {
  const { method, path, query, body } = request
  const isSetting = path[0] === 'config' || path[0] === 'mode'
  for (const [field, value] of Object.entries(Object(body)))
    if (unsupportedField.test(field) && value !== '' && !isEmpty(value))
      fail(isSetting ? 42205 : 42201, `This registry does not support ${field}: send the request without it`)
  const result = await (isSetting ? answerForSettings : answerForSchemas)(schemas, request)
  if (method !== 'GET' || !Array.isArray(result)) return result
  const [offset, limit] = [Math.max(0, Number(query.get('offset')) || 0), Number(query.get('limit'))]
  return result.slice(offset, limit > 0 ? offset + limit : undefined)
}

async function answerForSchemas(schemas: ScopeSchemas, { method, path, query, body }: Request): Promise<unknown> {
  const isCheck = path[0] === 'compatibility'
  const [subject = '', , number = 'latest'] = path.slice(isCheck ? 2 : 1)
  const [deletedOnly, permanent] = [isSet(query, 'deletedOnly'), isSet(query, 'permanent')]
  const withDeleted = deletedOnly || isSet(query, 'deleted')
  const isListed = (each: Version) => !deletedOnly || each.isDeleted
  const remove = async (version?: number) => {
    const found = (await schemas.versions(subject, true)).filter((each) => (version ?? each.version) === each.version)
    if (!permanent && found.length > 0 && found.every(({ isDeleted }) => isDeleted))
      fail(version === undefined ? 40404 : 40406, 'This is already soft deleted: add permanent=true to remove it')
    return schemas.delete(subject, { version, permanent })
  }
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
  const prefix = query.get('subjectPrefix')?.replace(ownContext, '') ?? ''
  const listed = async () => (await schemas.subjects(withDeleted)).filter(([name]) => name.startsWith(prefix))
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
      const isLatestOnly = isSet(query, 'latestOnly')
      return Promise.all((await listed()).flatMap(([, all]) => all.slice(isLatestOnly ? -1 : 0).map(shown)))
    }
    case 'GET schemas/ids/*/subjects':
      return (await live()).map((each) => each.subject)
    case 'GET schemas/ids/*/versions':
      return (await live()).map((each) => ({ subject: each.subject, version: each.version }))
    case 'GET subjects':
      return (await listed()).filter(([, all]) => all.every(isListed)).map(([name]) => name)
    case 'GET subjects/*/versions':
      await version()
      return (await schemas.versions(subject, withDeleted)).filter(isListed).map((each) => each.version)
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
      return remove()
    case 'DELETE subjects/*/versions/*':
      return (await remove(numberOf(number) ?? (await version()).version))[0]
    case 'POST compatibility/subjects/*/versions':
    case 'POST compatibility/subjects/*/versions/*': {
      // With a version, even a transitive level compares the schema with that version only.
      const only = path.length < 5 ? undefined : (numberOf(number) ?? (await schemas.versions(subject)).at(-1)?.version)
      const messages = await schemas.check(subject, definitionIn(body), { version: only })
      return { is_compatible: messages.length === 0, messages }
    }
    default:
      return fail(404, 'HTTP 404 Not Found')
  }
}

async function answerForSettings(schemas: ScopeSchemas, { method, path, query, body }: Request): Promise<unknown> {
  const [kind, subject] = path
  const isMode = kind === 'mode'
  const field = isMode ? 'mode' : 'compatibility'
  if (path.length > 2 || !['GET', 'PUT', 'DELETE'].includes(method)) fail(404, 'HTTP 404 Not Found')
  if (method === 'PUT') {
    const given: unknown = Object(body)[field]
    const name = typeof given === 'string' ? given.toUpperCase() : ''
    if (isMode) {
      const mode = modes.find((each) => modeName(each) === name) ?? fail(42204, 'Invalid mode')
      await schemas.configure(subject, { mode })
      return { mode: name }
    }
    // Schemas are always compared in a normalized form.
    if (given == null && Object(body).normalize === true) return { normalize: true }
    const compatibility = levels.find((each) => levelName(each) === name) ?? fail(42203, 'Invalid compatibility level')
    await schemas.configure(subject, { compatibility, isFrozen: undefined })
    return { compatibility: given }
  }
  const { own, all } = await schemas.settings(subject)
  if (subject !== undefined && own[field] === undefined) {
    const sentence = `Subject '${subject}' does not have subject-level ${field} configured`
    if (method === 'DELETE') fail(40401, sentence)
    if (!isSet(query, 'defaultToGlobal')) fail(isMode ? 40409 : 40408, sentence)
  }
  if (method === 'DELETE') await schemas.configure(subject, { [field]: undefined })
  return isMode ? { mode: modeName(all.mode) } : { compatibilityLevel: levelName(all.compatibility) }
}

function isSet(query: URLSearchParams, name: string): boolean {
  return query.get(name)?.toLowerCase() === 'true'
}

function isEmpty(value: unknown): boolean {
  return value === null || (typeof value === 'object' && Object.values(value).every(isEmpty))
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
