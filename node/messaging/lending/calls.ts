/** The calls from any peer to the leader of a queue's log. A call can arrive twice, and at two leaders. */

import type { FeedId } from '../../base/types/common.ts'
import type { GroupEvent, GroupMember, GroupSummary } from '../../base/types/group.ts'
import type { ChildJob, JobState, JobStatus } from '../../base/types/job.ts'
import type { PeerId } from '../../base/types.ts'
import type { LeaderCall } from '../log/contract.ts'
import type { Start } from './feeder/start.ts'

/**
 * Names a consumer, or one call of `receive`: `PEER/RUN/NAME`. `RUN` is the start time of the peer's process. The name
 * of a call with an attempt id ends with `~` and a hash of that id.
 */
export type Holder = `${string}/${number}/${string}`

/** Ends the name of a call that takes messages for another queue. No pause stops it, and it costs no attempt. */
export const moveSuffix = '!move'

export function isMover(holder: Holder | undefined): boolean {
  return holder?.endsWith(moveSuffix) === true
}

export function processOf(holder: Holder): { peer: PeerId; run: number } {
  const [peer, run] = holder.split('/')
  return { peer: peer as PeerId, run: Number(run) }
}

/**
 * The defaults of a client's protocol, for the settings that the queue does not have. In no protocol does a queue limit
 * deliveries unless somebody has asked for that. `keeps-place` also puts a returned message back where it was.
 */
export type ClientDefaults = 'unlimited' | 'keeps-place'

export interface TakeRequest {
  readonly holder: Holder
  /** Counts the holder's requests. A repeated request gets the messages that its number got before. */
  readonly number: number
  readonly isRepeat: boolean
  /** The caller's monotonic time. See `Taken.asOf`. */
  readonly sentAt: number
  readonly max: number
  readonly waitMs: number
  readonly runs?: boolean
  readonly where?: string | undefined
  /** Further messages that the consumer does not want. The leader keeps them under `id`. */
  readonly declined?: { readonly id: string; readonly offsets: readonly number[] } | undefined
  /** If true, the request takes nothing. It ends when a message is ready for the consumer. */
  readonly peeks?: boolean
  readonly defaults?: ClientDefaults | undefined
  /** Set for a consumer. */
  readonly seat?: {
    readonly isExclusive: boolean
    /** The consumer's whole credit, which can exceed `max`. */
    readonly room: number
    /** Its messages in flight, which add to the credit when they are settled. */
    readonly held?: number | undefined
    readonly priority?: number | undefined
  }
}

/** Consecutive messages that have the same facts. `attempt`, `token` and `firstAt` are 0 for browsed messages. */
export interface MessageRun {
  readonly offset: number
  count: number
  readonly time: number
  readonly author: PeerId
  readonly attempt: number
  readonly token: number
  readonly firstAt: number
  /** Whether later messages were delivered while an earlier loan of these messages was on its way back, unused. */
  readonly isOvertaken: boolean
}

export const encodeRun = (run: MessageRun) =>
  [run.offset, run.count, run.time, run.author, run.attempt, run.token, run.firstAt, Number(run.isOvertaken)] as const
type WireRun = ReturnType<typeof encodeRun>

export function decodeRun([offset, count, time, author, attempt, token, firstAt, overtaken]: WireRun): MessageRun {
  return { offset, count, time, author, attempt, token, firstAt, isOvertaken: overtaken === 1 }
}

export interface Messages {
  readonly runs: readonly WireRun[]
  /** The records, encoded like the body of a batch. */
  readonly data?: readonly Uint8Array[]
  /** A group sends no records. It says where the first message of each run is in the topic. */
  readonly places?: readonly RecordPlace[]
}

export type RecordPlace = readonly [feed: FeedId, seq: number, at: number]

/** One batch of a group's topic. It is empty if the leader has lost the batch. */
export interface LentBatch {
  readonly head?: { author: PeerId; time: number; firstIndex: number; count: number }
  readonly data?: readonly Uint8Array[]
}

export interface Taken extends Messages {
  /** On the caller's clock, the earliest time at which the leader can have sent this response. */
  readonly asOf: number
  readonly visibilityMs: number
  readonly inFlight: number
  /** Set if the consumer conflicts with a consumer on this peer, because one of them is exclusive. */
  readonly rival?: PeerId
  /** Answers `peeks`. */
  readonly isReady?: boolean
  /** How many records retention has removed before the group had finished them. Set if the caller should warn. */
  readonly skipped?: number | undefined
}

