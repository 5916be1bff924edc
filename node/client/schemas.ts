/** Implements `peer.schemas()` over the local API. */
import { types } from 'node:util'
import type { Schemas } from '../base/types.ts'
import { invalidArgument } from '../base/validate.ts'
import { buffer } from '../base/wire/bytes.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteSchemas(owner: RemoteOwner, namespace: string): Schemas {
  owner.assertConnected()
  const ask = <T>(verb: string, body: object) => owner.link.ask<T>(`/v1/schema/${verb}`, { ...body, namespace })
  return {
    register: (subject, definition) => ask('register', { subject, definition }),
    check: (subject, definition) => ask('check', { subject, definition }),
    get: (subject, version) => ask('get', { subject, version }),
    byId: (id) => ask('by-id', { id }),
    list: () => owner.link.ask(`/v1/schemas?${new URLSearchParams({ namespace })}`),
    delete: (subject, options) => ask('delete', { subject, options }),
    async setCompatibility(level, subject) {
      await ask('compatibility', { level, subject })
    },
    async setRequired(name, isRequired) {
      await ask('require', { name, isRequired })
    },
    decode(name, records) {
      if (!Array.isArray(records) || !records.every((record) => types.isUint8Array(record?.value)))
        throw invalidArgument('records', records, 'an array of objects whose `value` is a Uint8Array')
      const encoded = records.map(({ value, headers }) => ({ value: buffer(value).toString('base64'), headers }))
      return ask('decode', { name, records: encoded })
    },
  }
}
