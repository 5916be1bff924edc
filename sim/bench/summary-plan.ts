/** What `npm run bench -- --page` measures and shows. An unreplicated peer is never paired with a cluster. */

export type Pair = readonly [ours: string, theirs: string]

export interface Section {
  name: string
  heading: string
  pairs: readonly Pair[]
  /** Whether the first pair gets more rounds, because its result is close to a target. */
  isClose?: boolean
}

const [closeRounds, otherRounds] = [5, 2]

const beside = (ours: string, ...others: string[]): Pair[] => others.map((theirs) => [ours, theirs])
const publishing = [
  ...beside('grapevine', 'jetstream', 'jetstream-synced', 'rabbitmq', 'redis-synced'),
  ...beside('grapevine-log', 'jetstream-cluster'),
]

export const sections: readonly Section[] = [
  { name: 'amqp', heading: 'RabbitMQ clients', pairs: beside('grapevine-amqp', 'rabbitmq-classic', 'rabbitmq') },
  { name: 'quorum', heading: 'RabbitMQ clients, three servers', pairs: beside('grapevine', 'rabbitmq-cluster') },
  { name: 'sqs', heading: 'SQS clients', pairs: beside('grapevine-sqs', 'elasticmq') },
  { name: 'kafka', heading: 'Kafka clients', pairs: beside('grapevine', 'kafka', 'kafka-synced'), isClose: true },
  { name: 'kafka-3', heading: 'Kafka clients, three servers', pairs: beside('grapevine', 'kafka') },
  { name: 'jms', heading: 'JMS clients', pairs: beside('grapevine', 'activemq'), isClose: true },
  { name: 'mqtt', heading: 'MQTT clients', pairs: beside('grapevine', 'mosquitto'), isClose: true },
  { name: 'pulsar', heading: 'Pulsar clients', pairs: beside('grapevine', 'pulsar'), isClose: true },
  { name: 'partitions', heading: 'Many partitions', pairs: beside('grapevine', 'kafka') },
  { name: 'queues', heading: 'Many queues', pairs: [] },
  { name: 'publish', heading: 'Pipelined publish', pairs: publishing },
  { name: 'publish-one', heading: 'Synchronous publish', pairs: publishing },
  {
    name: 'group',
    heading: 'Consumer group',
    pairs: beside('grapevine', 'jetstream', 'jetstream-cluster'),
    isClose: true,
  },
  {
    name: 'fan-out-100',
    heading: 'Fan-out',
    pairs: [...beside('grapevine-memory', 'nats'), ...beside('grapevine', 'jetstream')],
  },
  { name: 'hop', heading: 'Latency when idle', pairs: beside('grapevine', 'nats'), isClose: true },
  { name: 'busy', heading: 'Latency on saturated CPUs', pairs: beside('grapevine', 'jetstream-cluster') },
]

export function systemsOf({ pairs }: Section): string[] {
  return pairs.length === 0 ? ['grapevine'] : [...new Set(pairs.flat())]
}

/** Returns the number of rounds for each system. */
export function roundsOf(section: Section): Record<string, number> {
  const close: readonly string[] = (section.isClose && section.pairs[0]) || []
  const systems = [...systemsOf(section), 'grapevine-before']
  return Object.fromEntries(systems.map((system) => [system, close.includes(system) ? closeRounds : otherRounds]))
}
