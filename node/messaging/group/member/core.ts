import { sleep } from '../../../base/async.ts'
import { EventStream } from '../../../base/events.ts'
import { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Random } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { DeadReason, GroupEvent, PeerId, TopicName } from '../../../base/types.ts'
import type { RecordInput } from '../../../base/wire/body.ts'
import type { TopicRegistry } from '../../../cluster/registry/topics.ts'
import { ConditionWaiters } from '../../../network/sync/condition-waiters.ts'
import type { Sync } from '../../../network/sync/sync.ts'
import { SteadyClock } from '../../../storage/feed/steady.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import type { ReplicaPlacement } from '../../topic/placement.ts'
import type { OnLimit } from '../../topic/stall-alerts.ts'
import type { Topics } from '../../topic/topics.ts'
import { Attendant } from '../delivery/attendant.ts'
import { Backlog } from '../delivery/backlog.ts'
import type { DeliveryLog } from '../delivery/delivery-log.ts'
import type { Dispatcher } from '../delivery/dispatcher.ts'
import type { Duplicates } from '../delivery/duplicates.ts'
import type { LengthLimit } from '../delivery/length-limit.ts'
import type { LoadBudget } from '../delivery/load-budget.ts'
import { LocalConsumers } from '../delivery/local-consumers.ts'
import type { Reader, ReaderOptions } from '../delivery/reader.ts'
import type { Receipts } from '../delivery/receipts.ts'
import { RecordReports } from '../delivery/record-reports.ts'
import { type IsInvisible, visibilityOf } from '../delivery/visibility.ts'
import { ControlLog } from '../journal/control-log.ts'
import { GroupState } from '../journal/group-state.ts'
import { SharedSettings } from '../journal/shared-settings.ts'
import { SnapshotWriter } from '../journal/snapshot-writer.ts'
import { LastBeats } from '../last-beats.ts'
import type { EmptyCheck } from '../lending/empty-check.ts'
import { WorkSharing } from '../lending/work-sharing.ts'
import { LimitWatch } from '../limit-watch.ts'
import type { DeadLetters, Member } from '../member.ts'
import type { Admission } from '../membership/admission.ts'
import { Heartbeat } from '../membership/heartbeat.ts'
import type { Pulses } from '../membership/pulses.ts'
import { QuorumCommit } from '../membership/quorum-commit.ts'
import { Rest } from '../membership/rest.ts'
import type { Rivals } from '../membership/rivals.ts'
import { beatMsOf, Roster } from '../membership/roster.ts'
import { slotCount } from '../membership/slots.ts'
import type { FinderParts } from '../picking/finder.ts'
import type { Pickers } from '../picking/pickers.ts'
import type { CheckedGroupOptions } from '../settings.ts'
import { Beating } from './beating.ts'
import { ControlMessages } from './control-messages.ts'
import { Opener } from './opener.ts'
import { QueueMember } from './queue-member.ts'
import { Settlements } from './settlements.ts'

const pollMs = 50

export interface MemberParts {
  me: PeerId
  topics: Topics
  placement: ReplicaPlacement
  sync: Sync
  registry: TopicRegistry
  rivals: Rivals
  admission: Admission
  pulses: Pulses
  clock: Clock
  random: Random
  onMisbehaved(peer: PeerId, reason: string): void
  isRemoved?: (peer: PeerId) => boolean
  /** Whether this peer's full disk has refused records of the topic, and whether the other peer has stored them. */
  hasRefused?: (topic: TopicName) => boolean
  hasOutlasted?: (peer: PeerId) => boolean
  isAnyLowOnDisk?: () => boolean
  onLimit: OnLimit
  newLoadBudget(): LoadBudget
  /** Resolves when the commits that were unfinished at the peer's start have acknowledged their messages. */
  recovery?(): Promise<void> | undefined
  deadLettersOf(member: Member): DeadLetters
  sendDeadLetter(member: Member, letter: RecordInput, reason: DeadReason): Promise<void>
}

