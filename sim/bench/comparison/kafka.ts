/** Compares Grapevine with Kafka, using Kafka's own performance tools as the clients of both. */
import type { Brokers } from '../brokers.ts'
import type { Comparison, Figure, Turn } from '../compare.ts'
import { formatKafka, kafka } from '../systems/kafka.ts'
import {
  consume,
  consumeShared,
  createTopic,
  endToEndMs,
  type KafkaLoad,
  produce,
  startAtEarliest,
} from '../systems/kafka-tools.ts'
import { bothVersions, meanOf, rateFigure, type Served, type ServedSystems, servedComparison } from './served.ts'
import { widthComparison } from './width.ts'

const partitions = 3
const verbs = ['produce', 'consume']
const large: KafkaLoad = { topic: '1KiB', bytes: 1_024, records: 300_000, compression: 'none' }
const small: KafkaLoad = { topic: '100B', bytes: 100, records: 2_000_000, compression: 'none' }
const zstd = (load: KafkaLoad): KafkaLoad => ({ ...load, topic: `${load.topic}-zstd`, compression: 'zstd' })
const loads = [small, large, zstd(small), zstd(large)]
const namesOf = (verb: string) => loads.map(({ topic }) => `${verb} (${topic})`)
const idle: Figure = { name: 'end to end, p99', unit: ' ms', better: 'less' }
const halfLoad: Figure = { name: 'confirmed at half of the peak, p99', unit: ' ms', better: 'less' }

export function kafkaComparison(count: 1 | 3): Comparison<string> {
  return servedComparison({
    ...kafkaSystems(count),
    name: count === 1 ? 'kafka' : 'kafka-3',
    title: `Kafka: one producer, and then one consumer, of ${partitions} partitions with a replication factor of ${count}`,
    figures: [...[...verbs, ...verbs.flatMap(namesOf)].map(rateFigure), idle, halfLoad],
    aims: verbs.map((figure) => ({ of: 'grapevine', figure, to: 'kafka', ratio: 0.9 })),
    measure,
  })
}

export function shareComparison(count: 1 | 3): Comparison<string> {
  const shared = [{ ...small, records: 1_000_000 }, large]
  const cpuOf = ({ topic }: KafkaLoad) => `servers' CPU for a record (${topic})`
  return servedComparison({
    ...kafkaSystems(count),
    name: count === 1 ? 'share' : 'share-3',
    title: `Kafka: one share consumer of ${partitions} partitions with a replication factor of ${count}`,
    figures: [
      ...['consume', ...shared.map(({ topic }) => `consume (${topic})`)].map(rateFigure),
      ...shared.map((load): Figure => ({ name: cpuOf(load), unit: ' µs', better: 'less' })),
    ],
    aims: [{ of: 'grapevine', figure: 'consume', to: 'kafka', ratio: 1.5 }],
    async measure(brokers) {
      const figures: Turn['figures'] = {}
      const rates = []
      for (const load of shared) {
        await createTopic(brokers, load.topic, partitions)
        await produce(brokers, load)
        await startAtEarliest(brokers, load.topic)
        const before = brokers.total('processorMs')
        const rate = await consumeShared(brokers, load, load.topic)
        figures[cpuOf(load)] = ((brokers.total('processorMs') - before) / load.records) * 1_000
        figures[`consume (${load.topic})`] = rate
        rates.push(rate)
      }
      return { ...figures, consume: meanOf(rates) }
    },
  })
}

export function partitionsComparison(): Comparison<string> {
  return widthComparison({
    ...kafkaSystems(1),
    name: 'partitions',
    title: "Kafka's producer sends records of 1 KiB to few and to many partitions",
    async prepare(brokers, topic, width) {
      await createTopic(brokers, topic, width)
      const { records } = large
      return async () => ({ records, ...(await produce(brokers, { ...large, topic })) })
    },
  })
}

export function kafkaSystems(count: number): ServedSystems {
  const settings = [
    `offsets.topic.replication.factor=${count}`,
    `min.insync.replicas=${Math.floor(count / 2) + 1}`,
    'group.initial.rebalance.delay.ms=0',
    `share.coordinator.state.topic.replication.factor=${count}`,
    `share.coordinator.state.topic.min.isr=${Math.floor(count / 2) + 1}`,
  ]
  const brokers = (durability: string, ...more: string[]): Served => ({
    durability,
    version: kafka.version,
    start: (folder) => formatKafka(folder, count, [...settings, ...more]),
  })
  return {
    client: "Kafka's performance tools",
    missing: kafka.version() === undefined ? kafka.needs : undefined,
    systems: {
      ...bothVersions('kafka', count),
      kafka: brokers('written before it confirms, but not synced'),
      'kafka-synced': brokers('synced before it confirms', 'log.flush.interval.messages=1'),
    },
  }
}

async function measure(brokers: Brokers): Promise<Turn['figures']> {
  const figures: Turn['figures'] = {}
  for (const load of loads) {
    await createTopic(brokers, load.topic, partitions)
    figures[`produce (${load.topic})`] = (await produce(brokers, load)).perSecond
    figures[`consume (${load.topic})`] = await consume(brokers, load)
  }
  for (const verb of verbs) figures[verb] = meanOf(namesOf(verb).map((name) => figures[name] as number))
  await createTopic(brokers, 'latency', partitions)
  figures[idle.name] = await endToEndMs(brokers, 'latency', 3_000)
  const perSecond = (figures[`produce (${large.topic})`] as number) / 2
  figures[halfLoad.name] = (await produce(brokers, { ...large, records: large.records / 2, perSecond })).p99Ms
  return figures
}
