import type { Clock } from '../../base/ports.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Leases } from '../../messaging/forward/task-leases.ts'
import type { DefinitionParts } from '../definitions/kind.ts'
import type { Scope } from '../scope.ts'

export interface ForwardParts extends Omit<DefinitionParts, 'forwarding'> {
  /** A monotonic clock. */
  readonly steady: Clock
  readonly claims: Claims
  readonly calls: Calls
  readonly members: Members
  readonly leases: Leases
  /** Opens a scope with all permissions. */
  enter(namespace: string): Scope
}
