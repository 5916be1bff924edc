/** Divides the ready records among the recipients, which are local consumers and loans to other members. */
import type { DeliveryTarget, Recipient } from './delivery.ts'

export interface Turn {
  recipient: Recipient
  /** The number of recipients that share the remaining ready records, including this recipient. */
  sharers: number
  /**
   * True if this recipient recently let a record time out, and another recipient has been settling its records in time.
   * This recipient then gets no records that have already timed out once.
   */
  isLate: boolean
}

export class Recipients {
  readonly #present = new Map<DeliveryTarget, Recipient>()
  /**
   * The recipients that have been removed. Their applications may still have records in flight, so a recipient that is
   * added again continues with its old `count` of records.
   */
  readonly #left = new WeakMap<DeliveryTarget, Recipient>()

  add(target: DeliveryTarget): void {
    this.#present.set(target, this.#left.get(target) ?? { target, count: 0, lateUntil: 0, announcing: new Set() })
  }

  delete(target: DeliveryTarget): void {
    const recipient = this.#present.get(target)
    if (recipient !== undefined) this.#left.set(target, recipient)
    this.#present.delete(target)
  }

  has(target: DeliveryTarget): boolean {
    return this.#present.has(target)
  }

  get(target: DeliveryTarget): Recipient | undefined {
    return this.#present.get(target)
  }

  countOf(target: DeliveryTarget): number {
    return this.#present.get(target)?.count ?? 0
  }

  /** The room of all recipients, or 0 if a poll or another member is waiting for an answer. */
  get patientRoom(): number {
    let room = 0
    for (const recipient of this.#present.values()) {
      const { to, polls, ahead = 0 } = recipient.target
      const free = roomOf(recipient)
      if (free > 0 && (to !== undefined || polls)) return 0
      room += Math.max(0, free - ahead)
    }
    return room
  }

  get isAnyLow(): boolean {
    for (const recipient of this.#present.values()) if (isLow(recipient) && roomOf(recipient) > 0) return true
    return false
  }

  /**
   * Returns the recipients that have spare capacity, in the order in which to serve them. A recipient comes last if it
   * recently let a record time out. Such recipients get only the records that the other recipients have no room for.
   */
  turns(now: number): Turn[] {
    const all = [...this.#present.values()]
    const hasPromptRecipient = all.some(({ target, lateUntil }) => lateUntil === 0 && target.concurrency > 0)
    const withRoom = all.filter((recipient) => roomOf(recipient) > 0)
    withRoom.sort((a, b) => Number(a.lateUntil > 0) - Number(b.lateUntil > 0) || roomOf(a) - roomOf(b))
    const prompt = withRoom.filter(({ lateUntil }) => lateUntil === 0).length
    return withRoom.map((recipient, i) => ({
      recipient,
      sharers: (i < prompt ? prompt : withRoom.length) - i,
      isLate: hasPromptRecipient && recipient.lateUntil > now,
    }))
  }

  onReady(): void {
    for (const target of this.#present.keys()) target.onReady?.()
  }

  /** Moves a recipient to the end, so that the other recipients are served first next time. */
  moveToEnd(recipient: Recipient): void {
    this.#present.delete(recipient.target)
    this.#present.set(recipient.target, recipient)
  }
}

/** Whether the recipient may soon run out of records. */
export function isLow({ count, lowAt = count }: Recipient): boolean {
  return count <= lowAt
}

export function roomOf({ target, count }: Recipient): number {
  return target.concurrency - count
}
