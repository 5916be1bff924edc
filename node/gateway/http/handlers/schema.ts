/** Handles the routes for schemas. */
import type { Compatibility, Peer } from '../../../base/types.ts'
import type { schemaApi } from '../api/schema.ts'
import type { Handlers } from '../route.ts'

export function schemaHandlers(peer: Peer): Handlers<typeof schemaApi> {
  const schemasOf = ({ namespace }: { namespace?: string | undefined }) => peer.schemas({ namespace })
  return {
    'GET /v1/schemas': ({ query }) => schemasOf(query).list(),
    'POST /v1/schema/get': ({ body }) => schemasOf(body).get(body.subject, body.version),
    'POST /v1/schema/by-id': ({ body }) => schemasOf(body).byId(body.id),
    'POST /v1/schema/register': ({ body }) => schemasOf(body).register(body.subject, body.definition),
    'POST /v1/schema/check': ({ body }) => schemasOf(body).check(body.subject, body.definition),
    'POST /v1/schema/delete': ({ body }) => schemasOf(body).delete(body.subject, body.options),
    'POST /v1/schema/compatibility': ({ body }) =>
      schemasOf(body).setCompatibility(body.level as Compatibility | null, body.subject),
    'POST /v1/schema/require': ({ body }) => schemasOf(body).setRequired(body.name, body.isRequired, body.options),
    'POST /v1/schema/decode': ({ body }) =>
      schemasOf(body).decode(
        body.name,
        body.records.map(({ value, headers }) => ({ value: Buffer.from(value, 'base64'), headers })),
        { isKey: body.isKey },
      ),
  }
}
