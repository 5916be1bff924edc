/** Implements `peer.schemas()` over the local API. */
import { types } from 'node:util'
import type { Schemas } from '../base/types.ts'
import { invalidArgument } from '../base/validate.ts'
import { buffer } from '../base/wire/bytes.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteSchemas(owner: RemoteOwner, namespace: string): Schemas {
  return {
    register: (subject, definition) => owner.ask('POST /v1/schema/register', { namespace, subject, definition }),
    check: (subject, definition) => owner.ask('POST /v1/schema/check', { namespace, subject, definition }),
    get: (subject, version) => owner.ask('POST /v1/schema/get', { namespace, subject, version }),
    byId: (id) => owner.ask('POST /v1/schema/by-id', { namespace, id }),
    list: () => owner.ask('GET /v1/schemas', { namespace }),
    delete: (subject, options) => owner.ask('POST /v1/schema/delete', { namespace, subject, options }),
    async setCompatibility(level, subject) {
      await owner.ask('POST /v1/schema/compatibility', { namespace, level, subject })
    },
    async setRequired(name, isRequired, options) {
      await owner.ask('POST /v1/schema/require', { namespace, name, isRequired, options })
    },
    decode(name, records, options) {
      if (!Array.isArray(records) || !records.every((record) => types.isUint8Array(record?.value)))
        throw invalidArgument('records', records, 'an array of objects whose `value` is a Uint8Array')
      const encoded = records.map(({ value, headers }) => ({ value: buffer(value).toString('base64'), headers }))
      return owner.ask('POST /v1/schema/decode', { ...options, namespace, name, records: encoded })
    },
  }
}
