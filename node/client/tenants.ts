/** Implements `peer.tenants` over the local API. */
import type { TenantSummary, Tenants } from '../base/types.ts'
import { checkObject } from '../base/validate.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteTenants(owner: RemoteOwner): Tenants {
  const change = async (verb: string, name: string, options: object = {}): Promise<TenantSummary> => {
    owner.assertConnected()
    checkObject('options', options)
    return owner.link.ask(`/v1/tenant/${verb}`, { ...options, name })
  }
  return {
    async list() {
      owner.assertConnected()
      return owner.link.ask('/v1/tenants')
    },
    async get(name) {
      owner.assertConnected()
      return owner.link.ask(`/v1/tenant?${new URLSearchParams({ name })}`)
    },
    create: (name, options) => change('create', name, options),
    configure: (name, settings) => change('configure', name, settings),
    async delete(name, options) {
      await change('delete', name, options)
    },
  }
}
