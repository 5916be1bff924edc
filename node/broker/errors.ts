/**
 * The reasons why the broker refuses an operation. Each gateway translates the reason into an error of its protocol.
 */
import { type Expected, sendErrors } from '../base/tasks.ts'
import type { Right } from './permissions.ts'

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
  /** The namespace or its tenant has reached its quota of queues, connections or storage. */
  | 'quota'

export interface Subject {
  readonly kind: 'queue' | 'exchange' | 'namespace' | 'log' | 'group' | 'transaction' | 'subject' | 'storage' | 'topic'
  readonly namespace: string
  readonly name: string
  /** Set if the refusal is due to one permission that the user lacks on this name. */
  readonly missing?: { readonly right: Right; readonly user: string }
}

export class BrokerError extends Error {
  readonly refusal: Refusal
  readonly subject: Subject

  constructor(refusal: Refusal, subject: Subject, message: string = messageOf(refusal, subject)) {
    super(message)
    this.refusal = refusal
    this.subject = subject
  }
}

/** For a user who has no permissions in the namespace. */
export function namespaceRefusal(namespace: string): BrokerError {
  return new BrokerError('forbidden', { kind: 'namespace', namespace, name: namespace })
}

/** The operating failures of work that is done for a client. See `base/tasks.ts`. */
export const brokerErrors: Expected = [...sendErrors, 'RequestTimeout', (error) => error instanceof BrokerError]

function messageOf(refusal: Refusal, { kind, name, namespace }: Subject): string {
  if (kind === 'storage')
    return `the storage quota of ${name} is reached: consume or delete messages, or raise the quota`
  return `${kind} ${JSON.stringify(name)}${kind === 'namespace' ? '' : ` in namespace ${namespace}`}: ${refusal}`
}
