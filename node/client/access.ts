/** Implements `peer.users`, `peer.namespaces`, `peer.tenants`, `peer.secret` and `peer.links` over the local API. */
import type { ClusterSecret, MeshLinks, Namespaces, Tenants, Users } from '../base/types.ts'
import { checkNamespace, checkObject } from '../base/validate.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteUsers(owner: RemoteOwner): Users {
  return {
    list: () => owner.ask('GET /v1/users'),
    add: async (name, options) => void (await owner.ask('POST /v1/users/add', { ...checked(options), name })),
    remove: async (name) => void (await owner.ask('POST /v1/users/remove', { name })),
    setPassword: async (name, password, options) =>
      void (await owner.ask('POST /v1/users/password', { ...checked(options), name, password })),
    setAdministrator: async (name, administrator) =>
      void (await owner.ask('POST /v1/users/set-administrator', { name, administrator })),
    setReadOnly: async (name, readOnly) => void (await owner.ask('POST /v1/users/set-read-only', { name, readOnly })),
    setRole: async (name, role) => void (await owner.ask('POST /v1/users/set-role', { name, role })),
    setRights: async (name, namespace, rights) =>
      void (await owner.ask('POST /v1/users/set-rights', { ...checked(rights), name, namespace })),
    clearRights: async (name, namespace) => void (await owner.ask('POST /v1/users/clear-rights', { name, namespace })),
    quotas: () => owner.ask('GET /v1/users/quotas'),
    setQuota: async (namespace, quota) =>
      void (await owner.ask('POST /v1/users/set-quota', { ...checked(quota), namespace })),
  }
}

export function remoteNamespaces(owner: RemoteOwner): Namespaces {
  const named = <O extends object>(name: string, options?: O) => {
    checkNamespace(name)
    return { ...checked(options), name }
  }
  return {
    list: () => owner.ask('GET /v1/namespaces'),
    get: async (name) => owner.ask('GET /v1/namespace', named(name)),
    create: async (name, quota) => owner.ask('POST /v1/namespace/create', named(name, quota)),
    configure: async (name, limits) => owner.ask('POST /v1/namespace/configure', named(name, limits)),
    delete: async (name, options) => void (await owner.ask('POST /v1/namespace/delete', named(name, options))),
  }
}

export function remoteTenants(owner: RemoteOwner): Tenants {
  return {
    list: () => owner.ask('GET /v1/tenants'),
    get: (name) => owner.ask('GET /v1/tenant', { name }),
    create: async (name, options) => owner.ask('POST /v1/tenant/create', { ...checked(options), name }),
    configure: async (name, settings) => owner.ask('POST /v1/tenant/configure', { ...checked(settings), name }),
    delete: async (name, options) => void (await owner.ask('POST /v1/tenant/delete', { ...checked(options), name })),
  }
}

export function remoteSecret(owner: RemoteOwner): ClusterSecret {
  return {
    status: () => owner.ask('GET /v1/secret'),
    rotate: async (options) => owner.ask('POST /v1/secret/rotate', checked(options)),
    invite: async (options) => owner.ask('POST /v1/secret/invite', checked(options)),
  }
}

export function remoteLinks(owner: RemoteOwner): MeshLinks {
  return {
    list: () => owner.ask('GET /v1/links'),
    configure: async (name, settings) =>
      void (await owner.ask('POST /v1/links/configure', { ...checked(settings), name })),
    invite: async (name, options) => owner.ask('POST /v1/links/invite', { ...checked(options), name }),
    join: async (invite) => (await owner.ask('POST /v1/links/join', { invite })).name,
    accept: async (name, flows) => void (await owner.ask('POST /v1/links/accept', { ...checked(flows), name })),
    delete: async (name) => void (await owner.ask('POST /v1/links/delete', { name })),
  }
}

function checked<O extends object>(options: O | undefined): Partial<O> {
  if (options !== undefined) checkObject('options', options)
  return options ?? {}
}
