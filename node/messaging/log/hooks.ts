/** The questions that the replicated log asks of its users, and the news that it gives them. */

import type { PeerId, TopicName } from '../../base/types.ts'
import type { LogEntry } from './catalog/entries.ts'
import type { ReplicaId } from './consensus/replica-id.ts'
import type { Append, OnOutcomes, Replica } from './contract.ts'
import type { Finished } from './snapshot/base-move.ts'
import type { Register } from './state/registers.ts'
import type { MemberReport } from './transport/message.ts'

export interface LogHooks {
  /** Passes an appender's records to `Replica.append`, possibly changed. Returns false if they must be sent again. */
  append(replica: Replica, append: Append, onOutcomes: OnOutcomes, source: ReplicaId): boolean
  /** Whether the leadership may move merely for the sake of balance. */
  mayTransfer(topic: TopicName): boolean
  /** Whether leaders must hear this peer even if it has no replica. */
  needsHeartbeats(): boolean
  /** Can replace the log's own error. */
  noMajority(topic: TopicName, missing: PeerId[], advice: string): Error | undefined
  /** See `BacklogSources` for these two. */
  neededHere(registers: Replica['registers']): number
  neededElsewhere(entry: LogEntry, topic: TopicName): Promise<number>
  /** Returns the records that compaction may drop from a log that is not compacted by key. */
  finishedIn(stored: Pick<Replica, 'registers'>): Finished
  /** Fills `PartitionView.groups`. */
  groupsIn(registers: Iterable<string>): string[]
  /** Answers a read of a register that carries a heartbeat. */
  onReport(topic: TopicName, name: string, report: MemberReport): Promise<Register | undefined>
  /** Receives `RegisterService.notify`. */
  onNotice(topic: TopicName): void
  /** `entry` is undefined if the log was deleted. */
  onLog(id: string, entry: LogEntry | undefined): void
  onGrown(topics: readonly TopicName[], from: number): Promise<void>
  /** Like the methods of `ReplicatedLog`, for all partitions. */
  onChange(topic: TopicName): void
  onLeader(topic: TopicName): void
  /** Called every `limits.logTickMs`. */
  tick(): void
}
