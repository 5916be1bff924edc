/** Why the broker refuses a client. Each gateway turns the reason into the error of its protocol. */

export type Refusal =
  | 'forbidden'
  | 'not-found'
  | 'invalid-name'
  /** The queue belongs to another client. */
  | 'locked'
  /** The queue has consumers, or the exchange has bindings. */
  | 'in-use'
  | 'not-empty'
  | 'exclusive-consumer'
  | 'internal-exchange'
  /** The namespace has as many queues or connections as it may have. */
  | 'quota'

export interface Subject {
  readonly kind: 'queue' | 'exchange' | 'namespace'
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
