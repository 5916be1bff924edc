/**
 * Collects the records of one transaction into blocks. Each partition has one block in flight at a time. A retry sends
 * the same block with the same sequence number, so the leader stores the block only once.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Log, LogPlace, RawRecord, Transaction } from '../../base/types.ts'
import { invalidArgument, invalidOption } from '../../base/validate.ts'
import { encodeBlock } from '../../base/wire/block.ts'
import { blockRecordOf } from '../../base/wire/raw-record.ts'
import { type PartitionKey, partitionKeyOf } from '../coordinator/member.ts'
import type { TransactionRef } from '../coordinator/transactions.ts'
import { partitionOfKey } from '../log/access/key-hash.ts'
import { isRemoval } from '../topic/compaction-scan.ts'
import type { LogShape, ProducerParts, TransactionTarget } from './calls.ts'
import { type Encoded, encodeRaw, encodeValue } from './records.ts'

export interface TransactionParts extends Pick<ProducerParts, 'calls' | 'now'> {
  readonly ref: TransactionRef
  /** Runs a call, and retries it while the cluster is unavailable. */
  step<R>(act: () => Promise<R>): Promise<R>
}

interface Block {
  readonly records: RawRecord[]
  bytes: number
  /** Resolves with the offset of the first record. */
  readonly appended: Promise<number>
}

interface Lane {
  /** The sequence number of the next block. */
  sequence: number
  last?: Block
  /** The block that has not been sent yet, and can still take records. */
  filling?: Block | undefined
}

export class OpenTransaction implements Transaction {
  readonly #parts: TransactionParts
  /** Each log is looked up once, so that a key keeps its partition and the appends keep their order. */
  readonly #shapes = new Map<string, Promise<LogShape>>()
  readonly #lanes = new Map<PartitionKey, Lane>()
  readonly #pending = new Set<Promise<unknown>>()
  #failure: { error: unknown } | undefined
  #isOver = false

  constructor(parts: TransactionParts) {
    this.#parts = parts
  }

  get partitions(): PartitionKey[] {
    return [...this.#lanes.keys()]
  }

  append<T>(log: Log<T>, value: T, options: object = {}): Promise<LogPlace> {
    return this.#track(async () => {
      const target = targetOf(log)
      const encoded = encodeValue(target.codec, value, options, this.#now)
      const shape = await this.#shapeOf(target)
      return this.#add(target.name, shape, withTombstone(encoded, shape))
    })
  }

  appendRaw(log: Log<unknown>, record: Partial<RawRecord>, options: object = {}): Promise<LogPlace> {
    return this.#track(async () => {
      const target = targetOf(log)
      const encoded = encodeRaw(record, options, this.#now)
      return this.#add(target.name, await this.#shapeOf(target), encoded)
    })
  }

  /** Waits for all appends, and refuses further ones. Rejects with the first error of an append. */
  async finish(): Promise<void> {
    while (this.#pending.size > 0 && this.#failure === undefined) await Promise.all(this.#pending)
    this.#isOver = true
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Refuses further appends, and drops the records that have not been sent. */
  cancel(): void {
    this.#isOver = true
  }

  get #now(): number {
    return Math.floor(this.#parts.now())
  }

  /** A failed append fails the transaction, even if the application ignores or catches the error. */
  #track(append: () => Promise<LogPlace>): Promise<LogPlace> {
    if (this.#isOver) return Promise.reject(this.#ended())
    const appending = this.#pending.size < limits.logPendingMax ? append() : Promise.reject(this.#full())
    this.#pending.add(appending)
    appending.then(
      () => this.#pending.delete(appending),
      (error) => {
        this.#pending.delete(appending)
        this.#failure ??= { error }
      },
    )
    return appending
  }

  #shapeOf(target: TransactionTarget): Promise<LogShape> {
    const shape = this.#shapes.get(target.name) ?? this.#parts.step(() => target.shape())
    this.#shapes.set(target.name, shape)
    return shape
  }

  async #add(log: string, shape: LogShape, { record, bytes, partition: asked }: Encoded): Promise<LogPlace> {
    const partition = asked ?? (record.key === null ? shape.keyless : partitionOfKey(record.key, shape))
    if (partition >= shape.partitions)
      throw invalidOption('partition', `is ${partition}, but log ${log} has partitions 0 to ${shape.partitions - 1}`)
    const block = this.#blockFor(partitionKeyOf(shape.id, partition), bytes)
    const index = block.records.push(record) - 1
    block.bytes += bytes
    return { partition, offset: (await block.appended) + index }
  }

  #blockFor(partition: PartitionKey, bytes: number): Block {
    const lane = this.#lanes.get(partition) ?? { sequence: 0 }
    this.#lanes.set(partition, lane)
    if (lane.filling !== undefined && lane.filling.bytes + bytes <= limits.transactionBlockBytes) return lane.filling
    const records: RawRecord[] = []
    const appended = Promise.resolve(lane.last?.appended).then(() => this.#send(partition, lane, records))
    lane.last = { records, bytes: 0, appended }
    lane.filling = lane.last
    return lane.last
  }

  async #send(partition: PartitionKey, lane: Lane, records: readonly RawRecord[]): Promise<number> {
    const { ref, calls, step } = this.#parts
    if (lane.filling?.records === records) lane.filling = undefined
    const { sequence } = lane
    lane.sequence = (sequence + records.length) % 2 ** 31
    const header = { ...ref, sequence, isTransactional: true, first: 0, next: records.length }
    const block = encodeBlock(records.map(blockRecordOf), header)
    const { offset } = await step(async () => {
      if (this.#failure !== undefined || this.#isOver) throw this.#failure?.error ?? this.#ended()
      return calls.append({ ...ref, partition, block })
    })
    return offset
  }

  #ended(): GrapevineError<'InvalidOption'> {
    const message = `transaction ${this.#parts.ref.id} has ended. Append only until the transaction's function returns`
    return new GrapevineError('InvalidOption', message, { option: 'transaction' })
  }

  #full(): GrapevineError<'QueueFull'> {
    const message = `${limits.logPendingMax} appends of transaction ${this.#parts.ref.id} are already pending. Await earlier appends`
    return new GrapevineError('QueueFull', message, { limitBytes: limits.publishQueueBytesMax })
  }
}

function targetOf(log: unknown): TransactionTarget {
  const target: TransactionTarget | undefined = Object(log).transactionTarget
  if (target === undefined) throw invalidArgument('log', log, 'an object that `peer.log()` has returned')
  return target
}

/** In a block, only a null value deletes a key. */
function withTombstone(encoded: Encoded, { compact }: LogShape): Encoded {
  const { key, value } = encoded.record
  const isTombstone = compact !== undefined && key !== null && value !== null && isRemoval(value, compact)
  return isTombstone ? { ...encoded, record: { ...encoded.record, value: null } } : encoded
}
