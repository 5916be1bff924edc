/** The transaction coordinator of one connection. It has local transactions, which any of the sessions can use. */
import type { Destination } from '../jms/destination.ts'
import { jmsErrorOf } from '../jms/errors.ts'
import type { Held, JmsClient, JmsMessage, JmsTransaction } from '../jms/types.ts'
import { composite, compositeIn } from './composites.ts'
import type { Outcome } from './deliveries.ts'
import { AmqpError, amqpErrorOf, decodeError } from './errors.ts'
import { checkOptions, deliveryOptions } from './options.ts'
import { RetainedMessage } from './retained.ts'
import { isBody, sectionsIn, valueIn } from './sections.ts'
import { accepted } from './session-output.ts'
import type { Value } from './values.ts'

type Result = 'committed' | 'rolled-back'

export class Transaction {
  /** The link that has declared the transaction. */
  readonly owner: object
  readonly #work: JmsTransaction
  readonly #settled: { held: Held; outcome: Outcome; onEnded(result: Result): void }[] = []
  #sending: Promise<unknown> | undefined
  #failure: AmqpError | undefined

  constructor(work: JmsTransaction, owner: object) {
    this.#work = work
    this.owner = owner
  }

  send(destination: Destination, message: JmsMessage): Promise<void> {
    const sent = this.#work.send(destination, message)
    this.#sending = Promise.all([this.#sending, sent.catch((error) => this.fail(error))]).then(() => undefined)
    return sent
  }

  /** Makes the commit fail. A client that does not wait for its sends would otherwise commit a part of its work. */
  fail(error: unknown): void {
    this.#failure ??= amqpErrorOf(error)
  }

  settle(held: Held, outcome: Outcome, onEnded: (result: Result) => void): void {
    if (outcome === 'ack') this.#work.ack(held instanceof RetainedMessage ? held.original : held)
    this.#settled.push({ held, outcome, onEnded })
  }

  async commit(): Promise<void> {
    await this.#sending
    if (this.#failure !== undefined) {
      this.rollBack()
      throw this.#failure
    }
    await this.#work.commit().catch((error) => {
      for (const { onEnded } of this.#settled) onEnded('rolled-back')
      throw error
    })
    for (const { held, outcome, onEnded } of this.#settled) {
      held[outcome]()
      onEnded('committed')
    }
  }

  rollBack(): void {
    this.#work.rollback()
    for (const { onEnded } of this.#settled) onEnded('rolled-back')
  }
}

export class Transactions {
  readonly #jms: JmsClient
  readonly #onUnknownOutcome: (error: unknown) => void
  readonly #open = new Map<string, Transaction>()
  #count = 0

  /** AMQP can only answer that a commit has succeeded or was rolled back, so `onUnknownOutcome` must disconnect. */
  constructor(jms: JmsClient, onUnknownOutcome: (error: unknown) => void) {
    this.#jms = jms
    this.#onUnknownOutcome = onUnknownOutcome
  }

  find(id: Uint8Array | undefined): Transaction | undefined {
    return id && this.#open.get(keyOf(id))
  }

  /** Throws `AmqpError`. */
  get(id: Uint8Array | undefined): Transaction {
    const transaction = this.find(id)
    if (transaction === undefined) throw new AmqpError('amqp:transaction:unknown-id', 'there is no such transaction')
    return transaction
  }

  /** Executes a message to the coordinator, and resolves with its outcome. */
  async execute(message: Buffer, owner: object): Promise<Value> {
    const request = compositeIn(valueIn(sectionsIn(message).find(isBody)))
    if (request?.name === 'declare') {
      checkOptions(deliveryOptions, { globalId: request.fields.globalId }, this.#jms)
      const key = String(++this.#count)
      this.#open.set(key, new Transaction(this.#jms.begin(), owner))
      return composite('declared', { txnId: Buffer.from(key) })
    }
    if (request?.name !== 'discharge') throw decodeError('the coordinator expects declare or discharge')
    const { txnId = new Uint8Array(), fail } = request.fields
    const transaction = this.get(txnId)
    this.#open.delete(keyOf(txnId))
    if (fail) transaction.rollBack()
    else await transaction.commit().catch((error) => this.#refuse(error))
    return accepted
  }

  rollBackAllOf(owner: object): void {
    for (const [key, transaction] of this.#open) {
      if (transaction.owner !== owner) continue
      this.#open.delete(key)
      transaction.rollBack()
    }
  }

  #refuse(error: unknown): never {
    const { reason, message } = jmsErrorOf(error)
    if (reason === 'unknown-outcome') this.#onUnknownOutcome(error)
    throw new AmqpError('amqp:transaction:rollback', message)
  }
}

function keyOf(id: Uint8Array): string {
  return Buffer.from(id).toString('latin1')
}
