/** The routes of Confluent's Schema Registry API. They translate names and errors, and the core decides. */
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { SchemaDefinition } from '../../base/types.ts'
import { propertyOf, rulesIn, type Version } from '../../broker/scope-schemas.ts'
import { schemaFields, system } from './options.ts'
import { fail, type Parsed, parsed, type Request, refuseIfStrict } from './request.ts'
import { answerForSettings, noSettings } from './settings.ts'

/** A response that is the text of a schema, which is not wrapped in JSON. */
export class SchemaText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** `subject` is the subject in the path, or the subject that this alias stands for. `number` is a version or an id. */
type Call = Request & { readonly subject: string; readonly number: string | undefined }

const formats = { AVRO: 'avro', JSON: 'json', PROTOBUF: 'protobuf' } as const
const ownContext = /^:[*.]:/

export const routes: Readonly<Record<string, (call: Call) => unknown>> = {
  'GET ': () => ({}),
  'POST ': () => ({}),
  'GET contexts': () => ['.'],
  'GET schemas/types': () => Object.keys(formats),
  'GET schemas': listSchemas,
  'GET schemas/ids/*': async (call) => ({
    ...(await shown(call, await byId(call))),
    maxId: call.query.fetchMaxId ? await call.schemas.lastId() : undefined,
  }),
  'GET schemas/ids/*/schema': async (call) => new SchemaText(await textOf(call, await byId(call))),
  'GET schemas/ids/*/subjects': async (call) => [...new Set((await usesOfId(call)).map(({ subject }) => subject))],
  'GET schemas/ids/*/versions': async (call) =>
    (await usesOfId(call)).map(({ subject, version }) => ({ subject, version })),
  'GET subjects': async (call) =>
    (await subjectsOf(call)).filter(([, all]) => all.every((each) => isListed(call, each))).map(([name]) => name),
  'GET subjects/*/versions': async (call) =>
    (await versionsOf(call)).filter((each) => isListed(call, each)).map(({ version }) => version),
  'GET subjects/*/versions/*': async (call) => shown(call, await versionOf(call)),
  'GET subjects/*/versions/*/schema': async (call) => new SchemaText(await textOf(call, await versionOf(call))),
  'GET subjects/*/versions/*/referencedby': async (call) => {
    const referrers = await call.schemas.referrersOf(await versionOf(call, true))
    return [...new Set(referrers.map(({ id }) => id))].sort((one, other) => one - other)
  },
  'GET subjects/*/metadata': latestWithMetadata,
  'POST subjects/*/versions': register,
  'POST subjects/*': lookUp,
  'DELETE subjects/*': (call) => remove(call, undefined),
  'DELETE subjects/*/versions/*': async (call) => {
    const isLive = !call.query.permanent && (await call.schemas.versions(call.subject)).length > 0
    return (await remove(call, numberOf(call) ?? (await versionOf(call, !isLive)).version))[0]
  },
  'POST compatibility/subjects/*/versions': check,
  'POST compatibility/subjects/*/versions/*': check,
}

export async function answer(request: Request): Promise<unknown> {
  const { schemas, method, path, query } = request
  if (path[0] === 'config' || path[0] === 'mode') return answerForSettings(request)
  const start = path[0] === 'subjects' ? 1 : 2
  const shape = path.map((part, at) => (at >= start && (at - start) % 2 === 0 ? '*' : part)).join('/')
  const isKnown = () => Object.keys(routes).some((key) => key.endsWith(` ${shape}`))
  const route =
    routes[`${method} ${shape}`] ??
    (isKnown() ? fail(405, 'HTTP 405 Method Not Allowed') : fail(404, 'HTTP 404 Not Found'))
  const [name, number] = path[0] === 'schemas' ? [undefined, path[2]] : [path[start], path[start + 2]]
  try {
    const result = await route({ ...request, subject: name === undefined ? '' : await schemas.resolved(name), number })
    if (method !== 'GET' || !Array.isArray(result)) return result
    const { offset = 0, limit = 0 } = query
    return result.slice(offset, limit > 0 ? offset + limit : undefined)
  } catch (error) {
    if (!isError(error, 'NoSchema')) throw error
    const { missing, subject } = error.data
    if (missing === 'subject') fail(40401, `Subject '${subject}' not found.`)
    return missing === 'version'
      ? fail(40402, `Version ${number} not found.`)
      : fail(40403, `Schema ${number} not found`)
  }
}

