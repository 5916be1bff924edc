/** The routes that list and remove the members of the cluster, and that report under-replication. */
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import { type Route, route } from './route.ts'
import { secretRoutes } from './secret.ts'

export function peerRoutes(peer: Peer): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/peers',
      summary: 'Lists the members of the cluster and what each member stores. Includes members that are not running.',
      answers: 'Member[]',
      handle: () => peer.peers(),
    }),
    route({
      method: 'POST',
      path: '/v1/peers/remove',
      summary:
        'Permanently removes a member. Responds when other members have taken over its replicas and voter roles.',
      answers: 'Member',
      body: z.strictObject({ peer: z.string(), force: z.boolean().optional(), timeoutMs: z.number().optional() }),
      handle: ({ body: { peer: name, ...options } }) => peer.removePeer(name, options),
    }),
    route({
      method: 'GET',
      path: '/v1/shortfalls',
      summary: 'Lists everything that has too few running replicas or voters.',
      answers: 'Shortfall[]',
      handle: () => peer.shortfalls(),
    }),
    ...secretRoutes(peer),
  ]
}