/**
 * `unused` returns a message without counting the attempt, and `pause` also stops all deliveries. `finish` acknowledges
 * a message whoever has it, for a commit that has already happened.
 */
export type Verb = 'ack' | 'nack' | 'extend' | 'unused' | 'pause' | 'rejected' | 'undecodable' | 'finish'
/** Applies to `count` consecutive messages. */
export interface Act {
  readonly verb: Verb
  readonly offset: number
  count: number
  readonly token: number
  readonly ms: number
  /** Whether the act also applies to a message that its consumer has already given back. */
  readonly evenIfReturned: boolean
  /** The result of an `ack` or the progress of an `extend`, both as JSON, or the reason of a failure. */
  readonly text?: string | undefined
}

export const encodeAct = (act: Act) =>
  [act.verb, act.offset, act.count, act.token, act.ms, act.evenIfReturned, act.text ?? ''] as const
type WireAct = ReturnType<typeof encodeAct>

export function decodeAct([verb, offset, count, token, ms, evenIfReturned, text]: WireAct): Act {
  return { verb, offset, count, token, ms, evenIfReturned, text: text || undefined }
}
export type Lost = 'settled' | 'expired'

/**
 * The steps of an atomic commit on a queue's leader. `reserve` and `ack` apply to all of their deliveries, or to none
 * if one has ended. `finish` and `release` end the commit's reservations: they acknowledge or requeue the messages.
 */
export type CommitStep = 'reserve' | 'ack' | 'finish' | 'release'

/** One step of an atomic commit, for all of its messages in this queue. */
export interface CommitRequest {
  readonly id: string
  readonly step: CommitStep
  readonly deliveries: readonly (readonly [offset: number, token: number])[]
}

export interface Settled {
  readonly lost: readonly (readonly [act: number, offset: number, Lost])[]
  /** Set if a delivery of the request's commit has ended. The request then has no effect. */
  readonly isCommitLost?: boolean
}

export interface SettleRequest {
  readonly commit?: CommitRequest
  readonly acts: readonly WireAct[]
  /** The requests for messages that must stop waiting. */
  readonly hurried: readonly (readonly [Holder, number])[]
  readonly left: readonly Holder[]
  /** Whether the leader may wait a moment, so that one commit also carries the consumer's next messages. */
  readonly isPatient: boolean
  /** Whether that wait may last `limits.queueLingerMs`, because the caller's later requests do not queue behind it. */
  readonly lingers?: boolean
  readonly isRepeat: boolean
}

export interface Counted {
  readonly ready: number
  readonly inFlight: number
  readonly delayed: number
  readonly dying: number
  /** The peers that have a consumer or hold a message. */
  readonly members: GroupMember[]
  readonly consumers: number
  /** Whether the queue's topic has readers. */
  readonly isRead: boolean
  readonly pausedUntil?: number | undefined
  /** The offset of the next message. Missing during a migration. */
  readonly end?: number | undefined
}

export interface PurgeRequest extends Pick<Counted, 'end'> {
  readonly id: Holder
  readonly keepInFlight: boolean
  /** Makes the purge of a group a seek. */
  readonly start?: Start
}

export interface GroupCounts
  extends Pick<GroupSummary, 'members' | 'inFlight' | 'delayed' | 'redelivered' | 'skipped'> {
  readonly lag: number
  /** Whether `lag` includes records that the leader has yet to read. */
  readonly isEstimate: boolean
  readonly oldestAt: number | undefined
}

export interface EventCursor {
  readonly leader: string
  readonly count: number
}

export interface JobAnswer {
  readonly status?: JobStatus | undefined
  readonly keepsResults: boolean
}

export interface JobsRequest {
  readonly state: JobState
  /** The `next` of the previous page, or 0. */
  readonly from: number
  readonly max: number
}

/** A page can be short, or even empty. Only a missing `next` means that the list has ended. */
export interface JobsPage {
  readonly jobs: readonly JobStatus[]
  readonly next?: number | undefined
}

