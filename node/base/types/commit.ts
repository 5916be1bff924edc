/** The public types of atomic commits and schedules. See docs/concepts/commits.md. */
import type { CodecName, Headers } from './common.ts'

/** The first delivery is `delayMs` after the send. With `cron`, a delivery is `delayMs` after each matching time. */
export interface Schedule {
  delayMs?: number | undefined
  /** The number of further deliveries after the first, `periodMs` apart. -1 means no end. */
  repeat?: number | undefined
  periodMs?: number | undefined
  /** A cron expression, such as `0 * * * *`. */
  cron?: string | undefined
  /** The time zone of `cron`, such as `Europe/Berlin`. Default: UTC. */
  timeZone?: string | undefined
  /** What is sent for the times that an outage has missed: one message, none, or one for each. Default: `once`. */
  missed?: 'once' | 'skip' | 'all' | undefined
  /**
   * The schedule replaces the one with the same name and destination, unless the two are equal. Default: the `dedupId`
   * of a message that repeats.
   */
  name?: string | undefined
}

/** A message and its destination. Give exactly one of `queue`, `exchange` and `subject`. */
export interface AddressedMessage {
  /** The name of a queue. The queue is created if it does not exist. */
  queue?: string | undefined
  exchange?: string | undefined
  /** The routing key for `exchange`. Default: empty. */
  route?: string | undefined
  subject?: string | undefined
  value: unknown
  /** How `value` is encoded. Default: `json`. */
  codec?: CodecName | undefined
  headers?: Headers | undefined
  /** This field and the following fields are described in `SendOptions`. */
  groupId?: string | undefined
  stickyGroup?: string | undefined
  priority?: number | undefined
  tenant?: string | undefined
  expiresMs?: number | undefined
  dedupId?: string | undefined
  jobId?: string | undefined
  /** In a commit: the jobs that must end before this one is delivered. Each names a `queue`, as this one must. */
  children?: readonly AddressedMessage[] | undefined
  /** With `ignore`, the job is delivered even if a child has failed or was cancelled. Default: `fail`. */
  onChildFailure?: 'fail' | 'ignore' | undefined
}

/** The sends and acknowledgements of one `peer.commit()`. */
export interface CommitWork {
  send?: readonly AddressedMessage[] | undefined
  /** The received messages to acknowledge. `topic` is the name of the queue, so you can pass a `QueueRecord`. */
  ack?: readonly { readonly topic: string; readonly receipt: string }[] | undefined
}

/** A schedule with its destination and its progress. */
export interface ScheduleSummary extends Schedule, Pick<AddressedMessage, 'queue' | 'exchange' | 'route' | 'subject'> {
  id: string
  /** Missing for the default namespace. `queue` and `exchange` are stored names, which include the namespace. */
  namespace?: string
  /** When the next message is due, in ms since 1970. */
  nextAt: number
  /** How many messages the schedule has sent. */
  sent: number
}

/** `peer.schedules`, which sends messages later, once or repeatedly. */
export interface Schedules {
  /** Stores a message for later, and resolves with the id of its schedule. */
  add(message: AddressedMessage, schedule: Schedule): Promise<string>
  /** Lists the schedules that have not ended, up to 10,000. */
  list(): Promise<ScheduleSummary[]>
  /**
   * Resolves with false if there is no such schedule. A message that is being sent at this moment still arrives.
   * Rejects with `InvalidOption` if several destinations have a schedule with this name.
   */
  cancel(idOrName: string): Promise<boolean>
}
