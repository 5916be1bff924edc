/** Reads the committed records of a partition as whole batches, and asks where partitions begin and end. */
import {
  type BlockRecord,
  blockHeaderOf,
  encodeBlock,
  extentOfBlock,
  hasAppendTime,
  recompressed,
  recordsOfBlock,
  setBlockTime,
} from '../../../node/gateway/kafka/formats.ts'
import { type Cluster, labelOf, type Place } from './cluster.ts'
import { accepted, codeOf, patiently, Setback } from './failure.ts'

/** The offsets from `first` to `next`. Only the records in `batches` are visible, and the other offsets are gaps. */
export interface Chunk {
  readonly first: number
  readonly next: number
  readonly batches: readonly Buffer[]
  /** The partition's first readable offset. */
  readonly start: number
  /** Whether later offsets may be readable already. */
  readonly hasMore: boolean
}

/** `stable` is the start of the oldest open transaction, or else `end`. */
export type Bound = 'start' | 'stable' | 'end'

/** A peer takes this much from one request. */
const chunkBytes = 4 * 1024 * 1024
const readCommitted = 1
const [latest, earliest] = [-1, -2]
/** The size of a batch's first two fields: its offset and the length of the rest. */
const prefixBytes = 12

/** Returns the offsets by the partitions' labels. Leaves out the partitions whose leaders do not answer now. */
export async function offsetsOf(
  cluster: Cluster,
  places: readonly Place[],
  bound: Bound,
): Promise<Map<string, number>> {
  const offsets = new Map<string, number>()
  const byLeader = Map.groupBy(places, ({ topic, partition }) => topic.leaders[partition] ?? -1)
  const ask = async (leader: number, led: readonly Place[]) => {
    const timestamp = bound === 'start' ? earliest : latest
    const topics = Array.from(
      Map.groupBy(led, ({ topic }) => topic.name),
      ([name, own]) => ({ name, partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp })) }),
    )
    const isolationLevel = bound === 'stable' ? readCommitted : 0
    const response = await cluster.toNode(leader, 'listOffsets', { replicaId: -1, isolationLevel, topics })
    for (const { name, partitions } of response.topics)
      for (const answer of partitions) {
        const label = `${name}/${answer.partitionIndex}`
        try {
          offsets.set(label, accepted(answer, `${cluster.name} cannot list the offsets of ${label}`).offset)
        } catch (error) {
          unlessSetback(error)
        }
      }
  }
  await Promise.all(Array.from(byLeader, ([leader, led]) => ask(leader, led).catch(unlessSetback)))
  return offsets
}

function unlessSetback(error: unknown): void {
  if (!(error instanceof Setback)) throw error
}

export async function offsetOf(cluster: Cluster, place: Place, bound: Bound): Promise<number> {
  const offset = (await offsetsOf(cluster, [place], bound)).get(labelOf(place))
  if (offset === undefined) throw new Setback(`${labelOf(place)} has no leader in ${cluster.name}`)
  return offset
}

async function fetch(cluster: Cluster, place: Place, fetchOffset: number, partitionMaxBytes: number) {
  const partitions = [{ partition: place.partition, fetchOffset, partitionMaxBytes }]
  const request = { isolationLevel: readCommitted, topics: [{ topic: place.topic.name, partitions }] }
  const response = accepted(await cluster.toLeader(place, 'fetch', request), `${cluster.name} cannot fetch`)
  return response.responses[0]?.partitions[0]
}

/** Returns the batch that has the offset, unless retention or compaction has removed it. */
export async function batchAt(cluster: Cluster, place: Place, offset: number): Promise<Buffer | undefined> {
  const answer = await fetch(cluster, place, offset, 1)
  if (answer !== undefined && codeOf(answer) === 'OFFSET_OUT_OF_RANGE') return undefined
  const [batch] = batchesIn(accepted(answer, `${cluster.name} cannot read ${labelOf(place)}`).records)
  return batch !== undefined && extentOfBlock(batch).first <= offset ? batch : undefined
}

