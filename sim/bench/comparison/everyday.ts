/** Many queues with one message at a time in each, so that no batch hides a cost. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withBrokers } from '../brokers.ts'
import type { Aim, Comparison } from '../compare.ts'
import {
  amqpService,
  apiService,
  jetStreamService,
  kafkaService,
  mqttService,
  sqsService,
} from '../everyday/clients.ts'
import { javaService } from '../everyday/java.ts'
import { bytes, figures, latencyFigure, measure, type OpenService, type Servers } from '../everyday/load.ts'
import { jetStreamSynced } from '../systems/jetstream.ts'
import { installed } from '../systems/package.ts'
import { javaArgs as pulsarArgs } from '../systems/pulsar.ts'
import { rabbitMq, rabbitMqCluster } from '../systems/rabbitmq.ts'
import { elasticMqKept } from '../systems/sqs.ts'
import type { System } from '../systems/system.ts'
import { javaArgs as jmsArgs, jmsSystems } from './jms.ts'
import { kafkaSystems } from './kafka.ts'
import { mosquitto } from './mqtt.ts'
import { pulsarSystems } from './pulsar.ts'
import { bothVersions, lacking, type Served, type ServedSystems } from './served.ts'

interface Everyday extends Omit<ServedSystems, 'systems'> {
  name: string
  /** What each service has. */
  each: string
  services?: number
  open: OpenService
  /** The clients of systems that have a protocol of their own. */
  ownClients?: Record<string, OpenService>
  systems: Record<string, Served | System>
  aims?: Omit<Aim<string>, 'of'>[]
}

const sameRateAs = (to: string) => [{ figure: 'peak', to, ratio: 1 }]

function amqpLoads(): Everyday[] {
  const amqp = { client: installed('amqplib'), open: amqpService('quorum'), each: 'a quorum queue' }
  const to = 'rabbitmq-cluster'
  const cluster = { ...amqp, systems: { ...bothVersions('amqp', 3), [to]: rabbitMqCluster } }
  const peak = { figure: 'peak', to, ratio: 1.5 }
  const times = [latencyFigure, 'setup'].map((figure) => ({ figure, to, ratio: 1 }))
  const classic = { each: 'a classic queue', open: amqpService('classic') }
  return [
    { ...cluster, name: 'everyday', aims: [peak, ...times] },
    { ...cluster, name: 'everyday-300', services: 300, aims: [peak] },
    { ...amqp, ...classic, name: 'everyday-classic', systems: bothVersions('amqp', 3) },
    {
      ...amqp,
      name: 'everyday-single',
      systems: { ...bothVersions('amqp'), rabbitmq: rabbitMq },
      aims: sameRateAs('rabbitmq'),
    },
  ]
}

function otherLoads(): Everyday[] {
  return [
    {
      name: 'everyday-kafka',
      each: 'a Kafka topic and a group that commits',
      client: installed('kafkajs'),
      open: kafkaService,
      systems: kafkaSystems(3).systems,
      aims: sameRateAs('kafka-synced'),
    },
    {
      name: 'everyday-sqs',
      each: 'an SQS queue',
      client: elasticMqKept.client,
      open: sqsService,
      systems: { ...bothVersions('sqs'), 'elasticmq-kept': elasticMqKept },
    },
    {
      ...jmsSystems(),
      name: 'everyday-jms',
      each: 'a JMS queue',
      open: javaService(jmsArgs('JmsServices')),
      aims: sameRateAs('activemq'),
    },
    {
      name: 'everyday-mqtt',
      each: 'an MQTT topic with QoS 1 and a persistent session',
      client: installed('mqtt'),
      open: mqttService,
      systems: { ...bothVersions('mqtt'), mosquitto },
    },
    {
      ...pulsarSystems(),
      name: 'everyday-pulsar',
      each: 'a Pulsar topic and a shared subscription',
      open: javaService([...pulsarArgs, join(import.meta.dirname, '../systems/PulsarServices.java')]),
      aims: sameRateAs('pulsar'),
    },
    {
      name: 'everyday-api',
      each: 'a queue whose worker awaits its acknowledgements',
      client: 'connectPeer()',
      open: apiService,
      ownClients: { 'jetstream-synced': jetStreamService },
      systems: { ...bothVersions('api'), 'jetstream-synced': jetStreamSynced },
      aims: sameRateAs('jetstream-synced'),
    },
  ]
}

export function everydayComparisons(): Comparison<string>[] {
  return [...amqpLoads(), ...otherLoads()].map(comparisonOf)
}

function comparisonOf(everyday: Everyday): Comparison<string> {
  const { name, each, services = 30, client, missing, open, ownClients = {}, systems, aims = [] } = everyday
  return {
    name,
    title: `${services} services, each with ${each}, send one message of ${bytes} B at a time`,
    figures,
    systems: Object.keys(systems),
    aims: aims.map((aim) => ({ of: 'grapevine', ...aim })),
    isCold: true,
    about: (system) =>
      system in ownClients
        ? (systems[system] as System)
        : { ...(systems[system] as Served), client, ...lacking(missing) },
    turn: (system) =>
      withServers(systems[system] as Served | System, (servers) =>
        measure(ownClients[system] ?? open, servers, services),
      ),
  }
}

export async function withServers<T>(
  system: Pick<Served, 'start'> | System,
  act: (servers: Servers) => Promise<T>,
): Promise<T> {
  if (!('connect' in system)) return withBrokers(system.start, act)
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
  try {
    const server = await system.start(folder)
    const ports = server.place.split(' ').map((place) => Number(/:(\d+)(\/|$)/.exec(place)?.[1]))
    return await act({ ports, folder }).finally(() => server.stop())
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
