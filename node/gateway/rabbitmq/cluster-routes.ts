/** The management API's routes for the overview, the nodes, the health checks and the parameters. */
import { X509Certificate } from 'node:crypto'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { version } from '../../base/version.ts'
import type { Access } from '../access.ts'
import { delayedType, types } from '../amqp091/exchanges.ts'
import { declareQueue } from '../amqp091/queues.ts'
import type { Broker } from '../contract.ts'
import { connectionsOf } from './connections.ts'
import { get, getBody, publish, publishBody } from './messages.ts'
import { rabbitVersion, totalsOf } from './objects.ts'
import { clusterNameOf, globalParametersOf, isOfPlugin } from './parameters.ts'
import { type Add, type Asked, badRequest, orNotFound, type Router } from './router.ts'

const days = { days: 1, weeks: 7, months: 30, years: 365 }

export function addClusterRoutes({ management, monitoring, policymaker, administrator }: Router, access: Access): void {
  management('GET /overview', overviewOf)
  management('GET /whoami', ({ caller: { user, tags } }) => ({ name: user.name || 'guest', tags }))
  monitoring('GET /nodes', ({ broker }) => nodesOf(broker))
  monitoring('GET /nodes/:name', async ({ broker, params }) =>
    orNotFound((await nodesOf(broker)).find(({ name }) => name === params.name)),
  )
  addHealthChecks(management, access)
  management('GET /cluster-name', ({ broker }) => ({ name: clusterNameOf(broker) }))
  administrator('PUT /cluster-name', ({ broker, body }) =>
    broker.parameters.set('global', ['cluster_name'], z.object({ name: z.string() }).parse(body).name),
  )
  addGlobalParameters(administrator)
  // Grapevine has none of these objects, but monitors and clean-up scripts list them.
  for (const list of [
    'feature-flags',
    'deprecated-features',
    'deprecated-features/used',
    'shovels/:vhost?',
    'federation-links/:vhost?',
    'parameters/shovel/:vhost?',
    'parameters/federation-upstream/:vhost?',
  ])
    management(`GET /${list}`, () => [])
  administrator('GET /parameters', ({ objects }) => objects.parameters())
  policymaker('PUT /parameters/:kind/:vhost/:name', ({ params }) => {
    throw badRequest(`the component ${params.kind} is not supported, because Grapevine has no plugins`)
  })
}

async function overviewOf(asked: Asked): Promise<object> {
  const { objects, broker, peer } = asked
  const [queues, exchanges, connections, vhosts, statistics] = await Promise.all([
    objects.queues(),
    objects.exchanges(),
    connectionsOf(asked),
    objects.vhostNames(),
    objects.statistics(),
  ])
  return {
    management_version: rabbitVersion,
    rabbitmq_version: rabbitVersion,
    product_name: 'Grapevine',
    product_version: version,
    cluster_name: clusterNameOf(broker),
    node: peer.id,
    rates_mode: 'basic',
    exchange_types: [...types.keys(), delayedType].map((name) => ({ name, enabled: true })),
    listeners: listenersOf(broker),
    message_stats: statistics.of('namespace', vhosts),
    queue_totals: totalsOf(queues),
    object_totals: {
      connections: connections.length,
      channels: connections.reduce((total, { channels }) => total + channels, 0),
      consumers: queues.reduce((total, { consumers }) => total + consumers, 0),
      exchanges: exchanges.length,
      queues: queues.length,
    },
  }
}

function listenersOf({ serving, endpoints }: Broker) {
  return Array.from(serving, (describe) => {
    const { protocol, endpoint } = describe()
    const [, scheme = '', host, port] = /^(?:(.*):\/\/)?(.*):(\d+)/.exec(endpoint) ?? []
    const name = protocol === 'rabbitmq-api' ? scheme : /(s|ssl)$/.test(scheme) ? `${protocol}/ssl` : protocol
    return { node: endpoints.me, protocol: name, ip_address: host, port: Number(port) }
  })
}

async function nodesOf({ inventory }: Broker) {
  const running = new Map((await inventory.list('peers')).map((each) => [each.peer, each]))
  return [...new Set([...running.keys(), ...inventory.members()])].sort().map((name) => {
    const peer = running.get(name)
    const figures = peer && {
      uptime: peer.upMs,
      mem_used: peer.memoryBytes,
      mem_limit: peer.resources.find(({ name }) => name === 'memory')?.max ?? peer.memoryBytesMax,
      mem_alarm: peer.blockedBy === 'memory',
      disk_free: peer.freeBytes,
      disk_free_limit: peer.freeBytesMin,
      disk_free_alarm: peer.isDiskFull || peer.blockedBy === 'disk',
      sockets_used: peer.connections,
      sockets_total: limits.clientConnectionsMax,
      // RabbitMQ lists the nodes that need a restart after a partition. Peers need none.
      partitions: [],
    }
    return { name, type: 'disc', running: peer !== undefined, ...figures }
  })
}

