/** The routes that manage schemas. `peer.schemas()` validates the names, the numbers and the definitions. */
import { z } from 'zod'
import type { Compatibility, Peer, SchemaDefinition } from '../../base/types.ts'
import { type Route, route } from './route.ts'

const inNamespace = z.strictObject({ namespace: z.string().optional() })
const named = inNamespace.extend({ subject: z.string() })
const defined = named.extend({ definition: z.looseObject({ format: z.string(), schema: z.unknown() }) })
const record = z.strictObject({ value: z.base64(), headers: z.record(z.string(), z.string()).optional() })

export function schemaRoutes(peer: Peer): Route[] {
  const schemasOf = ({ namespace }: z.infer<typeof inNamespace>) => peer.schemas({ namespace })
  return [
    route({
      method: 'GET',
      path: '/v1/schemas',
      summary: 'Lists the subjects of a namespace with their versions.',
      answers: 'SchemaSummary[]',
      query: inNamespace,
      handle: ({ query }) => schemasOf(query).list(),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/get',
      summary: 'Returns a version of a subject, by default the latest.',
      answers: 'SchemaVersion',
      body: named.extend({ version: z.number().optional() }),
      handle: ({ body }) => schemasOf(body).get(body.subject, body.version),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/by-id',
      summary: 'Returns a version that has the schema with this id.',
      answers: 'SchemaVersion',
      body: inNamespace.extend({ id: z.number() }),
      handle: ({ body }) => schemasOf(body).byId(body.id),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/register',
      summary: 'Adds a version to a subject, or returns the version that has this schema.',
      answers: 'SchemaVersion',
      body: defined,
      handle: ({ body }) => schemasOf(body).register(body.subject, body.definition as SchemaDefinition),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/check',
      summary: 'Returns the reasons why a schema is not compatible with a subject.',
      answers: 'string[]',
      body: defined,
      handle: ({ body }) => schemasOf(body).check(body.subject, body.definition as SchemaDefinition),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/delete',
      summary: 'Deletes one version or all versions of a subject, and returns their numbers.',
      answers: 'number[]',
      body: named.extend({ options: z.looseObject({}).optional() }),
      handle: ({ body }) => schemasOf(body).delete(body.subject, body.options),
    }),
    route({
      method: 'POST',
      path: '/v1/schema/compatibility',
      summary: 'Sets the compatibility level of a subject or of the namespace. `null` removes the setting.',
      answers: '{}',
      body: inNamespace.extend({ subject: z.string().optional(), level: z.string().nullable() }),
      async handle({ body }) {
        await schemasOf(body).setCompatibility(body.level as Compatibility | null, body.subject)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/schema/require',
      summary: 'Makes a topic, queue or log refuse values that do not fit its schema, or accept all values again.',
      answers: '{}',
      body: inNamespace.extend({ name: z.string(), isRequired: z.boolean() }),
      async handle({ body }) {
        await schemasOf(body).setRequired(body.name, body.isRequired)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/schema/decode',
      summary: 'Decodes values, given as base64, with the schemas that they name. Returns JSON text or null for each.',
      answers: '(string | null)[]',
      body: inNamespace.extend({ name: z.string(), records: z.array(record) }),
      handle: ({ body }) =>
        schemasOf(body).decode(
          body.name,
          body.records.map(({ value, headers }) => ({ value: Buffer.from(value, 'base64'), headers })),
        ),
    }),
  ]
}
