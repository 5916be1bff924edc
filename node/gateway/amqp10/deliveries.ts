/** The messages that the client of one session has received and not settled, and what its dispositions do to them. */
import type { Held } from '../jms/types.ts'
import { type Composite, compositeIn, type Fields } from './composites.ts'
import type { ConnectionState } from './link.ts'
import { checkOptions, deliveryOptions } from './options.ts'
import type { OutgoingLink } from './outgoing-link.ts'
import type { SessionOutput } from './session-output.ts'
import type { Transaction } from './transactions.ts'
import type { Value } from './values.ts'

/** The method of `Held` that an outcome stands for. */
export type Outcome = keyof Held

interface Sent {
  readonly id: number
  readonly link: OutgoingLink
  readonly held: Held
  isInTransaction: boolean
  /** True if the client has settled the message without any outcome. The message then waits for the end of its link. */
  isForgotten: boolean
}

/** Returns undefined for a state that is not an outcome. */
export function outcomeOf(state: Composite | undefined): Outcome | undefined {
  if (state?.name === 'accepted') return 'ack'
  if (state?.name === 'rejected') return 'reject'
  if (state?.name === 'released') return 'returnUnused'
  if (state?.name !== 'modified') return undefined
  // As in ActiveMQ, a message that is undeliverable on this link becomes a dead letter.
  return state.fields.undeliverableHere ? 'reject' : state.fields.deliveryFailed ? 'release' : 'returnUnused'
}

export class Deliveries {
  readonly #connection: ConnectionState
  readonly #output: SessionOutput
  /** By delivery id, in the order of sending. */
  readonly #sent = new Map<number, Sent>()

  constructor(connection: ConnectionState, output: SessionOutput) {
    this.#connection = connection
    this.#output = output
  }

  add(id: number, link: OutgoingLink, held: Held): void {
    this.#sent.set(id, { id, link, held, isInTransaction: false, isForgotten: false })
  }

  /** Throws `AmqpError`. */
  onDisposition({ first = 0, last = first, settled = false, state }: Fields<'disposition'>): void {
    const given = compositeIn(state)
    const isTransactional = given?.name === 'transactional-state'
    const named = isTransactional ? given.fields.outcome : state
    const asked = isTransactional ? compositeIn(named) : given
    if (asked?.name === 'modified') checkOptions(deliveryOptions, asked.fields, this.#connection.jms)
    const outcome = outcomeOf(asked)
    if (outcome === undefined && !settled) return
    const transaction = isTransactional ? this.#connection.transactions.find(given.fields.txnId) : undefined
    const links = new Set<OutgoingLink>()
    const covered = this.#between(first, last)
    for (const sent of covered) {
      const chosen = outcome ?? sent.link.defaultOutcome
      // Returning such a message at once would deliver it to the same client again and again.
      sent.isForgotten ||= chosen === undefined && !sent.isInTransaction
      if (sent.isForgotten) continue
      if (settled || transaction === undefined) this.#sent.delete(sent.id)
      if (sent.isInTransaction || chosen === undefined) continue
      links.add(sent.link)
      if (transaction !== undefined) this.#enlist(sent, transaction, chosen, named)
      // An unknown transaction has been rolled back, so its messages must come again.
      else if (isTransactional) sent.held.release()
      else if (chosen === 'ack') sent.held.ack(settled ? 'patiently' : 'now')
      else sent.held[chosen]()
    }
    for (const link of links) link.updateCredit()
    if (settled || isTransactional || covered.length === 0) return
    // The client waits for the peer to settle, and may then rely on the outcome having survived a crash.
    const confirm = () => this.#output.frame('disposition', { isReceiver: false, first, last, settled: true, state })
    void (this.#connection.jms.settled() ?? Promise.resolve()).then(confirm, (error) => this.#connection.fail(error))
  }

  /** Returns the messages of a link that has ended. A message in a transaction waits for the end of the transaction. */
  returnAllOf(link: OutgoingLink, outcome: 'release' | 'returnUnused'): void {
    for (const sent of this.#sent.values()) {
      if (sent.link !== link) continue
      this.#sent.delete(sent.id)
      if (!sent.isInTransaction) sent.held[sent.isForgotten ? 'release' : outcome]()
    }
  }

  #enlist(sent: Sent, transaction: Transaction, outcome: Outcome, state: Value | undefined): void {
    const { id, held, link } = sent
    sent.isInTransaction = true
    transaction.settle(held, outcome, (result) => {
      sent.isInTransaction = false
      // After a rollback, the client still holds a message that it has not settled.
      if (result === 'rolled-back' && !this.#sent.has(id)) held.release()
      if (result === 'committed' && this.#sent.delete(id))
        this.#output.frame('disposition', { isReceiver: false, first: id, settled: true, state })
      link.updateCredit()
    })
  }

  /** Delivery ids wrap around at 2^32. The work is bounded by the unsettled messages, however wide the range is. */
  #between(first: number, last: number): Sent[] {
    const span = (last - first) >>> 0
    if (span >= this.#sent.size) return [...this.#sent.values()].filter(({ id }) => (id - first) >>> 0 <= span)
    const found: Sent[] = []
    for (let at = 0; at <= span; at++) {
      const sent = this.#sent.get((first + at) >>> 0)
      if (sent !== undefined) found.push(sent)
    }
    return found
  }
}
