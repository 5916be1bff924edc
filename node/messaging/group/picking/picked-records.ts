/** The records that were picked for one consumer. They count towards its concurrency until they are settled. */

import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Delivery } from '../delivery/delivery.ts'
import type { PickedRecord, Taker } from './candidate.ts'
import type { Pickers, Picking } from './pickers.ts'

export interface PickedRecordsOptions {
  selector: Selector | undefined
  priority: number
  isOutranked(): boolean
  /** Returns how many more records the consumer wants now. */
  room(): number
  /** Called when records have arrived, or when settled records have made room. */
  onChange(): void
}

export class PickedRecords implements Taker {
  readonly keepsGroups = true
  readonly #options: PickedRecordsOptions
  readonly #picking: Picking
  readonly #held = new Set<Delivery>()
  #unread: PickedRecord[] = []

  constructor(pickers: Pickers, options: PickedRecordsOptions) {
    this.#options = options
    this.#picking = pickers.join(this, options.selector ?? 'all')
  }

  get priority(): number {
    return this.#options.priority
  }

  get isOutranked(): boolean {
    return this.#options.isOutranked()
  }

  /** Includes the records that were settled since the picker's last round. */
  get size(): number {
    return this.#held.size
  }

  get hasUnread(): boolean {
    return this.#unread.length > 0
  }

  settled(): Promise<void> {
    return this.#picking.settled()
  }

  wake(): void {
    this.#picking.wake()
  }

  pickRoom(): number {
    const before = this.#held.size
    for (const delivery of this.#held) if (!this.#picking.isHeld(delivery)) this.#held.delete(delivery)
    if (this.#held.size < before) queueMicrotask(this.#options.onChange)
    return this.hasUnread ? 0 : this.#options.room()
  }

  onPicked(records: readonly PickedRecord[]): void {
    for (const { loaded } of records) this.#held.add(loaded.delivery)
    this.#unread.push(...records)
    this.#options.onChange()
  }

  next(): PickedRecord | undefined {
    for (let picked = this.#unread.shift(); picked !== undefined; picked = this.#unread.shift())
      if (this.#picking.isHeld(picked.loaded.delivery)) return picked
    return undefined
  }

  returnUnread(): void {
    for (const { loaded, handler } of this.#unread) handler.returnUnused(loaded.delivery)
    this.#unread = []
  }

  /** The application may still settle the records that it has received. */
  end(): void {
    this.returnUnread()
    this.#picking.leave()
  }
}
