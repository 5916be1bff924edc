/** One BEGIN: collects sends, acknowledgements and rejections until COMMIT or ABORT. */

import { getOrAdd } from '../../base/wire/maps.ts'
import type { Destination } from '../jms/destination.ts'
import { JmsError, jmsErrorOf } from '../jms/errors.ts'
import type { Held, JmsMessage, JmsTransaction } from '../jms/types.ts'
import type { Pending, Subscription } from './subscription.ts'

export class Transaction {
  readonly #work: JmsTransaction
  readonly #settled: Pending[] = []
  readonly #refused: [Held, 'reject' | 'release'][] = []
  #sending: Promise<unknown> | undefined
  #failure: JmsError | undefined

  constructor(work: JmsTransaction) {
    this.#work = work
  }

  send(destination: Destination, message: JmsMessage): Promise<void> {
    const sent = this.#work.send(destination, message)
    this.#sending = Promise.all([this.#sending, sent.catch((error) => this.fail(error))]).then(() => undefined)
    return sent
  }

  /** Makes the commit fail. A client that does not wait for receipts would otherwise commit a part of its work. */
  fail(error: unknown): void {
    this.#failure ??= jmsErrorOf(error)
  }

  settle(entries: readonly Pending[], outcome: 'ack' | 'reject' | 'release'): void {
    for (const entry of entries) {
      this.#settled.push(entry)
      if (outcome === 'ack') this.#work.ack(entry.held)
      else this.#refused.push([entry.held, outcome])
    }
    entries[0]?.subscription.addInTransactions(entries.length)
  }

  async commit(): Promise<void> {
    await this.#sending
    if (this.#failure !== undefined) {
      this.abort()
      throw new JmsError(this.#failure.reason, `the transaction was aborted: ${this.#failure.message}`)
    }
    try {
      await this.#work.commit()
    } catch (error) {
      const isUnknown = jmsErrorOf(error).reason === 'unknown-outcome'
      if (isUnknown) for (const [held] of this.#refused) held.release()
      this.#end(isUnknown ? 'settled' : 'restored')
      throw error
    }
    for (const [held, outcome] of this.#refused) held[outcome]()
    this.#end('settled')
  }

  /** As in ActiveMQ, the messages are not redelivered. The client still holds them, and can acknowledge them again. */
  abort(): void {
    this.#work.rollback()
    this.#end('restored')
  }

  #end(outcome: 'settled' | 'restored'): void {
    const bySubscription = new Map<Subscription, Pending[]>()
    for (const entry of this.#settled) getOrAdd(bySubscription, entry.subscription, () => []).push(entry)
    for (const [subscription, entries] of bySubscription) {
      if (outcome === 'restored') subscription.restore(entries)
      subscription.addInTransactions(-entries.length)
    }
  }
}
