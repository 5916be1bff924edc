/**
 * Lets the members of a queue lend records to each other, and tracks how many records each member has. See
 * docs/internals/queues.md, "Lending".
 */

import type { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import type { Random, Timer } from '../../../base/ports.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { FeedId, GroupSettings, PeerId } from '../../../base/types.ts'
import type { SteadyClock } from '../../../storage/feed/steady.ts'
import type { Backlog } from '../delivery/backlog.ts'
import type { Delivery, LoadedRecord } from '../delivery/delivery.ts'
import type { DeliveryLog } from '../delivery/delivery-log.ts'
import type { Dispatcher } from '../delivery/dispatcher.ts'
import type { GroupMessage, WaitMessage } from '../journal/message.ts'
import { Indexes } from '../progress/indexes.ts'
import { BorrowedRecords, type BorrowedRecordsOptions } from './borrowed-records.ts'
import { LentRecords, type LentRecordsOptions } from './lent-records.ts'
import { type Lend, Loans, type LoansOptions } from './loans.ts'

export interface Counts {
  out: number
  delayed: number
}

interface MemberCounts extends Counts {
  ready: number
  stuck?: Beat['stuck']
  run?: number | undefined
  /**
   * The latest period in which the member had records in flight. The period ends (`until`) one lease duration after the
   * member last reported having records in flight.
   */
  busy?: { since: number; until: number } | undefined
}

export interface WorkSharingOptions extends Pick<LoansOptions, 'mayLend'> {
  clock: SteadyClock
  invariants: Invariants
  me: PeerId
  random: Random
  backlog: Backlog
  isQueue: boolean
  /** The group's settings, which may change at any time. */
  settings: Readonly<Pick<GroupSettings, 'leaseMs' | 'keepInFlight'>>
  send(message: GroupMessage): Promise<unknown>
  onOffer(): void
}

type Beat = Extract<GroupMessage, { type: 'beat' }>
type SharingMessage = Extract<GroupMessage, { type: 'stock' | 'ask' | 'pick' | 'lend' | 'return' }>

/** A member whose consumers have taken no record for this long asks the other members to take its records first. */
const stuckMs = 250

export class WorkSharing {
  readonly loans: Loans
  readonly #options: WorkSharingOptions
  readonly #counts = new Map<PeerId, MemberCounts>()
  #dispatcher: Dispatcher | undefined
  #lent: LentRecords | undefined
  #borrowed: BorrowedRecords | undefined
  #deliveryLog: DeliveryLog | undefined
  #announcedAt = Number.NEGATIVE_INFINITY
  #isAnnounced = false
  #timer: Timer | undefined

  constructor(options: WorkSharingOptions) {
    this.#options = options
    const onRescheduled = (feed: FeedId, index: number, at: number) => this.#dispatcher?.reschedule(feed, index, at)
    this.loans = new Loans({ ...options, onRescheduled })
  }

  begin(
    parts: Omit<LentRecordsOptions & BorrowedRecordsOptions, 'me' | 'clock' | 'send' | 'onAcked' | 'onSettled'>,
  ): void {
    const { me, clock, send, onOffer } = this.#options
    const onAcked = ({ slot, feed, index }: Delivery) => parts.dispatcher.onDone(slot, feed, new Indexes(index))
    const onSettled = () => {
      parts.dispatcher.serve()
      onOffer()
    }
    this.#dispatcher = parts.dispatcher
    this.#deliveryLog = parts.deliveryLog
    this.#lent = new LentRecords({ ...parts, send, clock }, this.#options.invariants)
    this.#borrowed = new BorrowedRecords({ ...parts, me, clock, send, onAcked, onSettled })
  }

  beatFields(): Required<Pick<Beat, 'counts' | 'ready'>> & Pick<Beat, 'stuck'> {
    const { backlog, clock, isQueue } = this.#options
    const { inFlight, delayed } = backlog
    const isWaiting = isQueue && backlog.ready > 0 && clock.now() - (this.#dispatcher?.assignedHereAt ?? 0) >= stuckMs
    // A member whose consumers are idle gives up its slots instead.
    const isStuck = isWaiting && (this.#dispatcher?.inFlightHere || this.#borrowed?.isIdle === false)
    const next = isStuck ? backlog.next : undefined
    const stuck: Beat['stuck'] = next && [next.priority ?? limits.queuePriority, next.time]
    return { counts: [inFlight, delayed], ready: this.#announceReady(), ...(stuck && { stuck }) }
  }

  onBeat(by: PeerId, { run, counts: [out, delayed] = [0, 0], ready = 0, stuck }: Beat): void {
    const { run: known = run, busy, stuck: before } = this.#counts.get(by) ?? {}
    // The member restarted before it was declared dead, so it no longer has the records that it had borrowed.
    if (run > known) this.forgetDead((peer) => peer === by)
    // `run` increases with each restart of the member. Store the highest value seen so far. Otherwise a delayed
    // heartbeat from before a restart would lower the value, and the next heartbeat would look like another restart.
    this.#counts.set(by, {
      out,
      delayed,
      ready,
      stuck: by === this.#options.me ? undefined : stuck,
      run: Math.max(run, known),
      busy: out > 0 ? this.#busyFor(busy) : busy,
    })
    if (before !== undefined) this.#dispatcher?.serve()
    if (ready > 0) this.#options.onOffer()
  }

  /**
   * Handles a `work` message, in which member `by` announces delivery attempts and its number of ready records.
   *
   * `isServing` is true if the member has just delivered records. We then mark the member as busy. Its heartbeats may
   * never show it as busy, because a record can be delivered and acknowledged between two heartbeats.
   */
  onDeliveries(by: PeerId, ready: number, isServing: boolean): void {
    const known = this.#counts.get(by)
    const busy = isServing ? this.#busyFor(known?.busy) : known?.busy
    this.#counts.set(by, { out: 0, delayed: 0, ...known, ready, busy })
    if (ready > 0) this.#options.onOffer()
  }

  /** Handles a lending message. `isOld` is true if the message was written long before it arrived. */
  onMessage(by: PeerId, message: SharingMessage, isOld: boolean): void {
    const { me, onOffer } = this.#options
    switch (message.type) {
      case 'stock':
        this.#counts.set(by, { out: 0, delayed: 0, ...this.#counts.get(by), ready: message.ready })
        if (message.ready > 0) onOffer()
        break
      case 'ask':
        if (message.to !== me || by === me) break
        this.#isAnnounced = false
        this.#lent?.onAsk(by, message)
        break
      case 'pick':
        // If answering fails, the borrower asks again.
        if (message.to === me && by !== me && !isOld)
          this.#lent?.onPick(by, message).catch(this.#options.clock.tasks.reporting('lend records', operatingErrors))
        break
      case 'lend':
        if (isOld) this.loans.onMissed()
        else this.#onLend(by, message)
        break
      case 'return':
        if (message.to === me) this.#lent?.onReturn(by, message)
        if (isOld) this.loans.onMissed()
        else this.loans.onReturn(by, message)
        break
      default:
        message satisfies never
    }
  }

  onDoneByReceipt(feed: FeedId, indexes: Indexes): void {
    if (this.#borrowed?.isIdle === false) for (const index of indexes) this.#borrowed.onReceipt({ feed, index })
  }

  /**
   * Handles a `wait` control message, which reports that applications have used receipts. Each receipt was used either
   * to nack a record or to extend the record's visibility timeout.
   */
  onReceipts({ records, receipts = [] }: WaitMessage, since: number): void {
    const now = this.#options.clock.now()
    for (const [i, use] of receipts.entries()) {
      const record = records[i]
      if (record === undefined) return
      const [slot, feed, index, ms] = record
      const [attempt, isRefused] = use
      const until = Math.max(now, since + ms)
      this.loans.onReceipt(record, use, since)
      this.#borrowed?.onReceipt({ feed, index, attempt }, isRefused ? undefined : until)
      this.#dispatcher?.onReceipt({ slot, feed, index, ms: until - now }, attempt, isRefused)
    }
  }

  forgetDead(isDead: (peer: PeerId) => boolean): void {
    for (const [peer, counts] of this.#counts) if (counts.stuck !== undefined && isDead(peer)) this.#unstick(counts)
    for (const peer of this.#counts.keys()) if (isDead(peer)) this.#counts.delete(peer)
    // Take lent records back from dead borrowers, unless `keepInFlight` is set. With that setting, a record stays in
    // flight until its visibility timeout expires, even if its consumer has died.
    const isOver = this.#options.settings.keepInFlight ? () => false : isDead
    this.#lent?.takeBackFromDead(isOver)
    this.loans.expire(isOver)
  }

  /**
   * Returns the number of ready records to report in a message. Undefined if the group is not a queue, because only
   * queues lend records.
   */
  readyCount(): number | undefined {
    return this.#options.isQueue ? this.#announceReady() : undefined
  }

  /**
   * Announces that this member has ready records, so that idle members can borrow them. Call this after the local
   * consumers have taken all the records that they have room for.
   */
  onServed(): void {
    const { backlog, clock, isQueue } = this.#options
    if (!isQueue || this.#isAnnounced || backlog.ready === 0 || this.#timer !== undefined) return
    // Use the longer delay if we are about to announce delivery attempts. That announcement also contains the number of
    // ready records, so a separate offer may become unnecessary.
    const wait = this.#deliveryLog?.isCollecting ? limits.groupStockMs : limits.groupStockSoonMs
    const at = Math.max(clock.now() + wait, this.#announcedAt + limits.groupStockMs)
    this.#timer = clock.after(at - clock.now(), () => this.#writeReady(at))
  }

  /**
   * Call this when a record has been requeued. Resolves when a local consumer has taken the record, or when we have
   * offered the record to other members.
   */
  async announceReturned(): Promise<void> {
    const { backlog, isQueue, send } = this.#options
    if (!isQueue) return
    await this.#deliveryLog?.contributed()
    if (!this.#isAnnounced && backlog.ready > 0)
      await send({ type: 'stock', ready: this.#announceReady() }).catch(expecting(...operatingErrors))
  }

  sum(live: readonly PeerId[]): Counts {
    const { inFlight, delayed } = this.#options.backlog
    const sum = { out: inFlight, delayed }
    for (const [peer, theirs] of this.#counts) {
      if (peer === this.#options.me || !live.includes(peer)) continue
      sum.out += theirs.out
      sum.delayed += theirs.delayed
    }
    return sum
  }

  /**
   * The number of records in flight on all members. The records of a dead member are still included until we write our
   * next heartbeat.
   */
  get inFlight(): number {
    let sum = this.#options.backlog.inFlight
    for (const [peer, { out }] of this.#counts) if (peer !== this.#options.me) sum += out
    return sum
  }

  isBusyElsewhere(since: number, live: readonly PeerId[]): boolean {
    const { me, clock } = this.#options
    const now = clock.now()
    return live.some((peer) => {
      const busy = peer === me ? undefined : this.#counts.get(peer)?.busy
      return busy !== undefined && busy.since <= since && busy.until > now
    })
  }

  /** Returns a member that is stuck with a record which should be delivered before our own next record. */
  get overdue(): [PeerId, MemberCounts] | undefined {
    for (const entry of this.#counts) {
      const { stuck } = entry[1]
      const own = stuck && this.#options.backlog.next
      // Tenants take turns, whatever the ages of their records.
      if (stuck === undefined || own === undefined || own.tenant !== undefined) continue
      if ((stuck[0] - (own.priority ?? limits.queuePriority) || own.time - stuck[1]) > 0) return entry
    }
    return undefined
  }

  /** Borrows records from a live member that has ready records. Returns undefined if there is no such member. */
  borrow(max: number, live: readonly PeerId[], runs = false): Promise<LoadedRecord[]> | undefined {
    const { me, random } = this.#options
    const { overdue } = this
    if (overdue !== undefined && live.includes(overdue[0])) return this.#borrowOverdue(overdue[0], max, runs)
    if (overdue !== undefined) this.#unstick(overdue[1])
    const lenders = [...this.#counts].filter(([peer, { ready }]) => ready > 0 && peer !== me && live.includes(peer))
    const [peer, counts] = lenders[Math.floor(random.float() * lenders.length)] ?? []
    if (peer === undefined || counts === undefined) return undefined
    // Assume that the lender gives us all `max` records. The lender's next control message corrects this estimate.
    counts.ready = Math.max(0, counts.ready - max)
    return this.#borrowed?.ask(peer, max, runs)
  }

  async #borrowOverdue(peer: PeerId, max: number, runs: boolean): Promise<LoadedRecord[]> {
    const lent = (await this.#borrowed?.ask(peer, max, runs)) ?? []
    const [counts, last] = [this.#counts.get(peer), lent.at(-1)]
    if (counts?.stuck === undefined) return lent
    if (last === undefined) this.#unstick(counts)
    else counts.stuck = [counts.stuck[0], last.batch.head.fields.time + last.batch.records.timeDelta(last.at)]
    this.#dispatcher?.serve()
    return lent
  }

  #unstick(counts: MemberCounts): void {
    counts.stuck = undefined
    this.#dispatcher?.serve()
  }

  get borrowed(): BorrowedRecords | undefined {
    return this.#borrowed
  }

  close(): void {
    this.#timer?.cancel()
    this.#borrowed?.close()
  }

  #busyFor(busy: MemberCounts['busy']): MemberCounts['busy'] {
    const { clock, settings } = this.#options
    const now = clock.now()
    return { since: busy !== undefined && busy.until > now ? busy.since : now, until: now + settings.leaseMs }
  }

  #onLend(from: PeerId, lend: Lend): void {
    const records = this.loans.onLend(from, lend)
    const { me } = this.#options
    if (lend.to === me && from !== me) this.#borrowed?.onLend(from, { ...lend, records })
  }

  #writeReady(at: number): void {
    const { backlog, send, clock } = this.#options
    this.#timer = undefined
    if (this.#isAnnounced || backlog.ready === 0) return
    if (this.#announcedAt > at - limits.groupStockMs) this.onServed()
    else clock.tasks.run('offer records', send({ type: 'stock', ready: this.#announceReady() }), operatingErrors)
  }

  #announceReady(): number {
    const { backlog, clock } = this.#options
    this.#announcedAt = clock.now()
    this.#isAnnounced = backlog.ready > 0
    return backlog.ready
  }
}
