/** A record that a consumer group has delivered over the local API. */
import { GrapevineError } from '../base/errors.ts'
import { checkExtension } from '../base/validate.ts'
import type { BrokerRecord } from '../gateway/http/broker.ts'
import { leaseLost } from '../messaging/lending/lease-lost.ts'
import { checkNackOptions } from '../messaging/lending/settings.ts'
import { type Fields, RemoteMessage } from './message.ts'
import { runTask } from './tasks.ts'

export type Settlement =
  | { type: 'ack' }
  | { type: 'nack'; delayMs?: number | undefined }
  | { type: 'reject' }
  | { type: 'extend'; ms: number }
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
}

export class RemoteRecord<T> extends RemoteMessage<T> implements BrokerRecord<T> {
  readonly attempt: number
  readonly fencingToken: number
  readonly visibilityMs = undefined
  readonly #group: string
  readonly #send: Settle
  #settled = false

  constructor(fields: Fields, { attempt, fencingToken, group }: DeliveryFields, send: Settle) {
    super(fields, () => this.#settle({ type: 'ack' }))
    // Decode now, so that an undecodable record throws here and is nacked before it reaches the application.
    void this.value
    this.attempt = attempt
    this.fencingToken = fencingToken
    this.#group = group
    this.#send = send
  }

  async nack(options: { delayMs?: number } = {}): Promise<void> {
    checkNackOptions(options)
    return this.#settle({ type: 'nack', delayMs: options.delayMs })
  }

  reject(): Promise<void> {
    return this.#settle({ type: 'reject' })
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

  async extend(ms: number): Promise<void> {
    checkExtension(ms)
    return this.#send({ type: 'extend', ms }, this.#makeLeaseLost)
  }

  async #settle(settlement: Settlement): Promise<void> {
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