async function register(call: Call): Promise<unknown> {
  const { schemas, subject, query } = call
  const fields = parsed(schemaFields, call.body, call.unmet, 42201)
  // Clients send 0 or -1 for no id. The version -1 asks for a schema that is the latest.
  const [id, number] = [fields.id, fields.version].map((given) => (given && given > 0 ? given : undefined))
  if (id === undefined && (await schemas.settings(subject)).all.mode === 'import')
    refuseIfStrict(call, 42205, 'a schema without an id in the mode IMPORT', 'Send its id, or change the mode.')
  const version = fields.version === -1 && id === undefined ? 'next' : number
  // A request without a schema changes only the metadata or the rules.
  const latest = fields.schema?.trim() ? undefined : (await schemas.versions(subject)).at(-1)
  const definition = await definitionOf(call, fields, latest)
  return shown(call, await schemas.register(subject, definition, { id, version, isExact: !query.normalize }))
}

async function lookUp(call: Call): Promise<unknown> {
  const { schemas, subject, query } = call
  const fields = parsed(schemaFields, call.body, call.unmet, 42201)
  await versionsOf(call)
  const options = { withDeleted: query.deleted, isExact: !query.normalize }
  const found = fields.schema?.trim()
    ? await schemas.find(subject, await definitionOf(call, fields), options)
    : undefined
  return shown(call, found ?? fail(40403, 'Schema not found'))
}

async function check(call: Call): Promise<unknown> {
  const { schemas, subject, number, query } = call
  const fields = parsed(schemaFields, call.body, call.unmet, 42201)
  // With a version, even a transitive level compares the schema with that version only.
  const [asked, versions] = [numberOf(call), await schemas.versions(subject)]
  const version = number === undefined ? undefined : (asked ?? versions.at(-1)?.version)
  if (asked !== undefined && !versions.some((each) => each.version === asked))
    fail(40402, `Version ${asked} not found.`)
  const messages = await schemas.check(subject, await definitionOf(call, fields), { version }).catch((error) => {
    if (query.verbose && isError(error, 'InvalidSchema')) return [error.message]
    throw error
  })
  return { is_compatible: messages.length === 0, ...(query.verbose && { messages }) }
}

async function remove(call: Call, version: number | undefined): Promise<number[]> {
  const { schemas, subject, query } = call
  const found = (await schemas.versions(subject, true)).filter((each) => (version ?? each.version) === each.version)
  const name = `Subject '${subject}'${version === undefined ? '' : ` Version ${version}`}`
  const isLive = found.some(({ isDeleted }) => !isDeleted)
  if (found.length > 0 && !isLive && !query.permanent)
    fail(version === undefined ? 40404 : 40406, `${name} was soft deleted.Set permanent=true to delete permanently`)
  const advice = 'Delete without permanent=true first.'
  if (isLive && query.permanent && !call.unmet.tolerate(system, 'a permanent deletion without a soft deletion', advice))
    fail(version === undefined ? 40405 : 40407, `${name} was not deleted first before being permanently deleted`)
  const deleted = await schemas.delete(subject, { version, permanent: query.permanent }).catch((error) => {
    if (!isError(error, 'SchemaRefused') || error.data.reason !== 'referenced') throw error
    const key = `{magic=1,keytype=SCHEMA,subject=${subject},version=${error.data.version}}`
    return fail(42206, `One or more references exist to the schema ${key}.`)
  })
  if (isLive && (await schemas.versions(subject)).length === 0) await schemas.configure(subject, noSettings)
  return deleted
}

async function listSchemas(call: Call): Promise<unknown[]> {
  const { latestOnly, ruleType } = call.query
  const aliases = Map.groupBy(call.query.aliases ? await call.schemas.aliases() : [], ([, subject]) => subject)
  const versions = (await subjectsOf(call, aliases))
    .flatMap(([, all]) => all.slice(latestOnly ? -1 : 0))
    .filter(({ ruleSet }) => !ruleType || rulesIn(ruleSet).some(({ type }) => type === ruleType))
  return Promise.all(
    versions.map(async (each) => ({
      ...(await shown(call, each)),
      aliases: aliases.get(each.subject)?.map(([alias]) => alias),
    })),
  )
}

