/** The interfaces between a queue and its engine. `classic/` is one engine, and `log/` is the other. */

import type { Selector } from '../../base/message/selector/selector.ts'
import type { PullIterator } from '../../base/pull-iterator.ts'
import type {
  ConsumeOptions,
  DeadReason,
  FeedId,
  GroupEvent,
  GroupSettings,
  Headers,
  Message,
  QueueStats,
  QueueSummary,
  Receipt,
  SendOptions,
  Settling,
  TopicName,
} from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { DeliveredRecord } from '../group/delivery/delivered-record.ts'
import type { LoadBudget } from '../group/delivery/load-budget.ts'
import type { Member } from '../group/member.ts'
import type { Codec } from '../topic/codec.ts'
import type { RecordWriter } from '../topic/publisher.ts'
import type { QueueSeat } from './consumers.ts'
import type { Rules } from './rules.ts'
import type { checkReceiveOptions } from './settings.ts'

export type SentRecord = Pick<Receipt, 'feed' | 'index'>
/** On a log, a call gets the messages that an earlier call with its `attemptId` still has in flight. */
export type Receiving = ReturnType<typeof checkReceiveOptions> & { attemptId?: string | undefined }
export type Counts = Pick<QueueStats, 'records' | 'ready' | 'inFlight' | 'delayed'>

export interface LatestDelivery {
  /** False if the record has been delivered again since the receipt was issued. */
  isSame: boolean
  /** True if the visibility timeout of the latest delivery is known to have ended. */
  isOver: boolean
  /** Acknowledges or otherwise settles the latest delivery. This works even if the record is back in the queue. */
  settling: Settling
}

export interface Browsing {
  codec: Codec
  max: number
  offset?: number
  /**
   * A soft limit on the total size of the values. The record that crosses the limit is still returned, so that the
   * caller can tell that the result was cut short.
   */
  bytesMax?: number
  selector?: Selector | undefined
  /** Gets at least the headers that Grapevine itself writes. */
  isWanted?(headers: Headers): boolean
}

/** `group/delivery/consumer.ts` describes the methods. */
export interface EngineConsumer<T> extends PullIterator<DeliveredRecord<T>> {
  readonly isOverLimit: boolean
  /** Undefined for a queue on a log, whose leader applies the priorities of consumers. */
  readonly takesAny?: boolean
  outrank?(isOutranked: boolean): boolean
  /** Once the consumer has ended, resolves when its engine knows that. */
  readonly left?: Promise<void> | undefined
  serveClient(budget: LoadBudget): void
  limit(concurrency: number): void
  select(selector: Selector): void
  offered(isOver: () => boolean): Promise<void>
  endForNow(): void
}

/** Everything but sending, which reaches both engines through `Engines.senderTo`. See `PublicQueue`. */
export interface QueueBackend {
  readonly settings: GroupSettings
  readonly inFlight: number
  open(): Promise<void>
  receive<T>(asked: Receiving, codec: Codec, holder?: object): Promise<DeliveredRecord<T>[]>
  /** Rejects with `GroupInUse` if the consumer conflicts with another, because one of them is exclusive. */
  admit?(seat: QueueSeat): Promise<void>
  consume<T>(codec: Codec, options: ConsumeOptions, seat: QueueSeat): EngineConsumer<T>
  /** Returns undefined if this engine cannot have issued the receipt. */
  byReceipt(receipt: string): Settling | undefined
  latestDelivery(receipt: string): Promise<LatestDelivery | undefined>
  finish(receipt: string): Promise<void>
  duplicateOf(own: SentRecord, options: SendOptions): Promise<(SentRecord & { headers: Headers }) | undefined>
  hasRoom(bytes: number, count: number): Promise<boolean>
  browse<T>(browsing: Browsing): Promise<Message<T>[]>
  browseAll<T>(codec: Codec, selector: Selector | undefined): AsyncIterable<Message<T>>
  /** Whether any unacknowledged message is wanted. */
  has(isWanted: NonNullable<Browsing['isWanted']>): Promise<boolean>
  purge(keepInFlight: boolean, isWanted?: () => boolean): Promise<number>
  counts(): Promise<Counts & { members: readonly Pick<QueueSummary['members'][number], 'peer'>[] }>
  currentCounts(unsettled: number | undefined): Promise<Pick<Counts, 'ready' | 'inFlight'>>
  readyCount(): Promise<number>
  events(): AsyncIterable<GroupEvent>
  drain(): Promise<void>
  /** An engine without a leader needs these three to find the messages that other consumers or peers have. */
  catchUp?(): Promise<void>
  releasePrefetched?(): void
  hasReady?(): Promise<boolean>
}

export interface LogCounts extends Counts, Pick<QueueSummary, 'members'> {
  /** The dead letters that no destination has taken yet. They count as delayed. */
  dying: number
  isMigrating: boolean
}

/**
 * The steps of an atomic commit on a queue's leader. `reserve` and `ack` apply to all of their deliveries, or to none
 * if one has ended. `finish` and `release` end the commit's reservations: they acknowledge or requeue the messages.
 */
export type CommitStep = 'reserve' | 'ack' | 'finish' | 'release'

export interface LogBackend extends QueueBackend {
  /** Resolves with false if `reserve` or `ack` was refused. */
  commit(id: string, step: CommitStep, receipts: readonly string[]): Promise<boolean>
  readonly writer: RecordWriter
  readonly feed: FeedId
  /** `since` is the time at which the queue got its log. */
  readonly log: { readonly name: TopicName; readonly since: number }
  counts(timeoutMs?: number): Promise<LogCounts>
  countHeld(into: Map<object, number>): void
}

export interface LogEngine {
  has(name: TopicName): boolean
  /** Returns undefined unless the queue is on a log. */
  open(name: TopicName): LogBackend | undefined
  opened(): Iterable<LogBackend>
  create(name: TopicName, kind: { isFifo: boolean; wasClassic: boolean }): Promise<void>
}

/** What the log engine needs from the rest of the peer. */
export interface QueueHost {
  /** This peer's size limit for the unacknowledged messages of one queue. */
  readonly bytesMax: number
  settingsOf(name: TopicName, isFifo: boolean): GroupSettings
  rulesOf(name: TopicName): Rules
  isPaused(name: TopicName): boolean
  isDraining(): boolean
  /** Resolves when the destination has confirmed the dead letter. */
  sendDeadLetter(from: TopicName, letter: RecordInput, reason: DeadReason): Promise<void>
  /** Called when this peer has learned that the queue is on a log. */
  onMoved(name: TopicName): void
  /** Returns the end of the queue's topic on this peer, or -1 if only other peers have the topic. */
  topicEndOf(name: TopicName): number | undefined
  openClassic(name: TopicName): Promise<Member>
  /** Returns the topics that have an open subscription on this peer. */
  subscribed(): ReadonlySet<TopicName>
  /** Whether a consumer group or a named subscription reads the queue's topic. */
  hasDurableReaders(name: TopicName): boolean
}
