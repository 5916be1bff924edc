/** The routes that manage namespaces. `peer.namespaces` validates the names and the limits. */
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import { type Route, route } from './route.ts'

const named = z.strictObject({ name: z.string() })
const limitsOf = <T>(limit: T) => ({
  maxQueues: limit,
  maxConnections: limit,
  maxStorageBytes: limit,
  maxBytesPerSecond: limit,
})
export const quotaLimits = limitsOf(z.number().optional())
export const changedLimits = limitsOf(z.number().nullish())

export function namespaceRoutes(peer: Peer): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/namespaces',
      summary: 'Lists the namespaces with their quotas and contents.',
      answers: 'NamespaceSummary[]',
      handle: () => peer.namespaces.list(),
    }),
    route({
      method: 'GET',
      path: '/v1/namespace',
      summary: 'Returns the quota and the contents of one namespace.',
      answers: 'NamespaceSummary',
      query: named,
      handle: ({ query }) => peer.namespaces.get(query.name),
    }),
    route({
      method: 'POST',
      path: '/v1/namespace/create',
      summary: 'Creates a namespace unless it exists, and sets the given limits.',
      answers: 'NamespaceSummary',
      body: named.extend(quotaLimits),
      handle: ({ body: { name, ...quota } }) => peer.namespaces.create(name, quota),
    }),
    route({
      method: 'POST',
      path: '/v1/namespace/configure',
      summary: 'Changes the given limits of a namespace. `null` removes a limit.',
      answers: 'NamespaceSummary',
      body: named.extend(changedLimits),
      handle: ({ body: { name, ...change } }) => peer.namespaces.configure(name, change),
    }),
    route({
      method: 'POST',
      path: '/v1/namespace/delete',
      summary:
        'Deletes a namespace on all peers. A namespace with contents needs `force`, which deletes the contents too.',
      answers: '{}',
      body: named.extend({ force: z.boolean().optional() }),
      handle: ({ body: { name, ...options } }) => peer.namespaces.delete(name, options).then(() => ({})),
    }),
  ]
}
