/**
 * Implements `peer.producer()` for both embedded peers and clients of the local API. It begins, commits and aborts
 * transactions, and `transaction.ts` sends their records. See docs/internals/logs.md, "Transactions".
 */
import { z } from 'zod'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Producer, ProducerOptions, Transaction } from '../../base/types.ts'
import { checkObject, checkOptions, invalidArgument } from '../../base/validate.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { TransactionRef } from '../coordinator/transactions.ts'
import type { ProducerParts } from './calls.ts'
import { aborted, commitUnknown, isTemporary } from './errors.ts'
import { OpenTransaction } from './transaction.ts'

const producerOptions = z.strictObject({
  timeoutMs: z
    .number()
    .positive()
    .max(limits.kafkaTransactionMsMax)
    .transform(Math.ceil)
    .default(limits.transactionMs)
    .describe(`takes a time in ms above 0, and at most ${limits.kafkaTransactionMsMax}`),
})

/** Throws `InvalidOption`. */
export function checkTransactionalId(id: string): void {
  const length = typeof id === 'string' && id.isWellFormed() ? nameOf(id).length : 0
  if (length === 0 || length > limits.kafkaNameCharsMax)
    throw invalidArgument('id', id, `a text of 1 to ${limits.kafkaNameCharsMax} characters`)
}

export class PublicProducer implements Producer {
  readonly id: string
  readonly #parts: ProducerParts
  readonly #timeoutMs: number
  /** The producer id and the epoch that the coordinator last reported. */
  #ref: TransactionRef
  #isRunning = false

  /** Throws `InvalidOption`. */
  constructor(parts: ProducerParts, id: string, options: ProducerOptions = {}) {
    checkTransactionalId(id)
    checkObject('options', options)
    this.id = id
    this.#parts = parts
    this.#timeoutMs = checkOptions(producerOptions, options).timeoutMs
    this.#ref = { id, producer: -1, epoch: -1 }
  }

  async transaction<R>(run: (transaction: Transaction) => R | Promise<R>): Promise<R> {
    if (typeof run !== 'function') throw invalidArgument('run', run, 'a function')
    if (this.#isRunning) {
      const message = `producer ${this.id} is already running a transaction. Await that transaction first, or use a producer with another id`
      throw new GrapevineError('InvalidOption', message, { option: 'transaction' })
    }
    this.#isRunning = true
    try {
      return await this.#run(run)
    } finally {
      this.#isRunning = false
    }
  }

  async #run<R>(run: (transaction: Transaction) => R | Promise<R>): Promise<R> {
    const { calls, now } = this.#parts
    // A new epoch ends whatever an earlier failure has left open, and lets each partition's sequence begin at 0.
    const started = await this.#step(() => calls.start({ ...this.#ref, timeoutMs: this.#timeoutMs }))
    const ref = { id: this.id, ...started }
    this.#ref = ref
    const transaction = new OpenTransaction({ ref, calls, now, step: (act) => this.#step(act) })
    let result: R
    try {
      result = await run(transaction)
      await transaction.finish()
      if (transaction.partitions.length === 0) return result
      // Check the transaction before requesting the commit. A failure here is definite, while a refused commit request
      // leaves the outcome unknown.
      await this.#step(() => calls.verify(ref))
    } catch (error) {
      transaction.cancel()
      if (transaction.partitions.length > 0) await this.#abort(ref)
      throw error
    }
    await this.#commit(ref, transaction.partitions)
    return result
  }

  async #commit(ref: TransactionRef, partitions: readonly string[]): Promise<void> {
    try {
      const next = await this.#retry(() => this.#parts.calls.end({ ...ref, outcome: 'commit', partitions }))
      this.#ref = { id: this.id, ...next }
    } catch (error) {
      if (isError(error, 'TransactionAborted') || isError(error, 'CommitUnknown')) throw error
      throw commitUnknown(this.id, reasonOf(error), error)
    }
  }

  async #abort(ref: TransactionRef): Promise<void> {
    // The caller already has an error to report. If this fails too, the next transaction or the timeout aborts.
    const next = await this.#parts.calls.end({ ...ref, outcome: 'abort', partitions: [] }).catch(() => ref)
    this.#ref = { ...next, id: this.id }
  }

  /** Runs a step before the commit. Even if the step's outcome is unknown, the transaction has certainly failed. */
  #step<R>(act: () => Promise<R>): Promise<R> {
    return this.#retry(act).catch((error) => {
      if (!isTemporary(error) || error.code === 'PeerClosed') throw error
      // The message of a timeout says that the record may still be committed, which is not true in a transaction.
      const reason = error.code === 'ConfirmTimeout' ? 'a partition did not confirm the records in time' : error.message
      throw aborted(this.id, reason, error)
    })
  }

  async #retry<R>(act: () => Promise<R>): Promise<R> {
    const { steadyNow, pause } = this.#parts
    for (const endsAt = steadyNow() + this.#timeoutMs; ; await pause(limits.logTickMs)) {
      try {
        return await act()
      } catch (error) {
        if (!isTemporary(error) || steadyNow() >= endsAt) throw error
      }
    }
  }
}
