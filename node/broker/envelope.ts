import type { Headers, Schedule } from '../base/types.ts'
import type { SubjectAddress } from '../messaging/subject/address.ts'

/**
 * Everything about a message except its body. Never modify an envelope. Reuse the same object for messages with equal
 * routing keys and headers, so that they are routed only once.
 */
export interface Envelope {
  /** If the exchange is undefined, each routing key in `routes` is the name of a queue. */
  readonly exchange: string | undefined
  readonly routes: readonly string[]
  readonly headers: Headers
  readonly expiresMs: number | undefined
  /** The message's priority, from 0 to 255. It applies only in queues that have priorities. */
  readonly rank: number
  /** If set, the message is published to this subject, and `exchange` and `routes` are ignored. */
  readonly subject?: SubjectAddress | undefined
  /** Set if the cluster has accepted the message earlier, so that no schema may refuse it now. */
  readonly isExempt?: boolean | undefined
  /** The message group in a FIFO queue. */
  readonly key?: string | undefined
  /** A queue drops a message if it received a message with the same id within the last five minutes. */
  readonly dedupId?: string | undefined
  /** If set, the message is stored now, and sent to its destination when it is due. */
  readonly schedule?: (Schedule & ScheduleOrigin) | undefined
}

export interface ScheduleOrigin {
  readonly id?: string | undefined
  /** The schedule ends when this user of the cluster may no longer send the message. */
  readonly user?: string | undefined
  /** Set for a schedule with a name. See `schedule-names.ts`. */
  readonly naming?: { readonly addedAt: number; readonly replaces: string | undefined } | undefined
}
