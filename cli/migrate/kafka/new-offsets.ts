/**
 * Writes a partition to Kafka, which chooses the offsets. All runs of the command use one idempotent producer, whose
 * sequence numbers follow from Kafka's offsets. So Kafka stores a late request of a killed run at most once.
 */
import { join } from 'node:path'
import {
  type BlockRecord,
  blockHeaderOf,
  encodeBlock,
  extentOfBlock,
  recompressed,
  recordsOfBlock,
} from '../../../node/gateway/kafka/formats.ts'
import { timeoutMs } from './broker.ts'
import { labelOf } from './cluster.ts'
import { hasSameFields } from './compare.ts'
import { configsOf } from './configs.ts'
import { accepted, Setback } from './failure.ts'
import { addRun, type Beginning, Journal, type Run } from './journal.ts'
import { batchAt, type Chunk, offsetOf } from './reading.ts'
import { importedIn } from './same-offsets.ts'
import type { Ends, Route, Sink } from './sink.ts'
import { type Sending, Unconfirmed } from './unconfirmed.ts'

export interface WayBack extends Ends {
  readonly folder: string
  /** Whether to continue after records that only Kafka has. */
  readonly appends: boolean
}

const sequenceCount = 2 ** 31
const batchBytesMax = 1024 * 1024
/** These bound what the encoding adds to a batch, a record and a header. */
const overheadBytes = { batch: 200, record: 32, header: 10 }

export class NewOffsets implements Sink {
  readonly keepsAppendTimes = false
  route: Route
  readonly #way: WayBack
  readonly #journal: Journal
  readonly #unconfirmed: Unconfirmed
  /** The records that an earlier run may have sent. They go first. */
  #repeated: Sending | undefined
  #shared = 0
  #batchBytes: number | undefined
  position = 0
  end = 0
  conflict: string | undefined

