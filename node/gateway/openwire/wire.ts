/** What the consumers and transactions of a connection need from it. */
import type { Clock } from '../contract.ts'
import type { JmsClient } from '../jms/types.ts'
import type { Draft } from './structures.ts'

export interface Wire {
  readonly client: JmsClient
  readonly clock: Clock
  /** The producer that the messages of other protocols appear to come from. */
  readonly producerId: Draft<'ProducerId'>
  send(command: Draft): void
  isFull(): boolean
  /** Returns the `brokerSequenceId` of the next delivery. The numbers grow, also from one connection to the next. */
  nextTag(): number
  /** Closes the connection. A client with failover then connects again. */
  end(): void
  /** Whether this peer has closed the connection, and not the client. */
  hasEnded(): boolean
}
