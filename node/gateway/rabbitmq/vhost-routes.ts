/** The management API's routes for vhosts and their limits. Clients may also use a vhost without creating it. */
import { z } from 'zod'
import { anybody } from '../../broker/permissions.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { totalsOf } from './objects.ts'
import { metadataOf, vhostSettingsIn } from './parameters.ts'
import { limitsComponent, parametersOf, quotaIn } from './quotas.ts'
import { type Asked, orNotFound, type Router } from './router.ts'

const quotaFields = { 'max-queues': 'maxQueues', 'max-connections': 'maxConnections' } as const
const limitsBody = z.object({ value: z.partialRecord(z.enum(['max-queues', 'max-connections']), z.int()) })
export const limitBody = z
  .object({ value: z.coerce.number().int() })
  .transform(({ value }) => (value < 0 ? undefined : value))

export function addVhostRoutes({ management, administrator }: Router): void {
  management('GET /vhosts', vhostsOf)
  management('GET /vhosts/:vhost', async (asked) => orNotFound((await vhostsOf(asked))[0]))
  administrator('PUT /vhosts/:vhost', putVhost)
  administrator('DELETE /vhosts/:vhost', deleteVhost)
  for (const method of ['POST', 'DELETE'] as const)
    administrator(`${method} /vhosts/:vhost/deletion/protection`, ({ broker, params }) =>
      broker.parameters.set('vhost', [params.vhost, 'protected_from_deletion'], method === 'POST'),
    )
  management('GET /vhost-limits/:vhost?', async ({ peer, objects, params }) =>
    parametersOf(await peer.users.quotas())
      .filter(({ vhost }) => objects.shows(vhost, params.vhost))
      .map(({ vhost, value }) => ({ vhost, value })),
  )
  const setLimit = async ({ peer, params: { vhost, name } }: Asked, max: number | undefined) => {
    const field = quotaFields[z.enum(['max-queues', 'max-connections']).parse(name)]
    await peer.namespaces.configure(vhost, { [field]: max ?? null })
  }
  administrator('PUT /vhost-limits/:vhost/:name', (asked) => setLimit(asked, limitBody.parse(asked.body)))
  administrator('DELETE /vhost-limits/:vhost/:name', (asked) => setLimit(asked, undefined))
  // RabbitMQ also shows all limits of a vhost as one parameter.
  const setLimits = ({ peer, params }: Asked, given: unknown) => {
    const { maxQueues = null, maxConnections = null } = quotaIn(given)
    return peer.namespaces.configure(params.vhost, { maxQueues, maxConnections }).then(() => undefined)
  }
  const parameter = `/parameters/${limitsComponent}/:vhost/limits` as const
  administrator(`PUT ${parameter}`, (asked) => setLimits(asked, limitsBody.parse(asked.body).value))
  administrator(`DELETE ${parameter}`, (asked) => setLimits(asked, {}))
}

async function vhostsOf({ objects, broker, params }: Asked): Promise<object[]> {
  const [names, queues, statistics, peers] = await Promise.all([
    objects.vhostNames(params.vhost),
    objects.queues(params.vhost),
    objects.statistics(params.vhost),
    broker.inventory.list('peers'),
  ])
  const byVhost = Map.groupBy(queues, ({ vhost }) => vhost)
  return names.map((name) => {
    const metadata = metadataOf(broker, name)
    return {
      name,
      ...metadata,
      metadata,
      tracing: false,
      cluster_state: Object.fromEntries(peers.map(({ peer }) => [peer, 'running'])),
      message_stats: statistics.of('namespace', [name]),
      ...totalsOf(byVhost.get(name) ?? []),
    }
  })
}

async function putVhost({ peer, broker, params: { vhost }, body, reply, caller: { user } }: Asked): Promise<void> {
  const settings = vhostSettingsIn(Object(body), broker.enter(anybody, vhost))
  const isNew = !(await broker.hasNamespace(vhost))
  await peer.namespaces.create(vhost)
  for (const [field, value] of settings) await broker.parameters.set('vhost', [vhost, field], value)
  if (!isNew) return
  reply.code(201)
  // As in RabbitMQ, the creator of a vhost gets all permissions in it.
  if (user.tags === undefined && !user.mayEnter(vhost))
    await peer.users.setRights(user.name, vhost, { configure: '.*', write: '.*', read: '.*' })
}

/** The topics and logs of other protocols stay, and the namespace with its permissions then stays too. */
async function deleteVhost({ peer, broker, params: { vhost }, objects }: Asked): Promise<void> {
  if (vhost === '/')
    throw new AmqpError('ACCESS_REFUSED', 'the vhost / cannot be deleted, because it has the queues of all protocols')
  if (metadataOf(broker, vhost).protected_from_deletion)
    throw new AmqpError('PRECONDITION_FAILED', `the vhost ${vhost} is protected from deletion`)
  if (!(await broker.hasNamespace(vhost))) return
  const { queues, exchanges, hasSchemas } = objects.scope(vhost)
  const { topics, logs } = await peer.namespaces.get(vhost)
  for (const name of await queues.names()) await (await queues.find(name))?.delete()
  for (const { name } of (await exchanges.list()).exchanges) await exchanges.delete(name, { ifUnused: false })
  if (hasSchemas || topics.length + logs.length > 0) return
  if (await broker.hasNamespace(vhost)) await peer.namespaces.delete(vhost, { force: true })
  for (const { names } of broker.parameters.list('vhost', vhost)) await broker.parameters.set('vhost', names)
  for (const { names } of broker.parameters.list('userRoutes'))
    if (names[1] === vhost) await broker.parameters.set('userRoutes', names)
}
