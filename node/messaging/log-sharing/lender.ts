/**
 * Holds one generation of a shared group on the leader of a partition, and lends its records to consumers on any peer.
 * Inputs only change the state, and `#lend` then decides. See docs/internals/logs.md.
 */

import { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import type { LogContext } from '../log/context.ts'
import { decodeMembers, memberPrefix, peerOfMember } from '../log-progress/members.ts'
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import type { ProgressStore } from '../log-progress/progress-store.ts'
import { refuse } from '../log-progress/refusal.ts'
import { partNameOf } from '../topic/traffic.ts'
import type {
  ConsumerRef,
  GroupDescription,
  JoinRequest,
  LoanHeader,
  Return,
  Settlements,
  SharingMode,
} from './calls.ts'
import { DispatchRate } from './dispatch-rate.ts'
import { type Label, labelOf } from './label.ts'
import { hasEnded, outcomeOf, withPending } from './pending-acks.ts'
import { Roster } from './roster.ts'
import { Seat } from './seat.ts'
import { checkTerms, hasOneActive, Seating } from './seating.ts'
import { Supply, type Waiting } from './supply.ts'

export class Lender {
  readonly store: ProgressStore
  readonly roster: Roster
  readonly #logs: LogContext<BlockReplica>
  readonly #partition: BlockReplica
  readonly #group: string
  /** After a failed assertion, this leader lends no more of the group's records. */
  readonly #invariants: Invariants
  readonly #unwatch: () => void
  readonly #rate: DispatchRate
  /** No earlier leader has lent the records from `offset` on. `time` is when the wait for its consumers began. */
  readonly #takeover: { readonly offset: number; readonly time: number }
  #mode: SharingMode
  #seating = new Seating([])
  /** Undefined while the group has no consumers, so that an idle group keeps no records in memory. */
  #supply: Supply | undefined
  /** How many more records the consumers may have together. Set at the start of each round of lending. */
  #room = 0
  #readsUncommitted = false
  #willLend = false
  #isDeciding = false
  #isClosed = false

  constructor(
    logs: LogContext<BlockReplica>,
    partition: BlockReplica,
    group: string,
    store: ProgressStore,
    { isNew = false } = {},
  ) {
    const { members, mode = 'shared' } = decodeMembers(partition.registers.get(memberPrefix + group))
    this.#logs = logs
    this.#partition = partition
    this.#group = group
    this.#rate = new DispatchRate(partition)
    this.#invariants = new Invariants(logs.clock.tasks, `group ${group} on ${partition.topic}`)
    this.#takeover = { offset: partition.committedEnd, time: logs.steady.now() }
    this.#mode = mode
    this.store = store
    this.roster = new Roster(isNew ? [] : members, logs.steady.now())
    this.#unwatch = logs.onChange(partition.topic, () => this.lendSoon())
  }

  get label(): Label {
    return labelOf(this.#partition, this.#group, this.store.shared.generation)
  }

  /** Returns undefined if the consumer must wait for the consumers of the previous leader. Throws `SharingRefused`. */
  join(request: JoinRequest): Seat | undefined {
    const { roster } = this
    const { consumer, session, terms, generation } = request
    const before = roster.seatOf(consumer)
    if (generation !== undefined && generation !== this.store.shared.generation) refuse('moved')
    if (before !== undefined && before.session >= session) return before
    if (!roster.has(consumer)) {
      if (generation !== undefined) refuse('expired')
      const needNotWait = request.pace?.mayOvertake && roster.ids.length < limits.logGroupMembersMax
      if (!roster.isComplete && !needNotWait) return undefined
      checkTerms(
        terms,
        roster.seats.map((seat) => seat.terms),
      )
    }
    const seat = new Seat(request, this.#logs.steady.now())
    const isListed = roster.has(consumer)
    this.#mode = terms.mode
    this.#supply ??= this.#newSupply()
    if (before !== undefined) this.#takeBackAll(before)
    before?.close()
    // Acknowledgements from other consumers, and a change of the active consumer, do not reach the consumer's peer.
    for (const range of request.held.offsets)
      for (const done of this.store.progress.doneIn(range)) seat.held.take(...done)
    this.#supply.exclude(seat.held.offsets.ranges())
    this.#supply.excludeDelayed(seat.held.offsets)
    roster.add(seat)
    this.#onRosterChanged(!isListed)
    return seat
  }

  /** Returns the consumer's seat, or undefined if the consumer must join first. */
  seatOf({ consumer, session }: ConsumerRef): Seat | undefined {
    const seat = this.roster.seatOf(consumer)
    return seat?.session === session ? seat : undefined
  }

  isActive(seat: Seat): boolean {
    return this.#seating.isActive(seat)
  }

  /** Acknowledgements count even without a seat, because the consumer has processed the records. */
  settle(seat: Seat | undefined, { acks, returns, transaction }: Settlements, number: number): void {
    const { store } = this
    const end = this.#partition.committedEnd
    const known = acks.map(([from, to]) => [from, Math.min(to, end)] as const).filter(([from, to]) => from < to)
    if (transaction === undefined) this.finish(known, seat)
    else {
      // A record that was delivered twice must be processed by only one transaction.
      const last = known.at(-1)?.[1] ?? 0
      const claimed = transaction.isCumulative && last > 0 ? [[last - 1, last] as const] : known
      if (claimed.some((range) => store.progress.doneIn(range).length > 0)) refuse('conflict')
      const open = known.flatMap((range) => store.progress.openIn(range))
      store.shared.pending = withPending(store.shared.pending, transaction, open, this.#partition)
      store.onChanged()
      this.#release(open, seat)
    }
    if (seat === undefined || number <= seat.settled) return
    seat.settled = number
    for (const each of returns) this.#takeBack(seat, each)
  }

  finish(ranges: readonly OffsetRange[], seat?: Seat): void {
    this.store.finish(ranges)
    this.#release(ranges, seat)
  }

  skip(ranges: readonly OffsetRange[]): void {
    this.finish(ranges)
    this.#supply?.onSkipped()
  }

  remove(id: string, { isLost = false } = {}): void {
    const seat = this.roster.seatOf(id)
    if (!this.roster.has(id)) return
    const first = seat?.held.offsets.first
    if (isLost && seat?.terms.countsLoss && first !== undefined) this.store.progress.addTry(first)
    this.roster.remove(id)
    if (seat !== undefined) this.#takeBackAll(seat)
    seat?.close()
    this.#onRosterChanged(true)
  }

  describe(): GroupDescription {
    const { progress, shared } = this.store
    const { next, missed, done } = progress
    const end = this.#partition.committedEnd
    const consumers = this.roster.seats.map((seat) => {
      const { id, terms, credit, held, isBlocked } = seat
      const state = { isActive: this.isActive(seat), isBlocked, credit, unacked: held.offsets.size }
      return { id, peer: peerOfMember(id), terms, ...state }
    })
    const about = { mode: this.roster.isEmpty ? undefined : this.#mode, isTemporary: shared.isTemporary, consumers }
    const lag = Math.max(0, end - next - done.size)
    const delayed = this.#supply?.delayed ?? 0
    const open = progress.openIn([0, end]).slice(0, 100)
    const sizes = { lag, missed, delayed, gaps: done.rangeCount, backlogBytes: this.#partition.bytesFrom(next) }
    return {
      ...about,
      ...this.label,
      ...sizes,
      next,
      end,
      open,
      isBlocked: roomOf(this.roster.seats) <= 0,
    }
  }

  tick(pausedMs: number): void {
    const { roster } = this
    for (const id of roster.expired(this.#logs.steady.now(), pausedMs)) this.remove(id, { isLost: true })
    this.#supply?.tick()
    this.#lend()
    this.store.save()
  }

  lendSoon(): void {
    if (this.#willLend) return
    this.#willLend = true
    queueMicrotask(() => {
      this.#willLend = false
      this.#lend()
    })
  }

  /** Skips the records that have been removed from the log or have expired. */
  skipRemoved(): void {
    const { store } = this
    const start = Math.max(this.#partition.start, store.shared.isTemporary ? 0 : this.#partition.expiredEnd)
    if (store.progress.next >= start) return
    const { missed } = store.progress
    store.skipRemoved(start)
    const name = partNameOf(this.#partition.topic, this.label.origin, this.#group)
    const { traffic } = this.#logs.topics
    traffic.ofLog(name, traffic.ofLog(this.#partition.topic)).add('expired', store.progress.missed - missed)
    this.#supply?.onSkipped()
    this.#release([[0, start]])
  }

  close(): void {
    this.#isClosed = true
    this.#unwatch()
    this.#supply?.close()
    for (const seat of this.roster.seats) seat.close()
  }

  #lend(): void {
    if (this.#isClosed) return
    const redriven = this.store.takeRedriven()
    this.#supply?.putBack(redriven)
    this.skipRemoved()
    this.#rate.update(this.roster.seats[0]?.pace ?? {}, this.#logs.steady.now())
    this.#logs.clock.tasks.run('settle a transaction', this.#decideTransactions())
    // A leader that is cut off lets the leases run out, because another leader may be lending the same records.
    if (!this.#logs.authority.holds(this.#partition)) return
    this.#room = roomOf(this.roster.seats)
    this.#readsUncommitted = this.roster.seats.every(({ pace }) => pace.readsUncommitted)
    if (this.#isWanted()) this.#supply?.offer((waiting) => this.#assign(waiting))
    const token = this.#partition.registers.get(memberPrefix + this.#group)?.version ?? 0
    const [now, { next }] = [this.#logs.steady.now(), this.store.progress]
    const { seats, isComplete } = this.roster
    const isReading = seats[0]?.pace.isPolling === true && this.#supply?.hasMoreToRead === true
    for (const seat of seats)
      seat.respond({ isActive: isComplete ? this.isActive(seat) : undefined, token, next }, now, isReading)
    this.#logs.clock.tasks.run('read for a group', this.#supply?.read())
  }

  #isWanted(): boolean {
    return (
      (this.roster.isComplete || this.#mayOvertake()) && this.#seating.hasRoom && this.#room > 0 && this.#rate.hasRoom
    )
  }

  /** The short wait keeps the order of the records through a change of leader in which nobody has failed. */
  #mayOvertake(): boolean {
    const hasWaited = this.#logs.steady.now() - this.#takeover.time >= limits.logReturnMs
    return hasWaited && this.roster.seats.every(({ pace }) => pace.mayOvertake)
  }

  /** No absent consumer has the records from this offset on. */
  get #freeFrom(): number {
    return this.roster.isComplete ? 0 : this.#takeover.offset
  }

  /** Returns false if the unit must go on waiting. */
  #assign(waiting: Waiting): boolean {
    const { unit } = waiting
    const { progress } = this.store
    if (progress.isDone(unit.first) && progress.firstOpenFrom(unit.first) >= unit.end) return true
    if (this.#room <= 0 || !this.#rate.hasRoom || this.#invariants.isBroken) return false
    const slot = this.#seating.usesSlots ? waiting.slot : undefined
    const seat = this.#seating.choose(unit, slot)
    if (seat === undefined) return false
    const open = waiting.open.flatMap((range) => progress.openIn(range))
    if (seat === 'none') this.store.finish(open)
    if (seat === 'none' || open.length === 0) return true
    const { first, end } = unit
    if (!this.#checkLoan(seat, first, end)) return false
    const tries = progress.triesIn(open)
    const loan: LoanHeader = {
      first,
      end,
      ...(unit.content instanceof Uint8Array && { isEntry: true }),
      ...((open[0]?.[0] !== first || open[0][1] !== end) && { open }),
      ...(tries.length > 0 && { tries }),
      ...(slot !== undefined && this.#mode === 'keys' && { slot }),
    }
    const count = seat.lend(loan, unit)
    this.#room -= count
    this.#rate.onLent(count, unit.bytes)
    return true
  }

  #checkLoan({ credit, isBlocked }: Seat, first: number, end: number): boolean {
    return (
      this.#invariants.check(first >= this.#freeFrom, 'loan: no absent consumer can have the record') &&
      this.#invariants.check(end <= this.#partition.committedEnd, 'loan: a lent record is committed') &&
      this.#invariants.check(credit > 0 && !isBlocked, 'loan: the consumer has credit and room')
    )
  }

  /** Removes records from the consumers that have them. Those are nearly always the records of `seat`. */
  #release(ranges: readonly OffsetRange[], seat?: Seat): void {
    const others = ranges.filter(([from, to]) => seat?.held.offsets.remove(from, to) !== to - from)
    for (const { held } of others.length > 0 ? this.roster.seats : [])
      for (const [from, to] of others) held.offsets.remove(from, to)
    if (others.length > 0 && this.store.shared.pending.length > 0) this.#supply?.exclude(others)
    this.lendSoon()
  }

  #takeBack(seat: Seat, { ranges, delayMs, isFailure, failures }: Return): void {
    const taken = this.#freeIn(ranges.flatMap(([from, to]) => seat.held.take(from, to)))
    for (const [from, to] of taken) {
      if (isFailure) this.store.progress.addTries(from, to, limits.logTriesMax, failures)
    }
    if (isFailure) this.store.onChanged()
    this.#supply?.putBack(taken, delayMs)
    this.lendSoon()
  }

  #takeBackAll(seat: Seat): void {
    seat.dropUnsent({ isRefunded: true })
    this.#supply?.putBack(this.#freeIn(seat.held.take()))
  }

  /**
   * Omits the records that a consumer or a transaction has. A consumer reports a return that it has no answer for as
   * still held, although the previous leader may have taken the record back and lent it to another consumer.
   */
  #freeIn(ranges: readonly OffsetRange[]): OffsetRange[] {
    const free = new OffsetSet(ranges)
    for (const { held } of this.roster.seats)
      for (const range of ranges) for (const [from, to] of held.offsets.ranges(...range)) free.remove(from, to)
    for (const pending of this.store.shared.pending) for (const [from, to] of pending.ranges) free.remove(from, to)
    return free.ranges()
  }

  #onRosterChanged(isListChanged: boolean): void {
    const { roster } = this
    const { seats } = roster
    if (isListChanged) this.store.setMembers({ members: roster.members, mode: this.#mode })
    this.#seating = new Seating(seats, this.#seating)
    // The active consumer is not known while consumers are absent.
    if (roster.isComplete) for (const seat of seats) if (!this.isActive(seat)) this.#takeBackAll(seat)
    if (roster.isComplete && hasOneActive(this.#mode))
      this.#supply?.exclude(seats.flatMap(({ held }) => held.offsets.ranges()))
    if (roster.isEmpty) {
      this.#supply?.close()
      this.#supply = undefined
    }
    this.lendSoon()
  }

  #newSupply(): Supply {
    const [logs, partition, { store }] = [this.#logs, this.#partition, this]
    const entry = logs.entries.ofTopic(partition.topic)
    const supply = new Supply({
      partition,
      store,
      clock: logs.clock,
      honoursDelays: !hasOneActive(this.#mode),
      tombstones: () => (entry && logs.backlogs.settingsOf(entry).compact) || undefined,
      takesBatches: () => this.roster.seats.some(({ terms }) => terms.takesBatches),
      readsUncommitted: () => this.#readsUncommitted,
      isWanted: () => this.#isWanted(),
      from: () => this.#freeFrom,
      onRead: () => this.#lend(),
    })
    supply.exclude(store.shared.pending.flatMap(({ ranges }) => ranges))
    return supply
  }

  async #decideTransactions(): Promise<void> {
    const { store } = this
    const ended = this.#isDeciding ? undefined : store.shared.pending.find((each) => hasEnded(this.#partition, each))
    if (ended === undefined) return
    this.#isDeciding = true
    const outcome = await outcomeOf(this.#partition, ended).catch(
      this.#logs.clock.tasks.reporting('read a marker', diskErrors),
    )
    this.#isDeciding = false
    if (outcome === undefined || this.#isClosed) return
    store.shared.pending = store.shared.pending.filter((each) => each !== ended)
    store.onChanged()
    if (outcome === 'commit') store.finish(ended.ranges)
    else this.#supply?.putBack(ended.ranges)
    this.lendSoon()
  }
}

function roomOf(seats: readonly Seat[]): number {
  const unackedMax = Math.min(...seats.map(({ pace }) => pace.groupUnackedMax))
  return seats.reduce((room, { held }) => room - held.offsets.size, unackedMax)
}
