/** Implements an ordered log over the local API. */
import { isError } from '../base/errors.ts'
import { endable } from '../base/inbox.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type {
  AppendManyOptions,
  AppendOptions,
  CodecName,
  LatestOptions,
  Log,
  LogBindOptions,
  LogGroupOptions,
  LogOptions,
  LogPlace,
  LogRecord,
  LogStatus,
  LogTarget,
  OutgoingLogRecord,
  RawLogRecord,
  RecoveredPartition,
  RecoverOptions,
  TopicName,
} from '../base/types.ts'
import type { RecordInput } from '../base/wire/body.ts'
import { base64Of } from '../gateway/http/value.ts'
import {
  checkAppendOptions,
  checkLatestOptions,
  checkLogOptions,
  checkRecoverOptions,
  checkTrimOptions,
  headersOf,
  type LogChange,
  type LogKeeping,
} from '../messaging/log/access/settings.ts'
import { decodeValue } from '../messaging/log/state/log-part.ts'
import { appendMany, type BatchOptions, type EncodedRecord } from '../messaging/log-api/append-many.ts'
import type { InternalReadOptions } from '../messaging/log-api/log.ts'
import { checkBindOptions, checkTarget } from '../messaging/log-binding/entries.ts'
import { type Codec, codecOf } from '../messaging/topic/codec.ts'
import type { LogShape, TransactionTarget } from '../messaging/transaction/calls.ts'
import { systemClock } from '../network/host/system.ts'
import { RemoteLogGroup } from './log-group.ts'
import { readLog, readRawLog } from './log-reader.ts'
import type { PlaceOptions, RemoteOwner } from './owner.ts'
import type { SendingRule } from './sender.ts'
import { runTask } from './tasks.ts'
import { copyOf, recordOf } from './topic.ts'

export const appending: SendingRule<PlaceOptions, LogPlace> = {
  path: '/v1/log/appends',
  field: 'log',
  isLike: (a, b) => a.partition === b.partition && a.expect === b.expect && a.timeoutMs === b.timeoutMs,
  receiptAt: ({ partition, offset }, places) => ({ partition, offset: offset + places }),
}

export class RemoteLog<T> implements Log<T> {
  readonly name: string
  readonly transactionTarget: TransactionTarget
  readonly #codec: Codec
  readonly #options: Omit<LogOptions, 'codec'>
  readonly #owner: RemoteOwner
  /** The partition for records without a key. The client remembers it, so that it stays the same after a reconnect. */
  #partition: number | undefined
  /** A batch goes over HTTP instead of the WebSocket, so it waits for the most recent append. */
  #lastAppend: Promise<unknown> | undefined
  /** Resolves when the most recent batch has ended. Later appends wait for it. Undefined if no batch is pending. */
  #lastBatch: Promise<unknown> | undefined

