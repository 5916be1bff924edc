/**
 * Copies a topic from one Kafka broker to three peers, in turn with MirrorMaker 2 and with `grapevine migrate`.
 * Usage: `KAFKA_CLASSPATH=$(node test/client/maven.ts sim/bench/mirror-maker.xml) node sim/bench/migrate.ts [RECORDS]
 * [BYTES] [ROUNDS]`. Exits with 1 if MirrorMaker is faster.
 */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Admin } from 'kafkajs'
import { type Brokers, withBrokers } from './brokers.ts'
import { Daemon } from './systems/daemon.ts'
import { classPath, formatKafka, java, kafkaAt } from './systems/kafka.ts'
import { builtFile } from './systems/package.ts'
import { servingPeers } from './systems/serving-peers.ts'

const [records = 500_000, bytes = 1_000, rounds = 3] = process.argv.slice(2).map(Number)
const partitions = 6
const pollMs = 100
const copyMsMax = 600_000
const tools = ['MirrorMaker 2', 'grapevine migrate'] as const

interface Servers {
  readonly kafka: Brokers
  readonly peers: Brokers
}

const addressOf = ({ ports }: Brokers) => ports.map((port) => `127.0.0.1:${port}`).join(',')

async function withAdmin<T>({ ports }: Brokers, act: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafkaAt(`127.0.0.1:${ports[0]}`).admin()
  try {
    return await act(admin)
  } finally {
    await admin.disconnect()
  }
}

function create(brokers: Brokers, topic: string): Promise<void> {
  const topics = [{ topic, numPartitions: partitions }]
  return withAdmin(brokers, (admin) => brokers.ready(() => admin.createTopics({ topics })))
}

async function fill(kafka: Brokers, topic: string): Promise<void> {
  await create(kafka, topic)
  const load = ['--topic', topic, '--num-records', `${records}`, '--record-size', `${bytes}`, '--throughput', '-1']
  const program = ['org.apache.kafka.tools.ProducerPerformance', '--bootstrap-server', addressOf(kafka)]
  await promisify(execFile)(java, ['-cp', classPath, ...program, ...load])
}

/** MirrorMaker gets a task for each partition and large batches, which make it much faster than its defaults. */
function startMirrorMaker({ kafka, peers }: Servers, topic: string, name: string): Daemon {
  const file = join(kafka.folder, `${name}.properties`)
  const flow = `${name}->peers`
  const settings = [
    `clusters=${name},peers`,
    `${name}.bootstrap.servers=${addressOf(kafka)}`,
    `peers.bootstrap.servers=${addressOf(peers)}`,
    `${flow}.enabled=true`,
    `${flow}.topics=${topic}`,
    'replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
    `${name}.consumer.isolation.level=read_committed`,
    `tasks.max=${partitions}`,
    'peers.producer.batch.size=524288',
    'peers.producer.linger.ms=20',
    'emit.heartbeats.enabled=false',
    'offset-syncs.topic.replication.factor=1',
    'offset.storage.partitions=1',
    'status.storage.partitions=1',
  ]
  writeFileSync(file, settings.join('\n'))
  const program = ['org.apache.kafka.connect.mirror.MirrorMaker', file, '--clusters', 'peers']
  return new Daemon(java, ['-Xmx1G', '-cp', classPath, ...program], {})
}

function startMigrate({ kafka, peers }: Servers, topic: string): Daemon {
  const from = ['--from', `kafka://${addressOf(kafka)}`, '--only', topic]
  const command = [builtFile('cli/main.js'), 'migrate', ...from, '--data', join(peers.folder, 'peer-0')]
  return new Daemon(process.execPath, command, {})
}

/** The rate leaves out the tool's start, because it counts from the first record that arrives. */
async function measure(admin: Admin, topic: string): Promise<{ perSecond: number; seconds: number }> {
  const startedAt = performance.now()
  let emptyAt = startedAt
  while (performance.now() - startedAt < copyMsMax) {
    const askedAt = performance.now()
    const copied = (await admin.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0)
    const now = performance.now()
    if (copied === 0) emptyAt = askedAt
    if (copied >= records) return { perSecond: (1_000 * records) / (now - emptyAt), seconds: (now - startedAt) / 1_000 }
    await sleep(pollMs)
  }
  throw new Error(`${topic} was not copied within ${copyMsMax} ms`)
}

async function compare(servers: Servers): Promise<boolean> {
  const { kafka, peers } = servers
  const topic = 'orders'
  await fill(kafka, topic)
  const rates = tools.map((): number[] => [])
  for (let round = 0; round < rounds; round++)
    for (const [at, tool] of tools.entries()) {
      await create(peers, topic)
      const daemon = at === 0 ? startMirrorMaker(servers, topic, `kafka${round}`) : startMigrate(servers, topic)
      const { perSecond, seconds } = await withAdmin(peers, (admin) => measure(admin, topic)).finally(() =>
        daemon.stop(),
      )
      await withAdmin(peers, (admin) => admin.deleteTopics({ topics: [topic] }))
      rates[at]?.push(perSecond)
      const whole = `${seconds.toFixed(1)} s with its start, load average ${loadavg()[0]?.toFixed(1)}`
      console.log(`${tool.padEnd(18)} ${perSecond.toFixed(0).padStart(8)} records/s, ${whole}`)
    }
  const [theirs = 0, ours = 0] = rates.map((each) => each.toSorted((a, b) => a - b)[each.length >> 1])
  console.log(
    `${records} records of ${bytes} bytes: the median of migrate is ${(ours / theirs).toFixed(2)} times as fast`,
  )
  return ours >= theirs
}

const alone = ['offsets.topic.replication.factor=1', 'offsets.topic.num.partitions=1']
const isFaster = await withBrokers(
  (folder) => formatKafka(folder, 1, alone),
  (kafka) =>
    withBrokers(
      (folder) => servingPeers('kafka', folder, 3),
      (peers) => compare({ kafka, peers }),
    ),
)
process.exitCode = isFaster ? 0 : 1
