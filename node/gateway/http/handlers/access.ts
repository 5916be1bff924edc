/** Handles the routes for users, namespaces and tenants. */

import type { Peer } from '../../../base/types.ts'
import { checkNewName, checkNewNamespace } from '../../contract.ts'
import type { accessApi } from '../api/access.ts'
import type { Handlers } from '../route.ts'

export function accessHandlers(peer: Peer): Handlers<typeof accessApi> {
  return {
    'GET /v1/users': () => peer.users.list(),
    'POST /v1/users/add': ({ body: { name, ...options } }) => {
      checkNewName('name', name)
      return peer.users.add(name, options)
    },
    'POST /v1/users/remove': ({ body }) => peer.users.remove(body.name),
    'POST /v1/users/password': ({ body: { name, password, ...options } }) =>
      peer.users.setPassword(name, password, options),
    'POST /v1/users/set-administrator': ({ body: { name, administrator } }) =>
      peer.users.setAdministrator(name, administrator),
    'POST /v1/users/set-read-only': ({ body: { name, readOnly } }) => peer.users.setReadOnly(name, readOnly),
    'POST /v1/users/set-role': ({ body: { name, role } }) => peer.users.setRole(name, role),
    'POST /v1/users/set-rights': async ({ body: { name, namespace, ...rights } }) => {
      await checkNewNamespace(peer, namespace)
      await peer.users.setRights(name, namespace, rights)
    },
    'POST /v1/users/clear-rights': ({ body: { name, namespace } }) => peer.users.clearRights(name, namespace),
    'GET /v1/users/quotas': () => peer.users.quotas(),
    'POST /v1/users/set-quota': async ({ body: { namespace, ...quota } }) => {
      await checkNewNamespace(peer, namespace)
      await peer.users.setQuota(namespace, quota)
    },
    'GET /v1/namespaces': () => peer.namespaces.list(),
    'GET /v1/namespace': ({ query }) => peer.namespaces.get(query.name),
    'POST /v1/namespace/create': async ({ body: { name, ...quota } }) => {
      await checkNewNamespace(peer, name)
      return peer.namespaces.create(name, quota)
    },
    'POST /v1/namespace/configure': ({ body: { name, ...change } }) => peer.namespaces.configure(name, change),
    'POST /v1/namespace/delete': ({ body: { name, ...options } }) => peer.namespaces.delete(name, options),
    'GET /v1/tenants': () => peer.tenants.list(),
    'GET /v1/tenant': ({ query }) => peer.tenants.get(query.name),
    'POST /v1/tenant/create': ({ body: { name, ...options } }) => peer.tenants.create(name, options),
    'POST /v1/tenant/configure': ({ body: { name, ...change } }) => peer.tenants.configure(name, change),
    'POST /v1/tenant/delete': ({ body: { name, ...options } }) => peer.tenants.delete(name, options),
  }
}
