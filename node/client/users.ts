/** Implements `peer.users` over the local API. */
import type { Users } from '../base/types.ts'
import { checkObject } from '../base/validate.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteUsers(owner: RemoteOwner): Users {
  const change = async (verb: string, names: object, options: object = {}): Promise<void> => {
    owner.assertConnected()
    checkObject('options', options)
    await owner.link.ask(`/v1/users/${verb}`, { ...options, ...names })
  }
  return {
    async list() {
      owner.assertConnected()
      return owner.link.ask('/v1/users')
    },
    add: (name, options) => change('add', { name }, options),
    remove: (name) => change('remove', { name }),
    setPassword: (name, password, options) => change('password', { name, password }, options),
    setAdministrator: (name, administrator) => change('set-administrator', { name, administrator }),
    setRights: (name, namespace, rights) => change('set-rights', { name, namespace }, rights),
    clearRights: (name, namespace) => change('clear-rights', { name, namespace }),
    async quotas() {
      owner.assertConnected()
      return owner.link.ask('/v1/users/quotas')
    },
    setQuota: (namespace, quota) => change('set-quota', { namespace }, quota),
  }
}
