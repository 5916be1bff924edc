/**
 * Settles a delivery that is identified by its receipt. This works on any member. It also works after the visibility
 * timeout, as long as no later delivery of the record is known. See docs/internals/queues.md, "Receipts".
 */
import type { FeedId, PeerId } from '../../../base/types.ts'
import type { WaitMessage } from '../journal/message.ts'
import type { Progress } from '../progress/progress.ts'
import type { Delivery, DeliveryId, Settler } from './delivery.ts'
import type { DeliveryLog } from './delivery-log.ts'
import { leaseLost } from './lease-lost.ts'
import type { IsInvisible } from './visibility.ts'

export interface ReceiptsOptions {
  group: string
  progress: Progress
  /**
   * Returns the object that writes acknowledgements to the control topic. `isOurs` says whether this member delivered
   * the record. If not, the acknowledgement gets the flag `byReceipt`. The flag tells the other members that we only
   * acknowledged the record, and did not deliver it.
   */
  logOf(isOurs: boolean): DeliveryLog
  open(): Promise<void>
  /** Resolves when this peer has caught up with its friends. */
  catchUp(): Promise<void>
  holderOf(slot: number): PeerId | undefined
  isInvisible: IsInvisible
  /** The records that this member is moving to the dead letters. It is too late to settle them. */
  movingDead(): readonly DeliveryId[]
  /**
   * Reads the record from the log to find its slot. Resolves with undefined if the record is acknowledged, or is not
   * stored on this peer.
   */
  openSlotOf(feed: FeedId, index: number): Promise<number | undefined>
  write(message: WaitMessage): Promise<unknown>
  onAcked(delivery: Pick<Delivery, 'slot' | 'feed' | 'index'>): void
  /** Stores a copy of the record as a dead letter. Resolves with false if the record is not stored on this peer. */
  copyToDeadLetters(delivery: DeliveryId): Promise<boolean>
}

export interface Latest {
  readonly latest: DeliveryId
  readonly isOver: boolean
  /** The holder of the record's slot. */
  readonly holder: PeerId | undefined
}

export class Receipts implements Settler<DeliveryId> {
  readonly #options: ReceiptsOptions

  constructor(options: ReceiptsOptions) {
    this.#options = options
  }

  /** Acknowledges a delivery. `isOurs` is true if this member delivered the record. */
  async ack(delivery: DeliveryId, isOurs = false): Promise<void> {
    const { group, logOf, onAcked, holderOf } = this.#options
    const slot = await this.#slotOf(delivery)
    const { feed, index } = delivery
    // An acknowledgement covers the index range [from, index]. Limit the range to this one record, because only the
    // slot's holder knows whether earlier indexes can safely be included.
    const { confirmed, written } = logOf(isOurs).logAck({ slot, feed, index, from: index })
    onAcked({ slot, feed, index })
    if (!(await confirmed)) throw leaseLost(group, delivery, 'unheard', holderOf(slot))
    await written
  }

  /** In a group with a quorum, resolves with false if no acknowledgement could be confirmed now. */
  reachesMajority(): Promise<boolean> {
    return this.#options.logOf(false).probe()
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
   * Looks up the latest delivery of a record, which may be newer than `delivery`. Returns undefined if the record is
   * acknowledged. `isOver` is true if the latest delivery's visibility timeout is known to have expired.
   */
  async latestOf(delivery: DeliveryId): Promise<Latest | undefined> {
    const { progress, catchUp, isInvisible, holderOf } = this.#options
    const { feed, index } = delivery
    const slot = await this.#openSlotOf(delivery)
    if (slot === undefined) return undefined
    // If the visibility timeout seems to have expired, fetch the latest control messages. Another peer may have just
    // extended the timeout.
    if (isInvisible(slot, feed, index) === false) await catchUp()
    if (progress.isDone(slot, feed, index)) return undefined
    const attempt = Math.max(delivery.attempt, progress.attempts(slot, feed, index))
    return {
      latest: { ...delivery, attempt },
      isOver: isInvisible(slot, feed, index) === false,
      holder: holderOf(slot),
    }
  }

  async #wait(delivery: DeliveryId, ms: number, isRefused: boolean): Promise<void> {
    const slot = await this.#slotOf(delivery)
    const { feed, index, attempt } = delivery
    await this.#options.write({ type: 'wait', records: [[slot, feed, index, ms]], receipts: [[attempt, isRefused]] })
  }

  /** Returns the record's slot. Rejects with `LeaseLost` if the record is acknowledged or has been delivered again. */
  async #slotOf(delivery: DeliveryId): Promise<number> {
    const { group, progress, holderOf, movingDead } = this.#options
    const slot = await this.#openSlotOf(delivery)
    const isDead = movingDead().some(({ feed, index }) => feed === delivery.feed && index === delivery.index)
    if (slot === undefined || isDead) throw leaseLost(group, delivery, 'settled', undefined)
    if (progress.attempts(slot, delivery.feed, delivery.index) > delivery.attempt)
      throw leaseLost(group, delivery, 'expired', holderOf(slot))
    return slot
  }

  /** Returns the record's slot, or undefined if the record is acknowledged. */
  async #openSlotOf({ feed, index, attempt }: DeliveryId): Promise<number | undefined> {
    const { progress, open, catchUp } = this.#options
    await open()
    const attempts = (slot: number | undefined) => (slot === undefined ? 0 : progress.attempts(slot, feed, index))
    let slot = progress.slotOf(feed, index)
    if (attempts(slot) < attempt && index >= progress.doneBeforeOf(feed)) {
      // The receipt is for a delivery attempt that we have not heard of. Another member may have just delivered the
      // record, so fetch the latest control messages.
      await catchUp()
      slot = progress.slotOf(feed, index)
      // `progress` remembers only a limited number of deliveries, and may have forgotten this one. In that case, read
      // the record from the log to find its slot. The receipt is then assumed to be for the record's latest delivery.
      if (slot === undefined && progress.hasForgotten) slot = await this.#options.openSlotOf(feed, index)
    }
    return slot
  }
}
