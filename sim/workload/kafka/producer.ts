/** Plain and idempotent producers, and the sending of batches that transactional producers share with them. */
import { encodeBlock } from '../../../node/streams.ts'
import { type Client, type Code, isRetriable, own } from './client.ts'
import type { KafkaPartition, SentRecord, SentTransaction } from './history.ts'

/** A producer's id and epoch, and its next sequence number in each partition. */
export interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequences: Map<KafkaPartition, number>
}

export interface Sending {
  readonly identity?: Identity
  readonly version: number
  readonly transactionalId?: string
  readonly transaction?: SentTransaction
}

interface Batch {
  readonly records: readonly SentRecord[]
  readonly block: Buffer
  /** Whether an attempt has ended without telling if the batch was stored. */
  isInDoubt: boolean
}

/** Kafka's producers have up to five batches in flight. */
const inFlightMax = 5
const keys = 6
const valueBytes = 120
const doubtful: readonly Code[] = ['DISCONNECTED', 'REQUEST_TIMED_OUT', 'KAFKA_STORAGE_ERROR']
export const fenced: readonly Code[] = ['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED']

export function identityOf({ producerId, producerEpoch }: Omit<Identity, 'sequences'>): Identity {
  return { producerId, producerEpoch, sequences: new Map() }
}

export function textOf({ id }: SentRecord): string {
  return `${id} `.padEnd(valueBytes, 'x')
}

export function runPlainProducer(client: Client, everyMs: number): Promise<never> {
  return client.repeat(everyMs, () => produce(client, client.random.pick(client.history.partitions), { version: 9 }))
}

export function runIdempotentProducer(client: Client, everyMs: number): Promise<never> {
  let identity: Identity | undefined
  return client.repeat(everyMs, async () => {
    identity ??= identityOf((await client.insist(['initProducerId', 4], { transactionalId: null }, own)).response)
    const { partitions } = client.history
    // After the faults, every partition must accept records.
    for (const partition of client.isCalm ? partitions : [client.random.pick(partitions)]) {
      if (await produce(client, partition, { identity, version: 9 })) continue
      // Like Kafka's producer, fill the gap in the sequence numbers by starting a new epoch.
      identity = identityOf({ ...identity, producerEpoch: identity.producerEpoch + 1 })
      return false
    }
    return true
  })
}

/**
 * Sends several batches at once, and repeats the failed batches through other peers. Resolves with false if the
 * producer was fenced or gave up, which it does at random during the faults.
 */
export async function produce(client: Client, partition: KafkaPartition, sending: Sending): Promise<boolean> {
  const { random } = client
  let batches = Array.from({ length: random.pick([1, 2, inFlightMax]) }, () => batchOf(client, partition, sending))
  for (;;) {
    const codes = await Promise.all(batches.map((batch) => attempt(client, partition, batch, sending)))
    const failed = codes.findIndex((code) => code !== 'NONE')
    if (failed < 0) return true
    for (const [at, code] of codes.entries()) {
      // A batch is out of order only if an earlier batch has failed.
      const early: Code[] = at > 0 && at > failed ? ['OUT_OF_ORDER_SEQUENCE_NUMBER'] : []
      client.isOk(`produce to ${partition.name}`, code, [...early, ...(sending.transaction ? fenced : [])])
    }
    batches = batches.filter((_, at) => codes[at] !== 'NONE')
    await client.backOff()
    const givesUp = sending.identity === undefined || (!client.isCalm && random.chance(0.15))
    if (isRetriable(codes[failed] as Code) && !givesUp) continue
    for (const { records, isInDoubt } of batches) for (const record of records) record.isRefused = !isInDoubt
    return false
  }
}

function batchOf(client: Client, partition: KafkaPartition, { identity, transaction }: Sending): Batch {
  const { random, history } = client
  const producer = identity && `${identity.producerId}`
  const records = Array.from({ length: random.int(1, 3) }, () =>
    history.send({ key: `k${random.int(1, keys)}`, partition, producer, transaction }),
  )
  const sequence = identity?.sequences.get(partition) ?? 0
  identity?.sequences.set(partition, sequence + records.length)
  const time = Math.floor(client.now)
  const block = encodeBlock(
    records.map((record, offset) => {
      return { offset, time, key: Buffer.from(record.key), value: Buffer.from(textOf(record)), headers: [] }
    }),
    {
      first: 0,
      next: records.length,
      ...(identity && { producer: identity.producerId, epoch: identity.producerEpoch, sequence }),
      isTransactional: transaction !== undefined,
    },
  )
  return { records, block, isInDoubt: false }
}

async function attempt(client: Client, partition: KafkaPartition, batch: Batch, sending: Sending): Promise<Code> {
  const { code, response } = await client.call(
    ['produce', sending.version],
    {
      transactionalId: sending.transactionalId ?? null,
      acks: -1,
      timeoutMs: client.random.pick([1_000, 10_000]),
      topicData: [{ name: partition.topic, partitionData: [{ index: partition.index, records: batch.block }] }],
    },
    ({ responses }) => responses.flatMap(({ partitionResponses }) => partitionResponses),
  )
  batch.isInDoubt ||= doubtful.includes(code)
  if (code !== 'NONE') return code
  const first = response?.responses[0]?.partitionResponses[0]?.baseOffset ?? -1
  for (const [at, record] of batch.records.entries()) {
    record.confirmedAt ??= client.now
    client.history.place(partition, first + at, record)
  }
  return code
}
