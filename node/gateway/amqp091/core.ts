/** The state and services that all channels of a connection share. */
import type { Connected } from '../../broker/consumer.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Budget } from '../kit/budget.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Gets } from './gets.ts'
import type { MethodName } from './methods.ts'
import type { Outbox } from './outbox.ts'

export interface Session {
  readonly client: Connected & Pick<ClientConnection, 'hasGivenUp' | 'awaitsChange'>
  readonly scope: Scope
  readonly user: string
  /** Whether the user may publish with the `user_id` of another user. */
  readonly mayImpersonate: boolean
  readonly outbox: Outbox
  readonly budget: Budget
  readonly gets: Gets
  /** The number of consumers on all channels. */
  readonly consumerCount: number
  /** Whether the client supports consumer cancel notifications. */
  readonly takesCancels: boolean
  /** Returns a promise while publishers are blocked. */
  admit(): Promise<void> | undefined
  /** Adds `bytes` to the total of published bytes that are not stored yet. A high total throttles the client. */
  hold(bytes: number): void
  /** Adds one request to the client's statistics. */
  did(action: string): void
  /** Updates the number of consumers in the client's statistics. Pass 1 when a consumer starts, and -1 when it ends. */
  wait(change: 1 | -1): void
  /** Closes the connection with an error. */
  fail(error: unknown, method?: MethodName): void
}
