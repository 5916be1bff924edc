/** The history of consumer groups and queues in a run. */

import type { FeedId, GroupEvent } from '../../../node/index.ts'
import { openBatch } from '../../../node/streams.ts'
import type { GroupPlan } from '../../plan.ts'
import type { Effect } from './store.ts'

/** One call of `consume` by an application. The session lasts until the call ends or the process dies. */
export interface GroupSession {
  number: number
  peer: string
  group: string
  openedAt: number
  endedAt: number | undefined
  failure: string | undefined
  drainAt: number | undefined
  drainedAt: number | undefined
  status: ReportedStatus | undefined
}

/** The status of a group or a queue, as a member reports it. */
export interface ReportedStatus {
  lag: number
  deliveredTwice: readonly string[]
  counts?: { ready: number; inFlight: number; delayed: number }
}

export interface GroupDelivery {
  session: GroupSession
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
  feed: string
  index: number
  reason: string
  attempts: number
  /** When the dead letter was created, by the clock of the member that created it. */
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
  /** The voters of quorum groups by control topic: each list of peer ids, and when it first reached another peer. */
  readonly voters = new Map<string, { at: number; term: number; epoch: number; peers: string[] }[]>()
  /** When each peer stored control messages of each author, by control topic, peer and author. */
  readonly #heard = new Map<string, number[]>()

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

  onBatch(topic: string, peer: string, author: string | undefined): void {
    if (!topic.startsWith('$groups.')) return
    const key = `${topic} ${peer} ${author}`
    const times = this.#heard.get(key) ?? []
    this.#heard.set(key, times)
    times.push(this.#now())
  }

  onQuorumBatch(batch: Parameters<typeof openBatch>[0]): void {
    const { topic } = batch.head.fields
    const lists = this.voters.get(topic) ?? []
    this.voters.set(topic, lists)
    const records = openBatch(batch)
    for (let i = 0; records !== undefined && i < records.count; i++) {
      const voters = JSON.parse(/"voters":(\{[^}]*\})/.exec(Buffer.from(records.value(i)).toString())?.[1] ?? 'null')
      const { term, epoch } = lists.at(-1) ?? { term: 0, epoch: 0 }
      if (voters && (voters.term - term || voters.epoch - epoch) > 0) lists.push({ at: this.#now(), ...voters })
    }
  }

  /** Returns when `peer` first stored a control message of `author`, from the time `since` on. */
  heardAt(group: GroupPlan, peer: string, author: string, since = 0): number {
    const times = this.#heard.get(`${controlTopicOf(group)} ${peer} ${author}`)
    return times?.find((at) => at >= since) ?? Number.POSITIVE_INFINITY
  }

  processEnded(peer: string): void {
    for (const session of this.sessions) if (session.peer === peer) session.endedAt ??= this.#now()
  }
}

export function groupOf({ topic, name }: Pick<GroupPlan, 'topic' | 'name'>): string {
  return `${topic}/${name}`
}

export function controlTopicOf({ topic, name }: GroupPlan): string {
  return `$groups.${topic}.${name}`
}

/** Returns the id that group events use for this record. */
export function recordOf({ feed, index }: { feed: string; index: number }): string {
  return `${feed}/${index}`
}

export function isAcked({ settled }: GroupDelivery): boolean {
  return settled?.how === 'ack' && settled.endedAt !== undefined && settled.refused === undefined
}