  constructor(owner: RemoteOwner, name: string, { codec, ...options }: LogOptions<CodecName>) {
    checkLogOptions(name, { ...options, codec })
    this.#owner = owner
    this.name = name
    this.#codec = codecOf(codec)
    this.#options = options
    this.transactionTarget = { name, codec: this.#codec, shape: () => this.#shape() }
  }

  async #shape(): Promise<LogShape> {
    const shape = await this.#owner.ask('POST /v1/producer/log', { log: this.name })
    if (this.#partition === undefined || this.#partition >= shape.partitions) this.#partition = shape.keyless
    return { ...shape, keyless: this.#partition }
  }

  async create(codec: CodecName = this.#codec.name): Promise<void> {
    await this.#owner.askOpen('POST /v1/log/create', { log: this.name, options: this.#options, codec })
  }

  append(value: T, options?: AppendOptions): Promise<LogPlace> {
    return this.#append(this.#codec, value, options)
  }

  async #append(codec: Codec, value: unknown, options: AppendOptions | undefined): Promise<LogPlace> {
    this.#owner.assertOpen()
    const checked = checkAppendOptions(options)
    const { key, partition, expect, timeoutMs } = checked
    const headers = headersOf(checked, () => systemClock.now())
    const record = copyOf(recordOf(codec, { value, key, headers }))
    const send = () => this.#send(record, { partition, expect, timeoutMs })
    const appending = this.#lastBatch === undefined ? send() : this.#owner.track(this.#lastBatch.then(send))
    this.#lastAppend = appending
    return await appending
  }

  async #send(record: RecordInput, options: PlaceOptions): Promise<LogPlace> {
    const { appender } = this.#owner
    this.#owner.assertConnected()
    if (record.key !== undefined || options.partition !== undefined) return appender.send(this.name, record, options)
    try {
      const place = await appender.send(this.name, record, { ...options, partition: this.#partition })
      this.#partition = place.partition
      return place
    } catch (error) {
      // The remembered partition may no longer exist, if the log was recreated with fewer partitions.
      if (isError(error, 'InvalidOption')) this.#partition = undefined
      throw error
    }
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

  #appendBatch(given: readonly EncodedRecord[], options: BatchOptions): Promise<void> {
    this.#owner.assertOpen()
    const records = given.map(({ value, ...record }) => ({ ...record, value: base64Of(value) }))
    const sending = Promise.resolve(this.#lastAppend)
      .catch(awaitedElsewhere)
      .then(() => this.#sendBatch(records, options))
    const ended = sending.catch(awaitedElsewhere)
    this.#lastBatch = this.#lastAppend = ended
    // This runs directly before the waiting appends, so no new append can get between them.
    const finish = () => {
      if (this.#lastBatch === ended) this.#lastBatch = undefined
      return sending
    }
    return this.#owner.track(ended.then(finish))
  }

  async #sendBatch(
    records: OutgoingLogRecord<string>[],
    { partition, timeoutMs, atomic }: BatchOptions,
  ): Promise<void> {
    this.#owner.assertConnected()
    const isKeyless = partition === undefined && records.every(({ key }) => key === undefined)
    if (isKeyless && this.#partition === undefined) {
      const logs = await this.#owner.link.ask('GET /v1/logs')
      const { partitions = 1 } = logs.find(({ name }) => name === this.name) ?? {}
      this.#partition ??= Math.floor(Math.random() * partitions)
    }
    try {
      const options = { partition: isKeyless ? this.#partition : partition, timeoutMs, atomic }
      await this.#owner.link.ask('POST /v1/log/append-many', { log: this.name, records, ...options })
    } catch (error) {
      if (isError(error, 'InvalidOption')) this.#partition = undefined
      throw error
    }
  }

  read(options: InternalReadOptions = {}): AsyncIterable<LogRecord<T>> {
    this.#owner.assertOpen()
    return decoded(readLog(this.#owner, this.name, options), this.#codec)
  }

  readRaw(options: InternalReadOptions = {}): AsyncIterable<RawLogRecord> {
    this.#owner.assertOpen()
    return readRawLog(this.#owner, this.name, options)
  }

  async latest(key: string, options?: LatestOptions): Promise<LogRecord<T> | undefined> {
    checkLatestOptions(key, options)
    const { record } = await this.#owner.askOpen('POST /v1/log/latest', { log: this.name, key, ...options })
    if (record === undefined) return undefined
    return { ...record, key, value: decodeValue(this.#codec, Buffer.from(record.value, 'base64')) as T }
  }

  group(name: string, options: LogGroupOptions = {}): RemoteLogGroup<T> {
    return new RemoteLogGroup<T>(this.#owner, this.#codec, this.name as TopicName, name, options)
  }

  async configure(settings: LogChange = {}, codec: CodecName = this.#codec.name): Promise<LogKeeping> {
    return this.#owner.askOpen('POST /v1/log/configure', { log: this.name, settings, codec })
  }

  async settings(): Promise<LogKeeping> {
    return this.#owner.askOpen('POST /v1/log/settings', { log: this.name })
  }

  async status(): Promise<LogStatus> {
    return this.#owner.ask('GET /v1/log', { log: this.name })
  }

  async recover(options?: RecoverOptions): Promise<RecoveredPartition[]> {
    return this.#owner.askOpen('POST /v1/log/recover', { log: this.name, ...checkRecoverOptions(options) })
  }

  async grow(partitions: number): Promise<void> {
    await this.#owner.askOpen('POST /v1/log/grow', { log: this.name, partitions })
  }

  async terminate(): Promise<{ ends: number[] }> {
    return this.#owner.askOpen('POST /v1/log/terminate', { log: this.name })
  }

  async trim(place: Parameters<Log<T>['trim']>[0]): Promise<void> {
    checkTrimOptions(place)
    await this.#owner.askOpen('POST /v1/log/trim', { log: this.name, ...place })
  }

  async bind(options: LogBindOptions): Promise<void> {
    const { from } = checkBindOptions(options)
    await this.#owner.askOpen('POST /v1/log/bind', {
      log: this.name,
      ...options,
      from: from instanceof Date ? from.getTime() : from,
    })
  }

  async unbind(target: LogTarget): Promise<void> {
    checkTarget(target)
    await this.#owner.askOpen('POST /v1/log/unbind', { log: this.name, ...target })
  }

  async delete(): Promise<void> {
    await this.#owner.askOpen('POST /v1/log/delete', { log: this.name })
  }
}

function decoded<T>(records: AsyncGenerator<LogRecord<Uint8Array>>, codec: Codec): AsyncIterable<LogRecord<T>> {
  const all = async function* () {
    for await (const { value, ...record } of records) yield { ...record, value: decodeValue(codec, value) as T }
  }
  return endable(all(), () => runTask('stop reading a log', records.return(undefined)))
}
