/** A message from `receive()`, which is settled by its receipt. */
import type { Settling } from '../base/types.ts'
import { checkExtension } from '../base/validate.ts'
import type { BrokerRecord } from '../gateway/http/broker.ts'
import { checkNackOptions } from '../messaging/lending/settings.ts'
import { type Fields, RemoteMessage } from './message.ts'
import { runTask } from './tasks.ts'

export type Settle = (
  receipt: string,
  act: 'ack' | 'nack' | 'reject' | 'extend' | 'release',
  ms?: number,
) => Promise<void>

/** Settles a record by its receipt. It is a class instead of a set of closures, because every record needs one. */
export class ReceiptSettling implements Settling {
  readonly #receipt: string
  readonly #settle: Settle
  readonly ack: () => Promise<void>

  constructor(receipt: string, settle: Settle, ack: () => Promise<void>) {
    this.#receipt = receipt
    this.#settle = settle
    this.ack = ack
  }

  async nack(options: { delayMs?: number } = {}): Promise<void> {
    checkNackOptions(options)
    await this.#settle(this.#receipt, 'nack', options.delayMs)
  }

  reject(): Promise<void> {
    return this.#settle(this.#receipt, 'reject')
  }

  async extend(ms: number): Promise<void> {
    checkExtension(ms)
    await this.#settle(this.#receipt, 'extend', ms)
  }

  release(): Promise<void> {
    return this.#settle(this.#receipt, 'release')
  }
}

export interface Received {
  fields: Fields
  receipt: string
  attempt: number
  fencingToken: number
  firstReceivedAt: number | undefined
  settling: Settling
}

export class RemoteQueueRecord<T> extends RemoteMessage<T> implements BrokerRecord<T> {
  readonly attempt: number
  readonly fencingToken: number
  readonly firstReceivedAt: number | undefined
  readonly receipt: string
  readonly visibilityMs = undefined
  readonly #settling: Settling

  constructor({ fields, receipt, attempt, fencingToken, firstReceivedAt, settling }: Received) {
    super(fields, settling.ack)
    // Decode now, so that an undecodable record throws here and is nacked before it reaches the application.
    void this.value
    this.attempt = attempt
    this.fencingToken = fencingToken
    this.receipt = receipt
    this.firstReceivedAt = firstReceivedAt
    this.#settling = settling
  }

  nack(options?: { delayMs?: number }): Promise<void> {
    return this.#settling.nack(options)
  }

  reject(): Promise<void> {
    return this.#settling.reject()
  }

  extend(ms: number): Promise<void> {
    return this.#settling.extend(ms)
  }

  release(): Promise<void> {
    return this.#settling.release()
  }

  returnUnused(): void {
    runTask('return a record', this.#settling.nack())
  }
}
