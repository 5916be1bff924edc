/** The routes that rotate the cluster secret and issue invites. `peer.secret` validates the values. */
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import { type Route, route } from './route.ts'

export function secretRoutes(peer: Peer): Route[] {
  return [
    route({
      method: 'GET',
      path: '/v1/secret',
      summary: 'Returns the number of rotations, and the cluster secret if it has been rotated.',
      answers: 'SecretStatus',
      handle: () => peer.secret.status(),
    }),
    route({
      method: 'POST',
      path: '/v1/secret/rotate',
      summary: 'Replaces the cluster secret. Removed peers and the peers in `without` do not get the new secret.',
      answers: 'Rotation',
      body: z.strictObject({ without: z.array(z.string()).optional() }),
      handle: ({ body }) => peer.secret.rotate(body),
    }),
    route({
      method: 'POST',
      path: '/v1/secret/invite',
      summary: 'Issues an invite that expires and does not contain the cluster secret.',
      answers: 'IssuedInvite',
      body: z.strictObject({ expiresMs: z.number().optional(), once: z.boolean().optional() }),
      handle: ({ body }) => peer.secret.invite(body),
    }),
  ]
}
