/** Runs Kafka's own performance tools, with the clients' default settings. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Brokers } from '../brokers.ts'
import { classPath, java, kafkaAt } from './kafka.ts'

export interface KafkaLoad {
  topic: string
  bytes: number
  records: number
  compression: string
  /** Default: as fast as possible. */
  perSecond?: number
}

const addressOf = ({ ports }: Brokers) => `127.0.0.1:${ports[0]}`

/** Each partition gets a replica on every broker. Retries, because Kafka listens before its cluster has formed. */
export function createTopic(brokers: Brokers, topic: string, numPartitions: number): Promise<void> {
  const topics = [{ topic, numPartitions, replicationFactor: brokers.ports.length }]
  return brokers.ready(() => {
    const admin = kafkaAt(addressOf(brokers)).admin()
    return admin.createTopics({ topics, timeout: 30_000, waitForLeaders: false }).finally(() => admin.disconnect())
  })
}

export async function produce(brokers: Brokers, load: KafkaLoad): Promise<{ perSecond: number; p99Ms: number }> {
  const { topic, bytes, records, compression, perSecond = -1 } = load
  const line = await tool('ProducerPerformance', [
    ...['--topic', topic, '--num-records', records, '--record-size', bytes, '--throughput', Math.round(perSecond)],
    ...['--producer-props', `bootstrap.servers=${addressOf(brokers)}`, `compression.type=${compression}`],
  ])
  const [, sent, rate, p99] = /^(\d+) records sent, ([\d.]+).* (\d+) ms 99th/.exec(line) ?? []
  if (Number(sent) !== records) throw new Error(`records were not sent: ${line}`)
  return { perSecond: Number(rate), p99Ms: Number(p99) }
}

/** Resolves with the records per second, without the time for joining the group. */
export async function consume(brokers: Brokers, { topic, records }: KafkaLoad): Promise<number> {
  const args = ['--bootstrap-server', addressOf(brokers), '--topic', topic, '--messages', records, '--timeout', 60_000]
  const line = await tool('ConsumerPerformance', args)
  const columns = line.split(',').map(Number)
  if (columns[4] !== records) throw new Error(`records are missing: ${line}`)
  return columns.at(-1) as number
}

/** Resolves with the records per second of a new share group, without the time for joining the group. */
export async function consumeShared(brokers: Brokers, { topic, records }: KafkaLoad, group: string): Promise<number> {
  const line = await tool('ShareConsumerPerformance', [
    ...['--bootstrap-server', addressOf(brokers), '--topic', topic, '--group', group],
    ...['--num-records', records, '--timeout', 60_000],
  ])
  const [, , , , perSecond, consumed] = line.split(',').map(Number)
  if (consumed !== records) throw new Error(`records are missing: ${line}`)
  return perSecond as number
}

/** Makes a share group start at the earliest record. */
export async function startAtEarliest(brokers: Brokers, group: string): Promise<void> {
  const args = ['--bootstrap-server', addressOf(brokers), '--alter', '--group', group]
  await promisify(execFile)(java, [
    ...['-cp', classPath, 'kafka.admin.ConfigCommand', ...args],
    ...['--add-config', 'share.auto.offset.reset=earliest'],
  ])
}

/** Resolves with the 99th percentile of the time from a producer to a consumer, for one record at a time. */
export async function endToEndMs(brokers: Brokers, topic: string, records: number): Promise<number> {
  const line = await tool('EndToEndLatency', [addressOf(brokers), topic, records, 'all', 100])
  return Number(/99th = (\d+)/.exec(line)?.[1])
}

/** Returns the last line of the tool's output. */
async function tool(name: string, args: readonly (string | number)[]): Promise<string> {
  const command = ['-Xmx512M', '-cp', classPath, `org.apache.kafka.tools.${name}`, ...args.map(String)]
  return (await promisify(execFile)(java, command)).stdout.trim().split('\n').at(-1) ?? ''
}
