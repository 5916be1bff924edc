/**
 * The reasons why the broker refuses an operation. Each gateway translates the reason into an error of its protocol.
 */

export type Refusal =
  | 'forbidden'
  | 'not-found'
  | 'invalid-name'
  /** The queue is exclusive to another client. */
  | 'locked'
  /** The queue still has consumers, or the exchange still has bindings. */
  | 'in-use'
  | 'not-empty'
  | 'exclusive-consumer'
  | 'internal-exchange'
  /** The namespace has reached its quota of queues or connections. */
  | 'quota'

export interface Subject {
  readonly kind: 'queue' | 'exchange' | 'namespace' | 'log' | 'group' | 'transaction' | 'subject'
  readonly namespace: string
  readonly name: string
}

export class BrokerError extends Error {
  readonly refusal: Refusal
  readonly subject: Subject

  constructor(refusal: Refusal, subject: Subject) {
    super(`${subject.kind} ${JSON.stringify(subject.name)} in namespace ${subject.namespace}: ${refusal}`)
    this.refusal = refusal
    this.subject = subject
  }
}
