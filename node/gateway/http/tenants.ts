/** The routes that manage tenants. `peer.tenants` validates the names and the limits. */
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import { changedLimits, quotaLimits } from './namespaces.ts'
import { type Route, route } from './route.ts'

const named = z.strictObject({ name: z.string() })
const administered = named.extend({ administrators: z.array(z.string()).optional() })

export function tenantRoutes(peer: Peer): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/tenants',
      summary: 'Lists the tenants with their administrators, quotas and namespaces.',
      answers: 'TenantSummary[]',
      handle: () => peer.tenants.list(),
    }),
    route({
      method: 'GET',
      path: '/v1/tenant',
      summary: 'Returns the administrators, the quota and the namespaces of one tenant.',
      answers: 'TenantSummary',
      query: named,
      handle: ({ query }) => peer.tenants.get(query.name),
    }),
    route({
      method: 'POST',
      path: '/v1/tenant/create',
      summary: 'Creates a tenant unless it exists, and sets the given administrators and limits.',
      answers: 'TenantSummary',
      body: administered.extend(quotaLimits),
      handle: ({ body: { name, ...options } }) => peer.tenants.create(name, options),
    }),
    route({
      method: 'POST',
      path: '/v1/tenant/configure',
      summary: 'Changes the administrators or the given limits of a tenant. `null` removes a limit.',
      answers: 'TenantSummary',
      body: administered.extend(changedLimits),
      handle: ({ body: { name, ...change } }) => peer.tenants.configure(name, change),
    }),
    route({
      method: 'POST',
      path: '/v1/tenant/delete',
      summary: 'Deletes a tenant on all peers. A tenant with namespaces needs `force`, which deletes them too.',
      answers: '{}',
      body: named.extend({ force: z.boolean().optional() }),
      handle: ({ body: { name, ...options } }) => peer.tenants.delete(name, options).then(() => ({})),
    }),
  ]
}
