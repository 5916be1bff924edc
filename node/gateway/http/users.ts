/** The routes that manage users, permissions and quotas. */
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import { namespaceRoutes, quotaLimits } from './namespaces.ts'
import { type Route, route } from './route.ts'
import { tenantRoutes } from './tenants.ts'

const named = z.strictObject({ name: z.string() })
const flag = z.boolean().optional()
const text = z.string().optional()

export function userRoutes(peer: Peer): Route[] {
  const change = <B>(verb: string, summary: string, body: z.ZodType<B>, act: (body: B) => Promise<void>) =>
    route({
      method: 'POST',
      path: `/v1/users/${verb}`,
      summary,
      answers: '{}',
      body,
      handle: (asked) => act(asked.body).then(() => ({})),
    })
  return [
    route({
      method: 'GET',
      path: '/v1/users',
      summary: 'Lists the users of the cluster with their permissions, but without their passwords.',
      answers: 'UserSummary[]',
      handle: () => peer.users.list(),
    }),
    change(
      'add',
      'Creates a user without any permissions.',
      named.extend({ password: text, administrator: flag, sqs: flag }),
      ({ name, ...options }) => peer.users.add(name, options),
    ),
    change('remove', 'Deletes a user, and closes its connections on all peers.', named, ({ name }) =>
      peer.users.remove(name),
    ),
    change(
      'password',
      'Changes the password of a user.',
      named.extend({ password: z.string(), sqs: flag }),
      ({ name, password, ...options }) => peer.users.setPassword(name, password, options),
    ),
    change(
      'set-administrator',
      'Grants or revokes access to the RabbitMQ management API.',
      named.extend({ administrator: z.boolean() }),
      ({ name, administrator }) => peer.users.setAdministrator(name, administrator),
    ),
    change(
      'set-rights',
      'Replaces the permissions of a user in a namespace.',
      named.extend({ namespace: z.string(), configure: text, write: text, read: text }),
      ({ name, namespace, ...rights }) => peer.users.setRights(name, namespace, rights),
    ),
    change(
      'clear-rights',
      'Removes all permissions of a user in a namespace.',
      named.extend({ namespace: z.string() }),
      ({ name, namespace }) => peer.users.clearRights(name, namespace),
    ),
    route({
      method: 'GET',
      path: '/v1/users/quotas',
      summary: 'Returns the quota of each namespace that has a quota.',
      answers: 'Record<string, Quota>',
      handle: () => peer.users.quotas(),
    }),
    change(
      'set-quota',
      'Replaces the limits of a namespace.',
      z.strictObject({ namespace: z.string(), ...quotaLimits }),
      ({ namespace, ...quota }) => peer.users.setQuota(namespace, quota),
    ),
    ...namespaceRoutes(peer),
    ...tenantRoutes(peer),
  ]
}
