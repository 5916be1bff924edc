/** What the lending core needs from the rest of the peer. `peer/assemble/queue-host.ts` provides it. */

import type { FeedId, TopicName } from '../../base/types/common.ts'
import type { DeadReason, GroupSettings } from '../../base/types/group.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { FamilyRequest } from './calls.ts'
import type { GroupEntry, QueueLog } from './catalog.ts'
import type { Start } from './feeder/start.ts'
import type { Rules } from './rules.ts'

export interface QueueHost {
  /** This peer's size limit for the unacknowledged messages of one queue. */
  readonly bytesMax: number
  readonly placement: Pick<ReplicaPlacement, 'carry' | 'drop' | 'openedLog' | 'retention'>
  readonly importer: Importer
  settingsOf(log: QueueLog): GroupSettings
  rulesOf(name: TopicName): Rules
  isCompacted(topic: TopicName): boolean
  /** Returns when a queue of this name was last deleted, or 0. */
  deletedAt(name: TopicName): number
  /** Gives a queue its log. Rejects with `NoMajority`. */
  create(name: TopicName): Promise<unknown>
  /** Resolves when the destination has confirmed the dead letter. */
  sendDeadLetter(from: QueueLog, letter: RecordInput, reason: DeadReason): Promise<void>
  /** Resolves when the parent's queue has stored the child's ending, or has no use for it. */
  tellFamily(queue: TopicName, request: FamilyRequest): Promise<unknown>
  /** Called when this peer has learned of a log. */
  onLog(log: QueueLog): void
  /** Called again and again while this peer has a replica of the log. */
  onReplica(log: QueueLog): void
  /** Called when a consumer on this peer learns that retention has removed records which its group still needed. */
  onSkipped(group: GroupEntry, count: number): void
  /** Returns the end of the queue's topic on this peer, or -1 if only other peers have the topic. */
  topicEndOf(name: TopicName): number | undefined
  /** Returns the topics that have an open subscription on this peer. */
  subscribed(): ReadonlySet<TopicName>
  /** Whether a consumer group or a named subscription reads the queue's topic. */
  hasDurableReaders(name: TopicName): boolean
}

/** Tells a leader what happened to records before its queue or group had a log. See `node/upgrade`. */
export interface Importer {
  /** Resolves with undefined if nothing is stored. Rejects with `ReadTimeout` while no running peer has it. */
  progressOf(log: QueueLog, isFirst: boolean): Promise<ImportedProgress | undefined>
  /** Whether this peer's disk can take a copy of the topic. If not, the operator has been told. */
  hasRoom(topic: TopicLog): boolean
  onProgress(queue: TopicName, moved: number, isDone: boolean): void
}

export interface ImportedProgress {
  readonly start: Start
  /** Applications have seen fencing tokens up to this one. */
  readonly token: number
  /** Returns the index before which all records of the feed are acknowledged. */
  doneBefore(feed: FeedId): number
  standingOf(feed: FeedId, index: number, record: { key: string | undefined; dedupId?: string }): ImportedStanding
}

/** An unacknowledged record stays hidden until `until`. */
export type ImportedStanding = 'done' | 'purged' | { readonly attempts: number; readonly until: number }
