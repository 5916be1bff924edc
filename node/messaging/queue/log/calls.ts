/** The calls from any peer to the leader of a queue's log. A call can arrive twice, and at two leaders. */
import type { PeerId } from '../../../base/types.ts'
import type { LeaderCall } from '../../log/contract.ts'
import type { CommitStep } from '../backend.ts'

/**
 * Names a consumer, or one call of `receive`: `PEER/RUN/NAME`. `RUN` is the start time of the peer's process. The name
 * of a call with an attempt id ends with `~` and a hash of that id.
 */
export type Holder = `${string}/${number}/${string}`

export function processOf(holder: Holder): { peer: PeerId; run: number } {
  const [peer, run] = holder.split('/')
  return { peer: peer as PeerId, run: Number(run) }
}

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
  /** Set for a consumer. `room` is its whole credit, which can exceed `max`. */
  readonly seat?: { readonly isExclusive: boolean; readonly room: number; readonly priority?: number | undefined }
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
}

export interface Taken extends Messages {
  /** On the caller's clock, the earliest time at which the leader can have sent this response. */
  readonly asOf: number
  readonly visibilityMs: number
  readonly inFlight: number
  /** Set if the consumer conflicts with a consumer on this peer, because one of them is exclusive. */
  readonly rival?: PeerId
}

/**
 * `unused` returns a message without counting the attempt. `finish` acknowledges a message whoever has it, for a commit
 * that has already happened.
 */
export type Verb = 'ack' | 'nack' | 'extend' | 'unused' | 'rejected' | 'undecodable' | 'finish'
/** Applies to `count` consecutive messages. */
export interface Act {
  readonly verb: Verb
  readonly offset: number
  count: number
  readonly token: number
  readonly ms: number
  /** Whether the act also applies to a message that its consumer has already given back. */
  readonly evenIfReturned: boolean
}

export const encodeAct = (act: Act) => [act.verb, act.offset, act.count, act.token, act.ms, act.evenIfReturned] as const
type WireAct = ReturnType<typeof encodeAct>

export function decodeAct([verb, offset, count, token, ms, evenIfReturned]: WireAct): Act {
  return { verb, offset, count, token, ms, evenIfReturned }
}
export type Lost = 'settled' | 'expired'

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
  /** The number of messages in flight on each peer that has a consumer or holds a message. */
  readonly peers: readonly (readonly [PeerId, number])[]
  readonly isMigrating: boolean
  /** The offset of the next message. Missing during a migration. */
  readonly end?: number | undefined
}

export interface PurgeRequest extends Pick<Counted, 'end'> {
  readonly id: Holder
  readonly keepInFlight: boolean
}

export const takeCall: LeaderCall<TakeRequest, Taken> = { name: 'queue-take' }
export const settleCall: LeaderCall<SettleRequest, Settled & { inFlight: number }> = { name: 'queue-settle' }
export const countCall: LeaderCall<object, Counted> = { name: 'queue-count' }
export const roomCall: LeaderCall<{ bytes: number; count: number }, { hasRoom: boolean }> = { name: 'queue-room' }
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
