/** Reads a log over the local API. After a reconnect, each partition resumes after the last record received from it. */
import { errorOf, openFrame, parseJson } from '../gateway/http/frame.ts'
import { logHead, logMessage } from '../gateway/http/log-frame.ts'
import { restoreUnusual } from '../gateway/http/unusual-records.ts'
import { endable, Inbox } from '../inbox.ts'
import type { InternalReadOptions } from '../log/log.ts'
import { checkReadOptions } from '../log/settings.ts'
import type { LogRecord } from '../types.ts'
import { checkSignal } from '../validate.ts'
import { openRecords } from '../wire/record.ts'
import type { RemoteOwner } from './owner.ts'
import { Stream } from './stream.ts'

interface Delivery {
  records: LogRecord<Uint8Array>[]
  bytes: number
  connection: number
}

/** Returns the records of a log. Connects only when the first record is requested. Throws `InvalidOption`. */
export function readLog(
  owner: RemoteOwner,
  log: string,
  { next, onStart, ...options }: InternalReadOptions,
): AsyncGenerator<LogRecord<Uint8Array>> {
  const { from, partition, signal } = checkReadOptions(options)
  checkSignal(signal)
  const start = from instanceof Date ? { time: from.getTime() } : typeof from === 'number' ? { offset: from } : from
  const reader = new Reader(owner, { log, from: start, partition })
  return endable(reader.read({ next, onStart, signal }), () => reader.end())
}

class Reader {
  readonly #owner: RemoteOwner
  readonly #opening: object
  readonly #inbox = new Inbox<Delivery>()
  #isOver = false

  constructor(owner: RemoteOwner, opening: object) {
    this.#owner = owner
    this.#opening = opening
  }

  end(): void {
    this.#isOver = true
    this.#inbox.clear()
  }

  async *read({ next, onStart, signal }: InternalReadOptions): AsyncGenerator<LogRecord<Uint8Array>> {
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
        const { head, records } = recordsIn(bytes)
        next.set(head.partition, head.offset + head.count)
        this.#inbox.push({ records, bytes: bytes.length, connection: stream.connection })
      },
      onFailed: (error) => this.#inbox.fail(error),
    })
    return stream
  }
}

function recordsIn(bytes: Buffer) {
  const { head, body } = openFrame(bytes, logHead)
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
  return { head, records }
}
