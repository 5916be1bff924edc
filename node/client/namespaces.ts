/** Implements `peer.namespaces` over the local API. */
import type { NamespaceSummary, Namespaces } from '../base/types.ts'
import { checkNamespace, checkObject } from '../base/validate.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteNamespaces(owner: RemoteOwner): Namespaces {
  const change = async (verb: string, name: string, options: object = {}): Promise<NamespaceSummary> => {
    owner.assertConnected()
    checkNamespace(name)
    checkObject('options', options)
    return owner.link.ask(`/v1/namespace/${verb}`, { ...options, name })
  }
  return {
    async list() {
      owner.assertConnected()
      return owner.link.ask('/v1/namespaces')
    },
    async get(name) {
      owner.assertConnected()
      checkNamespace(name)
      return owner.link.ask(`/v1/namespace?${new URLSearchParams({ name })}`)
    },
    create: (name, quota) => change('create', name, quota),
    configure: (name, limits) => change('configure', name, limits),
    async delete(name, options) {
      await change('delete', name, options)
    },
  }
}
