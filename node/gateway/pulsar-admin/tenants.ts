/** The routes for tenants and namespaces. */
import { z } from 'zod'
import type { TenantSummary } from '../../base/types.ts'
import { PulsarError } from '../pulsar/errors.ts'
import { coreNamespaceOf, pulsarNamespaceOf } from '../pulsar/names.ts'
import { administeredNamespace, type Call, type Routes, refuse, requireAdministrator, requireTenant } from './call.ts'
import { cluster } from './options.ts'

const tenantInfo = z.object({
  adminRoles: z.array(z.string()).nullish(),
  allowedClusters: z.array(z.string()).nullish(),
})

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
