/** The public `Log` API. It validates options, encodes values and selects the partition. */

import { Wakeup } from '../../base/async.ts'
import { closedError, GrapevineError, isError } from '../../base/errors.ts'
import { endable } from '../../base/inbox.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type {
  AppendManyOptions,
  AppendOptions,
  CodecName,
  LatestOptions,
  Log,
  LogBindOptions,
  LogGroupOptions,
  LogPlace,
  LogReadOptions,
  LogRecord,
  LogStatus,
  LogTarget,
  OutgoingLogRecord,
  RawLogRecord,
  RecoveredPartition,
  RecoverOptions,
  TopicName,
} from '../../base/types.ts'
import { checkSignal, invalidOption } from '../../base/validate.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { rawRecordOf } from '../../base/wire/raw-record.ts'
import { logTopicOf, parseTopic, schemaLogPrefix } from '../../base/wire/topic.ts'
import type { Appender } from '../log/access/appender.ts'
import { partitionOfKey } from '../log/access/key-hash.ts'
import {
  type CheckedLogOptions,
  checkAppendManyOptions,
  checkAppendOptions,
  checkLatestOptions,
  checkReadOptions,
  checkRecoverOptions,
  checkTrimOptions,
  headersOf,
  keepingOf,
  type LogChange,
  type LogKeeping,
} from '../log/access/settings.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { Partition } from '../log/replica/partition.ts'
import { exactRecordOf } from '../log/state/block-part.ts'
import { decodeValue, type LogPart } from '../log/state/log-part.ts'
import { checkBindOptions, checkTarget } from '../log-binding/entries.ts'
import { PublicLogGroup } from '../log-group/group.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import { isRemoval } from '../topic/compaction-scan.ts'
import type { LogShape, TransactionTarget } from '../transaction/calls.ts'
import { appendMany, type BatchOptions, type EncodedRecord } from './append-many.ts'
import type { Logs } from './logs.ts'
import { logStatusOf } from './status.ts'

export interface InternalReadOptions extends LogReadOptions {
  /** For each partition that was read before, the offset at which to resume. These offsets override `from`. */
  next?: PartitionOffsets
  /** Called with the start offset of each partition, before the first record is delivered. */
  onStart?(next: PartitionOffsets): void
}

export type PartitionOffsets = readonly (readonly [partition: number, offset: number])[]

/** Decodes the records of a part of the log, starting at the offset `from`. */
type Decode<R> = (part: LogPart, partition: number, from: number, entry: LogEntry) => Iterable<R>

/** No log ever reaches this offset, so an append that expects it is always rejected. */
const unreachableOffset = 2 ** 52

export class PublicLog<T> implements Log<T> {
  readonly name: string
  readonly transactionTarget: TransactionTarget
  readonly #codec: Codec
  readonly #options: CheckedLogOptions
  readonly #logs: Logs
  readonly #appenders = new Map<TopicName, Appender>()
  #finding: Promise<LogEntry> | undefined
  /** The partition to which this object appends records that have no key. It is chosen at random. */
  #partition: number | undefined
  /** The id of the log that this object last used. It lets us detect that the name now refers to a different log. */
  #usedId: string | undefined

