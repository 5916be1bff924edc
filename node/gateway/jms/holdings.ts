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
  readonly record: Settleable | undefined
  readonly #id: string | undefined
  readonly #holdings: Holdings
  readonly #onSettled: () => void
  isSettled = false
  /** True while a commit decides about the message. Nothing else may settle the message then. */
  isCommitting = false

  constructor(holdings: Holdings, { settlement, id }: Offered, onSettled: () => void) {
    this.tag = holdings.unsettled.nextTag()
    this.since = holdings.parts.clock.now()
    this.record = settlement
    this.#id = id
    this.#holdings = holdings
    this.#onSettled = onSettled
  }

  ack(urgency: 'now' | 'patiently' = 'now'): void {
    this.settle((record) => (urgency === 'now' ? record.ack() : record.ackPatiently()))
  }

  release(): void {
    this.settle((record) => {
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
    const { unsettled, parts } = this.#holdings
    this.isSettled = true
    unsettled.take(this.tag, false)
    parts.budget.addUnsettled(-1)
    this.#onSettled()
    if (this.record !== undefined) parts.pending.add(act(this.record))
  }
}

export class Holdings {
  readonly parts: HoldingsParts
  readonly unsettled: Unsettled<HeldMessage>

  constructor(parts: HoldingsParts) {
    this.parts = parts
    this.unsettled = new Unsettled(parts.clock)
  }

  hold(record: Offered, onSettled: () => void): Held {
    const held = new HeldMessage(this, record, onSettled)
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
