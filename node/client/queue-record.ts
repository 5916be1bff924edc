/** A message from `receive()`, which is settled by its receipt. */
import type { NackOptions, RejectOptions, Settling } from '../base/types.ts'
import { checkExtension } from '../base/validate.ts'
import type { Input } from '../gateway/http/api/api.ts'
import type { BrokerRecord } from '../gateway/http/broker.ts'
import { boundedJsonOf, checkNackOptions, checkRejectOptions } from '../messaging/lending/remarks.ts'
import { type Fields, RemoteMessage } from './message.ts'
import { runTask } from './tasks.ts'

export type Settle = (settlement: Omit<Input<'POST /v1/queue/settle'>, 'queue' | 'options'>) => Promise<void>

/** Settles a record by its receipt. It is a class instead of a set of closures, because every record needs one. */
export class ReceiptSettling implements Settling {
  readonly #receipt: string
  readonly #settle: Settle
  readonly ack: Settling['ack']

  /** `ack` acknowledges without a result. */
  constructor(receipt: string, settle: Settle, ack: () => Promise<void>) {
    this.#receipt = receipt
    this.#settle = settle
    this.ack = async (options) => {
      if (boundedJsonOf('result', options?.result) === undefined) return ack()
      return settle({ receipt, act: 'ack', result: options?.result })
    }
  }

  async nack(options: NackOptions = {}): Promise<void> {
    const { delayMs: ms, ...others } = checkNackOptions(options)
    await this.#settle({ receipt: this.#receipt, act: 'nack', ms, ...others })
  }

  async reject(options: RejectOptions = {}): Promise<void> {
    await this.#settle({ receipt: this.#receipt, act: 'reject', reason: checkRejectOptions(options) })
  }

  async extend(ms: number, options?: { progress?: unknown }): Promise<void> {
    checkExtension(ms)
    boundedJsonOf('progress', options?.progress)
    await this.#settle({ receipt: this.#receipt, act: 'extend', ms, progress: options?.progress })
  }

  release(): Promise<void> {
    return this.#settle({ receipt: this.#receipt, act: 'release' })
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

  nack(options?: NackOptions): Promise<void> {
    return this.#settling.nack(options)
  }

  reject(options?: RejectOptions): Promise<void> {
    return this.#settling.reject(options)
  }

  extend(ms: number, options?: { progress?: unknown }): Promise<void> {
    return this.#settling.extend(ms, options)
  }

  release(): Promise<void> {
    return this.#settling.release()
  }

  returnUnused(): void {
    runTask('return a record', this.#settling.nack())
  }
}
