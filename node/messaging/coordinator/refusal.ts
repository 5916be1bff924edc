/**
 * The reasons why the coordinator refuses a request. A gateway translates each reason into an error of its protocol.
 */
import { type Expected, operatingErrors } from '../../base/tasks.ts'

export type CoordinatorRefusal =
  | 'no-group'
  | 'not-empty'
  /** The group or the coordinator has reached a limit. */
  | 'full'
  | 'unknown-member'
  /** The request is from another generation of the group. */
  | 'wrong-generation'
  | 'rebalancing'
  /** The member has no protocol in common with the group. */
  | 'other-protocol'
  /** A newer member has the same instance id. */
  | 'replaced'
  /** Another member still uses the instance id. */
  | 'instance-in-use'
  /** The member's epoch is outdated. After `fenced-member`, the member must give up its partitions and join again. */
  | 'stale-epoch'
  | 'fenced-member'
  | 'unknown-assignor'
  | 'invalid-pattern'
  /** A newer producer has the same transactional id, or the transaction has timed out. */
  | 'fenced-producer'
  /** The producer id does not belong to the transactional id. */
  | 'unknown-producer'
  | 'transaction-state'
  /** The previous transaction is still ending. */
  | 'busy'
  /** The request is meant for another transaction of the same producer. */
  | 'other-transaction'

/** For the refusals that clients show to their users. */
const sentences: Partial<Record<CoordinatorRefusal, string>> = {
  'no-group': 'the group does not exist, or is of another type',
  'other-protocol': 'the group is of another type, or its members use other protocols',
  'not-empty': 'the group has members',
  full: 'the group or the coordinator has reached a limit',
}

export class CoordinatorRefused extends Error {
  readonly refusal: CoordinatorRefusal

  constructor(refusal: CoordinatorRefusal) {
    super(sentences[refusal] ?? `the coordinator refused the request: ${refusal}`)
    this.refusal = refusal
  }
}

export function refuse(refusal: CoordinatorRefusal): never {
  throw new CoordinatorRefused(refusal)
}

export const coordinatorErrors: Expected = [...operatingErrors, (error) => error instanceof CoordinatorRefused]
