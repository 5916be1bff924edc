/** A consumer without a group. It reads all partitions through one peer, and starts again from time to time. */
import { blockHeaderOf, type ReceivedResponse, recordsOfBlock } from '../../../node/streams.ts'
import { byTopic, type Client, codeOf, ofPartitions } from './client.ts'
import type { KafkaReaderPlan } from './draw.ts'
import type { KafkaPartition } from './history.ts'
import { textOf } from './producer.ts'

type Fetched = ReceivedResponse<'fetch'>['responses'][number]['partitions'][number]

/** The special times of `ListOffsets`. */
const [latest, earliest] = [-1, -2]
/** During the faults, a reader starts again after about this time, to check the old records. */
const passMs = 8_000
/** A batch begins with its first offset and its length. */
const [lengthAt, lengthEnd] = [8, 12]

export class Reader {
  readonly #client: Client
  readonly #plan: KafkaReaderPlan
  readonly #positions = new Map<KafkaPartition, number>()
  /** Whether all clients that write have finished. */
  readonly #isSettled: () => boolean

  constructor(client: Client, plan: KafkaReaderPlan, isSettled: () => boolean) {
    this.#client = client
    this.#plan = plan
    this.#isSettled = isSettled
  }

  run(): Promise<never> {
    return this.#client.repeat(10, () => this.#pass())
  }

  /** Resolves with true if the pass began after the last write, and has read everything that any client knows of. */
  async #pass(): Promise<boolean> {
    const client = this.#client
    const { partitions } = client.history
    const isLast = this.#isSettled()
    const endsAt = client.now + passMs * (0.5 + client.random.float())
    this.#positions.clear()
    while (isLast === this.#isSettled() && (isLast || client.now < endsAt)) {
      for (const partition of partitions) if (!this.#positions.has(partition)) await this.#seek(partition)
      const behind = partitions.find((partition) => (this.#positions.get(partition) ?? -1) < partition.end)
      if (isLast && behind === undefined) return true
      if (behind) client.waitFor(`it is at offset ${this.#positions.get(behind)} of ${behind.end} in ${behind.name}`)
      await client.pause((await this.#fetch()) ? (isLast ? 20 : 200) : 500)
    }
    return false
  }

  async #seek(partition: KafkaPartition): Promise<void> {
    const { history } = this.#client
    const { name, end, trimmed } = partition
    const start = await this.#offsetAt(partition, earliest)
    if (start === undefined) return
    if (start < trimmed || start > partition.trimAsked)
      history.report(`${name} starts at ${start}, but records were deleted up to ${trimmed}`, { partition })
    this.#positions.set(partition, start)
    if (this.#plan.isolation === 'committed') return
    const found = (await this.#offsetAt(partition, latest)) ?? end
    if (found < end)
      history.report(`${name} ends at ${found} for ${this.#client.name}, but had reached ${end}`, { partition })
  }

  async #offsetAt(partition: KafkaPartition, timestamp: number): Promise<number | undefined> {
    const topics = byTopic([partition], ({ index }) => ({ partitionIndex: index, timestamp }))
    const { code, response } = await this.#client.call(['listOffsets', 7], { replicaId: -1, topics }, ofPartitions)
    return this.#client.isOk('listOffsets', code) ? response?.topics[0]?.partitions[0]?.offset : undefined
  }

  async #fetch(): Promise<boolean> {
    const client = this.#client
    const { isolation, bytesMax: partitionMaxBytes } = this.#plan
    const asked = [...this.#positions.keys()]
    const topics = byTopic(asked, (partition) => {
      return { partition: partition.index, fetchOffset: this.#positions.get(partition) ?? 0, partitionMaxBytes }
    }).map(({ name, partitions }) => ({ topic: name, partitions }))
    const { code, response } = await client.call(
      ['fetch', 12],
      { maxWaitMs: 1_000, minBytes: 1, isolationLevel: Number(isolation === 'committed'), topics },
      ({ responses }) => ofPartitions({ topics: responses }),
    )
    for (const { topic, partitions } of response?.responses ?? [])
      for (const fetched of partitions) {
        const partition = asked.find((each) => each.topic === topic && each.index === fetched.partitionIndex)
        if (partition !== undefined) this.#onFetched(partition, fetched)
      }
    return code === 'NONE' && asked.length > 0
  }

  #onFetched(partition: KafkaPartition, fetched: Fetched): void {
    const client = this.#client
    const from = this.#positions.get(partition) ?? 0
    const code = codeOf(fetched.errorCode)
    if (code === 'OFFSET_OUT_OF_RANGE' && from < partition.trimAsked) this.#positions.delete(partition)
    else if (client.isOk(`fetch of offset ${from} of ${partition.name}`, code)) {
      const scan = { reader: this.#plan, partition, from, at: client.now, ...this.#scan(partition, from, fetched) }
      if (scan.to > from) client.history.scans.push(scan)
      this.#positions.set(partition, scan.to)
    }
  }

  /** Skips the batches of aborted transactions in the way that Kafka's consumers do. */
  #scan(partition: KafkaPartition, from: number, fetched: Fetched): { to: number; offsets: Set<number> } {
    const { history, name } = this.#client
    let listed = fetched.abortedTransactions ?? []
    const aborting = new Set<number>()
    const offsets = new Set<number>()
    let to = from
    for (const block of blocksIn(fetched.records ?? Buffer.alloc(0))) {
      const { span, marker, producer, isTransactional } = blockHeaderOf(block)
      const first = Number(block.readBigInt64BE())
      for (const { producerId, firstOffset } of listed) if (firstOffset < first + span) aborting.add(producerId)
      listed = listed.filter(({ firstOffset }) => firstOffset >= first + span)
      if (marker === 'abort') aborting.delete(producer)
      // The marker of no producer only stands for a gap, which the judge checks like any other gap.
      if (marker !== undefined && producer >= 0) history.place(partition, first, marker)
      for (const { offset, key, value } of marker === undefined ? recordsOfBlock(block) : []) {
        const text = Buffer.from(value ?? []).toString()
        const record = history.records[Number.parseInt(text, 10)]
        const what = `${name} received offset ${offset} of ${partition.name}`
        if (record === undefined || text !== textOf(record) || Buffer.from(key ?? []).toString() !== record.key) {
          history.report(`${what}, which no producer has sent`, { partition })
          continue
        }
        history.place(partition, offset, record)
        if (offset < to || (isTransactional && aborting.has(producer))) continue
        offsets.add(offset)
        if (this.#plan.isolation === 'committed') history.onVisible(record.transaction, what)
      }
      to = Math.max(to, first + span)
    }
    return { to, offsets }
  }
}

export function* blocksIn(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; ) {
    const end = at + lengthEnd + bytes.readInt32BE(at + lengthAt)
    yield bytes.subarray(at, end)
    at = end
  }
}
