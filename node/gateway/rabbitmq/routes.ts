/** Implements part of RabbitMQ's management API, for `rabbitmqadmin` and for the test suites of client libraries. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import { z } from 'zod'
import type { Peer } from '../../base/types.ts'
import type { Broker } from '../../broker/broker.ts'
import { anybody } from '../../broker/permissions.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { bindOptionsOf, declareExchange, deleteExchange, linkExchange } from '../amqp091/exchanges.ts'
import { declareQueue } from '../amqp091/queues.ts'
import { brokerOf } from '../contract.ts'
import { connectionsOf } from './connections.ts'
import { exportDefinitions } from './export.ts'
import { importDefinitions } from './import.ts'
import { get, getBody, publish, publishBody } from './messages.ts'
import { Objects, rabbitVersion, totalsOf } from './objects.ts'
import { policyBody, policyOf } from './policies.ts'

/** Also accepts a string, because `rabbitmqadmin` sends booleans as strings. */
const flag = z.union([z.boolean(), z.stringbool()]).default(false)
const table = z.record(z.string(), z.json()).default({})
const exchangeBody = z.object({
  type: z.string().default('direct'),
  durable: flag,
  auto_delete: flag,
  internal: flag,
  arguments: table,
})
const queueBody = z.object({ durable: flag, auto_delete: flag, arguments: table })
const bindingBody = z.object({ routing_key: z.string().default(''), arguments: table })

interface Params {
  vhost: string
  name: string
  /**
   * The next three parameters occur in the path of a binding. `source` is the source exchange. `kind` is `q` if the
   * destination is a queue, and `e` if it is an exchange. `key` is the binding's `properties_key`.
   */
  source: string
  kind: string
  key: string
}

interface Asked {
  params: Params
  query: Readonly<Record<string, string | undefined>>
  body: unknown
  reply: FastifyReply
  objects: Objects
}

type Add = (method: 'GET' | 'PUT' | 'POST' | 'DELETE', url: string, act: (asked: Asked) => unknown) => void

export function addRoutes(app: FastifyInstance, peer: Peer): void {
  const broker = brokerOf(peer, 'amqp')
  const add: Add = (method, url, act) =>
    app.route({
      method,
      url: `/api${url}`,
      handler: async (request, reply) => {
        const { params, body, query } = request as Pick<Asked, 'params' | 'body' | 'query'>
        // As in RabbitMQ, an administrator can view all vhosts. A GET request therefore runs as `anybody`, a user with
        // all permissions. Other requests run with the administrator's own permissions.
        const user = method === 'GET' ? anybody : request.user
        const answer = await act({ params, query, body, reply, objects: new Objects({ peer, broker, user }) })
        if (answer === undefined) return reply.code(reply.statusCode === 200 ? 204 : reply.statusCode).send()
        return withColumns(answer, query.columns)
      },
    })
  addReads(add, peer)
  addChanges(add)
  addBindings(add)
  addPolicies(add, broker)
  add('POST', '/exchanges/:vhost/:name/publish', async ({ params: { vhost, name }, body, objects }) => {
    const exchange = name === 'amq.default' ? '' : name
    return { routed: await publish(objects.scope(vhost), exchange, publishBody.parse(body)) }
  })
  add('POST', '/queues/:vhost/:name/get', ({ params: { vhost, name }, body, objects }) =>
    get(objects.scope(vhost), name, getBody.parse(body)),
  )
  add('POST', '/definitions', ({ body }) => importDefinitions({ peer, definitions: body }))
}

function addReads(add: Add, peer: Peer): void {
  add('GET', '/overview', async ({ objects }) => {
    const [queues, exchanges, connections] = [
      await objects.queues(),
      await objects.exchanges(),
      await connectionsOf(brokerOf(peer, 'amqp')),
    ]
    return {
      management_version: rabbitVersion,
      rabbitmq_version: rabbitVersion,
      product_name: 'Grapevine',
      cluster_name: 'grapevine',
      product_version: (await peer.status()).version,
      node: peer.id,
      queue_totals: totalsOf(queues),
      object_totals: {
        connections: connections.length,
        consumers: queues.reduce((total, { consumers }) => total + consumers, 0),
        exchanges: exchanges.length,
        queues: queues.length,
      },
    }
  })
  add('GET', '/connections', () => connectionsOf(brokerOf(peer, 'amqp')))
  add('GET', '/vhosts', ({ objects }) => objects.vhosts())
  add('GET', '/vhosts/:vhost', ({ params: { vhost }, objects }) => ({ name: objects.scope(vhost).namespace }))
  for (const kind of ['exchanges', 'queues', 'bindings', 'policies'] as const) {
    add('GET', `/${kind}`, ({ objects }) => objects[kind]())
    add('GET', `/${kind}/:vhost`, ({ params: { vhost }, objects }) => objects[kind](vhost))
  }
  add('GET', '/exchanges/:vhost/:name', async ({ params: { vhost, name }, objects }) =>
    orNotFound((await objects.exchanges(vhost)).find((each) => each.name === name)),
  )
  add('GET', '/queues/:vhost/:name', async ({ params: { vhost, name }, objects }) =>
    orNotFound(await objects.queue(vhost, name)),
  )
  add('GET', '/queues/:vhost/:name/bindings', async ({ params: { vhost, name }, objects }) =>
    (await objects.bindings(vhost)).filter((each) => each.destination_type === 'queue' && each.destination === name),
  )
  add('GET', '/definitions', () => exportDefinitions({ peer }))
  add('GET', '/definitions/:vhost', ({ params: { vhost }, objects }) => objects.definitions(vhost))
}