  constructor(name: string, codec: Codec, options: CheckedLogOptions, logs: Logs) {
    this.name = name
    this.transactionTarget = { name, codec, shape: () => this.#shape() }
    this.#codec = codec
    this.#options = options
    this.#logs = logs
  }

  async create(codec: CodecName = this.#codec.name): Promise<void> {
    this.#refuseInternal()
    const { id } = await this.#logs.create(this.name as TopicName, { ...this.#options, codec })
    this.#usedId = id
    this.#use(this.#logs.entries.find(this.name))
  }

  append(value: T, options?: AppendOptions): Promise<LogPlace> {
    return this.#append(this.#codec, value, options)
  }

  async #append(codec: Codec, given: unknown, options: AppendOptions | undefined): Promise<LogPlace> {
    const checked = checkAppendOptions(options)
    const { key, partition: asked, expect, timeoutMs } = checked
    const headers = headersOf(checked, () => this.#logs.clock.now())
    const value = codec.encode(given)
    const entry = this.#writable(this.#known() ?? (await this.#findInTurn()))
    if (key !== undefined && expect !== undefined) this.#requireKeyIndex(entry, 'expect')
    const partition = this.#partitionOf(entry, asked, key)
    const appender = this.#appenderOf(entry, partition)
    const record = { value, key, headers }
    const offset = await (this.#logs.topics.gate.guards(entry.name)
      ? this.#ifFitting(entry, [record], ([copy = record]) => appender.append(copy, expect, timeoutMs))
      : appender.append(record, expect, timeoutMs))
    this.#logs.naming.check(this.name, entry.id)
    return { partition, offset }
  }

  appendMany(
    values: Iterable<OutgoingLogRecord<T>> | AsyncIterable<OutgoingLogRecord<T>>,
    options?: AppendManyOptions,
  ): Promise<{ appended: number }> {
    return appendMany(values, options, {
      codec: this.#codec,
      append: (value, its) => this.#append(codecOf('bytes'), value, its),
      appendBatch: (records, its) => this.#appendBatch(records, its),
    })
  }

  async #appendBatch(records: readonly EncodedRecord[], options: BatchOptions): Promise<void> {
    const entry = this.#writable(this.#known() ?? (await this.#findInTurn()))
    if (!this.#logs.topics.gate.guards(entry.name)) return this.#appendParts(entry, records, options)
    return this.#ifFitting(entry, records, (copies) => this.#appendParts(entry, copies, options))
  }

  /** Calls `append` with copies of the records if all of them fit the log's schema. Tombstones need no schema. */
  #ifFitting<R>(
    entry: LogEntry,
    records: readonly EncodedRecord[],
    append: (copies: EncodedRecord[]) => Promise<R>,
  ): Promise<R> {
    const { gate } = this.#logs.topics
    const { compact } = this.#logs.backlogs.settingsOf(entry)
    const copies = records.map((record) => ({ ...record, value: new Uint8Array(record.value) }))
    const values = copies.map(({ key, value }) =>
      compact && key !== undefined && isRemoval(value, compact) ? null : value,
    )
    const bytes = copies.reduce((sum, { value }) => sum + value.length, 0)
    return gate.pass(
      entry.name,
      bytes,
      () => gate.checkAll(entry.name, values),
      () => append(copies),
    )
  }

  async #appendParts(entry: LogEntry, records: readonly EncodedRecord[], options: BatchOptions): Promise<void> {
    const { partition, timeoutMs, atomic } = checkAppendManyOptions(options)
    if (records.some(({ key, expect }) => key !== undefined && expect !== undefined))
      this.#requireKeyIndex(entry, 'expect')
    const parts = Map.groupBy(records, ({ key }) => this.#partitionOf(entry, partition, key))
    if (atomic && parts.size > 1)
      throw invalidOption(
        'atomic',
        `needs one partition, but the keys select ${parts.size}. Nothing was appended. Use a transaction`,
      )
    const outcomes = await Promise.allSettled(
      [...parts].map(([number, part]) => this.#appenderOf(entry, number).appendAll(part, timeoutMs)),
    )
    const failure = outcomes.find((outcome) => outcome.status === 'rejected')
    const appended = [...parts.keys()].filter((_, at) => outcomes[at]?.status === 'fulfilled')
    if (failure !== undefined)
      throw appended.length > 0 ? this.#partlyAppended(failure.reason, appended) : failure.reason
    this.#logs.naming.check(this.name, entry.id)
  }

  #partlyAppended(error: unknown, partitions: readonly number[]): unknown {
    if (!isError(error)) return error
    const message = `only the records for partition ${partitions.join(', ')} of log ${this.name} were appended: another partition failed with ${error.code}. A batch is atomic within each partition only`
    return new GrapevineError(error.code, message, Object.assign({ appendedTo: partitions }, error.data), error)
  }

  async #shape(): Promise<LogShape> {
    const entry = this.#writable(await this.#find())
    const { id, partitions, keyHash } = entry
    const compact = this.#logs.backlogs.settingsOf(entry).compact || undefined
    return { id, partitions, keyHash, compact, keyless: this.#partitionOf(entry, undefined, undefined) }
  }

