/** The routes for the schemas of topics, and for the policies on schemas. See docs/concepts/schemas.md, "Pulsar". */
import { z } from 'zod'
import { isError } from '../../base/errors.ts'
import type { SchemaDefinition } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { joinKeyValue, pulsarTypes, splitKeyValue, subjectOf } from '../../base/wire/schema.ts'
import { anybody } from '../../broker/permissions.ts'
import type { Scope } from '../../broker/scope.ts'
import { levels, type ScopeSchemas, type Settings, type Version } from '../../broker/scope-schemas.ts'
import { parseTopicName, splitPartition } from '../pulsar/names.ts'
import { definitionOf, schemaOf } from '../pulsar/schemas.ts'
import { administeredNamespace, type Call, namespaceIn, type Routes, refuse } from './call.ts'

/** The schemas of a namespace, and the subject of a topic or undefined for the namespace itself. */
type Place = (call: Call) => Promise<readonly [ScopeSchemas, string | undefined]>

const dialect = 'pulsar'
const payload = z.object({
  type: z.string(),
  schema: z.string().nullish(),
  properties: z.record(z.string(), z.string()).nullish(),
})

/** A strategy that is set also overrides an inherited `ALWAYS_INCOMPATIBLE`. */
const strategies = new Map<string, Settings>([
  ['UNDEFINED', { compatibility: undefined, isFrozen: undefined }],
  ['ALWAYS_INCOMPATIBLE', { compatibility: undefined, isFrozen: true }],
  ...levels.map((compatibility): [string, Settings] => [
    compatibility === 'none' ? 'ALWAYS_COMPATIBLE' : compatibility.toUpperCase().replace('-', '_'),
    { compatibility, isFrozen: false },
  ]),
])

/** The names of the strategies in the deprecated policy `schemaAutoUpdateCompatibilityStrategy`. */
function oldNameOf(strategy: string): string {
  if (strategy === 'ALWAYS_INCOMPATIBLE') return 'AutoUpdateDisabled'
  return strategy.toLowerCase().replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase())
}

function strategyOf({ compatibility, isFrozen }: Settings): string | undefined {
  if (isFrozen) return 'ALWAYS_INCOMPATIBLE'
  return compatibility && [...strategies].find(([, each]) => each.compatibility === compatibility)?.[0]
}

const ofNamespace: Place = async (call) => [
  await call.broker.enter(anybody, await administeredNamespace(call)).schemas(),
  undefined,
]
const ofTopic: Place = async (call) => [(await ofNamespace(call))[0], subjectIn(call)]

function reading(place: Place, show: (settings: Settings, isApplied: boolean) => unknown): Routes[string] {
  return async (call) => {
    const [schemas, subject] = await place(call)
    const [{ own, all }, isApplied] = [await schemas.settings(subject), call.options.applied === true]
    return show(isApplied ? all : own, isApplied)
  }
}

function writing(place: Place, changeOf: (body: unknown) => Settings | undefined): Routes[string] {
  return async (call) => {
    const [schemas, subject] = await place(call)
    await translated(schemas.configure(subject, changeOf(call.body) ?? refuse(400, 'The strategy is not known')))
  }
}

function policyRoutes(path: string, place: Place, unset: string | undefined): Routes {
  return {
    [`GET ${path}/schemaCompatibilityStrategy`]: reading(
      place,
      (settings, isApplied) => strategyOf(settings) ?? (isApplied ? 'FULL' : unset),
    ),
    [`PUT ${path}/schemaCompatibilityStrategy`]: writing(place, (body) => strategies.get(String(body))),
    [`DELETE ${path}/schemaCompatibilityStrategy`]: writing(place, () => strategies.get('UNDEFINED')),
    [`GET ${path}/schemaValidationEnforced`]: reading(place, ({ isEnforced = false }) => isEnforced),
    [`POST ${path}/schemaValidationEnforced`]: writing(place, (body) => ({ isEnforced: z.boolean().parse(body) })),
  }
}

/** A route for the schemas of a topic, which needs permissions on the topic. The topic need not exist. */
function onSubject(handle: (schemas: ScopeSchemas, subject: string, call: Call) => Promise<unknown>): Routes[string] {
  return async (call) => {
    const { broker, login } = call
    const namespace = namespaceIn(call)
    const scope = broker.enter(login.isAdministrator ? anybody : login.user, namespace)
    if (!(await broker.hasNamespace(namespace))) refuse(404, 'Namespace does not exist')
    return translated(handle(await scope.schemas(), subjectIn(call), call))
  }
}

