/** The local transactions of one connection. XA is refused. */
import { JmsError, jmsErrorOf } from '../jms/errors.ts'
import type { JmsTransaction } from '../jms/types.ts'
import type { Dispatched } from './consumer.ts'
import { RolledBackError, required } from './errors.ts'
import type { Structure } from './structures.ts'
import type { Wire } from './wire.ts'

type Id = Structure<'LocalTransactionId' | 'XATransactionId'>

const types = { begin: 0, commit: 2, rollback: 4 } as const

export class Transaction {
  readonly work: JmsTransaction
  readonly #acks: Dispatched[] = []
  /** The sends that the client does not wait for. */
  #sending: Promise<unknown> | undefined
  /** Why the transaction cannot commit. The client has not been told, so only the commit can report it. */
  #failure: string | undefined

  constructor(work: JmsTransaction) {
    this.work = work
  }

  ack(messages: readonly Dispatched[]): void {
    for (const each of messages) {
      if (each.isInTransaction) continue
      each.isInTransaction = true
      this.#acks.push(each)
      this.work.ack(each.held)
    }
  }

  /** Makes the commit fail if `sending` fails. */
  dependOn(sending: Promise<void>): void {
    const checked = sending.catch((error) => this.doom(jmsErrorOf(error).message))
    this.#sending = this.#sending === undefined ? checked : this.#sending.then(() => checked)
  }

  doom(reason: string): void {
    this.#failure ??= reason
  }

  async commit(): Promise<void> {
    await this.#sending
    try {
      if (this.#failure !== undefined) throw new JmsError('failed', this.#failure)
      await this.work.commit()
    } catch (cause) {
      const error = jmsErrorOf(cause)
      if (error.reason === 'unknown-outcome') throw error
      this.rollback()
      throw new RolledBackError(`the transaction was rolled back: ${error.message}`, { cause })
    }
    for (const each of this.#acks) each.consumer.forget(each)
  }

  rollback(): void {
    this.work.rollback()
    for (const each of this.#acks.splice(0)) {
      each.isInTransaction = false
      if (each.consumer.isClosed) each.held.release()
    }
  }
}

export class Transactions {
  readonly #wire: Wire
  readonly #open = new Map<number, Transaction>()

  constructor(wire: Wire) {
    this.#wire = wire
  }

  /** Throws `JmsError` if the transaction is not open. */
  get(id: Id): Transaction {
    const transaction = this.#open.get(numberOf(id))
    if (transaction === undefined) throw new JmsError('illegal-state', 'the transaction has not been started')
    return transaction
  }

  /** Returns a promise for a commit. */
  onInfo({ transactionId, type }: Structure<'TransactionInfo'>): Promise<void> | undefined {
    if (type !== types.begin && type !== types.commit && type !== types.rollback) throw noXa()
    const number = numberOf(required(transactionId, 'transaction id'))
    const transaction = this.#open.get(number)
    if (type === types.begin) {
      if (transaction === undefined) this.#open.set(number, new Transaction(this.#wire.client.begin()))
      return undefined
    }
    this.#open.delete(number)
    if (type === types.rollback) return void transaction?.rollback()
    if (transaction === undefined) throw new RolledBackError('the transaction has not been started')
    return transaction.commit()
  }
}

function numberOf(id: Id): number {
  if (id.kind === 'XATransactionId') throw noXa()
  return id.value
}

function noXa(): JmsError {
  return new JmsError('failed', 'XA transactions are not supported: use a transacted session')
}
