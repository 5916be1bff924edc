/** What all routes of the management API share: the check of the user's tags, and the query parameters of lists. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import type { Peer } from '../../base/types.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { queryParameters } from '../amqp091/options.ts'
import { type Broker, brokerOf } from '../contract.ts'
import { type Query, shaped } from './lists.ts'
import { Objects } from './objects.ts'

/** RabbitMQ's user tags. Each includes `management`, and `administrator` includes all. */
const roles = ['management', 'policymaker', 'monitoring', 'administrator'] as const
type Role = (typeof roles)[number]

/** A monitoring user sees the totals of all vhosts, but the objects only of its own. */
const totals = new Set(['GET /overview', 'GET /vhosts'])

export interface Caller {
  readonly user: User
  readonly tags: readonly string[]
  /** A read-only user has the tag `monitoring`, and also sees the objects of all vhosts. */
  readonly isReadOnly?: boolean
}

export interface Asked {
  /** A route has only the parameters that its path names. */
  params: Readonly<Record<'vhost' | 'name' | 'user' | 'source' | 'kind' | 'key', string>>
  query: Query
  body: unknown
  reply: FastifyReply
  caller: Caller
  objects: Objects
  peer: Peer
  broker: Broker
}

/** `route` is a method and a path, such as `GET /queues/:vhost?`. An answer of undefined has no body. */
export type Add = (route: `${'GET' | 'PUT' | 'POST' | 'DELETE'} /${string}`, act: (asked: Asked) => unknown) => void
export type Router = Record<Role, Add>

export function hasRole({ tags }: Caller, role: Role): boolean {
  return (role === 'management' ? roles : [role, 'administrator']).some((each) => tags.includes(each))
}

export function routerOf(app: FastifyInstance, peer: Peer): Router {
  const broker = brokerOf(peer, 'amqp')
  const addFor =
    (role: Role): Add =>
    (route, act) => {
      const [method = '', path] = route.split(' ')
      app.route({
        method,
        url: `/api${path}`,
        handler: async (request, reply) => {
          const { params, body, query, caller } = request as Pick<Asked, 'params' | 'body' | 'query' | 'caller'>
          if (!hasRole(caller, role)) throw new AmqpError('ACCESS_REFUSED', `Not ${role} user`)
          if (caller.isReadOnly && method !== 'GET') throw new AmqpError('ACCESS_REFUSED', 'The user is read-only')
          const problem = queryParameters.problemIn(query, broker.unmet)
          if (problem !== undefined) throw badRequest(`the parameter ${problem.name} is invalid`)
          // Changes need the user's own permissions, even for an administrator.
          const seesAll =
            method === 'GET' &&
            (caller.isReadOnly || hasRole(caller, totals.has(route) ? 'monitoring' : 'administrator'))
          const user = seesAll ? anybody : caller.user
          const objects = new Objects({ peer, broker, user })
          const answer = await act({ params, query, body, reply, caller, objects, peer, broker })
          if (answer === undefined) return reply.code(reply.statusCode === 200 ? 204 : reply.statusCode).send()
          return shaped(answer, query)
        },
      })
    }
  return Object.fromEntries(roles.map((role) => [role, addFor(role)])) as Router
}

export function orNotFound<T>(found: T | undefined): T {
  if (found === undefined) throw new AmqpError('NOT_FOUND', 'Not Found')
  return found
}

export function badRequest(reason: string): AmqpError {
  return new AmqpError('PRECONDITION_FAILED', reason)
}
