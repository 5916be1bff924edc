/**
 * Compares Grapevine with Kafka, using Kafka's own performance tools as the clients of both.
 * Usage: `node sim/bench/kafka-tools.ts [BROKERS=1] [SYSTEM...]`. See docs/performance.md, "Kafka clients".
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Partitioners } from 'kafkajs'
import { processUse } from './process-use.ts'
import { Daemon } from './systems/daemon.ts'
import { classPath, formatKafka, java, kafkaAt } from './systems/kafka.ts'
import { type BrokerCommand, servingPeers } from './systems/serving-peers.ts'

const [text = '1', ...only] = process.argv.slice(2)
const count = Number(text)
const partitions = 3
const latencyRecords = 3_000
const workloads = [
  { bytes: 100, records: 2_000_000, compression: 'none' },
  { bytes: 1_024, records: 300_000, compression: 'none' },
  { bytes: 100, records: 2_000_000, compression: 'zstd' },
  { bytes: 1_024, records: 300_000, compression: 'zstd' },
]
const kafkaSettings = [
  `offsets.topic.replication.factor=${count}`,
  `min.insync.replicas=${Math.floor(count / 2) + 1}`,
  'group.initial.rebalance.delay.ms=0',
]
const systems: Record<string, (folder: string) => Promise<BrokerCommand[]>> = {
  grapevine: (folder) => servingPeers('kafka', folder, count),
  kafka: (folder) => formatKafka(folder, count, kafkaSettings),
  'kafka-synced': (folder) => formatKafka(folder, count, [...kafkaSettings, 'log.flush.interval.messages=1']),
}

async function createTopic(address: string, topic: string): Promise<void> {
  const admin = kafkaAt(address).admin()
  const topics = [{ topic, numPartitions: partitions, replicationFactor: count }]
  await admin.createTopics({ topics, timeout: 30_000, waitForLeaders: false }).finally(() => admin.disconnect())
}

async function sendFirstRecord(address: string): Promise<void> {
  await createTopic(address, 'first')
  const producer = kafkaAt(address).producer({
    allowAutoTopicCreation: false,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { retries: 0 },
  })
  await producer.connect()
  await producer.send({ topic: 'first', messages: [{ value: 'first' }] }).finally(() => producer.disconnect())
}

/** Runs one of Kafka's tools, and returns the last line of its output. */
async function tool(name: string, args: string): Promise<string> {
  const command = ['-Xmx512M', '-cp', classPath, `org.apache.kafka.tools.${name}`, ...args.split(' ')]
  return (await promisify(execFile)(java, command)).stdout.trim().split('\n').at(-1) ?? ''
}

async function measureThroughput(address: string, workload: (typeof workloads)[number]): Promise<string> {
  const { bytes, records, compression } = workload
  const topic = `${compression}-${bytes}`
  await createTopic(address, topic)
  const settings = `--producer-props bootstrap.servers=${address} compression.type=${compression}`
  const produced = await tool(
    'ProducerPerformance',
    `--topic ${topic} --num-records ${records} --record-size ${bytes} --throughput -1 ${settings}`,
  )
  const consumed = await tool(
    'ConsumerPerformance',
    `--bootstrap-server ${address} --topic ${topic} --messages ${records} --timeout 60000`,
  )
  const [, sent, sentPerSecond] = /^(\d+) records sent, ([\d.]+)/.exec(produced) ?? []
  // The last column leaves out the time for joining the group.
  const columns = consumed.split(',').map(Number)
  if (Number(sent) !== records || columns[4] !== records)
    throw new Error(`records are missing:\n${produced}\n${consumed}`)
  return `produce ${Math.round(Number(sentPerSecond))}/s, consume ${Math.round(columns.at(-1) as number)}/s`
}

async function measure(name: string, commandsIn: (folder: string) => Promise<BrokerCommand[]>): Promise<void> {
  const report = (what: string, figure: string) => console.log(`${name.padEnd(14)}${what.padEnd(16)}${figure}`)
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-kafka-tools-'))
  const commands = await commandsIn(folder)
  const address = `127.0.0.1:${commands[0]?.port}`
  const startedAt = performance.now()
  const daemons = commands.map(({ program, args }) => new Daemon(program, args, {}))
  const total = (figure: 'processorMs' | 'peakBytes') =>
    daemons.reduce((sum, { pid }) => sum + processUse(pid)[figure], 0)
  try {
    await daemons[0]?.ready(() => sendFirstRecord(address))
    report('first record', `${Math.round(performance.now() - startedAt)} ms after the start`)
    for (const workload of workloads) {
      const before = total('processorMs')
      const figures = await measureThroughput(address, workload)
      report(
        `${workload.bytes} B, ${workload.compression}`,
        `${figures}, brokers' CPU ${total('processorMs') - before} ms`,
      )
    }
    await createTopic(address, 'latency')
    report('end to end, ms', await tool('EndToEndLatency', `${address} latency ${latencyRecords} all 100`))
    report('peak memory', `${Math.round(total('peakBytes') / count / 2 ** 20)} MiB per broker`)
  } finally {
    await Promise.all(daemons.map((daemon) => daemon.stop()))
    rmSync(folder, { recursive: true, force: true })
  }
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
for (const [name, commandsIn] of Object.entries(systems))
  if (only.length === 0 || only.includes(name)) await measure(name, commandsIn)
