/** Many queues with one message at a time in each, so that no batch hides a cost. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withBrokers } from '../brokers.ts'
import type { Aim, Comparison, Turn } from '../compare.ts'
import { amqpService, kafkaService, mqttService, sqsService } from '../everyday/clients.ts'
import { bytes, figures, latencyFigure, measure, type OpenService } from '../everyday/load.ts'
import { installed } from '../systems/package.ts'
import { rabbitMq, rabbitMqCluster } from '../systems/rabbitmq.ts'
import { elasticMqKept } from '../systems/sqs.ts'
import type { System } from '../systems/system.ts'
import { kafkaSystems } from './kafka.ts'
import { mosquitto } from './mqtt.ts'
import { bothVersions, type Served } from './served.ts'

interface Everyday {
  name: string
  /** What each service has. */
  each: string
  services?: number
  client: string
  open: OpenService
  peers: Record<string, Served>
  others: Record<string, Served | System>
  aims?: Omit<Aim<string>, 'of'>[]
}

const [quorum, classic] = [amqpService('quorum'), amqpService('classic')]

export function everydayComparisons(): Comparison<string>[] {
  const amqp = { client: installed('amqplib'), open: quorum, each: 'a quorum queue' }
  const cluster = { ...amqp, peers: bothVersions('amqp', 3), others: { 'rabbitmq-cluster': rabbitMqCluster } }
  const to = 'rabbitmq-cluster'
  const { kafka, 'kafka-synced': synced } = kafkaSystems(3).systems as Record<'kafka' | 'kafka-synced', Served>
  const all: Everyday[] = [
    {
      ...cluster,
      name: 'everyday',
      aims: [
        { figure: 'peak', to, ratio: 1.5 },
        { figure: latencyFigure, to, ratio: 1 },
        { figure: 'setup', to, ratio: 1 },
      ],
    },
    { ...cluster, name: 'everyday-300', services: 300, aims: [{ figure: 'peak', to, ratio: 1.5 }] },
    { ...cluster, name: 'everyday-classic', each: 'a classic queue', open: classic, others: {} },
    {
      ...amqp,
      name: 'everyday-single',
      peers: bothVersions('amqp'),
      others: { rabbitmq: rabbitMq },
      aims: [{ figure: 'peak', to: 'rabbitmq', ratio: 1 }],
    },
    {
      name: 'everyday-kafka',
      each: 'a Kafka topic and a group that commits',
      client: installed('kafkajs'),
      open: kafkaService,
      peers: bothVersions('kafka', 3),
      others: { 'kafka-synced': synced, kafka },
      aims: [{ figure: 'peak', to: 'kafka-synced', ratio: 1 }],
    },
    {
      name: 'everyday-sqs',
      each: 'an SQS queue',
      client: elasticMqKept.client,
      open: sqsService,
      peers: bothVersions('sqs'),
      others: { 'elasticmq-kept': elasticMqKept },
    },
    {
      name: 'everyday-mqtt',
      each: 'an MQTT topic with QoS 1 and a persistent session',
      client: installed('mqtt'),
      open: mqttService,
      peers: bothVersions('mqtt'),
      others: { mosquitto },
    },
  ]
  return all.map(comparisonOf)
}

function comparisonOf(everyday: Everyday): Comparison<string> {
  const { name, each, services = 30, client, open, peers, others, aims = [] } = everyday
  const systems = { ...peers, ...others }
  return {
    name,
    title: `${services} services, each with ${each}, send one message of ${bytes} B at a time`,
    figures,
    systems: Object.keys(systems),
    aims: aims.map((aim) => ({ of: 'grapevine', ...aim })),
    isCold: true,
    about: (system) => ({ ...(systems[system] as Served), client }),
    turn: (system) => withPorts(systems[system] as Served | System, (ports) => measure(open, ports, services)),
  }
}

async function withPorts(system: Served | System, act: (ports: readonly number[]) => Promise<Turn>): Promise<Turn> {
  if (!('connect' in system)) return withBrokers(system.start, ({ ports }) => act(ports))
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
  try {
    const server = await system.start(folder)
    return await act(server.place.split(' ').map((place) => Number(new URL(place).port))).finally(() => server.stop())
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