/** Does not wait for records. The chunk is empty if nothing can be read now. */
export async function readChunk(cluster: Cluster, place: Place, first: number): Promise<Chunk> {
  const answer = await fetch(cluster, place, first, chunkBytes)
  // A broker answers without partitions while a quota holds the client back.
  if (answer === undefined) return { first, next: first, batches: [], start: 0, hasMore: true }
  if (codeOf(answer) === 'OFFSET_OUT_OF_RANGE') return removedFrom(cluster, place, first)
  const fetched = accepted(answer, `${cluster.name} cannot read ${labelOf(place)}`)
  const waiting = (fetched.abortedTransactions ?? []).toSorted((a, b) => b.firstOffset - a.firstOffset)
  const aborted = new Set<number>()
  const batches: Buffer[] = []
  let next = first
  for (const batch of batchesIn(fetched.records)) {
    const extent = extentIn(batch, place)
    const { producer, marker, isTransactional } = blockHeaderOf(batch)
    while ((waiting.at(-1)?.firstOffset ?? extent.next) < extent.next) aborted.add(waiting.pop()?.producerId ?? -1)
    if (marker !== undefined) aborted.delete(producer)
    const isVisible = marker === undefined && extent.count > 0 && !(isTransactional && aborted.has(producer))
    if (isVisible) batches.push(...(extent.first < next ? restOf(batch, next) : [batch]))
    next = Math.max(next, extent.next)
  }
  return { first, next, batches, start: fetched.logStartOffset, hasMore: next < fetched.lastStableOffset }
}

async function removedFrom(cluster: Cluster, place: Place, first: number): Promise<Chunk> {
  const start = await offsetOf(cluster, place, 'start')
  if (first < start) return { first, next: start, batches: [], start, hasMore: true }
  const end = await offsetOf(cluster, place, 'end')
  if (first <= end) throw new Setback(`${cluster.name} cannot read ${labelOf(place)} yet`)
  const lost = `${labelOf(place)} ends at offset ${end} in ${cluster.name}, but was copied up to ${first}`
  throw new Error(`${lost}. ${cluster.name} has lost records: delete the copy of the topic to start again`)
}

/** Yields the committed records from `first` to before `end`. */
export async function* recordsOf(
  cluster: Cluster,
  place: Place,
  [first, end]: readonly [number, number],
): AsyncGenerator<BlockRecord, undefined> {
  for (let offset = first; offset < end; ) {
    const { batches, next } = await patiently(async () => {
      const chunk = await readChunk(cluster, place, offset)
      if (chunk.next > offset) return chunk
      throw new Setback(`${cluster.name} returns nothing for offset ${offset} of ${labelOf(place)}`)
    })
    for (const batch of batches) yield* recordsOfBlock(batch).filter((record) => record.offset < end)
    offset = next
  }
}

/** A response can end with a part of a batch. */
function* batchesIn(records: Buffer | null): Generator<Buffer> {
  for (let rest = records ?? Buffer.alloc(0); rest.length >= prefixBytes; ) {
    const bytes = prefixBytes + rest.readUInt32BE(prefixBytes - 4)
    if (bytes > rest.length) return
    yield rest.subarray(0, bytes)
    rest = rest.subarray(bytes)
  }
}

function extentIn(batch: Buffer, place: Place): ReturnType<typeof extentOfBlock> {
  try {
    return extentOfBlock(batch)
  } catch (cause) {
    throw new Error(`${labelOf(place)} has records that are damaged, or in a format from before Kafka 0.11`, { cause })
  }
}

/** Returns the records from `first` on as one batch, or as none. */
function restOf(batch: Buffer, first: number): Buffer[] {
  const records = recordsOfBlock(batch).filter(({ offset }) => offset >= first)
  if (records.length === 0) return []
  const { compression, timeMax } = blockHeaderOf(batch)
  const rest = encodeBlock(records, { first, next: extentOfBlock(batch).next })
  if (hasAppendTime(batch)) setBlockTime(rest, timeMax, true)
  return [recompressed(rest, compression)]
}
