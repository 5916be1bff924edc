/** Serves the WebSocket `/v1/log/appends`. Pauses the socket while too many bytes are waiting to be committed. */

import type { WebSocket } from 'ws'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { LogPlace } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { ApiBroker, BrokerLog } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest, failureOf } from './failures.ts'
import { openFrame, openOutgoing, parseJson } from './frame.ts'
import { appendHead } from './log-frame.ts'
import type { Taken, Untaken } from './publish.ts'

const opening = z.strictObject({ log: z.string() })

export function serveAppend(socket: WebSocket, broker: ApiBroker): void {
  new AppendSession(socket, broker)
}

class AppendSession {
  readonly #channel: Channel
  readonly #broker: ApiBroker
  /**
   * One cached `Log` object for each log name. A `Log` object sends all keyless records to one randomly chosen
   * partition. Reusing the object therefore keeps this session's keyless records together.
   */
  readonly #logs = new Map<string, BrokerLog>()
  #answers: (Taken<LogPlace> | Untaken)[] = []
  #usual: string | undefined

  constructor(socket: WebSocket, broker: ApiBroker) {
    this.#broker = broker
    this.#channel = new Channel(socket, {
      onText: (text) => {
        this.#usual = parseJson(text, opening).log
      },
      onFrame: (bytes) => this.#onFrame(bytes),
      onClose: () => undefined,
    })
    this.#channel.send({ type: 'batches' })
  }

  #onFrame(bytes: Buffer): void {
    const { head, body } = openFrame(bytes, appendHead)
    const { log: name = this.#usual, count, id, ...options } = head
    if (name === undefined) throw badRequest('records came before the opening message')
    const each = bytes.length / count
    this.#channel.hold(bytes.length)
    const lifted = this.#broker.memoryLifted()
    if (lifted !== undefined) this.#channel.holdUntil(lifted).catch(this.#broker.reporting('wait for memory'))
    for (const [at, { value, ...record }] of openOutgoing(body, count).entries())
      this.#append(name, id + at, value, { ...record, ...options })
        .catch((error) => this.#answer({ id: id + at, count: 1, failure: failureOf(error) }))
        .finally(() => this.#channel.hold(-each))
  }

  async #append(name: string, id: number, ...record: Parameters<BrokerLog['append']>): Promise<void> {
    this.#onPlace(id, await this.#logOf(name).append(...record))
  }

  #logOf(name: string): BrokerLog {
    const known = this.#logs.get(name)
    if (known !== undefined) return known
    const log = this.#broker.log(name)
    setBounded(this.#logs, name, log, limits.apiLogsMax)
    return log
  }

  #onPlace(id: number, receipt: LogPlace): void {
    const last = this.#answers.at(-1)
    const isNext =
      last !== undefined &&
      'receipt' in last &&
      last.id + last.count === id &&
      last.receipt.partition === receipt.partition &&
      last.receipt.offset + last.count === receipt.offset
    if (isNext) last.count++
    else this.#answer({ id, count: 1, receipt })
  }

  #answer(answer: Taken<LogPlace> | Untaken): void {
    if (this.#answers.length === 0)
      setImmediate(() => {
        this.#channel.send({ type: 'answers', answers: this.#answers })
        this.#answers = []
      })
    this.#answers.push(answer)
  }
}
