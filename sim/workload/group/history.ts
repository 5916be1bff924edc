/** The history of consumer groups and queues in a run. */

import type { Entry } from '../../../node/cluster/registry/entry.ts'
import type { FeedId, GroupEvent } from '../../../node/index.ts'
import type { GroupPlan } from '../../plan.ts'
import type { Effect } from './store.ts'

/** One call of `consume` by an application. The session lasts until the call ends or the process dies. */
export interface GroupSession {
  number: number
  peer: string
  group: string
  openedAt: number
  /** When the group's leader first answered the session. Set only if the group starts at `latest`. */
  answeredAt?: number
  endedAt: number | undefined
  failure: string | undefined
  drainAt: number | undefined
  drainedAt: number | undefined
  status: ReportedStatus | undefined
}

/** The status of a group or a queue, as a member reports it. */
export interface ReportedStatus {
  lag: number
  counts?: { ready: number; inFlight: number; delayed: number }
}

export interface GroupDelivery {
  session: GroupSession
  /** The id of the log that has lent the record. Unknown in runs with real processes. */
  log?: string | undefined
  id: number | undefined
  feed: FeedId
  index: number
  /**
   * The ordering scope of the record: a key, a deduplication id, or the whole group. Records of the same unit are
   * processed one at a time, in order.
   */
  unit: string
  attempt: number
  token: number
  at: number
  /** The deadline for acknowledging or rejecting the record. */
  until: number
  settled: Settled | undefined
  effect: { what: Effect; at: number } | undefined
  /** Describes the mismatch if the payload or key differs from the published record. */
  wrong: string | undefined
}

/** A call of `ack` or `nack`. The call succeeded if `endedAt` is set and `refused` is not. */
export interface Settled {
  how: 'ack' | 'nack'
  at: number
  endedAt: number | undefined
  /** Set if the call failed: the reason of a `LeaseLost` error, or the code of any other error. */
  refused: string | undefined
}

export interface DeadLetter {
  group: string
  id: number | undefined
  feed: string
  index: number
  reason: string
  attempts: number
  /** When the dead letter was created, by the clock of the leader that created it. */
  time: number
}

export interface ReportedGroupEvent {
  peer: string
  group: string
  at: number
  event: GroupEvent
}

export class GroupHistory {
  readonly sessions: GroupSession[] = []
  readonly deliveries: GroupDelivery[] = []
  readonly dead: DeadLetter[] = []
  readonly reported: ReportedGroupEvent[] = []
  /** The names of the queues, also of the hidden queues of groups, by the ids of their logs. */
  readonly queues = new Map<string, string>()

  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  begin(peer: string, group: string): GroupSession {
    const session: GroupSession = {
      number: this.sessions.length,
      peer,
      group,
      openedAt: this.#now(),
      endedAt: undefined,
      failure: undefined,
      drainAt: undefined,
      drainedAt: undefined,
      status: undefined,
    }
    this.sessions.push(session)
    return session
  }

  hand(of: Omit<GroupDelivery, 'at' | 'settled' | 'effect'>): GroupDelivery {
    const delivery: GroupDelivery = { ...of, at: this.#now(), settled: undefined, effect: undefined }
    this.deliveries.push(delivery)
    return delivery
  }

  settle(delivery: GroupDelivery, how: Settled['how']): Settled {
    delivery.settled = { how, at: this.#now(), endedAt: undefined, refused: undefined }
    return delivery.settled
  }

  learn({ name, value }: Entry): void {
    const [kind, log = '', id = ''] = name.split('/')
    if (kind === 'log' && log.startsWith('$queues.') && value) this.queues.set(id, JSON.parse(value).queue.name)
  }

  logsOf(queue: string): string[] {
    return [...this.queues].flatMap(([id, name]) => (name === queue ? id : []))
  }

  processEnded(peer: string): void {
    for (const session of this.sessions) if (session.peer === peer) session.endedAt ??= this.#now()
  }
}

export function groupOf({ topic, name }: Pick<GroupPlan, 'topic' | 'name'>): string {
  return `${topic}/${name}`
}

export function isQueue({ visibilityMs }: Pick<GroupPlan, 'visibilityMs'>): boolean {
  return visibilityMs !== undefined
}

/** Returns the name of the queue, or of the group's hidden queue. */
export function queueNameOf(plan: Pick<GroupPlan, 'topic' | 'name' | 'visibilityMs'>): string {
  return isQueue(plan) ? plan.topic : `$groups.${plan.topic}.${plan.name}`
}

/** Returns the id that group events use for this record. */
export function recordOf({ feed, index }: { feed: string; index: number }): string {
  return `${feed}/${index}`
}

export function isAcked({ settled }: GroupDelivery): boolean {
  return settled?.how === 'ack' && settled.endedAt !== undefined && settled.refused === undefined
}
