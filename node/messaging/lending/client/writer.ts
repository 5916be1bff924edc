/** Sends this peer's messages for one queue to the queue's leader, in order. They wait until the queue has a log. */

import { Wakeup } from '../../../base/async.ts'
import { GrapevineError, isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types/common.ts'
import type { Headers } from '../../../base/types.ts'
import { type RecordInput, recordSize } from '../../../base/wire/body.ts'
import type { Appender, Outcome } from '../../log/access/appender.ts'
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
  /** Set if the sink needs no receipt for each record, so that one call can confirm many. */
  readonly isAlike: boolean
}

/** Consecutive records of one sink that are committed. */
interface Committed {
  readonly write: Write
  readonly offset: number
  count: number
  bytes: number
}

type Ended = Committed | { readonly write: Write; readonly error: unknown }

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
  /** The outcomes that the sinks have yet to get, in order. */
  #ended: Ended[] = []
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
    return this.#add([copyOf(record)], recordSize(record), sink, 'single')
  }

  enqueueValue(prefix: Uint8Array, value: Uint8Array, sink: Sink, headers: Headers): void {
    this.#add([{ value: Buffer.from(value), headers }], prefix.length + value.length, sink, 'alike')
  }

  enqueueTogether(records: readonly RecordInput[], sink: Sink): boolean {
    const bytes = records.reduce((sum, record) => sum + recordSize(record), 0)
    const fits = records.length === 1 || (records.length <= limits.logLoansMax && bytes <= limits.batchBytesMax)
    if (fits && this.hasRoom) return this.#add(records.map(copyOf), bytes, sink, 'together') > 0
    return false
  }

  close(error: unknown): void {
    this.#failure = error
    this.#appender?.close(error)
    for (const write of this.#log === undefined ? this.#waiting.splice(0) : []) this.#onFailed(write, error)
  }

  #add(records: readonly RecordInput[], bytes: number, sink: Sink, kind: 'single' | 'alike' | 'together'): number {
    if (this.#failure !== undefined) throw this.#failure
    if (!this.hasRoom) {
      const limitBytes = limits.publishQueueBytesMax
      const message = `${limitBytes} bytes are waiting for queue ${this.#name}: await earlier sends`
      throw new GrapevineError('QueueFull', message, { limitBytes })
    }
    this.#bytes += bytes
    const stamped = records.map((record) => withSenderClock(record, this.#logs.clock))
    const isForced = kind === 'together' || sink.isForced === true
    this.#waiting.push({ records: stamped, bytes, sink, from: sink.next ?? 0, isForced, isAlike: kind === 'alike' })
    this.#pass()
    return bytes
  }

  #pass(): void {
    if (this.#log === undefined) return
    const { name, topic } = this.#log
    this.#appender ??= this.#logs.appender(name, 0, topic, { isQueue: true })
    while (this.#first < this.#waiting.length && this.#appender.pending < limits.logPendingMax)
      this.#send(this.#appender, this.#waiting[this.#first++] as Write)
    if (2 * this.#first < this.#waiting.length) return
    this.#waiting = this.#waiting.slice(this.#first)
    this.#first = 0
  }

  #send(appender: Appender, write: Write): void {
    const { records, sink, isForced } = write
    const outcome: Outcome = {
      resolve: (offset) => this.#onOffset(write, offset),
      reject: (error) => this.#report({ write, error }),
    }
    if (records.length === 1) appender.sendOne(records[0] as RecordInput, sink.timeoutMs, isForced, outcome)
    else appender.send(records, sink.timeoutMs, isForced).then(outcome.resolve, outcome.reject)
  }

  #onOffset(write: Write, offset: number): void {
    const last = this.#ended.at(-1)
    if (last !== undefined && 'offset' in last && continues(last, write, offset)) {
      last.count++
      last.bytes += write.bytes
    } else this.#report({ write, offset, count: write.records.length, bytes: write.bytes })
  }

  #report(ended: Ended): void {
    if (this.#ended.push(ended) === 1) queueMicrotask(() => this.#reportAll())
  }

  #reportAll(): void {
    const all = this.#ended
    this.#ended = []
    const copies = this.#logs.copies.ofCommit((this.#log as QueueLog).topic)
    for (const ended of all) {
      if ('offset' in ended) this.#onCommitted(ended, copies)
      else this.#onLost(ended.write, ended.error)
    }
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

  #onCommitted(committed: Committed, copies: number): void {
    const logs = this.#logs
    const { topic } = this.#log as QueueLog
    const { write, offset } = committed
    const { confirm, timeoutMs } = write.sink
    // A sole voter commits only what a witness has too.
    if (confirm === 'auto') this.#onDone(committed, Math.max(copies, logs.copies.least >> 1))
    else if (confirm <= copies) this.#onDone(committed, copies)
    else
      logs.copies.reach(topic, { end: offset + committed.count, count: confirm + 1, timeoutMs }).then(
        () => this.#onDone(committed, confirm),
        (error) => this.#onFailed(write, error, committed),
      )
  }

  #onDone({ write: { sink, from }, offset, count, bytes }: Committed, copies: number): void {
    this.#release(bytes)
    this.#logs.topics.traffic.of('queue', this.#name).add('stored', count)
    const { feed } = this.#log as QueueLog
    sink.onDone({ feed, seq: offset + 1, index: offset, copies }, count, bytes, from)
  }

  #onFailed(
    write: Write,
    error: unknown,
    { count, bytes } = { count: write.records.length, bytes: write.bytes },
  ): void {
    this.#release(bytes)
    write.sink.onFailed(count, bytes, isError(error, 'BacklogFull') ? tooLong(this.#name) : error, write.from)
  }

  #release(bytes: number): void {
    this.#bytes -= bytes
    if (this.#waiting.length > 0) this.#pass()
    this.#change.wake()
  }
}

function continues({ write: first, offset, count }: Committed, next: Write, nextOffset: number): boolean {
  return next.isAlike && next.sink === first.sink && next.from === first.from + count && nextOffset === offset + count
}
