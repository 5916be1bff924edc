/** The routes that treat all policies of a namespace together: creating the namespace, and reading it. */
import { z } from 'zod'
import { isReadOnly } from '../../broker/accounts.ts'
import { anybody } from '../../broker/permissions.ts'
import { administeredNamespace, type Call, namespaceIn, type Routes, refuse } from './call.ts'
import { cluster, type PolicyName, policies, queryParameters } from './options.ts'
import { permissionRoutes } from './permissions.ts'
import { checkPolicy, namespacePolicyOf, policyRoutes, policyRows } from './policies.ts'
import { schemaRoutes } from './schemas.ts'
import { tenantIn } from './tenants.ts'

type Step = {
  readonly route: string
  readonly body: unknown
  readonly name?: string
  readonly options?: Call['options']
}

const routes: Routes = { ...policyRoutes, ...schemaRoutes, ...permissionRoutes }
const object = z.record(z.string(), z.unknown())
const grants = z.looseObject({
  namespace_auth: z.record(z.string(), z.array(z.enum(['produce', 'consume']))).nullish(),
})

export const namespaceRoutes: Routes = {
  'GET namespaces/*/*': async (call) => {
    const scope = call.broker.enter(anybody, await administeredNamespace(call))
    const fields: Record<string, unknown> = {}
    for (const [name, { field }] of policyRows) {
      if (name === 'permissions' && isReadOnly(call.login.user)) continue
      const elsewhere = () =>
        (schemaRoutes[`GET namespaces/*/*/${name}`] ?? permissionRoutes[`GET namespaces/*/*/${name}`])?.(call)
      const value = namespacePolicyOf(name, scope.logs.defaults) ?? (await elsewhere())
      if (field === undefined || value === undefined) continue
      fields[field] =
        name === 'permissions' ? { namespace_auth: value } : name.endsWith('Rate') ? { [cluster]: value } : value
    }
    return fields
  },
  'PUT namespaces/*/*': async (call) => {
    const [namespace, { namespaces }] = [namespaceIn(call), await tenantIn(call)]
    const given = object.parse(call.body ?? {})
    const steps = policyRows.flatMap(([name, { field = '', method = 'POST' }]) =>
      isUnset(name, given[field]) ? [] : stepsOf(call, name, method, given[field]),
    )
    if (namespaces.includes(namespace)) refuse(409, 'Namespace already exists')
    await call.peer.namespaces.create(namespace)
    for (const { route, name = [], options = {}, body } of steps)
      await routes[route]?.({ ...call, names: call.names.concat(name), options, body })
  },
}

/** With a new namespace, clients send every policy, also those that are not set. */
function isUnset(name: PolicyName, value: unknown): boolean {
  if (name === 'schemaAutoUpdateCompatibilityStrategy' && value === 'Full') return true
  if (name === 'isAllowAutoUpdateSchema' || name === 'deduplication') return typeof value !== 'boolean'
  if (name === 'maxUnackedMessagesPerConsumer' && value === 0) return false
  if (name === 'retention' || name.startsWith('auto')) return value === undefined || value === null
  return isEmpty(value)
}

function isEmpty(value: unknown): boolean {
  if (typeof value === 'object' && value !== null) return Object.values(value).every(isEmpty)
  return ([undefined, null, false, 0, -1, '', 'None', 'UNDEFINED'] as unknown[]).includes(value)
}

/** Refuses a bad policy before the namespace is created. */
function stepsOf(call: Call, name: PolicyName, method: string, value: unknown): Step[] {
  const route = `${method} namespaces/*/*/${name}`
  const stepOf = (body: unknown) => ({ route, body: checkPolicy(name, body, 412) })
  if (name === 'replication' && !policies.rows.replication.isNeutral?.(value)) {
    const reason = 'There is one cluster, so messages are not copied to others.'
    if (call.broker.unmet.tolerate(policies.heading.system, 'replication_clusters', reason)) return []
  }
  if (name.endsWith('Rate')) return Object.values(object.parse(value)).map(stepOf)
  if (name === 'backlogQuota')
    return Object.entries(object.parse(value)).map(([type, body]) => ({
      ...stepOf(body),
      options: { backlogQuotaType: queryParameters.rows.backlogQuotaType.shape.parse(type) },
    }))
  if (name !== 'permissions') return [stepOf(value)]
  const { namespace_auth: roles, ...others } = grants.parse(value)
  if (!isEmpty(others)) refuse(412, 'Permissions on single topics and subscriptions are not supported')
  // Without users, every role already has all permissions.
  return Object.entries(call.isOpen ? {} : (roles ?? {})).map(([role, body]) => {
    if (call.broker.users.accounts.find(role) === undefined) refuse(412, `Create the user ${role} first`)
    return { route: `${route}/*`, name: role, body }
  })
}