  static async open(way: WayBack, route: Route): Promise<Sink> {
    const { from, to } = route
    // A topic that was created again at either end has another id, and so gets a new journal.
    const path = join(way.folder, `${from.topic.id}-${to.topic.id}-${to.partition}`)
    const journal = await Journal.read(path)
    const sink = new NewOffsets(way, route, journal, new Unconfirmed(`${path}.unconfirmed`))
    sink.end = await offsetOf(way.destination, to, 'end')
    sink.conflict = await (journal.beginning === undefined ? sink.#begin() : sink.#resume(journal.beginning))
    return sink
  }

  private constructor(way: WayBack, route: Route, journal: Journal, unconfirmed: Unconfirmed) {
    this.route = route
    this.#way = way
    this.#journal = journal
    this.#unconfirmed = unconfirmed
  }

  async store({ batches, next }: Chunk, onStored: (records: number) => void): Promise<void> {
    if (this.#repeated !== undefined) await this.#send(this.#repeated, onStored)
    this.#repeated = undefined
    const records = batches.flatMap((batch) => recordsOfBlock(batch)).filter(({ offset }) => offset >= this.position)
    const last = batches.at(-1)
    if (last !== undefined && records.length > 0)
      await this.#send({ end: this.end, records, compression: blockHeaderOf(last).compression }, onStored)
    this.position = Math.max(this.position, next)
  }

  async #send(sending: Sending, onStored: (records: number) => void): Promise<void> {
    const { records, compression } = sending
    const beginning = this.#journal.beginning ?? (await this.#writeBeginning())
    await this.#unconfirmed.keep(sending)
    const runs: Run[] = []
    for (const [at, { offset }] of records.entries()) addRun(runs, [offset, this.end + at, 1])
    await this.#journal.write({ runs })
    this.#batchBytes ??= await this.#askBatchBytes()
    for (const part of partsOf(records, this.#batchBytes)) {
      const numbered = part.map((record, offset) => ({ ...record, offset }))
      const { producer, epoch } = beginning
      const sequence = sequenceAt(this.end, beginning)
      const batch = encodeBlock(numbered, { first: 0, next: part.length, producer, epoch, sequence })
      await this.#produce(recompressed(batch, compression))
      this.end += part.length
      this.position = (part.at(-1) as BlockRecord).offset + 1
      onStored(part.length)
    }
    await this.#unconfirmed.clear()
  }

  offsetOf(offset: number): number | undefined {
    if (offset < this.#shared) return offset
    const [from, to] = this.#journal.runFrom(offset) ?? [Number.POSITIVE_INFINITY, 0]
    return offset >= from ? to + offset - from : undefined
  }

  translate(offset: number): number {
    if (this.#shared > 0 && offset <= this.#shared) return offset
    const [from, to] = this.#journal.runFrom(offset) ?? [offset, this.end]
    return Math.min(this.end, to + Math.max(0, offset - from))
  }

  /** Continues after the records that Kafka has had since the move in. Returns a conflict. */
  async #begin(): Promise<string | undefined> {
    const { source, destination, appends } = this.#way
    const { from, to } = this.route
    const { origin, importedEnd } = await importedIn(source, from)
    this.#shared = origin === to.topic.id ? importedEnd : 0
    this.position = this.#shared
    const advice = `To copy all records, delete the topic in ${destination.name}`
    if (this.end < this.#shared) return `${destination.name} has lost the offsets from ${this.end} on. ${advice}`
    const own = Math.max(this.#shared, await offsetOf(destination, to, 'start'))
    if (appends || own >= this.end) return undefined
    const written = `another client has written to it in ${destination.name}, from offset ${own} on`
    return `${written}. ${advice}. To continue after those records, which groups may then skip, add ?append=true to the URL`
  }

  /** Continues after the noted records that have arrived. Returns a conflict. */
  async #resume(beginning: Beginning): Promise<string | undefined> {
    const { destination } = this.#way
    const [, to, count] = this.#journal.last ?? [0, beginning.end, 0]
    const isNoted = this.end >= beginning.end && this.end <= to + count
    this.#journal.cut(this.end)
    const [from, , arrived] = this.#journal.last ?? [beginning.shared, 0, 0]
    this.#shared = beginning.shared
    this.position = from + arrived
    this.#repeated = await this.#unconfirmed.from(this.end)
    if (isNoted && (await this.#endsWithOwnBatch(beginning))) return undefined
    const advice = `To copy all records again, delete the topic in ${destination.name}. To leave it out, use --only`
    return `another client has written to it in ${destination.name} since the copy began. ${advice}`
  }

  /** Another client's record would have moved the offsets away from the sequence numbers. */
  async #endsWithOwnBatch(beginning: Beginning): Promise<boolean> {
    const { destination } = this.#way
    const batch = this.end > beginning.end ? await batchAt(destination, this.route.to, this.end - 1) : undefined
    if (batch === undefined) return true
    const { producer, sequence, marker } = blockHeaderOf(batch)
    if (producer < 0) return marker !== undefined || this.#isLastCopy(recordsOfBlock(batch).at(-1))
    return producer === beginning.producer && sequence === sequenceAt(extentOfBlock(batch).first, beginning)
  }

  /** Some servers forget a batch's producer when they compact it, so only the record itself can tell. */
  async #isLastCopy(copy: BlockRecord | undefined): Promise<boolean> {
    const offset = this.position - 1
    const batch = await batchAt(this.#way.source, this.route.from, offset)
    const records = batch === undefined || blockHeaderOf(batch).marker !== undefined ? [] : recordsOfBlock(batch)
    const record = records.find((each) => each.offset === offset)
    return record === undefined || copy?.offset !== this.end - 1 || hasSameFields(record, copy)
  }

  async #writeBeginning(): Promise<Beginning> {
    const { destination } = this.#way
    const answer = await destination.toAny('initProducerId', { transactionalId: null })
    const { producerId, producerEpoch } = accepted(answer, `${destination.name} cannot start a producer`)
    const beginning = { shared: this.#shared, end: this.end, producer: producerId, epoch: producerEpoch }
    await this.#journal.write({ beginning })
    return beginning
  }

  async #askBatchBytes(): Promise<number> {
    const configs = await configsOf(this.#way.destination, this.route.to.topic.name)
    return Math.min(batchBytesMax, Number(configs.get('max.message.bytes')?.value ?? batchBytesMax))
  }

  async #produce(records: Buffer): Promise<void> {
    const { destination } = this.#way
    const { to } = this.route
    const topicData = [{ name: to.topic.name, partitionData: [{ index: to.partition, records }] }]
    const { responses } = await destination.toLeader(to, 'produce', { acks: -1, timeoutMs, topicData })
    const stored = accepted(responses[0]?.partitionResponses[0], `${destination.name} cannot store ${labelOf(to)}`)
    if (stored.baseOffset !== this.end)
      throw new Setback(`${destination.name} has stored a batch of ${labelOf(to)} at an unexpected offset`)
  }
}

function sequenceAt(offset: number, { end }: Beginning): number {
  return (offset - end) % sequenceCount
}

/** Splits records into batches of at most `bytesMax`. A larger record gets a batch of its own. */
function* partsOf(records: readonly BlockRecord[], bytesMax: number): Generator<BlockRecord[]> {
  let part: BlockRecord[] = []
  let bytes = overheadBytes.batch
  for (const record of records) {
    const size = sizeOf(record)
    if (part.length > 0 && bytes + size > bytesMax) {
      yield part
      part = []
      bytes = overheadBytes.batch
    }
    part.push(record)
    bytes += size
  }
  yield part
}

function sizeOf({ key, value, headers }: BlockRecord): number {
  let bytes = overheadBytes.record + (key?.length ?? 0) + (value?.length ?? 0)
  for (const [name, its] of headers) bytes += overheadBytes.header + name.length + (its?.length ?? 0)
  return bytes
}