async function latestWithMetadata(call: Call): Promise<unknown> {
  const { key: keys = [], value: values = [] } = call.query
  const fits = (version: Version) =>
    version.metadata !== undefined &&
    keys.slice(0, values.length).every((key, at) => propertyOf(version, key) === values[at])
  return shown(call, (await versionsOf(call)).findLast(fits) ?? fail(40403, 'Schema not found'))
}

/** A subject is also listed if one of its `aliases` has the prefix. */
async function subjectsOf(
  { schemas, query }: Call,
  aliases?: Map<string, string[][]>,
): Promise<[string, readonly Version[]][]> {
  const prefix = query.subjectPrefix?.replace(ownContext, '') ?? ''
  const all = await schemas.subjects(query.deleted || query.deletedOnly)
  return all.filter(([name]) => [name, ...(aliases?.get(name) ?? []).flat()].some((each) => each.startsWith(prefix)))
}

async function versionsOf({ schemas, subject, query }: Call): Promise<readonly Version[]> {
  const versions = await schemas.versions(subject, query.deleted || query.deletedOnly)
  return versions.length > 0 ? versions : fail(40401, `Subject '${subject}' not found.`)
}

function versionOf(call: Call, withDeleted = call.query.deleted): Promise<Version> {
  return call.schemas.get(call.subject, numberOf(call), withDeleted)
}

async function byId({ schemas, number, query }: Call): Promise<Version> {
  const versions = await schemas.withId(idIn(number), query.subject)
  return versions.findLast(({ subject }) => subject === query.subject) ?? (versions[0] as Version)
}

async function usesOfId({ schemas, number, query }: Call): Promise<Version[]> {
  return (await schemas.withId(idIn(number), query.subject)).filter(({ isDeleted }) => query.deleted || !isDeleted)
}

function isListed({ query }: Call, { isDeleted }: Version): boolean {
  return !query.deletedOnly || isDeleted
}

async function shown(call: Call, found: Version): Promise<object> {
  const { subject, version, id, format, references, metadata, ruleSet } = found
  const parts = { references: references.length > 0 ? references : undefined, metadata, ruleSet }
  return { subject, version, id, schemaType: format.toUpperCase(), ...parts, schema: await textOf(call, found) }
}

/** A client that sends a descriptor may cache the answer as one, so only GET turns a descriptor into text. */
async function textOf({ schemas, method, query }: Call, version: Version): Promise<string> {
  // Confluent returns JSON without white space. Parsing the text would round long numbers.
  if (version.format !== 'protobuf') return version.schema.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1')
  if (query.format === 'serialized') return schemas.written(version, 'descriptor')
  return method === 'GET' ? schemas.written(version, 'text') : version.schema
}

function idIn(text = ''): number {
  return /^-?\d+$/.test(text) ? Number(text) : fail(404, 'HTTP 404 Not Found')
}

function numberOf({ number = 'latest' }: Call): number | undefined {
  if (/^(latest|-1)$/i.test(number)) return undefined
  if (/^[1-9]\d*$/.test(number) && Number(number) < 2 ** 31) return Number(number)
  const allowed = 'Allowed values are between [1, 2^31-1] and the string "latest"'
  return fail(42202, `The specified version '${number}' is not a valid version id. ${allowed}`)
}

async function definitionOf(
  { schemas }: Call,
  fields: Parsed<typeof schemaFields>,
  base?: Version,
): Promise<SchemaDefinition> {
  const contract = { metadata: fields.metadata ?? undefined, ruleSet: fields.ruleSet ?? undefined }
  if (base !== undefined) return { format: base.format, schema: base.schema, references: base.references, ...contract }
  const schema = fields.schema?.trim() ? fields.schema : fail(42201, 'Empty schema')
  const references = []
  // The core refuses a list that is too long, so the rest needs no look-up.
  for (const each of fields.references?.slice(0, limits.schemaReferencesMax + 1) ?? []) {
    const latest = each.version === -1 ? (await schemas.versions(each.subject)).at(-1) : undefined
    references.push({ ...each, version: latest?.version ?? each.version })
  }
  return { format: formats[fields.schemaType ?? 'AVRO'], schema, references, ...contract }
}
