/** Defines the routes for schemas. */
import { z } from 'zod'
import type { RequireOptions, SchemaDefinition, SchemaSummary, SchemaVersion } from '../../../base/types.ts'
import { answer, type Definitions, type Given } from './definition.ts'
import { onNamed, onSchema, seesNamespace } from './need.ts'

const inNamespace = z.strictObject({ namespace: z.string().optional() })
const named = inNamespace.extend({ subject: z.string() })
const defined = named.extend({
  definition: z.looseObject({ format: z.string(), schema: z.unknown() }) as z.ZodType as Given<SchemaDefinition>,
})
const record = z.strictObject({ value: z.base64(), headers: z.record(z.string(), z.string()).optional() })
const requireOptions = z.looseObject({}) as z.ZodType as Given<RequireOptions>

export const schemaApi = {
  'GET /v1/schemas': {
    summary: 'Lists the subjects of a namespace with their versions.',
    needs: seesNamespace,
    query: inNamespace,
    answers: answer<SchemaSummary[]>('SchemaSummary[]'),
  },
  'POST /v1/schema/get': {
    summary: 'Returns a version of a subject, by default the latest.',
    needs: seesNamespace,
    isRoutine: true,
    body: named.extend({ version: z.number().optional() }),
    answers: answer<SchemaVersion>('SchemaVersion'),
  },
  'POST /v1/schema/by-id': {
    summary: 'Returns a version that has the schema with this id.',
    needs: seesNamespace,
    isRoutine: true,
    body: inNamespace.extend({ id: z.number() }),
    answers: answer<SchemaVersion>('SchemaVersion'),
  },
  'POST /v1/schema/register': {
    summary: 'Adds a version to a subject, or returns the version that has this schema.',
    needs: onSchema('write'),
    body: defined,
    answers: answer<SchemaVersion>('SchemaVersion'),
  },
  'POST /v1/schema/check': {
    summary: 'Returns the reasons why a schema is not compatible with a subject.',
    needs: seesNamespace,
    isRoutine: true,
    body: defined,
    answers: answer<string[]>('string[]'),
  },
  'POST /v1/schema/delete': {
    summary: 'Deletes one version or all versions of a subject, and returns their numbers.',
    needs: onSchema('configure'),
    body: named.extend({ options: z.looseObject({}).optional() }),
    answers: answer<number[]>('number[]'),
  },
  'POST /v1/schema/compatibility': {
    summary: 'Sets the compatibility level of a subject or of the namespace. `null` removes the setting.',
    needs: onSchema('configure'),
    body: inNamespace.extend({ subject: z.string().optional(), level: z.string().nullable() }),
  },
  'POST /v1/schema/require': {
    summary: 'Makes a topic, queue or log refuse values that do not fit its schema, or accept all values again.',
    needs: onNamed('configure', 'name'),
    body: inNamespace.extend({ name: z.string(), isRequired: z.boolean(), options: requireOptions.optional() }),
  },
  'POST /v1/schema/decode': {
    summary:
      'Decodes values, or with `isKey` keys, given as base64, with the schemas that they name. Returns JSON text or null for each.',
    needs: seesNamespace,
    isRoutine: true,
    body: inNamespace.extend({ name: z.string(), records: z.array(record), isKey: z.boolean().optional() }),
    answers: answer<(string | null)[]>('(string | null)[]'),
  },
} satisfies Definitions
