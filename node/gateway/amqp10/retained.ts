/**
 * Keeps the unsettled messages of a non-durable subscription to a topic. No queue has these messages, so the link must
 * deliver them again itself when the client releases them or rolls a transaction back.
 */
import { limits } from '../../base/limits.ts'
import type { Held, JmsDelivery } from '../jms/types.ts'
import type { Budget } from '../kit/budget.ts'
import { overBudget } from './frames.ts'

export class RetainedMessage implements Held {
  /** The message as the JMS layer knows it. A transaction must be given this object. */
  readonly original: Held
  readonly number: number
  readonly bytes: number
  delivery: JmsDelivery
  readonly #owner: Retained

  constructor(owner: Retained, delivery: JmsDelivery, number: number) {
    const { message, held } = delivery
    this.original = held
    this.number = number
    this.#owner = owner
    this.bytes = Object.values(message.native ?? {}).reduce<number>(
      (sum, text) => sum + text.length,
      limits.clientEntryBytes,
    )
    this.bytes += message.body?.length ?? 0
    // Copy the body, because it is a view that would keep a whole batch alive.
    this.delivery = {
      ...delivery,
      held: this,
      message: { ...message, body: message.body && new Uint8Array(message.body) },
    }
  }

  ack(): void {
    this.#owner.forget(this)
  }

  reject(): void {
    this.#owner.forget(this)
  }

  release(): void {
    this.delivery = { ...this.delivery, attempt: this.delivery.attempt + 1 }
    this.#owner.takeBack(this)
  }

  returnUnused(): void {
    this.#owner.takeBack(this)
  }
}

export class Retained {
  readonly #budget: Budget
  readonly #onChange: () => void
  readonly #all = new Set<RetainedMessage>()
  /** The messages to deliver again. If `#isSorted`, the oldest message is last. */
  #returned: RetainedMessage[] = []
  #isSorted = true
  #bytes = 0
  #count = 0
  #willNotify = false

  /** `onChange` is called when the link may have something to deliver. */
  constructor(budget: Budget, onChange: () => void) {
    this.#budget = budget
    this.#onChange = onChange
  }

  /** Whether a new message may be delivered. Returned messages come first. */
  get hasRoom(): boolean {
    return this.#returned.length === 0 && this.#bytes < limits.amqp10RetainedBytesMax
  }

  /** Returns the delivery to send instead. Throws `AmqpError` if the connection is over its budget. */
  add(delivery: JmsDelivery): JmsDelivery {
    const message = new RetainedMessage(this, delivery, ++this.#count)
    if (!this.#budget.keep(message.bytes)) throw overBudget()
    this.#bytes += message.bytes
    this.#all.add(message)
    return message.delivery
  }

  nextReturned(): JmsDelivery | undefined {
    if (!this.#isSorted) this.#returned.sort((a, b) => b.number - a.number)
    this.#isSorted = true
    return this.#returned.pop()?.delivery
  }

  takeBack(message: RetainedMessage): void {
    if (!this.#all.has(message)) message.original.ack()
    else {
      this.#returned.push(message)
      this.#isSorted = false
      this.#notifySoon()
    }
  }

  forget(message: RetainedMessage): void {
    message.original.ack()
    if (!this.#all.delete(message)) return
    this.#bytes -= message.bytes
    this.#budget.release(message.bytes)
    this.#notifySoon()
  }

  /** A message in an open transaction stays unsettled until the transaction ends. */
  close(): void {
    for (const message of this.#returned.splice(0)) this.forget(message)
    this.#budget.release(this.#bytes)
    this.#bytes = 0
    this.#all.clear()
  }

  /** Waits for a microtask, so that the messages of one rollback are delivered in their order. */
  #notifySoon(): void {
    if (this.#willNotify) return
    this.#willNotify = true
    queueMicrotask(() => {
      this.#willNotify = false
      this.#onChange()
    })
  }
}
