/** What `npm run bench -- --page` measures and shows. An unreplicated peer is never paired with a cluster. */

export type Pair = readonly [ours: string, theirs: string]

export interface Section {
  name: string
  heading: string
  /** Default: the title of the comparison. */
  workload?: string
  pairs: readonly Pair[]
  /** Whether the first pair gets more rounds, because its result is close to a target. */
  isClose?: boolean
  /** The rounds of all systems, if a turn takes too long for the usual number. */
  rounds?: number
}

const [closeRounds, otherRounds] = [5, 2]

const beside = (ours: string, ...others: string[]): Pair[] => others.map((theirs) => [ours, theirs])
const publishing = [
  ...beside('grapevine', 'jetstream', 'jetstream-synced', 'rabbitmq', 'redis-synced'),
  ...beside('grapevine-log', 'jetstream-cluster'),
]

const everyday = (name: string, heading: string, rounds: number, ...others: string[]): Section => ({
  name,
  heading: `Everyday load: ${heading}`,
  pairs: beside('grapevine', ...others),
  rounds,
})

export const sections: readonly Section[] = [
  everyday('everyday', 'RabbitMQ clients, three servers', 3, 'rabbitmq-cluster'),
  everyday('everyday-300', '300 queues, three servers', 3, 'rabbitmq-cluster'),
  everyday('everyday-classic', 'classic queues, three servers', 3),
  everyday('everyday-single', 'RabbitMQ clients, one server', 3, 'rabbitmq'),
  everyday('everyday-kafka', 'Kafka clients, three servers', 1, 'kafka-synced'),
  everyday('everyday-sqs', 'SQS clients, one server', 3, 'elasticmq-kept'),
  everyday('everyday-jms', 'JMS clients, one server', 3, 'activemq'),
  everyday('everyday-mqtt', 'MQTT clients, one server', 1, 'mosquitto'),
  everyday('everyday-pulsar', 'Pulsar clients, one server', 3, 'pulsar'),
  everyday('everyday-api', 'the JavaScript API, one server', 1, 'jetstream-synced'),
  {
    name: 'jobs',
    heading: 'Workers beside BullMQ',
    pairs: [...beside('grapevine', 'bullmq'), ...beside('grapevine-embedded', 'bullmq')],
    rounds: 3,
  },
  { name: 'amqp', heading: 'RabbitMQ clients', pairs: beside('grapevine-amqp', 'rabbitmq-classic', 'rabbitmq') },
  {
    name: 'quorum',
    heading: 'RabbitMQ clients, three servers',
    workload:
      'One quorum queue passes 50,000 messages of 256 B. Then a server is killed. The pause lasts until the standby consumers of nine queues each have a message',
    pairs: beside('grapevine', 'rabbitmq-cluster'),
  },
  { name: 'sqs', heading: 'SQS clients', pairs: beside('grapevine-sqs', 'elasticmq') },
  { name: 'kafka', heading: 'Kafka clients', pairs: beside('grapevine', 'kafka', 'kafka-synced'), isClose: true },
  { name: 'kafka-3', heading: 'Kafka clients, three servers', pairs: beside('grapevine', 'kafka') },
  { name: 'share', heading: 'Kafka share groups', pairs: beside('grapevine', 'kafka'), rounds: 3 },
  { name: 'jms', heading: 'JMS clients', pairs: beside('grapevine', 'activemq'), isClose: true },
  { name: 'mqtt', heading: 'MQTT clients', pairs: beside('grapevine', 'mosquitto'), isClose: true },
  { name: 'pulsar', heading: 'Pulsar clients', pairs: beside('grapevine', 'pulsar'), isClose: true },
  { name: 'partitions', heading: 'Many partitions', pairs: beside('grapevine', 'kafka') },
  { name: 'queues', heading: 'Many queues', pairs: [] },
  {
    name: 'link',
    heading: 'Links',
    workload:
      'After an outage, a site sends 200,000 random messages of 256 B to its hub, with one server on each side. The flow is a log, a queue, or a subject that is bound to a log. The time runs from the first message to the last',
    pairs: [
      ['grapevine', 'jetstream-leaf'],
      ['grapevine-queue', 'jetstream-leaf'],
      ['grapevine-subject', 'mosquitto-bridge'],
    ],
    rounds: 3,
  },
  { name: 'idle-links', heading: 'Idle links', pairs: [], rounds: 1 },
  {
    name: 'publish',
    heading: 'Pipelined publish',
    workload: 'One publisher keeps 500 records of 256 B in flight',
    pairs: publishing,
  },
  {
    name: 'publish-one',
    heading: 'Synchronous publish',
    workload: 'One publisher waits for the confirmation of each record of 256 B',
    pairs: publishing,
  },
  {
    name: 'group',
    heading: 'Consumer group',
    workload: 'Ten consumers in four processes acknowledge 60,000 records of 256 B, with a prefetch of 256',
    pairs: beside('grapevine', 'jetstream', 'jetstream-cluster'),
    isClose: true,
  },
  {
    name: 'fan-out-100',
    heading: 'Fan-out',
    workload: 'One process publishes records of 100 B to seven others. All eight peers store them',
    pairs: [...beside('grapevine-memory', 'nats'), ...beside('grapevine', 'jetstream')],
  },
  {
    name: 'hop',
    heading: 'Latency when idle',
    workload:
      "One process sends 100 B to another every 20 ms. Grapevine's figure is one hop, and that of NATS is the round trip of a request",
    pairs: beside('grapevine', 'nats'),
    isClose: true,
  },
  {
    name: 'busy',
    heading: 'Latency on saturated CPUs',
    workload:
      'Eight processes publish 1,000 records of 100 B per second in total, and each receives all. This is the worst case without a broker, because eight peers verify and store every record',
    pairs: beside('grapevine', 'jetstream-cluster'),
  },
  { name: 'crowd', heading: 'Thirty peers beside plain gossipsub', pairs: beside('grapevine', 'gossipsub-signed') },
]

export function systemsOf({ pairs }: Section): string[] {
  return pairs.length === 0 ? ['grapevine'] : [...new Set(pairs.flat())]
}

/** Returns the number of rounds for each system. */
export function roundsOf(section: Section): Record<string, number> {
  const close: readonly string[] = (section.isClose && section.pairs[0]) || []
  const systems = [...systemsOf(section), 'grapevine-before']
  return Object.fromEntries(
    systems.map((system) => [system, section.rounds ?? (close.includes(system) ? closeRounds : otherRounds)]),
  )
}