async function alarmsOf(broker: Broker): Promise<{ node: string; resource: string }[]> {
  return (await nodesOf(broker)).flatMap(({ name: node, mem_alarm, disk_free_alarm }) => [
    ...(mem_alarm ? [{ node, resource: 'memory' }] : []),
    ...(disk_free_alarm ? [{ node, resource: 'disk' }] : []),
  ])
}

function addHealthChecks(add: Add, access: Access): void {
  const check = (path: string, problemOf: (asked: Asked) => Promise<string | false> | string | false) =>
    add(`GET /${path}`, async (asked) => {
      const reason = await problemOf(asked)
      asked.reply.code(reason ? 503 : 200)
      return reason ? { status: 'failed', reason } : { status: 'ok' }
    })
  const stateOf = async ({ peer }: Asked) => (await peer.status()).state
  for (const isLocal of [false, true])
    add(`GET /health/checks/${isLocal ? 'local-' : ''}alarms`, async ({ broker, reply }) => {
      const alarms = (await alarmsOf(broker)).filter(({ node }) => !isLocal || node === broker.endpoints.me)
      if (alarms.length === 0) return { status: 'ok' }
      reply.code(503)
      const reason = `There are alarms in effect ${isLocal ? 'on the node' : 'in the cluster'}`
      return { status: 'failed', reason, alarms }
    })
  for (const name of ['virtual-hosts', 'is-in-service', 'ready-to-serve-clients'])
    check(`health/checks/${name}`, async (asked) => (await stateOf(asked)) === 'draining' && 'this peer is stopping')
  check(
    'health/checks/port-listener/:name',
    ({ broker, params }) =>
      !listenersOf(broker).some(({ port }) => port === Number(params.name)) && 'No active listener',
  )
  check('health/checks/protocol-listener/:name', ({ broker, params }) => {
    const served = listenersOf(broker).map(({ protocol }) => protocol)
    const wanted = params.name
      .toLowerCase()
      .split(',')
      .map((name) => name.replace(/^amqp[\d._-]+$/, 'amqp').replace(/^(amqp|mqtt|stomp)s$/, '$1/ssl'))
    return !wanted.every((name) => served.includes(name)) && 'No active listener'
  })
  check('health/checks/node-is-quorum-critical', ({ broker }) => {
    const { length } = broker.criticalQueues()
    return length > 0 && `${length} queues would lose their majority if this peer stopped`
  })
  check('health/checks/certificate-expiration/:key/:kind', ({ broker, params: { key, kind } }) => {
    const withinMs =
      z.coerce.number().parse(key) * days[z.enum(['days', 'weeks', 'months', 'years']).parse(kind)] * 86_400_000
    const end = access.certificate && new X509Certificate(access.certificate.cert).validTo
    return end !== undefined && Date.parse(end) < broker.clock.now() + withinMs && `the certificate expires on ${end}`
  })
  check('aliveness-test/:vhost', async ({ objects, params }) => {
    const scope = objects.scope(params.vhost)
    const { queue } = await declareQueue(scope, '', {
      durable: false,
      exclusive: true,
      autoDelete: false,
      arguments: {},
    })
    try {
      await publish(scope, '', publishBody.parse({ routing_key: queue.name, payload: '' }))
      return (await get(scope, queue.name, getBody.parse({}))).length === 0 && 'a test message did not arrive'
    } finally {
      scope.queues.deleteOwn()
    }
  })
}

function addGlobalParameters(add: Add): void {
  const find = ({ broker, params }: Asked) => globalParametersOf(broker).find(({ name }) => name === params.name)
  add('GET /global-parameters', ({ broker }) => globalParametersOf(broker))
  add('GET /global-parameters/:name', (asked) => orNotFound(find(asked)))
  add('PUT /global-parameters/:name', (asked) => {
    const { broker, params, body, reply } = asked
    if (isOfPlugin(params.name)) throw badRequest(`${params.name} configures a plugin, and plugins are not supported`)
    if (find(asked) === undefined) reply.code(201)
    return broker.parameters.set('global', [params.name], z.object({ value: z.json() }).parse(body).value)
  })
  add('DELETE /global-parameters/:name', (asked) =>
    asked.broker.parameters.set('global', [orNotFound(find(asked)).name]),
  )
}
