/** The routes for tenants, namespaces and permissions. */
import { z } from 'zod'
import type { TenantSummary } from '../../base/types.ts'
import { isReadOnly } from '../../broker/accounts.ts'
import { tenantOf } from '../../broker/tenancy.ts'
import { PulsarError } from '../pulsar/errors.ts'
import { coreNamespaceOf, pulsarNamespaceOf } from '../pulsar/names.ts'
import { administeredNamespace, type Call, type Routes, refuse, requireAdministrator, requireTenant } from './call.ts'
import { cluster } from './options.ts'

const tenantInfo = z.object({
  adminRoles: z.array(z.string()).nullish(),
  allowedClusters: z.array(z.string()).nullish(),
})
const actions = z.array(z.enum(['produce', 'consume']))

export const tenantRoutes: Routes = {
  'GET tenants': async (call) => {
    requireAdministrator(call)
    return (await call.peer.tenants.list()).map(({ name }) => name)
  },
  'GET tenants/*': async (call) => ({ adminRoles: (await tenantIn(call)).administrators, allowedClusters: [cluster] }),
  'PUT tenants/*': async (call) => {
    requireAdministrator(call)
    const [name = ''] = call.names
    if ((await call.peer.tenants.list()).some((each) => each.name === name)) refuse(409, 'Tenant already exist')
    await call.peer.tenants.create(name, settingsIn(call))
  },
  'POST tenants/*': async (call) => {
    requireAdministrator(call)
    await call.peer.tenants.configure((await tenantIn(call)).name, settingsIn(call))
  },
  'DELETE tenants/*': async (call) => {
    requireAdministrator(call)
    const [{ name, namespaces }, force] = [await tenantIn(call), call.options.force === true]
    if (namespaces.length > 0 && !force) refuse(409, 'The tenant still has active namespaces')
    await call.peer.tenants.delete(name, { force })
  },
  'GET namespaces/*': async (call) => (await tenantIn(call)).namespaces.map(pulsarNamespaceOf).filter(isPulsarName),
  'DELETE namespaces/*/*': async (call) => {
    const { name, topics, queues, exchanges, logs } = await call.peer.namespaces.get(await administeredNamespace(call))
    if ([topics, queues, exchanges, logs].flat().length > 0 && !call.options.force)
      refuse(409, 'Cannot delete non empty namespace')
    await call.peer.namespaces.delete(name, { force: true })
  },
  'GET namespaces/*/*/permissions': async (call) => {
    const name = await administeredNamespace(call)
    if (isReadOnly(call.login.user)) refuse(401, 'The user is read-only')
    const granted = (await call.peer.users.list()).flatMap((user) =>
      user.rights
        .filter(({ namespace }) => namespace === name)
        .map(({ write, read }) => [user.name, [write && 'produce', read && 'consume'].filter(Boolean)]),
    )
    return Object.fromEntries(granted)
  },
  'POST namespaces/*/*/permissions/*': async (call) => {
    const [namespace, role = ''] = [await administeredNamespace(call), call.names[2]]
    if (call.isOpen) refuse(501, 'Authorization is not enabled')
    const account =
      call.broker.users.accounts.find(role) ?? refuse(404, 'Create the user first: `grapevine user create`')
    // A user of several tenants cannot use Kafka or OpenWire, so a grant could lock out another tenant's clients.
    const tenants = [...account.namespaces.map(tenantOf), ...call.broker.tenancy.administeredBy(role)]
    if (!call.login.isAdministrator && tenants.some((each) => each !== tenantOf(namespace)))
      refuse(401, 'The user belongs to another tenant, so only an administrator of the cluster can grant this')
    const granted = actions.parse(call.body)
    const patternFor = (action: 'produce' | 'consume') => (granted.includes(action) ? '.*' : '')
    await call.peer.users.setRights(role, namespace, { write: patternFor('produce'), read: patternFor('consume') })
  },
  'DELETE namespaces/*/*/permissions/*': async (call) =>
    call.peer.users.clearRights(call.names[2] ?? '', await administeredNamespace(call)),
}

export async function tenantIn(call: Call): Promise<TenantSummary> {
  const [name = ''] = call.names
  requireTenant(call, name)
  return (await call.peer.tenants.list()).find((each) => each.name === name) ?? refuse(404, 'Tenant does not exist')
}

function settingsIn({ body }: Call): { administrators: string[] } {
  const { adminRoles, allowedClusters } = tenantInfo.parse(body ?? {})
  if (allowedClusters?.some((each) => each !== cluster)) refuse(412, 'Clusters do not exist')
  return { administrators: adminRoles ?? [] }
}

function isPulsarName(name: string): boolean {
  try {
    return coreNamespaceOf(name) !== ''
  } catch (error) {
    if (!(error instanceof PulsarError)) throw error
    return false
  }
}
