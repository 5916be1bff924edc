/** Serves `/v1/log/read`, which streams the records of a log as fast as the client processes them. */
import type { WebSocket } from 'ws'
import type { z } from 'zod'
import { limits } from '../../limits.ts'
import type { LogRecord } from '../../types.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest, failureOf, parseJson } from './frame.ts'
import { packLogRecords, readerMessage, readOpening } from './log-frame.ts'
import { startOf } from './subscribe.ts'

export function serveRead(socket: WebSocket, broker: ApiBroker): void {
  new ReadSession(socket, broker)
}

class ReadSession {
  readonly #channel: Channel
  readonly #broker: ApiBroker
  readonly #gone = new AbortController()
  /** Consecutive records that will be sent in one message. */
  #run: LogRecord<Uint8Array>[] = []
  #runBytes = 0
  #sending: NodeJS.Immediate | undefined
  #isOpen = false
  #unreadBytes = 0
  #onTaken = () => {}

  constructor(socket: WebSocket, broker: ApiBroker) {
    this.#broker = broker
    this.#channel = new Channel(socket, {
      onText: (text) => (this.#isOpen ? this.#onText(text) : this.#open(text)),
      onFrame: () => {
        throw badRequest('a reader sends no records')
      },
      onClose: () => {
        this.#gone.abort()
        this.#onTaken()
      },
    })
  }

  #onText(text: string): void {
    this.#unreadBytes = Math.max(0, this.#unreadBytes - parseJson(text, readerMessage).bytes)
    this.#onTaken()
  }

  #open(text: string): void {
    this.#isOpen = true
    void this.#deliver(parseJson(text, readOpening)).then(
      // The stream of records has ended without a failure. Close the socket normally, so that the client reconnects.
      () => this.#channel.close(),
      (error) => {
        this.#channel.send({ type: 'error', ...failureOf(error) })
        this.#channel.close()
      },
    )
  }

  async #deliver({ log, from, partition, next }: z.infer<typeof readOpening>): Promise<void> {
    const records = this.#broker.log(log).read({
      from: startOf(from),
      partition,
      next,
      signal: this.#gone.signal,
      onStart: (next) => this.#channel.send({ type: 'start', next }),
    })
    for await (const record of records) {
      this.#add(record)
      while (this.#unreadBytes > limits.apiWindowBytes && !this.#gone.signal.aborted)
        await new Promise<void>((resolve) => {
          this.#onTaken = resolve
        })
    }
  }

  #add(record: LogRecord<Uint8Array>): void {
    const last = this.#run.at(-1)
    const isNext = last?.partition === record.partition && last.offset + 1 === record.offset
    if (!isNext || this.#runBytes >= limits.apiFrameBytes || this.#run.length >= limits.batchRecordsMax) this.#send()
    this.#run.push(record)
    this.#runBytes += record.value.length
    this.#sending ??= setImmediate(() => this.#send())
  }

  #send(): void {
    clearImmediate(this.#sending)
    this.#sending = undefined
    const [first, ...others] = this.#run
    if (first === undefined) return
    const frame = packLogRecords([first, ...others])
    this.#run = []
    this.#runBytes = 0
    this.#unreadBytes += frame.length
    void this.#channel.sendFrame(frame)
  }
}