  #writable(entry: LogEntry): LogEntry {
    // If two logs were created with the same name, the older log keeps the name. The newer log becomes read-only. An
    // application can reach the newer log only as `name@id`.
    if (this.name !== entry.name && this.#logs.entries.summaryOf(entry).isReadOnly)
      throw this.#noLog(
        `${this.name} is read-only because another log now owns the name. Append to ${entry.name} instead`,
      )
    return entry
  }

  read(options: InternalReadOptions = {}): AsyncIterable<LogRecord<T>> {
    return this.#reader(options, (part, partition, from) => recordsIn<T>(part, partition, this.#codec, from))
  }

  readRaw(options: InternalReadOptions = {}): AsyncIterable<RawLogRecord> {
    return this.#reader(options, (part, partition, from, entry) =>
      rawRecordsIn(part, partition, this.#logs.backlogs.settingsOf(entry).compact || undefined, from),
    )
  }

  #reader<R extends LogPlace>({ next, onStart, ...options }: InternalReadOptions, decode: Decode<R>): AsyncIterable<R> {
    const { from, partition, signal } = checkReadOptions(options)
    checkSignal(signal)
    const end = Promise.withResolvers<void>()
    if (signal?.aborted) end.resolve()
    signal?.addEventListener('abort', () => end.resolve(), { once: true })
    return endable(this.#read(from, partition, end.promise, { next, onStart, decode }), end.resolve)
  }

  async latest(key: string, options?: LatestOptions): Promise<LogRecord<T> | undefined> {
    const { linearizable, timeoutMs } = checkLatestOptions(key, options)
    const { reads, naming } = this.#logs
    const entry = await this.#find()
    this.#requireKeyIndex(entry, 'key')
    const number = this.#partitionOf(entry, undefined, key)
    const partition = await this.#copyOf(entry, number)
    if (linearizable && (await this.#askLeader(entry, partition, key, timeoutMs)) === null) return undefined
    await reads.catchUp(partition, timeoutMs)
    naming.check(this.name, entry.id)
    const lastOffset = () => partition.stored.contents.lastBefore(key, partition.stored.chain.committedEnd)
    for (let offset = lastOffset(); offset !== undefined; offset = lastOffset()) {
      // The index has no keys of open transactions, so the record is visible even if an earlier transaction is open.
      const found = await partition.read(offset, offset + 1)
      const record = found && recordsIn<T>(found, number, this.#codec, offset).next().value
      if (record?.offset === offset) return record
      // We could not read the record. If retention has just removed it, `lastOffset()` has changed, and the loop tries
      // again. Otherwise the record is damaged on this replica and has not been repaired yet.
      if (lastOffset() === offset) throw reads.failure(partition)
    }
    return undefined
  }

  /**
   * Returns the offset of a key's last record, as confirmed by a majority of the voters.
   *
   * To get the offset, we send a conditional append with an expected offset that can never match. The leader rejects
   * the append with an error that contains the actual offset. This technique works with leaders of every Grapevine
   * version.
   */
  async #askLeader(entry: LogEntry, partition: Partition, key: string, timeoutMs: number): Promise<number | null> {
    const appender = this.#appenderOf(entry, this.#partitionOf(entry, undefined, key))
    return appender.append({ value: new Uint8Array(0), key }, unreachableOffset, timeoutMs).catch((error: unknown) => {
      if (isError(error, 'Conflict')) return error.data.offset
      throw isError(error, 'ConfirmTimeout') || isError(error, 'NoMajority')
        ? this.#logs.reads.failure(partition)
        : error
    })
  }

  async recover(options?: RecoverOptions): Promise<RecoveredPartition[]> {
    const { dryRun } = checkRecoverOptions(options)
    return this.#logs.recovery.recover(await this.#logs.naming.lookUp(this.name), dryRun)
  }

  async configure(change: LogChange = {}, codec: CodecName = this.#codec.name): Promise<LogKeeping> {
    await this.#logs.configure(await this.#find(), change, codec)
    return this.settings()
  }

  async settings(): Promise<LogKeeping> {
    return keepingOf(this.#logs.backlogs.settingsOf(await this.#find()))
  }

  async terminate(): Promise<{ ends: number[] }> {
    return { ends: await this.#logs.backlogs.terminate(await this.#find()) }
  }

  async status(): Promise<LogStatus> {
    return logStatusOf(this.#logs, await this.#logs.naming.lookUp(this.name))
  }

  group(name: string, options: LogGroupOptions = {}): PublicLogGroup<T> {
    const startOf = (partition: Partition, from: LogReadOptions['from']) => this.#logs.reads.startOf(partition, from)
    const parts = { logs: this.#logs, codec: this.#codec, find: () => this.#find(), startOf }
    return new PublicLogGroup<T>(this.name as TopicName, name, options, parts)
  }

  async grow(partitions: number): Promise<void> {
    await this.#logs.creation.grow(this.#writable(await this.#find()), partitions)
  }

  async trim(place: Parameters<Log<T>['trim']>[0]): Promise<void> {
    const { partition, before } = checkTrimOptions(place)
    const entry = await this.#find()
    if (place.partition === undefined && entry.partitions > 1)
      throw invalidOption('partition', `is required, because log ${this.name} has ${entry.partitions} partitions`)
    const topic = logTopicOf(entry.id, this.#partitionOf(entry, partition, undefined))
    const { start, end } = await this.#logs.blocks.removeBefore(topic, before, limits.confirmTimeoutMs)
    if (start < before) throw invalidOption('before', `is ${before}, but partition ${partition} ends at offset ${end}`)
  }

  async bind(options: LogBindOptions): Promise<void> {
    const checked = checkBindOptions(options)
    await this.#logs.bindings.bind(await this.#find(), checked)
  }

  async unbind(target: LogTarget): Promise<void> {
    const destination = checkTarget(target)
    await this.#logs.bindings.unbind(await this.#find(), destination)
  }

  /** The log of a coordinator or of schemas, even a superseded one, allows only `status` and `recover`. */
  #refuseInternal(): void {
    if (this.name.startsWith('$')) parseTopic(this.name.replace(/@.*/s, ''))
  }

  #requireKeyIndex({ keyIndex }: LogEntry, option: string): void {
    if (keyIndex === false)
      throw invalidOption(option, `needs a key index, but log ${this.name} was created without one`)
  }

  /** Of the internal logs, only a superseded log of schemas can be deleted. */
  async delete(): Promise<void> {
    const { entries, naming } = this.#logs
    const entry = this.name.startsWith(schemaLogPrefix) ? await naming.lookUp(this.name) : undefined
    await this.#logs.delete(entry && entries.summaryOf(entry).isReadOnly ? entry : await this.#find())
  }

  /**
   * Returns the log's registry entry without waiting. Returns undefined while a lookup is in progress, so that new
   * appends do not overtake the appends that wait for the lookup.
   */
  #known(): LogEntry | undefined {
    return this.#finding === undefined ? this.#use(this.#logs.entries.find(this.name)) : undefined
  }

  /**
   * Remembers `entry` as the log that this object uses. Throws `PeerClosed` if the peer is closed.
   *
   * Throws `LogSuperseded` if the log that this object used before has lost its name to another log. That can happen
   * when both sides of a network partition create a log with the same name.
   */
  #use<E extends LogEntry | undefined>(entry: E): E {
    const { naming, isClosed } = this.#logs
    if (isClosed) throw closedError()
    this.#refuseInternal()
    if (entry === undefined || this.name !== entry.name) return entry
    if (this.#usedId !== entry.id) {
      if (this.#usedId !== undefined) naming.check(this.name, this.#usedId)
      this.#appenders.clear()
    }
    naming.use(entry)
    this.#usedId = entry.id
    return entry
  }

  /** Looks up the log's registry entry. Concurrent appends share one lookup, so that they stay in order. */
  #findInTurn(): Promise<LogEntry> {
    this.#finding ??= this.#find().finally(() => {
      this.#finding = undefined
    })
    return this.#finding
  }

  async #find(): Promise<LogEntry> {
    return this.#use(await this.#logs.naming.lookUp(this.name))
  }

  #noLog(what: string): GrapevineError<'NoLog'> {
    return new GrapevineError('NoLog', what, { log: this.name })
  }

  #offsetRemoved(partition: number, offset: number, first: number): GrapevineError<'OffsetRemoved'> {
    const message = `record ${offset} of partition ${partition} of log ${this.name} was removed. The earliest available offset is ${first}`
    return new GrapevineError('OffsetRemoved', message, { log: this.name, partition, offset, first })
  }

  #rewound(partition: number, offset: number, first: number): GrapevineError<'OffsetRemoved'> {
    const message = `partition ${partition} of log ${this.name} was recovered and lost its records from offset ${first} onwards, including records that this reader has received. Read again from offset ${first}`
    return new GrapevineError('OffsetRemoved', message, { log: this.name, partition, offset, first })
  }

  #partitionOf(entry: LogEntry, asked: number | undefined, key: string | undefined): number {
    const { partitions } = entry
    if (asked !== undefined) {
      if (asked < partitions) return asked
      const message = `partition ${asked} does not exist: log ${this.name} has partitions 0 to ${partitions - 1}`
      throw new GrapevineError('InvalidOption', message, { option: 'partition' })
    }
    if (key !== undefined) return partitionOfKey(key, entry)
    // The log may have been deleted and recreated with fewer partitions.
    if (this.#partition === undefined || this.#partition >= partitions)
      this.#partition = Math.floor(this.#logs.random.float() * partitions)
    return this.#partition
  }

  #appenderOf(entry: LogEntry, partition: number): Appender {
    const topic = logTopicOf(entry.id, partition)
    return getOrAdd(this.#appenders, topic, () => this.#logs.appender(entry.name, partition, topic))
  }

  #copyOf(entry: LogEntry, number: number): Promise<Partition> {
    return this.#logs.copyOf(logTopicOf(entry.id, number))
  }

  async *#read<R extends LogPlace>(
    from: LogReadOptions['from'],
    asked: number | undefined,
    ended: Promise<void>,
    { next = [], onStart, decode }: Pick<InternalReadOptions, 'next' | 'onStart'> & { decode: Decode<R> },
  ): AsyncGenerator<R> {
    const entry = await this.#find()
    if (typeof from === 'number' && asked === undefined && entry.partitions > 1) {
      const message = `\`from\` is the offset ${from}, but the log has ${entry.partitions} partitions, each with its own offsets. Choose a partition with \`partition\``
      throw new GrapevineError('InvalidOption', message, { option: 'from' })
    }
    const numbers =
      asked === undefined ? [...Array(entry.partitions).keys()] : [this.#partitionOf(entry, asked, undefined)]
    const readerOf = async (number: number, position: LogReadOptions['from']) => {
      const partition = await this.#copyOf(entry, number)
      const known = next.find(([read]) => read === number)?.[1]
      // Retention may remove the first records before they are read. If the reader did not ask for a specific offset,
      // it then skips ahead instead of failing.
      const isFirst = known === undefined && typeof position !== 'number'
      const start = known ?? (await this.#logs.reads.startOf(partition, position))
      return { number, partition, next: start, isFirst, rewinds: partition.rewinds.length }
    }
    let isOver = false
    const changes = new Wakeup()
    const end = () => {
      isOver = true
      changes.wake()
    }
    ended.then(end).catch(this.#logs.clock.tasks.reporting('end a read'))
    // Listening also keeps a replica from being deleted after a move.
    const offs = numbers.map((number) => this.#logs.onChange(logTopicOf(entry.id, number), () => changes.wake()))
    try {
      // If a reader resumes and `next` lacks a partition, that partition was added meanwhile.
      const readers = await Promise.all(numbers.map((number) => readerOf(number, next.length > 0 ? 'earliest' : from)))
      onStart?.(readers.map(({ number, next }) => [number, next]))
      while (!isOver && !this.#logs.isClosed) {
        const changed = changes.next().catch(awaitedElsewhere)
        let isIdle = true
        this.#logs.naming.check(this.name, entry.id)
        const partitions =
          asked === undefined ? (this.#logs.entries.ofTopic(logTopicOf(entry.id, 0))?.partitions ?? 0) : 0
        while (readers.length < partitions) {
          const added = await readerOf(readers.length, 'earliest')
          readers.push(added)
          offs.push(this.#logs.onChange(added.partition.topic, () => changes.wake()))
        }
        for (const reader of readers) {
          for (const end of reader.partition.rewinds.slice(reader.rewinds)) {
            if (end < reader.next) throw this.#rewound(reader.number, reader.next, end)
            reader.rewinds++
          }
          const { start } = reader.partition
          if (reader.next < start) {
            if (!reader.isFirst) throw this.#offsetRemoved(reader.number, reader.next, start)
            reader.next = start
          }
          const found = await reader.partition.read(reader.next)
          if (found === undefined) continue
          isIdle = false
          const { committedEnd } = reader.partition.stored.chain
          for (const record of decode(found, reader.number, reader.next, entry)) {
            if (isOver || record.offset >= committedEnd) break
            reader.next = record.offset + 1
            reader.isFirst = false
            yield record
          }
          if (!isOver) reader.next = Math.max(reader.next, found.next)
        }
        if (!isIdle) continue
        if (this.#logs.entries.find(`${entry.name}@${entry.id}`) === undefined)
          throw this.#noLog(`log ${this.name} was deleted`)
        await changed
      }
    } finally {
      for (const off of offs) off()
    }
  }
}

function* rawRecordsIn(
  part: LogPart,
  partition: number,
  tombstones: CodecName | undefined,
  from: number,
): Generator<RawLogRecord> {
  for (let at = part.indexFrom(from); at < part.count; at++)
    yield rawRecordOf(exactRecordOf(part, at, tombstones), partition)
}

/** Decodes the records of `part`, starting at offset `from`. */
function* recordsIn<T>(
  part: LogPart,
  partition: number,
  codec: Codec,
  from: number,
): Generator<LogRecord<T>, undefined> {
  const { records, count } = part
  for (let at = part.indexFrom(from); at < count; at++) {
    yield {
      partition,
      offset: part.offsetOf(at),
      value: decodeValue(codec, records.value(at)) as T,
      key: records.key(at),
      headers: records.headers(at),
      time: part.timeOf(at),
    }
  }
}
