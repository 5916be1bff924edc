/** Maps the schemas of a Pulsar topic to the subject `NAME-value`. Pulsar numbers the versions from 0. */

import { isError } from '../../base/errors.ts'
import type { SchemaDefinition } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import {
  framedIdOf,
  framingBytes,
  joinKeyValue,
  type PulsarDefinition,
  pulsarTypes,
  splitKeyValue,
  subjectOf,
} from '../../base/wire/schema.ts'
import type { Version } from '../../broker/scope-schemas.ts'
import { fail } from './errors.ts'
import type { Topic } from './topics.ts'

export interface PulsarSchema {
  name: string
  /** The protocol's `Schema.Type`. */
  type: number
  data: Uint8Array
  properties: Record<string, string>
}

const dialect = 'pulsar'

/** Registers or finds a producer's schema, and returns its version. Rejects with `PulsarError`. */
export async function schemaForProducer(
  { scope, log }: Topic,
  schema: PulsarSchema | undefined,
): Promise<number | undefined> {
  if (!isGiven(schema) && !scope.hasSchemas) return undefined
  const [schemas, subject] = [await scope.schemas(), subjectOf(log.name)]
  const { isAutoUpdated = true, isEnforced = false } = (await schemas.settings(subject)).all
  if (!isGiven(schema)) {
    if (isEnforced && (await schemas.versions(subject)).length > 0)
      fail('IncompatibleSchema', 'Producers cannot connect or send message without a schema to topics with a schema')
    return undefined
  }
  const [definition, label] = [definitionOf(schema), { name: schema.name, properties: schema.properties }]
  const finding = isAutoUpdated
    ? schemas.register(subject, definition, { dialect, label })
    : schemas.find(subject, definition)
  const found = await finding.catch(refuse)
  return (found ?? fail('IncompatibleSchema', 'Schema not found and schema auto updating is disabled.')).version - 1
}

/** The first schema of a topic may come from a consumer. Rejects with `PulsarError`. */
export async function checkConsumerSchema(topic: Topic, schema: PulsarSchema | undefined): Promise<void> {
  if (!isGiven(schema)) return
  const [schemas, subject] = [await topic.scope.schemas(), subjectOf(topic.log.name)]
  if ((await schemas.versions(subject)).length === 0) {
    if (schemas.may('write', subject)) await schemaForProducer(topic, schema)
    return
  }
  const { compatibility } = (await schemas.settings(subject)).all
  const readsAll = compatibility === 'backward-transitive' || compatibility === 'full-transitive'
  const level = readsAll || compatibility === 'none' ? compatibility : 'backward'
  const reasons = await schemas.check(subject, definitionOf(schema), { dialect, level }).catch(refuse)
  if (reasons.length > 0) fail('IncompatibleSchema', reasons.join('; '))
}

/**
 * Returns a version, by default the latest. As in Pulsar, a deleted version is gone. One that another API has
 * registered stays readable, as in Confluent's registry.
 */
export async function getSchema(
  { scope, log }: Topic,
  version?: number,
): Promise<{ schema: PulsarSchema; version: number } | undefined> {
  const all = await (await scope.schemas()).versions(subjectOf(log.name), version !== undefined)
  const found = all.findLast((each) => version === undefined || each.version === version + 1)
  if (found === undefined || (found.isDeleted && found.label !== undefined)) return undefined
  return { schema: schemaOf(found, log.name), version: found.version - 1 }
}

/** Call this if `topic.log.requiresSchema`. Returns a promise, which may reject, unless all values are known to fit. */
export function checkValues(
  { log }: Topic,
  values: readonly (Uint8Array | null)[],
  version?: number,
): Promise<void> | undefined {
  return log.checkValues(values, version === undefined ? undefined : version + 1)?.catch(refuse)
}

/**
 * Returns the payload and the version of an Avro value with Confluent's framing. Returns undefined at once for a value
 * without framing, and resolves with undefined if the id is not a version of the topic.
 */
export function forPulsarConsumer(
  { scope, log }: Topic,
  value: Uint8Array,
): Promise<{ payload: Uint8Array; version: number } | undefined> | undefined {
  const id = framedIdOf(value)
  if (id === undefined || id === 0 || !scope.hasSchemas) return undefined
  return scope.schemas().then(async (schemas) => {
    const versions = await schemas
      .withId(id)
      .catch((error) => (isError(error, 'NoSchema') || isError(error, 'SchemaRefused') ? [] : Promise.reject(error)))
    const found = versions.findLast(({ subject, format }) => subject === subjectOf(log.name) && format === 'avro')
    return found && { payload: value.subarray(framingBytes), version: found.version - 1 }
  })
}

function isGiven(schema: PulsarSchema | undefined): schema is PulsarSchema {
  return schema !== undefined && schema.type > 0 && pulsarTypes[schema.type] !== 'AUTO_CONSUME'
}

function refuse(error: unknown): never {
  if (isError(error, 'IncompatibleSchema') || isError(error, 'InvalidSchema')) fail('IncompatibleSchema', error.message)
  if (isError(error, 'SchemaViolation') || isError(error, 'SchemaRefused')) fail('NotAllowedError', error.message)
  throw error
}

export function definitionOf({ type: number, data, properties }: PulsarSchema): SchemaDefinition {
  const type = pulsarTypes[number] ?? String(number)
  if (type === 'AVRO') return { format: 'avro', schema: buffer(data).toString() }
  if (type !== 'KEY_VALUE') return { format: 'pulsar', schema: { type, schema: buffer(data).toString() } }
  const parts = splitKeyValue(buffer(data)) ?? fail('IncompatibleSchema', 'the schema is not a key and a value')
  const [key, value] = ['key', 'value'].map((name, at) => ({
    type: properties[`${name}.schema.type`] ?? 'BYTES',
    schema: parts[at]?.toString() ?? '',
  }))
  return { format: 'pulsar', schema: { type, key, value, isSeparated: properties['kv.encoding.type'] === 'SEPARATED' } }
}

/** Pulsar has no type for a JSON Schema or a `.proto` file, so such a version appears as `NONE`. */
export function schemaOf({ format, schema, label }: Version, name: string): PulsarSchema {
  const stored: PulsarDefinition =
    format === 'pulsar' ? JSON.parse(schema) : format === 'avro' ? { type: 'AVRO', schema } : { type: 'NONE' }
  const data =
    stored.type === 'KEY_VALUE'
      ? joinKeyValue(stored.key?.schema, stored.value?.schema)
      : Buffer.from(stored.schema ?? '')
  return {
    name: label?.name || name,
    type: pulsarTypes.indexOf(stored.type),
    data,
    properties: { ...label?.properties },
  }
}