export const schemaRoutes: Routes = {
  ...policyRoutes('namespaces/*/*', ofNamespace, 'UNDEFINED'),
  ...policyRoutes('persistent/*/*/*', ofTopic, undefined),
  'GET namespaces/*/*/schemaAutoUpdateCompatibilityStrategy': reading(ofNamespace, (settings) =>
    oldNameOf(strategyOf(settings) ?? 'FULL'),
  ),
  'PUT namespaces/*/*/schemaAutoUpdateCompatibilityStrategy': writing(
    ofNamespace,
    (body) => [...strategies].find(([name]) => oldNameOf(name) === body)?.[1],
  ),
  'GET namespaces/*/*/isAllowAutoUpdateSchema': reading(ofNamespace, ({ isAutoUpdated = true }) => isAutoUpdated),
  'POST namespaces/*/*/isAllowAutoUpdateSchema': writing(ofNamespace, (body) => ({
    isAutoUpdated: z.boolean().parse(body),
  })),
  'GET schemas/*/*/*/schema': onSubject(async (schemas, subject) => shown(await schemas.get(subject))),
  'GET schemas/*/*/*/schema/*': onSubject(async (schemas, subject, { names }) =>
    shown(await schemas.get(subject, Number(names[3]) + 1)),
  ),
  'GET schemas/*/*/*/schemas': onSubject(async (schemas, subject) => ({
    getSchemaResponses: (await schemas.versions(subject)).map(shown),
  })),
  'POST schemas/*/*/*/schema': onSubject(async (schemas, subject, { body }) => {
    const label = { name: '', properties: payload.parse(body).properties ?? {} }
    const { version } = await schemas.register(subject, definitionIn(body), { dialect, label })
    return { version: { version: version - 1 } }
  }),
  'POST schemas/*/*/*/version': onSubject(async (schemas, subject, { body }) => ({
    version: ((await schemas.find(subject, definitionIn(body)))?.version ?? 0) - 1,
  })),
  'POST schemas/*/*/*/compatibility': onSubject(async (schemas, subject, { body }) => {
    const reasons = await schemas.check(subject, definitionIn(body), { dialect })
    // Pulsar answers with an error too, and never with `compatibility: false`.
    if (reasons.length > 0) refuse(409, reasons.join('; '))
    const { all } = await schemas.settings(subject)
    return { schemaCompatibilityStrategy: strategyOf(all) ?? 'FULL', compatibility: true }
  }),
  'DELETE schemas/*/*/*/schema': onSubject(async (schemas, subject, { options }) => {
    const permanent = options.force === true
    const deleted = await schemas
      .delete(subject, { permanent })
      .catch((error) => (isError(error, 'NoSchema') ? [] : Promise.reject(error)))
    return { version: permanent ? -1 : (deleted.at(-1) ?? 0) }
  }),
}

/**
 * Deletes the schemas and the schema policies of a deleted topic, so that a new topic of that name starts at version 0.
 * A subject stays if it is required, or if another schema refers to it.
 */
export async function deleteSchemasOf(scope: Scope, log: string): Promise<void> {
  if (!scope.hasSchemas) return
  const [schemas, subject] = [await scope.schemas(), subjectOf(log)]
  try {
    if ((await schemas.versions(subject, true)).length > 0) await schemas.delete(subject, { permanent: true })
    await schemas.configure(subject, { ...strategies.get('UNDEFINED'), isEnforced: undefined })
  } catch (error) {
    if (!isError(error, 'SchemaRefused') && !isError(error, 'NoSchema')) throw error
  }
}

/** All partitions of a topic share one subject. */
function subjectIn({ names }: Call): string {
  const { log } = parseTopicName(`persistent://${names.slice(0, 3).join('/')}`)
  return subjectOf(splitPartition(log)?.base ?? log)
}

function translated<R>(acting: Promise<R>): Promise<R> {
  return acting.catch((error) => {
    if (isError(error, 'NoSchema')) refuse(404, 'Schema not found')
    if (isError(error, 'InvalidSchema')) refuse(422, error.message)
    if (isError(error, 'IncompatibleSchema') || isError(error, 'SchemaRefused')) refuse(409, error.message)
    throw error
  })
}

/** This API writes the schemas of a key and a value as one JSON object, with `""` for a type that has no schema. */
function definitionIn(body: unknown): SchemaDefinition {
  const { type: name, schema, properties } = payload.parse(body)
  const type = pulsarTypes.indexOf(name === 'BYTES' ? 'NONE' : name)
  if (type < 0) refuse(422, `${name.slice(0, 50)} is not a type of schema`)
  const { key, value } = name === 'KEY_VALUE' ? Object(JSON.parse(schema ?? '')) : { key: '', value: '' }
  const textOf = (part: unknown) => (part ? JSON.stringify(part) : '')
  const data = name === 'KEY_VALUE' ? joinKeyValue(textOf(key), textOf(value)) : Buffer.from(schema ?? '')
  return definitionOf({ name: '', type, data, properties: properties ?? {} })
}

function shown(version: Version): object {
  const { type: number, data, properties } = schemaOf(version, '')
  const [type, bytes] = [pulsarTypes[number], buffer(data)]
  const parts = type === 'KEY_VALUE' ? splitKeyValue(bytes)?.map((part) => part?.toString() || '""') : undefined
  const text = parts === undefined ? bytes.toString() : `{"key":${parts[0]},"value":${parts[1]}}`
  return { version: version.version - 1, type, timestamp: version.time, data: text, properties }
}
