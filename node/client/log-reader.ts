/** Reads a log over the local API. After a reconnect, each partition resumes after the last record received from it. */
import type { z } from 'zod'
import { endable, Inbox } from '../base/inbox.ts'
import type { LogRecord, RawLogRecord } from '../base/types.ts'
import { checkSignal } from '../base/validate.ts'
import { recordsOfBlock } from '../base/wire/block.ts'
import { rawRecordOf } from '../base/wire/raw-record.ts'
import { openRecords } from '../base/wire/record.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { openFrame, parseJson } from '../gateway/http/frame.ts'
import { logHead, logMessage } from '../gateway/http/log-frame.ts'
import { restoreUnusual } from '../gateway/http/unusual-records.ts'
import { checkReadOptions } from '../messaging/log/access/settings.ts'
import type { InternalReadOptions } from '../messaging/log-api/log.ts'
import type { RemoteOwner } from './owner.ts'
import { Stream } from './stream.ts'

type Decode<R> = (head: z.infer<typeof logHead>, body: Uint8Array) => R[]

interface Delivery<R> {
  records: R[]
  bytes: number
  connection: number
}

/** Returns the records of a log. Connects only when the first record is requested. Throws `InvalidOption`. */
export function readLog(
  owner: RemoteOwner,
  log: string,
  options: InternalReadOptions,
): AsyncGenerator<LogRecord<Uint8Array>> {
  return read(owner, { log }, options, recordsIn)
}

/** Like `readLog`, for `readRaw`. */
export function readRawLog(
  owner: RemoteOwner,
  log: string,
  options: InternalReadOptions,
): AsyncGenerator<RawLogRecord> {
  return read(owner, { log, raw: true }, options, ({ partition }, body) =>
    recordsOfBlock(body).map((record) => rawRecordOf(record, partition)),
  )
}

function read<R>(
  owner: RemoteOwner,
  opening: object,
  { next, onStart, ...options }: InternalReadOptions,
  decode: Decode<R>,
): AsyncGenerator<R> {
  const { from, partition, signal } = checkReadOptions(options)
  checkSignal(signal)
  const start = from instanceof Date ? { time: from.getTime() } : typeof from === 'number' ? { offset: from } : from
  const reader = new Reader(owner, { ...opening, from: start, partition }, decode)
  return endable(reader.read({ next, onStart, signal }), () => reader.end())
}

class Reader<R> {
  readonly #owner: RemoteOwner
  readonly #opening: object
  readonly #decode: Decode<R>
  readonly #inbox = new Inbox<Delivery<R>>()
  #isOver = false

  constructor(owner: RemoteOwner, opening: object, decode: Decode<R>) {
    this.#decode = decode
    this.#owner = owner
    this.#opening = opening
  }

  end(): void {
    this.#isOver = true
    this.#inbox.clear()
  }

  async *read({ next, onStart, signal }: InternalReadOptions): AsyncGenerator<R> {
    if (signal?.aborted || this.#isOver) return
    const end = () => this.end()
    signal?.addEventListener('abort', end)
    const stream = this.#connect(new Map(next), onStart)
    const open = this.#owner.adopt({ close: end })
    try {
      for (let taken = await this.#inbox.take(); taken !== undefined; taken = await this.#inbox.take()) {
        for (const record of taken.records) {
          if (this.#isOver) return
          yield record
        }
        if (taken.connection === stream.connection) stream.send({ type: 'taken', bytes: taken.bytes })
      }
    } finally {
      signal?.removeEventListener('abort', end)
      this.#owner.release(open)
      stream.close()
    }
  }

  #connect(next: Map<number, number>, onStart: InternalReadOptions['onStart']): Stream {
    const stream: Stream = new Stream(this.#owner.link, {
      opening: () => ({ path: '/v1/log/read', first: { ...this.#opening, ...(next.size > 0 && { next: [...next] }) } }),
      onText: (text) => {
        const message = parseJson(text, logMessage)
        if (message.type === 'error') {
          stream.fail(errorOf(message, 500))
          return
        }
        for (const [partition, offset] of message.next) next.set(partition, offset)
        onStart?.(message.next)
      },
      onFrame: (bytes) => {
        const { head, body } = openFrame(bytes, logHead)
        const records = this.#decode(head, body)
        next.set(head.partition, head.offset + head.count)
        this.#inbox.push({ records, bytes: bytes.length, connection: stream.connection })
      },
      onFailed: (error) => this.#inbox.fail(error),
    })
    return stream
  }
}

function recordsIn(head: z.infer<typeof logHead>, body: Uint8Array): LogRecord<Uint8Array>[] {
  const batch = openRecords(body, head.count)
  const records = Array.from(
    { length: head.count },
    (_, at): LogRecord<Uint8Array> => ({
      partition: head.partition,
      offset: head.offset + at,
      value: batch.value(at),
      key: batch.key(at),
      headers: batch.headers(at),
      time: head.time + batch.timeDelta(at),
    }),
  )
  restoreUnusual(records, head.unusual)
  return records
}
