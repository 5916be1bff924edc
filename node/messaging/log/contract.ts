/** The interface on which all users of the replicated log stand. See docs/internals/replicated-log.md. */

import type { Invariants } from '../../base/invariant.ts'
import type { TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import type { Appender } from './access/appender.ts'
import type { CheckedLogOptions } from './access/settings.ts'
import type { LogEntry } from './catalog/entries.ts'
import type { ReplicaId } from './consensus/replica-id.ts'
import type { Ticket } from './replica/turn-order.ts'
import type { LogPart } from './state/log-part.ts'
import type { Register, Registers } from './state/registers.ts'
import type { AppendItem, AppendOutcome, RegisterRequest } from './transport/message.ts'
import type { RegisterAnswer } from './transport/register-requests.ts'

export type { Ticket }

/** Works on any peer. A partition is named by its topic. Waiting for a leader ends with `NoMajority`. */
export interface ReplicatedLog<R extends Replica = Replica> {
  /** Creates a log, or returns the existing log with this name. Rejects with `LogConflict`. */
  create(name: TopicName, options: CheckedLogOptions): Promise<LogEntry>
  delete(entry: LogEntry): Promise<void>
  /** Returns a sender whose records are stored once and in order, whichever peer leads. */
  appender(
    log: string,
    partition: number,
    topic: TopicName,
    options?: { isQueue?: boolean; hasBlocks?: boolean },
  ): Appender
  /** Returns this peer's replica, if it is open. */
  partition(topic: TopicName): R | undefined
  /** Opens this peer's replica if necessary, and waits briefly for it to catch up. */
  copyOf(topic: TopicName): Promise<R>
  /** Changes a register by compare-and-set. Without `expect`, only reads it. */
  setRegister(topic: TopicName, request: RegisterRequest, timeoutMs?: number): Promise<RegisterAnswer>
  readonly calls: {
    serve<Q, A extends object>(call: LeaderCall<Q, A>, handler: Handler<R, Q, A>): void
    /** A call that fails may have taken effect. If `request` is a function, it is called for each attempt. */
    ask<Q, A extends object>(
      topic: TopicName,
      call: LeaderCall<Q, A>,
      request: Q | ((isLocal: boolean) => Q),
      ms: number,
    ): Promise<A>
    /** Rejects this peer's pending calls to some partitions. */
    fail(isAffected: (topic: TopicName) => boolean, error: unknown): void
  }
  /** Calls `act` after each commit and each change of leader. Returns a function that removes the listener. */
  onChange(topic: TopicName, act: () => void): () => void
  /** Like `onChange`, but only when a leadership may have started or ended. */
  onLeader(topic: TopicName, act: () => void): () => void
}

/** This peer's copy of one partition. A write returns false unless the replica leads and has room. */
export interface Replica {
  readonly topic: TopicName
  readonly voters: readonly ReplicaId[]
  /** A failed check ends the leadership, and keeps this replica out of elections. */
  readonly invariants: Pick<Invariants, 'check'>
  /** The first readable offset, the end of the committed records, and on the leader the end of all records. */
  readonly start: number
  readonly committedEnd: number
  readonly end: number
  /** The committed records from this offset on wait for an open transaction. */
  readonly stableEnd: number
  /** A forced recovery raises `recoveryEpoch`. If it discards committed records, `rewinds` grows too. */
  readonly rewinds: { readonly length: number }
  readonly recoveryEpoch: number
  readonly registers: Pick<Registers, 'get' | 'names' | 'committed' | 'committedNames' | 'size' | 'version'>
  /** Reads the next committed records, without markers and aborted records. Undefined if none can be read now. */
  read(offset: number, end?: number): Promise<LogPart | undefined>

  readonly term: number
  readonly isLeading: boolean
  /** Identifies this replica's time as the leader. Unlike the term, it stays the same during a change of voters. */
  readonly leadership: object | undefined
  /** Whether this replica leads and has committed its first batch, and therefore knows all earlier commits. */
  readonly isOpeningCommitted: boolean
  /** Throws `RecordTooLarge`. The leadership tends to move to the `source` that sends the most. */
  /** Returns the size on disk of the records from `offset` on. */
  bytesFrom(offset: number): number
  append(append: Append, onOutcomes: OnOutcomes, source?: ReplicaId): boolean
  setRegister(request: RegisterRequest, onCommitted: (register: Register | undefined) => void): boolean
  /** Changes several registers atomically and unconditionally. The caller limits their number and size. */
  setRegisters(values: ReadonlyMap<string, Uint8Array>): boolean
  /** Calls `act` when a further commit has proved the leadership and all earlier writes, or never. */
  confirm(act: () => void): void
  /** Call this before a request that has a ticket takes effect. Returns false if the request needs a new ticket. */
  enter(ticket: Ticket, subjects: readonly string[]): boolean
  /** Invites another voter to lead, because this leader cannot read its own records. */
  handOver(): void
  /** Removes the records before `offset`, which must be committed. */
  removeBefore(offset: number): void
  /** Compacts the records before `offset`, if their uncompacted batches take at least `bytesMin` on disk. */
  compactBefore(offset: number, bytesMin: number): void
}

/** A request to append records. They come from one publisher, and are ordered by sequence number. */
export interface Append {
  readonly publisher: string
  readonly floor: number
  /** If true, the value of each record is a block (see `wire/block.ts`). */
  readonly hasBlocks?: boolean | undefined
  readonly items: readonly (AppendItem & { readonly record: Omit<RecordInput, 'time'> })[]
  readonly screen?: Screen
  /** Set for the leader's own records. Like registers, no lack of room holds them back. */
  readonly isExempt?: boolean
  /**
   * Called with the number of leading items that the leader has taken, unless that is 0. Returns registers, which
   * commit together with those items. The items must be new, and must fit into one batch.
   */
  readonly onTaken?: (count: number) => ReadonlyMap<string, Uint8Array>
}

/** Lets the log's user decide about each new record. It replaces the `expect` conditions. */
export interface Screen {
  /** Returns the offset of the original if the record is a duplicate, and undefined to append the record. */
  judge(item: Append['items'][number]): number | 'full' | undefined
  onAdded(offset: number, record: RecordInput): void
}

export type OnOutcomes = (outcomes: AppendOutcome[]) => void

/** Identifies one kind of call. The field `types` is never set, and only carries the types. */
export interface LeaderCall<Request, Answer> {
  readonly name: string
  readonly types?: [Request, Answer]
}

/** Resolves with undefined to decline the call, which the caller then sends again. */
export type Handler<R, Q, A> = (replica: R, request: Q) => Promise<A | undefined> | A | undefined
