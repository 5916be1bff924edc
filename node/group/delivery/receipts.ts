/**
 * Settles deliveries by their receipts, on any member and also late, as long as no later attempt is known.
 * See docs/architecture/delivery.md, "Receipts".
 */
import type { FeedId, PeerId } from '../../types.ts'
import type { WaitMessage } from '../journal/message.ts'
import type { Progress } from '../progress/progress.ts'
import type { Delivery, DeliveryId, Settler } from './delivery.ts'
import type { DeliveryLog } from './delivery-log.ts'
import { leaseLost } from './lease-lost.ts'
import type { IsInvisible } from './visibility.ts'

export interface ReceiptsOptions {
  group: string
  progress: Progress
  /** `isOurs`: we delivered the record. If not, other members must not think so. */
  logOf(isOurs: boolean): DeliveryLog
  open(): Promise<void>
  /** Resolves when we know what friends know. */
  catchUp(): Promise<void>
  holderOf(slot: number): PeerId | undefined
  isInvisible: IsInvisible
  /** Undefined if the record is done, or not here. */
  openSlotOf(feed: FeedId, index: number): Promise<number | undefined>
  write(message: WaitMessage): Promise<unknown>
  onAcked(delivery: Pick<Delivery, 'slot' | 'feed' | 'index'>): void
  /** Resolves when a copy is among the dead letters. False if the record is not here. */
  copyToDeadLetters(delivery: DeliveryId): Promise<boolean>
}

export class Receipts implements Settler<DeliveryId> {
  readonly #options: ReceiptsOptions

  constructor(options: ReceiptsOptions) {
    this.#options = options
  }

  /** `isOurs`: we delivered the record. */
  async ack(delivery: DeliveryId, isOurs = false): Promise<void> {
    const { group, logOf, onAcked, holderOf } = this.#options
    const slot = await this.#slotOf(delivery)
    const { feed, index } = delivery
    // Where the slot's previous record ends is only known to its holder.
    const { confirmed, written } = logOf(isOurs).logAck({ slot, feed, index, from: index })
    onAcked({ slot, feed, index })
    if (!(await confirmed)) throw leaseLost(group, delivery, 'unheard', holderOf(slot))
    await written
  }

  nack(delivery: DeliveryId, delayMs: number): Promise<void> {
    return this.#wait(delivery, delayMs, true)
  }

  async reject(delivery: DeliveryId): Promise<void> {
    const { group, copyToDeadLetters } = this.#options
    await this.#slotOf(delivery)
    if (!(await copyToDeadLetters(delivery))) throw leaseLost(group, delivery, 'settled', undefined)
    await this.ack(delivery)
  }

  extend(delivery: DeliveryId, ms: number): Promise<void> {
    return this.#wait(delivery, ms, false)
  }

  /**
   * The latest delivery of the same record. `isOver`: the record is known to be visible again. Undefined if the record
   * is done.
   */
  async latestOf(delivery: DeliveryId): Promise<{ latest: DeliveryId; isOver: boolean } | undefined> {
    const { progress, catchUp, isInvisible } = this.#options
    const { feed, index } = delivery
    const slot = await this.#openSlotOf(delivery)
    if (slot === undefined) return undefined
    // It may have been extended elsewhere a moment ago.
    if (isInvisible(slot, feed, index) === false) await catchUp()
    if (progress.isDone(slot, feed, index)) return undefined
    const attempt = Math.max(delivery.attempt, progress.attempts(slot, feed, index))
    return { latest: { ...delivery, attempt }, isOver: isInvisible(slot, feed, index) === false }
  }

  async #wait(delivery: DeliveryId, ms: number, isRefused: boolean): Promise<void> {
    const slot = await this.#slotOf(delivery)
    const { feed, index, attempt } = delivery
    await this.#options.write({ type: 'wait', records: [[slot, feed, index, ms]], receipts: [[attempt, isRefused]] })
  }

  /** Rejects with `LeaseLost` if the record is done, or somebody has received it since. */
  async #slotOf(delivery: DeliveryId): Promise<number> {
    const { group, progress, holderOf } = this.#options
    const slot = await this.#openSlotOf(delivery)
    if (slot === undefined) throw leaseLost(group, delivery, 'settled', undefined)
    if (progress.attempts(slot, delivery.feed, delivery.index) > delivery.attempt)
      throw leaseLost(group, delivery, 'expired', holderOf(slot))
    return slot
  }

  /** Undefined if the record is done. */
  async #openSlotOf({ feed, index, attempt }: DeliveryId): Promise<number | undefined> {
    const { progress, open, catchUp } = this.#options
    await open()
    const attempts = (slot: number | undefined) => (slot === undefined ? 0 : progress.attempts(slot, feed, index))
    let slot = progress.slotOf(feed, index)
    if (attempts(slot) < attempt && index >= progress.doneBeforeOf(feed)) {
      // The attempt was made elsewhere a moment ago.
      await catchUp()
      slot = progress.slotOf(feed, index)
      // The latest attempt as far as anybody remembers.
      if (slot === undefined && progress.hasForgotten) slot = await this.#options.openSlotOf(feed, index)
    }
    return slot
  }
}
