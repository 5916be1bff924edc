/** A record that a consumer group has delivered over the local API. */
import { GrapevineError } from '../base/errors.ts'
import type { NackOptions, RejectOptions } from '../base/types.ts'
import { checkExtension } from '../base/validate.ts'
import type { BrokerRecord } from '../gateway/http/broker.ts'
import { leaseLost } from '../messaging/lending/lease-lost.ts'
import { boundedJsonOf, checkNackOptions, checkRejectOptions } from '../messaging/lending/remarks.ts'
import { type Fields, RemoteMessage } from './message.ts'
import { runTask } from './tasks.ts'

export type Settlement =
  | { type: 'ack'; result?: unknown; mayWait?: true }
  | ({ type: 'nack' } & NackOptions)
  | ({ type: 'reject' } & RejectOptions)
  | { type: 'extend'; ms: number; progress?: unknown }
  | { type: 'take' }
/**
 * Creates the `LeaseLost` error for a record that can no longer be settled. `lost` is the connection error if the
 * connection was lost. Without `lost`, the peer no longer knows the record.
 */
export type MakeLeaseLost = (lost?: GrapevineError) => GrapevineError
type Settle = (settlement: Settlement, makeLeaseLost: MakeLeaseLost) => Promise<void>

interface DeliveryFields {
  attempt: number
  fencingToken: number
  group: string
  visibilityMs: number | undefined
  keepsResults: boolean | undefined
}

export class RemoteRecord<T> extends RemoteMessage<T> implements BrokerRecord<T> {
  readonly attempt: number
  readonly fencingToken: number
  readonly visibilityMs: number | undefined
  readonly keepsResults: boolean | undefined
  readonly #group: string
  readonly #send: Settle
  #settled = false

  constructor(
    fields: Fields,
    { attempt, fencingToken, group, visibilityMs, keepsResults }: DeliveryFields,
    send: Settle,
  ) {
    super(fields, (options) => this.#settle({ type: 'ack', result: options?.result }))
    // Decode now, so that an undecodable record throws here and is nacked before it reaches the application.
    void this.value
    this.attempt = attempt
    this.fencingToken = fencingToken
    this.visibilityMs = visibilityMs
    this.keepsResults = keepsResults
    this.#group = group
    this.#send = send
  }

  complete(options?: { result?: unknown }): Promise<void> {
    return this.#settle({ type: 'ack', result: options?.result, mayWait: true })
  }

  async nack(options: NackOptions = {}): Promise<void> {
    return this.#settle({ type: 'nack', ...checkNackOptions(options) })
  }

  async reject(options: RejectOptions = {}): Promise<void> {
    return this.#settle({ type: 'reject', reason: checkRejectOptions(options) })
  }

  get receipt(): string {
    return `${this.id}/${this.attempt}/${this.fencingToken}`
  }

  release(): Promise<void> {
    return this.nack()
  }

  returnUnused(): void {
    runTask('return a record', this.nack())
  }

  async extend(ms: number, options?: { progress?: unknown }): Promise<void> {
    checkExtension(ms)
    boundedJsonOf('progress', options?.progress)
    return this.#send({ type: 'extend', ms, progress: options?.progress }, this.#makeLeaseLost)
  }

  async #settle(settlement: Settlement): Promise<void> {
    if (settlement.type === 'ack') boundedJsonOf('result', settlement.result)
    await this.#send(settlement, this.#makeLeaseLost)
    this.#settled = true
  }

  readonly #makeLeaseLost: MakeLeaseLost = (lost) => {
    if (lost === undefined || this.#settled)
      return leaseLost(this.#group, this, this.#settled ? 'settled' : 'expired', undefined)
    const { id } = this
    const sentence = `the connection to the peer was lost before the peer confirmed the call for record ${id}: if the call did not reach the peer, the record will be redelivered`
    return new GrapevineError(
      'LeaseLost',
      sentence,
      { group: this.#group, record: id, reason: 'expired', holder: undefined },
      lost,
    )
  }
}
