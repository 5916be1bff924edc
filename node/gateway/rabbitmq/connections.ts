/** The management API routes that list and close client connections across the whole cluster. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { limits } from '../../base/limits.ts'
import type { ConnectionInfo } from '../../broker/connections.ts'
import { AmqpError } from '../amqp091/errors.ts'
import type { Broker } from '../contract.ts'

/** The name ends with part of the peer id, because connections on two peers can have the same addresses. */
const nameOf = ({ name, peer }: ConnectionInfo) => `${name} (${peer.slice(-6)})`

function jsonOf(info: ConnectionInfo) {
  return {
    name: nameOf(info),
    node: info.peer,
    vhost: info.namespace,
    user: info.user,
    protocol: info.protocol,
    type: 'network',
    state: info.state,
    channels: info.channels,
    ssl: info.isSecure,
    peer_host: info.remoteHost,
    peer_port: info.remotePort,
    host: info.localHost,
    port: info.localPort,
    connected_at: info.since,
    client_properties: info.client,
    ...(info.client.connection_name !== undefined && { user_provided_name: info.client.connection_name }),
  }
}

/** Lists all connections in RabbitMQ's format. */
export async function connectionsOf({ connections }: Broker): Promise<ReturnType<typeof jsonOf>[]> {
  return (await connections.list()).map(jsonOf)
}

/** Adds the connection routes, except `GET /api/connections`, which is in `routes.ts`. */
export function addConnectionRoutes(app: FastifyInstance, { connections }: Broker): void {
  const having = async ({ params }: FastifyRequest, keyOf: (info: ConnectionInfo) => string) =>
    (await connections.list()).filter((info) => keyOf(info) === (params as { name: string }).name)
  const ofUser = (request: FastifyRequest) => having(request, ({ user }) => user)
  const named = async (request: FastifyRequest) => {
    const [found] = await having(request, nameOf)
    if (found === undefined) throw new AmqpError('NOT_FOUND', 'Not Found')
    return found
  }
  const close = async (all: ConnectionInfo[], { headers }: FastifyRequest, reply: FastifyReply) => {
    const reason = String(headers['x-reason'] ?? 'Closed via management plugin').slice(0, limits.routeBytesMax)
    for (const info of all)
      if (!(await connections.close(info, reason))) throw new Error(`peer ${info.peer} has not answered: try again`)
    return reply.code(204).send()
  }
  app.get('/api/connections/:name', async (request) => jsonOf(await named(request)))
  app.delete('/api/connections/:name', async (request, reply) => close([await named(request)], request, reply))
  app.get('/api/connections/username/:name', async (request) => (await ofUser(request)).map(jsonOf))
  app.delete('/api/connections/username/:name', async (request, reply) => close(await ofUser(request), request, reply))
  app.get('/api/vhosts/:name/connections', async (request) =>
    (await having(request, ({ namespace }) => namespace)).map(jsonOf),
  )
}
