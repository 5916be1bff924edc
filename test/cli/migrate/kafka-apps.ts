/** Applications that use either end of a migration through KafkaJS, which shares no code with the command. */
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

export interface Seen {
  readonly partition: number
  readonly offset: number
  /** The time, key, value and headers. */
  readonly content: string
}

const retry = { retries: 30, maxRetryTime: 1_000 }
/** A transaction stays open while a peer restarts, which can take minutes on a busy machine. */
const transactionTimeout = 900_000
let groups = 0

export class Apps {
  readonly #kafka: kafkajs.Kafka
  readonly #use: TestTools['use']
  readonly admin: kafkajs.Admin

  constructor({ use }: TestTools, bootstrap: string) {
    this.#use = use
    this.#kafka = new kafkajs.Kafka({ brokers: bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING, retry })
    this.admin = this.#kafka.admin()
    use(() => this.admin.disconnect())
  }

  async create(topic: string, numPartitions: number, configs: Record<string, string> = {}): Promise<void> {
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    await this.admin.createTopics({ topics: [{ topic, numPartitions, configEntries }], waitForLeaders: false })
    await this.led(topic, numPartitions)
  }

  async led(topic: string, count: number): Promise<void> {
    const isLed = async () => (await this.admin.fetchTopicOffsets(topic).catch(() => [])).length === count
    await until(isLed, 60_000, `${topic} has its leaders`)
  }

  async producer(transactionalId?: string): Promise<kafkajs.Producer> {
    const options = { idempotent: true, maxInFlightRequests: 1, allowAutoTopicCreation: false, retry, transactionalId }
    const producer = this.#kafka.producer({
      ...options,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
      transactionTimeout,
    })
    this.#use(() => producer.disconnect())
    await producer.connect()
    return producer
  }

  /** Returns the start and the end of each partition. */
  async bounds(topic: string): Promise<number[][]> {
    const offsets = await this.admin.fetchTopicOffsets(topic)
    return offsets.sort((a, b) => a.partition - b.partition).map(({ low, high }) => [Number(low), Number(high)])
  }

  /** Starts a member of a group. It commits what it has seen, and takes no more than `limit` records. */
  async consume(groupId: string, topic: string, limit = Number.POSITIVE_INFINITY) {
    const consumer = this.#kafka.consumer({ groupId, maxWaitTimeInMs: 100, retry })
    const seen: Seen[] = []
    this.#use(() => consumer.disconnect())
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachBatchAutoResolve: false,
      async eachBatch({ batch, resolveOffset }) {
        const messages = batch.messages.slice(0, limit - seen.length)
        for (const message of messages) seen.push(seenOf(batch.partition, message))
        if (messages.length === batch.messages.length) resolveOffset(batch.lastOffset())
        else if (messages.length > 0) resolveOffset(messages.at(-1).offset)
        else await sleep(100)
      },
    })
    return { seen, stop: () => consumer.disconnect() }
  }

  /** Reads as a group until each partition has shown the record with the key `last`. */
  async readTo(last: string, topic: string, groupId = `reader-${++groups}`): Promise<Seen[]> {
    const { length } = await this.bounds(topic)
    const { seen, stop } = await this.consume(groupId, topic)
    const key = `"${last}"`
    const hasAll = () => seen.filter(({ content }) => content.includes(key)).length === length
    await until(hasAll, 120_000, `${groupId} reads ${topic} up to ${last}`)
    await stop()
    await this.admin.deleteGroups([groupId])
    return seen.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  }
}

function seenOf(partition: number, { offset, timestamp, key, value, headers }: kafkajs.KafkaMessage): Seen {
  const textOf = (bytes) => bytes?.toString('latin1') ?? null
  const pairs = Object.entries(headers).map(([name, values]) => [name, [values].flat().map(textOf)])
  return { partition, offset: Number(offset), content: JSON.stringify([timestamp, textOf(key), textOf(value), pairs]) }
}

/** Writes `count` records to `orders`, a tenth as many to `table`, and transactions to `ledger`. Every third aborts. */
export async function publish(apps: Apps, phase: string, count: number, pauseMs = 0): Promise<void> {
  const [plain, atomic] = [await apps.producer(), await apps.producer(`ledger-${phase}`)]
  const size = Math.min(2_500, count / 5)
  for (let round = 0; round * size < count; round++) {
    const orders = Array.from({ length: size }, (_, at) => orderOf(`${phase}-${round}-${at}`, at))
    const compression = round % 2 === 0 ? kafkajs.CompressionTypes.None : kafkajs.CompressionTypes.GZIP
    await plain.send({ topic: 'orders', messages: orders, compression })
    const rows = Array.from({ length: size / 10 }, (_, at) => ({
      key: at % 5 === 0 ? `${phase}-${round}-${at}` : `row-${at}`,
      value: (round + at) % 7 === 0 ? null : `${phase}-${round}`,
    }))
    await plain.send({ topic: 'table', messages: rows })
    const outcome = round % 3 === 0 ? 'abort' : 'commit'
    const transaction = await atomic.transaction()
    const entries = [0, 1, 0].map((partition) => ({ partition, value: `${outcome} ${phase}-${round}` }))
    await transaction.send({ topic: 'ledger', messages: entries })
    await transaction[outcome]()
    await sleep(pauseMs)
  }
  await Promise.all([plain.disconnect(), atomic.disconnect()])
}

function orderOf(name: string, at: number): kafkajs.Message {
  return {
    key: at % 10 === 0 ? null : Buffer.from([255, at % 256]),
    value: at === 1 ? null : `order ${name} `.repeat(4),
    timestamp: String(1_700_000_000_000 + at),
    headers: { name, twice: ['a', Buffer.from([0, 200])], empty: '' },
  }
}

/** Ends each partition with a record that has the key `last`. */
export async function seal(apps: Apps, last: string, topics: readonly string[]): Promise<void> {
  const producer = await apps.producer()
  for (const topic of topics) {
    const messages = (await apps.bounds(topic)).map((_, partition) => ({ partition, key: last, value: 'sealed' }))
    await producer.send({ topic, messages })
  }
  await producer.disconnect()
}
