/** Collects the sends and acknowledgements of a local transaction, and hands them to the core as one commit. */

import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Settleable } from '../../broker/consumer.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Budget } from '../kit/budget.ts'
import { type Destination, isTemporary, textOf } from './destination.ts'
import { JmsError, jmsErrorOf } from './errors.ts'
import type { HeldMessage } from './holdings.ts'
import { bytesOf, type Send, type Sender } from './sender.ts'
import type { Held, JmsMessage, JmsTransaction, SendOptions } from './types.ts'

export interface TransactionParts {
  scope: Scope
  sender: Sender
  budget: Budget
  onEnded(): void
}

export class Transaction implements JmsTransaction {
  readonly #parts: TransactionParts
  /** The sends of each message, in the order of the calls. A refused message is removed. */
  readonly #messages = new Set<readonly Send[]>()
  readonly #acks = new Set<HeldMessage>()
  #preparing: Promise<unknown> | undefined
  #committing: Promise<void> | undefined
  #bytes = 0
  #isOpen = true

  constructor(parts: TransactionParts) {
    this.#parts = parts
  }

  async send(destination: Destination, message: JmsMessage, options?: SendOptions): Promise<void> {
    const { sender, budget } = this.#parts
    this.#requireOpen()
    // Copy the body, because it is a view that would keep a whole network buffer alive.
    const sends = sender.sendsOf(
      destination,
      { ...message, body: message.body && new Uint8Array(message.body) },
      options,
    )
    const bytes = bytesOf(sends)
    if (!budget.keep(bytes)) throw new JmsError('limit', 'the transaction is too large: commit more often')
    this.#bytes += bytes
    this.#messages.add(sends)
    try {
      const preparing = sender.prepare(sends)
      if (preparing === undefined) return
      this.#preparing = Promise.allSettled([this.#preparing, preparing])
      await preparing
    } catch (error) {
      this.#messages.delete(sends)
      throw jmsErrorOf(error)
    }
  }

  ack(held: Held): void {
    this.#acks.add(held as HeldMessage)
  }

  async commit(): Promise<void> {
    this.#requireOpen()
    this.#isOpen = false
    this.#committing = this.#commit().finally(() => this.#end())
    await this.#committing
  }

  rollback(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#end()
  }

  /** Rolls the transaction back, or waits for a commit that has begun. Never rejects. */
  async close(): Promise<void> {
    this.rollback()
    await this.#committing?.catch(awaitedElsewhere)
  }

  async #commit(): Promise<void> {
    const { scope, sender } = this.#parts
    const held = [...this.#acks].filter((each) => !each.isCommitting)
    if (held.some((each) => each.isSettled))
      throw new JmsError('illegal-state', 'a message of the transaction has already been settled')
    const acks = held.flatMap(({ record }) => record ?? [])
    let failure: JmsError | undefined
    for (const each of held) each.isCommitting = true
    try {
      await this.#preparing
      const sends = [...this.#messages].flat()
      if (sends.length > 0) await sender.admit(true)
      // Create the queues again that have been deleted since the send. Messages for a temporary queue go with it.
      const lasting = sends.filter(({ destination }) => !isTemporary(destination))
      await sender.prepare([...new Map(lasting.map((send) => [textOf(send.destination), send])).values()])
      if (sends.length + acks.length > 0) await scope.commit({ sends, acks })
    } catch (error) {
      failure = jmsErrorOf(error)
    }
    for (const each of held) each.isCommitting = false
    // A delivery that a message has adopted during the commit is not part of the commit.
    const committed = new Set(acks)
    const finish = (record: Settleable) => (committed.has(record) ? undefined : failure ? record.nack() : record.ack())
    if (failure === undefined || failure.reason === 'unknown-outcome') for (const each of held) each.settle(finish)
    if (failure !== undefined) throw failure
  }

  #requireOpen(): void {
    if (!this.#isOpen) throw new JmsError('illegal-state', 'the transaction has ended')
  }

  #end(): void {
    this.#messages.clear()
    this.#acks.clear()
    this.#parts.budget.release(this.#bytes)
    this.#parts.onEnded()
  }
}
