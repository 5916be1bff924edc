/** What all channels of a connection share. */
import type { Scope } from '../../broker/scope.ts'
import type { Budget } from '../kit/budget.ts'
import type { Gets } from './gets.ts'
import type { MethodName } from './methods.ts'
import type { Outbox } from './outbox.ts'

export interface Session {
  readonly scope: Scope
  readonly user: string
  readonly outbox: Outbox
  readonly budget: Budget
  readonly gets: Gets
  /** The consumers of all channels. */
  readonly consumerCount: number
  /** Whether the client wants to know when its consumer is cancelled. */
  readonly takesCancels: boolean
  /** Counts published bytes that the peer has yet to store, so that a quick client is slowed down. */
  hold(bytes: number): void
  /** Counts a request for `status()`. */
  did(action: string): void
  /** Counts consumers for `status()`: 1 when one begins, -1 when it ends. */
  wait(change: 1 | -1): void
  /** Closes the connection. */
  fail(error: unknown, method?: MethodName): void
}