export interface MemberOptions extends CheckedGroupOptions {
  topic: TopicName
  group: string
  control: TopicName
  attributesOf: ReaderOptions['attributesOf']
  onFailed(): void
  /** Whether the peer is shutting down and waiting for its in-flight records to be settled. */
  isDraining(): boolean
}

/** The parts of a member that exist only after the group has been opened. */
export interface Opened {
  /** When the group was opened, by the monotonic clock. */
  readonly at: number
  readonly log: TopicLog
  readonly reader: Reader
  readonly duplicates: Duplicates
  readonly dispatcher: Dispatcher
  readonly deliveryLog: DeliveryLog
  /** `emptyCheck` and `lengthLimit` exist only for queues. */
  readonly emptyCheck: EmptyCheck | undefined
  readonly lengthLimit: LengthLimit | undefined
  readonly finderParts: FinderParts
}

export class MemberCore {
  readonly options: MemberOptions
  readonly events = new EventStream<GroupEvent>()
  readonly receipts: Receipts
  readonly member: Member
  readonly opener: Opener = new Opener(this)
  readonly control: ControlMessages = new ControlMessages(this)
  readonly beating: Beating = new Beating(this)
  readonly settlements: Settlements = new Settlements(this)
  readonly queue: QueueMember = new QueueMember(this)
  readonly parts: MemberParts
  /** A monotonic clock. For the timestamps of events, use the wall clock `parts.clock` instead. */
  readonly clock: SteadyClock
  readonly roster: Roster
  readonly state: GroupState
  readonly lastBeats = new LastBeats()
  readonly sharedSettings: SharedSettings
  readonly heartbeat: Heartbeat
  readonly rest: Rest
  readonly backlog: Backlog
  readonly controlLog: ControlLog
  readonly quorumCommit: QuorumCommit | undefined
  readonly consumers = new LocalConsumers()
  readonly attendant: Attendant
  readonly sharing: WorkSharing
  readonly isInvisible: IsInvisible
  readonly snapshots: SnapshotWriter
  readonly reports: RecordReports
  readonly watch: LimitWatch
  readonly carried: TopicName[] = []
  /** Undefined until this peer has opened the group. */
  opened: Opened | undefined
  /** Undefined until a consumer has a selector, or the queue has a record of a message group. */
  pickers: Pickers | undefined
  hasGroups = false
  /** A peer that created this quorum group at the same time as we did. Its first heartbeats may still be in transit. */
  cofounder: PeerId | undefined
  handedOverAt = Number.NEGATIVE_INFINITY
  arriving: Promise<unknown> | undefined
  isRead = false
  readonly settling: ConditionWaiters
  readonly receiptLog: DeliveryLog
  failure: unknown
  isClosed = false
  goneListeners: readonly (() => void)[] = []

