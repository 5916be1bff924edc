/** The history of the `selectors`, `commits` and `sharing` workloads. */
import type { LogPlace } from '../../../node/index.ts'
import { JobHistory } from '../job/history.ts'

export interface Order {
  readonly id: number
  readonly peer: string
  readonly at: number
  readonly region: string
  readonly amount: number
  /** The sticky group, for a message in the queue `moves`. */
  readonly group: string | undefined
  /** True if the message was sent after the cluster had recovered from the faults. */
  readonly isLate: boolean
  confirmedAt?: number
  /** The number of other peers that had stored the message when it was confirmed. */
  copies: number
  isDone: boolean
}

export function queueOf({ group }: Order): string {
  return group === undefined ? 'orders' : 'moves'
}

export interface CommitAttempt {
  readonly id: number
  readonly peer: string
  readonly at: number
  /** The id of the order that the commit acknowledges. */
  readonly input: number | undefined
  /** The queues that the commit sends to. */
  readonly queues: readonly string[]
  outcome: 'unknown' | 'confirmed' | 'refused'
  confirmedAt?: number
  /** For each of the commit's messages that was received, the ids of its records. */
  readonly received: Map<string, Set<string>>
}

export const sharingLog = 'events'
/** Each group is named after its mode. */
export const sharingGroups = ['shared', 'keys'] as const
export type SharingGroup = (typeof sharingGroups)[number]

export interface SharedEvent {
  readonly id: number
  readonly peer: string
  readonly key: string
  readonly at: number
  readonly delayMs: number
  readonly isLate: boolean
  /** Set once the append is confirmed. */
  place: LogPlace | undefined
  confirmedAt?: number
  /** `processed` means that a consumer has called `ack()`, and `acknowledged` that such a call has succeeded. */
  readonly groups: Map<SharingGroup, 'processed' | 'acknowledged'>
}

class SharingHistory {
  hasLog = false
  readonly events: SharedEvent[] = []
  readonly wrongs: { text: string; partition: number; at: number }[] = []
  /** The deliveries that came before the event's delay had passed. */
  readonly early: { what: string; sender: string; earlyMs: number; at: number }[] = []
  readonly finished = new Set<string>()
}

export class WorkHistory {
  readonly sharing = new SharingHistory()
  readonly jobs = new JobHistory()
  readonly orders: Order[] = []
  readonly commits: CommitAttempt[] = []
  /** The safety violations that the applications have noticed themselves. */
  readonly wrongs: string[] = []
  /** The peers that have sent their messages after the faults. */
  readonly finished = new Set<string>()
  /** For each sticky group, its consumer and the last message that the consumer received after the faults. */
  readonly groups = new Map<string, { consumer: object; last: number }>()
}
