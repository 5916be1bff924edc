/**
 * What a migration of queues needs from RabbitMQ or SQS. `migration.ts` is that migration: it runs a `Mover` for each
 * queue, and each mover records in a `Journal` what it has moved.
 */
import type { Source } from '../../../node/messaging/forward/forwarder.ts'
import type { Parcel } from '../../../node/messaging/forward/parcel.ts'
import type { Plan, Verification } from '../migration.ts'

export interface Taken extends Parcel {
  /** Set if the destination stores the message only once, or if a later run must continue after it. */
  readonly id?: string | undefined
  readonly mayExpire: boolean
}

export interface Taker<Message extends Taken> extends Source<Message> {
  /** Takes no further messages. Resolves when all that it has taken are settled. */
  finish(): Promise<void>
}

export interface Backlog {
  /** The messages that are left at the source, including those that the mover holds. */
  readonly messages: number
  readonly obstacle?: string | undefined
}

export interface Arrivals {
  readonly messages: number
  /** Whether consumers are taking messages from the queue. */
  readonly isConsumed: boolean
}

export interface Failure<Message> {
  /** The messages that the destination has not confirmed, in their order. */
  readonly messages: readonly Message[]
  readonly problem: string
}

export interface MovedQueue<Message extends Taken = Taken> {
  /** The name that the user sees. No other queue has it. */
  readonly name: string
  /** A stream keeps its messages, so the journal says where to continue. */
  readonly isStream: boolean
  /** Whether a rule of the queue, such as a maximum length, removes messages. */
  readonly hasLimits: boolean
  backlog(): Promise<Backlog>
  arrivals(): Promise<Arrivals>
  /** The name that `Peer.queue` takes. Undefined unless the destination is Grapevine. */
  readonly storedName: string | undefined
  open(run: AbortController, lastId: string | undefined): Promise<Taker<Message>>
  /** Resolves when the destination has answered for each message. */
  store(messages: readonly Message[]): Promise<Failure<Message> | undefined>
}

export interface Survey extends Omit<Plan, 'copies'> {
  /** The objects that both ends have, with other settings. */
  readonly differences: Verification['differences']
  readonly queues: readonly MovedQueue[]
}

export interface QueueSystem {
  /** Compares the definitions of both ends. Returns the same object for a queue each time. */
  survey(): Promise<Survey>
  /** Returns what `create` would skip. Rejects if `create` would fail. */
  check(): Promise<Plan['skips']>
  create(): Promise<void>
  /** Rejects if the destination refuses the connections for the messages. Called after `create`. */
  reachDestination?(): Promise<void>
  /** Explains why messages may remain although every queue's backlog is 0. */
  obstacles(): Promise<string[]>
  close(): Promise<void>
}
