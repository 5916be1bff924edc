/** Serves `/v1/log/read`, which streams the records of a log as fast as the client processes them. */
import type { WebSocket } from 'ws'
import type { z } from 'zod'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { LogPlace, RawLogRecord } from '../../base/types.ts'
import { rawSizeOf } from '../../base/wire/raw-record.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest } from './failures.ts'
import { parseJson } from './frame.ts'
import { packLogRecords, packRawRecords, readerMessage, readOpening } from './log-frame.ts'
import { startOf } from './subscribe.ts'

/** How one kind of record is sent. */
interface Packing<R> {
  sizeOf(record: R): number
  pack(records: readonly [R, ...R[]]): Uint8Array
}

export function serveRead(socket: WebSocket, broker: ApiBroker): void {
  new ReadSession(socket, broker)
}

class ReadSession {
  readonly #channel: Channel
  readonly #broker: ApiBroker
  readonly #gone = new AbortController()
  /** Consecutive records that will be sent in one message. */
  #run: LogPlace[] = []
  #runBytes = 0
  #sending: NodeJS.Immediate | undefined
  #isOpen = false
  #unreadBytes = 0
  readonly #taken = new Wakeup()

  constructor(socket: WebSocket, broker: ApiBroker) {
    this.#broker = broker
    this.#channel = new Channel(socket, {
      onText: (text) => (this.#isOpen ? this.#onText(text) : this.#open(text)),
      onFrame: () => {
        throw badRequest('a reader sends no records')
      },
      onClose: () => {
        this.#gone.abort()
        this.#taken.wake()
      },
    })
  }

  #onText(text: string): void {
    this.#unreadBytes = Math.max(0, this.#unreadBytes - parseJson(text, readerMessage).bytes)
    this.#taken.wake()
  }

  #open(text: string): void {
    this.#isOpen = true
    void this.#deliver(parseJson(text, readOpening)).then(
      // The stream of records has ended without a failure. Close the socket normally, so that the client reconnects.
      () => this.#channel.close(),
      this.#channel.fail,
    )
  }

  async #deliver({ log: name, from, partition, next, raw }: z.infer<typeof readOpening>): Promise<void> {
    const log = this.#broker.log(name)
    const options: Parameters<typeof log.read>[0] = {
      from: startOf(from),
      partition,
      next,
      signal: this.#gone.signal,
      onStart: (next) => this.#channel.send({ type: 'start', next }),
    }
    if (raw) await this.#stream<RawLogRecord>(log.readRaw(options), { sizeOf: rawSizeOf, pack: packRawRecords })
    else await this.#stream(log.read(options), { sizeOf: ({ value }) => value.length, pack: packLogRecords })
  }

  async #stream<R extends LogPlace>(records: AsyncIterable<R>, packing: Packing<R>): Promise<void> {
    for await (const record of records) {
      this.#add(record, packing)
      while (this.#unreadBytes > limits.apiWindowBytes && !this.#gone.signal.aborted) await this.#taken.next()
    }
  }

  #add(record: LogPlace, packing: Packing<LogPlace>): void {
    const last = this.#run.at(-1)
    const isNext = last?.partition === record.partition && last.offset + 1 === record.offset
    if (!isNext || this.#runBytes >= limits.apiFrameBytes || this.#run.length >= limits.batchRecordsMax)
      this.#send(packing)
    this.#run.push(record)
    this.#runBytes += packing.sizeOf(record)
    this.#sending ??= setImmediate(() => {
      try {
        this.#send(packing)
      } catch (error) {
        this.#channel.fail(error)
      }
    })
  }

  #send({ pack }: Packing<LogPlace>): void {
    clearImmediate(this.#sending)
    this.#sending = undefined
    const [first, ...others] = this.#run
    if (first === undefined) return
    const frame = pack([first, ...others])
    this.#run = []
    this.#runBytes = 0
    this.#unreadBytes += frame.length
    this.#channel.write(frame)
  }
}