/** The dead letters that have the same source and reason. */
export interface DeadGroup {
  /** The stored name of a queue, topic or log. Missing for messages that were sent directly to the queue. */
  readonly source?: string
  /** Set if the source is a topic or a log. */
  readonly group?: string
  readonly isLog?: true
  readonly reason: string
  count: number
}

export interface DeadSummary {
  /** The largest group comes first. */
  readonly groups: readonly DeadGroup[]
  /** False if the groups cover only the oldest messages. */
  readonly isComplete: boolean
}

/** `children` is missing if the queue has no such parent. */
export interface ChildrenPage {
  readonly children?: readonly ChildJob[]
  readonly next?: number | undefined
}

/** Without a `child`, this only asks whether the parent is in the queue. `ending` is as in `leader/endings.ts`. */
export interface FamilyRequest {
  readonly family: string
  readonly child?: { readonly index: number; readonly ending: string }
}

export const familyCall: LeaderCall<FamilyRequest, { hasParent: boolean }> = { name: 'queue-family' }
/** `id` is the id of a job, or the token of its family. */
export const childrenCall: LeaderCall<{ id: string; from: number }, ChildrenPage> = { name: 'queue-children' }
/** Answers when the job has ended, or after `waitMs`. */
export const jobCall: LeaderCall<{ id: string; waitMs: number }, JobAnswer> = { name: 'queue-job' }
export const jobsCall: LeaderCall<JobsRequest, JobsPage> = { name: 'queue-jobs' }
export const cancelCall: LeaderCall<{ id: string; isRepeat: boolean }, { isCancelled: boolean }> = {
  name: 'queue-cancel',
}
/** Ends the pause that a consumer has asked for. */
export const resumeCall: LeaderCall<object, object> = { name: 'queue-resume' }
export const takeCall: LeaderCall<TakeRequest, Taken> = { name: 'queue-take' }
export const settleCall: LeaderCall<SettleRequest, Settled & { inFlight: number }> = { name: 'queue-settle' }
export const countCall: LeaderCall<object, Counted> = { name: 'queue-count' }
export const roomCall: LeaderCall<{ bytes: number; count: number }, { hasRoom: boolean }> = { name: 'queue-room' }
/** Returns how many of the messages with these sizes the queue can add without dropping any. */
export const fitCall: LeaderCall<{ sizes: readonly number[] }, { count: number }> = { name: 'queue-fit' }
export const deadSummaryCall: LeaderCall<object, DeadSummary> = { name: 'queue-dead-summary' }
export const latestCall: LeaderCall<
  { offset: number },
  { latest?: { attempt: number; token: number; isOver: boolean } }
> = { name: 'queue-latest' }
export const browseCall: LeaderCall<{ from: number; max: number }, Messages & { end: number }> = {
  name: 'queue-browse',
}
/** Reads one message, even if it is finished. */
export const messageCall: LeaderCall<{ offset: number }, Messages> = { name: 'queue-message' }
export const purgeCall: LeaderCall<PurgeRequest, { removed: number }> = { name: 'queue-purge' }
/** Announces a reader of the queue's topic. With `awaitsCopies`, the response waits until the topic is up to `end`. */
export const readCall: LeaderCall<{ awaitsCopies: boolean }, { end: number }> = { name: 'queue-read' }
/** Returns how far each feed of the queue's topic has moved into the log. */
export const absorbedCall: LeaderCall<object, { absorbed: Record<FeedId, number>; isRead: boolean }> = {
  name: 'queue-absorbed',
}
export const eventsCall: LeaderCall<
  { cursor: EventCursor | undefined },
  { cursor: EventCursor; events: GroupEvent[] }
> = { name: 'queue-events' }
/** Returns whether the group has a start. With `start`, gives a new group that start. */
export const beginCall: LeaderCall<{ start?: Start }, { hasBegun: boolean }> = { name: 'group-begin' }
/** Also delivers the records that this start includes. */
export const widenCall: LeaderCall<{ start: Start }, object> = { name: 'group-widen' }
export const groupCountCall: LeaderCall<object, GroupCounts> = { name: 'group-count' }
/** Returns a start that includes each record which the group has not finished. `seeks` changes with each seek. */
export const needsCall: LeaderCall<object, { start: Start; seeks: string }> = { name: 'group-needs' }
export const batchCall: LeaderCall<{ offset: number }, LentBatch> = { name: 'group-batch' }
