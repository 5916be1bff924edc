/** Sends this peer's messages for one queue to the queue's leader, in order. They wait until the queue has a log. */

import { Wakeup } from '../../../base/async.ts'
import { GrapevineError, isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types/common.ts'
import type { Headers } from '../../../base/types.ts'
import { type RecordInput, recordSize } from '../../../base/wire/body.ts'
import type { Appender } from '../../log/access/appender.ts'
import type { LogContext } from '../../log/context.ts'
import type { RecordWriter, Sink } from '../../topic/publisher.ts'
import { copyOf } from '../../topic/sender.ts'
import type { QueueLog } from '../catalog.ts'
import { withSenderClock } from '../sender-clock.ts'
import { tooLong } from '../settings.ts'

interface Write {
  readonly records: readonly RecordInput[]
  readonly bytes: number
  readonly sink: Sink
  readonly from: number
  readonly isForced: boolean
}

export class LogWriter implements RecordWriter {
  readonly #logs: LogContext
  readonly #name: TopicName
  #log: QueueLog | undefined
  readonly #change = new Wakeup()
  #appender: Appender | undefined
  /** The writes from `#first` on wait for room in the appender. */
  #waiting: Write[] = []
  #first = 0
  #bytes = 0
  #failure: unknown

  constructor(logs: LogContext, name: TopicName) {
    this.#logs = logs
    this.#name = name
  }

  start(log: QueueLog): void {
    this.#log = log
    if (this.#waiting.length > 0) this.#pass()
  }

  get hasRoom(): boolean {
    return this.#bytes < limits.publishQueueBytesMax
  }

  async room(): Promise<void> {
    while (!this.hasRoom) await this.#change.next()
  }

  async idle(): Promise<void> {
    while (this.#bytes > 0) await this.#change.next()
  }

  enqueue(record: RecordInput, sink: Sink): number {
    return this.#add([copyOf(record)], recordSize(record), sink)
  }

  enqueueValue(prefix: Uint8Array, value: Uint8Array, sink: Sink, headers: Headers): void {
    this.#add([{ value: Buffer.from(value), headers }], prefix.length + value.length, sink)
  }

  enqueueTogether(records: readonly RecordInput[], sink: Sink): boolean {
    const bytes = records.reduce((sum, record) => sum + recordSize(record), 0)
    const fits = records.length === 1 || (records.length <= limits.logLoansMax && bytes <= limits.batchBytesMax)
    if (fits && this.hasRoom) return this.#add(records.map(copyOf), bytes, sink, true) > 0
    return false
  }

  close(error: unknown): void {
    this.#failure = error
    this.#appender?.close(error)
    for (const write of this.#log === undefined ? this.#waiting.splice(0) : []) this.#onFailed(write, error)
  }

  #add(records: readonly RecordInput[], bytes: number, sink: Sink, isForced = sink.isForced === true): number {
    if (this.#failure !== undefined) throw this.#failure
    if (!this.hasRoom) {
      const limitBytes = limits.publishQueueBytesMax
      const message = `${limitBytes} bytes are waiting for queue ${this.#name}: await earlier sends`
      throw new GrapevineError('QueueFull', message, { limitBytes })
    }
    this.#bytes += bytes
    const stamped = records.map((record) => withSenderClock(record, this.#logs.clock.now()))
    this.#waiting.push({ records: stamped, bytes, sink, from: sink.next ?? 0, isForced })
    this.#pass()
    return bytes
  }

  #pass(): void {
    if (this.#log === undefined) return
    const { name, topic } = this.#log
    this.#appender ??= this.#logs.appender(name, 0, topic, { isQueue: true })
    while (this.#first < this.#waiting.length && this.#appender.pending < limits.logPendingMax) {
      const write = this.#waiting[this.#first++] as Write
      this.#appender.send(write.records, write.sink.timeoutMs, write.isForced).then(
        (offset) => this.#onCommitted(write, offset),
        (error) => this.#onLost(write, error),
      )
    }
    if (2 * this.#first < this.#waiting.length) return
    this.#waiting = this.#waiting.slice(this.#first)
    this.#first = 0
  }

  /** The writes that wait behind an overdue write fail with it, as they would in the appender. */
  #onLost(write: Write, error: unknown): void {
    const isOverdue = isError(error, 'ConfirmTimeout') || isError(error, 'NoMajority')
    const waiting = isOverdue ? this.#waiting.splice(this.#first) : []
    const { behind = [], others = [] } = Object.groupBy(waiting, ({ sink }) =>
      sink.timeoutMs === write.sink.timeoutMs ? 'behind' : 'others',
    )
    for (const each of others) this.#waiting.push(each)
    for (const each of [write, ...behind]) this.#onFailed(each, error)
  }

  #onCommitted(write: Write, offset: number): void {
    const logs = this.#logs
    const { topic } = this.#log as QueueLog
    const { confirm, timeoutMs } = write.sink
    const copies = logs.copies.ofCommit(topic)
    // A sole voter commits only what a witness has too.
    if (confirm === 'auto') this.#onDone(write, offset, Math.max(copies, logs.copies.least >> 1))
    else if (confirm <= copies) this.#onDone(write, offset, copies)
    else
      logs.copies.reach(topic, { end: offset + 1, count: confirm + 1, timeoutMs }).then(
        () => this.#onDone(write, offset, confirm),
        (error) => this.#onFailed(write, error),
      )
  }

  #onDone({ sink, records, bytes, from }: Write, offset: number, copies: number): void {
    this.#release(bytes)
    this.#logs.topics.traffic.of('queue', this.#name).add('stored', records.length)
    const { feed } = this.#log as QueueLog
    sink.onDone({ feed, seq: offset + 1, index: offset, copies }, records.length, bytes, from)
  }

  #onFailed({ sink, records, bytes, from }: Write, error: unknown): void {
    this.#release(bytes)
    sink.onFailed(records.length, bytes, isError(error, 'BacklogFull') ? tooLong(this.#name) : error, from)
  }

  #release(bytes: number): void {
    this.#bytes -= bytes
    if (this.#waiting.length > 0) this.#pass()
    this.#change.wake()
  }
}