function addChanges(add: Add): void {
  add('PUT', '/exchanges/:vhost/:name', async ({ params: { vhost, name }, body, reply, objects }) => {
    const { auto_delete: autoDelete, ...declaration } = exchangeBody.parse(body)
    const isNew = !(await objects.exchanges(vhost)).some((each) => each.name === name)
    await declareExchange(objects.scope(vhost), name, { ...declaration, autoDelete })
    if (isNew) reply.code(201)
  })
  add('DELETE', '/exchanges/:vhost/:name', async ({ params: { vhost, name }, query, objects }) => {
    orNotFound((await objects.exchanges(vhost)).find((each) => each.name === name))
    await deleteExchange(objects.scope(vhost), name, flag.parse(query['if-unused']))
  })
  add('PUT', '/queues/:vhost/:name', async ({ params: { vhost, name }, body, reply, objects }) => {
    const { auto_delete: autoDelete, ...settings } = queueBody.parse(body)
    const { isNew } = await declareQueue(objects.scope(vhost), name, { ...settings, autoDelete, exclusive: false })
    if (isNew) reply.code(201)
  })
  add('DELETE', '/queues/:vhost/:name', async (asked) => {
    const { 'if-unused': ifUnused, 'if-empty': ifEmpty } = asked.query
    await (await queueOf(asked)).delete({ ifUnused: flag.parse(ifUnused), ifEmpty: flag.parse(ifEmpty) })
  })
  add('DELETE', '/queues/:vhost/:name/contents', async (asked) => {
    await (await queueOf(asked)).purge()
  })
  // There is nothing to create, because every vhost exists implicitly.
  add('PUT', '/vhosts/:vhost', () => undefined)
  add('DELETE', '/vhosts/:vhost', async ({ params: { vhost }, objects }) => {
    if (vhost === '/')
      throw new AmqpError('ACCESS_REFUSED', 'the vhost / cannot be deleted, because it has the queues of all protocols')
    const { queues, exchanges } = objects.scope(vhost)
    for (const name of await queues.names()) await (await queues.find(name))?.delete()
    for (const { name } of (await exchanges.list()).exchanges) await exchanges.delete(name, { ifUnused: false })
  })
}

function addBindings(add: Add): void {
  const path = '/bindings/:vhost/e/:source/:kind/:name'
  const change = async (act: 'bind' | 'unbind', asked: Asked, body: unknown) => {
    const { vhost, source, kind, name } = asked.params
    const { routing_key: routingKey, arguments: given } = bindingBody.parse(body)
    const [scope, binding] = [asked.objects.scope(vhost), { source, routingKey, arguments: given }]
    if (kind === 'e') await linkExchange(scope, act, name, binding)
    else await (await queueOf(asked)).bind(act, source, await bindOptionsOf(scope, binding))
  }
  const between = async ({ params: { vhost, source, kind, name }, objects }: Asked) =>
    (await objects.bindings(vhost)).filter(
      (each) => each.source === source && each.destination === name && each.destination_type.startsWith(kind),
    )
  add('GET', path, between)
  add('POST', path, async (asked) => {
    await change('bind', asked, asked.body)
    asked.reply.code(201)
  })
  add('DELETE', `${path}/:key`, async (asked) => {
    // A binding's `properties_key` is URL-encoded, but the router has decoded the key in the request path. So accept a
    // match with either the encoded or the decoded `properties_key`.
    const isAsked = (key: string) => key === asked.params.key || decodeURIComponent(key) === asked.params.key
    const found = (await between(asked)).find(({ properties_key: key }) => isAsked(key))
    await change('unbind', asked, orNotFound(found))
  })
}

function addPolicies(add: Add, broker: Broker): void {
  const path = '/policies/:vhost/:name'
  const find = async ({ params: { vhost, name }, objects }: Asked) =>
    (await objects.policies(objects.scope(vhost).namespace)).find((each) => each.name === name)
  add('GET', path, async (asked) => orNotFound(await find(asked)))
  add('PUT', path, async (asked) => {
    const { vhost, name } = asked.params
    const { policy, lost } = policyOf({ ...policyBody.parse(asked.body), vhost, name })
    if (lost.length > 0)
      throw new AmqpError('PRECONDITION_FAILED', `${lost.join(', ')}: these policy settings are not supported`)
    if ((await find(asked)) === undefined) asked.reply.code(201)
    await broker.setPolicy(vhost, name, policy)
  })
  add('DELETE', path, async (asked) => {
    const { vhost, name } = orNotFound(await find(asked))
    await broker.setPolicy(vhost, name, undefined)
  })
}

async function queueOf({ params: { vhost, name }, objects }: Asked): Promise<BrokerQueue> {
  return orNotFound(await objects.scope(vhost).queues.find(name))
}

function orNotFound<T>(found: T | undefined): T {
  if (found === undefined) throw new AmqpError('NOT_FOUND', 'Not Found')
  return found
}

/** Applies the `columns` parameter. For example, `?columns=name,queue_totals.messages` omits all other fields. */
function withColumns(answer: unknown, columns: string | undefined): unknown {
  if (columns === undefined) return answer
  if (Array.isArray(answer)) return answer.map((each) => withColumns(each, columns))
  const only: Record<string, unknown> = Object.create(null)
  for (const column of columns.split(',')) {
    const [name = '', ...inside] = column.split('.')
    const value = Object.hasOwn(Object(answer), name) ? Object(answer)[name] : undefined
    if (value === undefined) continue
    only[name] =
      inside.length === 0 ? value : { ...Object(only[name]), ...Object(withColumns(value, inside.join('.'))) }
  }
  return only
}
