/**
 * Tracks the records that one consumer of a queue has borrowed. They count towards the consumer's concurrency until
 * they are settled.
 */
import type { Delivery, LoadedRecord } from '../delivery/delivery.ts'
import type { Member } from '../member.ts'

export class Borrower {
  readonly #member: Member
  readonly #onLent: () => void
  readonly #has = new Set<Delivery>()
  readonly #unread: LoadedRecord[] = []
  #heldAtLastCheck = 0
  #asked = 0
  #ended = false

  constructor(member: Member, onLent: () => void) {
    this.#member = member
    this.#onLent = onLent
  }

  /** The number of borrowed records, including records that have been requested but have not arrived. */
  get size(): number {
    if (this.#has.size > 0) this.#forgetSettled()
    return this.sizeMax
  }

  /** Like `size`, but may still count records that are settled. */
  get sizeMax(): number {
    return this.#has.size + this.#asked
  }

  /** The number of requested records that have not arrived. */
  get asked(): number {
    return this.#asked
  }

  ask(max: number): void {
    const lent = this.#asked > 0 || this.#ended || max < 1 ? undefined : this.#member.queue.borrow(max)
    if (lent === undefined) return
    this.#asked = max
    const taken = lent.then((loaded) => {
      this.#asked = 0
      if (this.#has.size > 2 * this.#heldAtLastCheck) this.#forgetSettled()
      for (const { delivery } of loaded) this.#has.add(delivery)
      this.#unread.push(...loaded)
      if (this.#ended) this.end()
      this.#onLent()
    })
    taken.catch(this.#member.tasks.reporting('borrow records'))
  }

  next(): LoadedRecord | undefined {
    for (let loaded = this.#unread.shift(); loaded !== undefined; loaded = this.#unread.shift())
      if (this.#member.queue.borrowed?.isHeld(loaded.delivery)) return loaded
    return undefined
  }

  /**
   * Stops borrowing, and gives the unread records back to their lenders. The application may still settle the records
   * that it has received.
   */
  end(): void {
    this.#ended = true
    this.returnUnread()
  }

  returnUnread(): void {
    const settler = this.#member.queue.borrowed
    for (let loaded = this.next(); loaded !== undefined; loaded = this.next()) settler?.returnUnused(loaded.delivery)
  }

  #forgetSettled(): void {
    for (const delivery of this.#has) if (!this.#member.queue.borrowed?.isHeld(delivery)) this.#has.delete(delivery)
    this.#heldAtLastCheck = this.#has.size
  }
}