  constructor(member: Member, parts: MemberParts, options: MemberOptions) {
    this.member = member
    const { me, topics, sync } = parts
    const { settings, control } = options
    const clock = new SteadyClock(parts.clock)
    this.parts = parts
    this.clock = clock
    this.settling = new ConditionWaiters(clock)
    this.options = options
    this.attendant = new Attendant(member, parts)
    this.backlog = new Backlog({ inLogOrder: slotCount(settings.type) === 1, settings })
    this.events.forget()
    const invariants = new Invariants(clock.tasks, `the group of ${control}`, () => this.roster.leave())
    this.roster = new Roster({
      invariants,
      me,
      run: clock.now(),
      settings,
      hasRead: (tails) => this.controlLog.hasRead(tails),
      isLinked: () => sync.friends().length > 0,
      isRemoved: parts.isRemoved,
      pulses: parts.pulses,
    })
    this.heartbeat = new Heartbeat(clock, beatMsOf(settings), () => this.beating.beat())
    this.rest = new Rest({
      me,
      control,
      beatMs: beatMsOf(settings),
      clock,
      heartbeat: this.heartbeat,
      roster: this.roster,
      pulses: parts.pulses,
      rivals: parts.rivals,
      hasRecords: () => this.hasRecords,
      hasOpenRecords: () => this.opened?.reader.isAllDone === false,
      onRest: () => parts.admission.leave(member),
    })
    this.state = new GroupState({
      me,
      onDone: (slot, feed, indexes) => {
        this.settlements.onDone(feed, indexes)
        const here = this.opened?.dispatcher.onDone(slot, feed, indexes) ?? []
        for (const index of here) this.reports.addDoubleDelivery(slot, feed, index)
        return here
      },
      onDoneByReceipt: (slot, feed, indexes) => this.settlements.onDoneByReceipt(slot, feed, indexes),
      onDeliveredTwice: (id, peers) =>
        this.events.emit({ type: 'delivered-twice', id, peers, time: parts.clock.now() }),
    })
    this.sharedSettings = new SharedSettings(options, this.state)
    this.controlLog = new ControlLog({
      control,
      topics,
      sync,
      clock,
      onMessage: (message, by, time) => this.control.onMessage(message, by, time),
      onInvalid: (by) => parts.onMisbehaved(by, "wrote an invalid message to a group's control topic"),
      deletedAt: () => parts.registry.deletedAt(control),
    })
    this.sharing = new WorkSharing({
      invariants,
      me,
      clock,
      random: parts.random,
      backlog: this.backlog,
      isQueue: options.attributesOf !== undefined,
      settings,
      send: (message) => this.controlLog.append(message),
      onOffer: () => this.consumers.onOffer(),
      mayLend: (peer, slot, term) => this.#mayLend(peer, slot, term),
    })
    const [controlLog, state, roster, sharing] = [this.controlLog, this.state, this.roster, this.sharing]
    const { progress } = state
    this.isInvisible = visibilityOf({ backlog: this.backlog, progress, clock, loans: sharing.loans, settings })
    this.reports = new RecordReports(state, controlLog)
    this.watch = new LimitWatch(options, parts.onLimit)
    if (settings.quorum)
      this.quorumCommit = new QuorumCommit({ me, leaseMs: settings.leaseMs, roster, controlLog, clock })
    this.receiptLog = this.settlements.newReceiptLog()
    this.receipts = this.settlements.newReceipts()
    this.snapshots = new SnapshotWriter({ me, clock, controlLog, state, roster, sharing })
  }

  pollDelay(): Promise<void> {
    return sleep(this.clock, pollMs)
  }

  /**
   * Whether `peer` may lend records of `slot`. This is true if `peer` holds the slot and `term` is the slot's current
   * term.
   *
   * If the slot has no holder, our own peer counts as the holder. The loans that our peer made before a restart
   * therefore stay valid until a member takes over the slot.
   */
  #mayLend(peer: PeerId, slot: number, term: number): boolean {
    const holder = this.roster.holderOf(slot)
    const isOurs = peer === this.parts.me && holder === undefined
    return (holder === peer || isOurs) && this.roster.terms()[slot] === term
  }

  get isHeard(): boolean {
    return this.quorumCommit === undefined || this.roster.isLeaseValid(this.clock.now())
  }

  get hasRecords(): boolean {
    const { borrowed, loans } = this.sharing
    return this.backlog.size + this.backlog.delayed > 0 || !loans.isEmpty || borrowed?.isIdle === false
  }

  giveUp(error: unknown): void {
    if (this.failure !== undefined) return
    this.failure = error
    this.consumers.fail(error)
    this.options.onFailed()
    for (const act of this.goneListeners) act()
    this.member.close().catch(this.clock.tasks.reporting('close a group', operatingErrors))
  }

  /**
   * Whether our view of the group may be out of date. That is the case if many control messages are unread. It is also
   * the case if messages are missing and no snapshot covers them yet.
   */
  get isBehind(): boolean {
    return this.controlLog.unread > limits.groupUnreadMax || this.controlLog.hasGaps()
  }
}
