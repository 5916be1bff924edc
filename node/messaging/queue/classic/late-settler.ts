/**
 * Acknowledges, nacks or rejects the records that were received on this peer. If a record's visibility timeout has
 * already passed, this class settles the record by using its receipt. That works because a receipt remains valid until
 * the record is delivered again.
 */
import { isError } from '../../../base/errors.ts'
import type { TopicName } from '../../../base/types.ts'
import type { AckHandler, Delivery, LoadedRecord } from '../../group/delivery/delivery.ts'
import type { Receipts } from '../../group/delivery/receipts.ts'

export class LateSettler implements AckHandler {
  readonly #handler: AckHandler
  readonly #receipts: Receipts

  constructor(handler: AckHandler, receipts: Receipts) {
    this.#handler = handler
    this.#receipts = receipts
  }

  get topic(): TopicName {
    return this.#handler.topic
  }

  maySettle(delivery: Delivery): boolean {
    return this.#handler.maySettle(delivery)
  }

  get visibilityMs(): number {
    return this.#handler.visibilityMs
  }

  firstAttemptAt(delivery: Delivery): number | undefined {
    return this.#handler.firstAttemptAt(delivery)
  }

  ack(delivery: Delivery, isPatient = false): Promise<void> {
    return this.#settle(
      delivery,
      () => this.#handler.ack(delivery, isPatient),
      () => this.#receipts.ack(delivery, true),
    )
  }

  nack(delivery: Delivery, delayMs: number): Promise<void> {
    return this.#settle(
      delivery,
      () => this.#handler.nack(delivery, delayMs),
      () => this.#receipts.nack(delivery, delayMs),
    )
  }

  reject(delivery: Delivery): Promise<void> {
    return this.#settle(
      delivery,
      () => this.#handler.reject(delivery),
      () => this.#receipts.reject(delivery),
    )
  }

  async extend(delivery: Delivery, ms: number): Promise<void> {
    try {
      await this.#handler.extend(delivery, ms)
    } catch (error) {
      if (!isLate(error)) throw error
      await this.#receipts.extend(delivery, ms)
    }
  }

  returnUnused(delivery: Delivery): void {
    this.#handler.returnUnused(delivery)
  }

  onUndecodable(loaded: LoadedRecord): void {
    this.#handler.onUndecodable(loaded)
  }

  async #settle(delivery: Delivery, inTime: () => Promise<void>, late: () => Promise<void>): Promise<void> {
    try {
      await inTime()
    } catch (error) {
      if (!isLate(error)) throw error
      await late()
      delivery.isSettled = true
    }
  }
}

function isLate(error: unknown): boolean {
  return isError(error, 'LeaseLost') && (error.data.reason === 'expired' || error.data.reason === 'taken')
}
