/** The messages that one client holds. Keeps them from being redelivered, and tracks the outcome of settling them. */
import type { Settleable } from '../../broker/consumer.ts'
import type { Clock } from '../contract.ts'
import type { Budget } from '../kit/budget.ts'
import type { Pending } from '../kit/pending.ts'
import { type Renewal, type Tagged, Unsettled } from '../kit/unsettled.ts'
import type { Received } from './message.ts'
import type { Redeliveries } from './redeliveries.ts'
import type { Held } from './types.ts'

export interface HoldingsParts {
  clock: Clock
  budget: Budget
  pending: Pending
  redeliveries: Redeliveries
  /** Returns a promise if the queue for dead letters must first be created. */
  provideDeadLetters(): Promise<unknown> | undefined
}

/** A record of a queue. It has a `settlement` unless it comes from a browser. */
export interface Offered extends Received {
  readonly attempt?: number
  readonly isOvertaken?: boolean
  readonly streamOffset?: number
  readonly settlement?: Settleable
}

const renewal: Renewal<HeldMessage> = {
  visibilityMsOf: ({ record }) => record?.visibilityMs,
  extend: ({ record }, ms) => record?.extend(ms),
}

export class HeldMessage implements Held, Tagged {
  readonly tag: number
  since: number
  /** Undefined for a message of a browser or a non-durable subscription, which no queue keeps. */
  record: Settleable | undefined
  readonly #key: string | undefined
  readonly #id: string | undefined
  readonly #holdings: Holdings
  readonly #isRedelivered: boolean
  readonly #onSettled: () => void
  isSettled = false
  /** True while a commit decides about the message. Nothing else may settle the message then. */
  isCommitting = false

  constructor(holdings: Holdings, offered: Offered, key: string | undefined, onSettled: () => void) {
    const { settlement, id, attempt = 1 } = offered
    this.tag = holdings.unsettled.nextTag()
    this.since = holdings.parts.clock.now()
    this.record = settlement
    this.#key = key
    this.#id = id
    this.#isRedelivered = attempt > 1
    this.#holdings = holdings
    this.#onSettled = onSettled
  }

  ack(urgency: 'now' | 'patiently' = 'now'): void {
    this.settle((record) => (urgency === 'now' ? record.ack() : record.ackPatiently()))
  }

  release(how?: 'uncounted'): void {
    this.settle((record) => {
      if (how === 'uncounted' && this.#isRedelivered) return record.returnUnused()
      if (this.#id !== undefined) this.#holdings.parts.redeliveries.onReturned(this.#id)
      return record.nack()
    })
  }

  returnUnused(): void {
    this.settle((record) => record.returnUnused())
  }

  reject(): void {
    this.settle((record) => {
      const providing = this.#holdings.parts.provideDeadLetters()
      if (providing === undefined) return record.reject()
      return providing.then(
        () => record.reject(),
        async (error) => {
          await record.nack()
          throw error
        },
      )
    })
  }

  settle(act: (record: Settleable) => Promise<void> | void): void {
    if (this.isSettled || this.isCommitting) return
    const { unsettled, byKey, parts } = this.#holdings
    this.isSettled = true
    unsettled.take(this.tag, false)
    if (this.#key !== undefined) byKey.delete(this.#key)
    parts.budget.addUnsettled(-1)
    this.#onSettled()
    if (this.record !== undefined) parts.pending.add(act(this.record))
  }
}

export class Holdings {
  readonly parts: HoldingsParts
  readonly unsettled: Unsettled<HeldMessage>
  /** The unsettled messages of queues. */
  readonly byKey = new Map<string, HeldMessage>()

  constructor(parts: HoldingsParts) {
    this.parts = parts
    this.unsettled = new Unsettled(parts.clock)
  }

  /**
   * After a pause or a network partition, a queue can offer a message that the client still holds. The client's copy
   * then stands for the new delivery. ActiveMQ's client would reject a second copy, before it has processed the first.
   */
  adopt(record: Offered, key: string): boolean {
    const held = this.byKey.get(key)
    if (held === undefined) return false
    held.record = record.settlement
    held.since = this.parts.clock.now()
    return true
  }

  hold(record: Offered, key: string | undefined, onSettled: () => void): Held {
    const held = new HeldMessage(this, record, key, onSettled)
    if (key !== undefined) this.byKey.set(key, held)
    this.unsettled.add(held)
    this.parts.budget.addUnsettled(1)
    return held
  }

  renew(now: number): void {
    this.unsettled.renew(now, renewal)
  }

  releaseAll(): void {
    for (const held of this.unsettled.take(0, true) ?? []) held.release()
  }
}
