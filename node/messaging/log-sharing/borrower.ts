/**
 * One consumer of a shared group in one partition, on the consumer's peer. The borrower knows which records its
 * consumer has, and reports them to each new leader, so that a change of leader redelivers nothing.
 */

import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { recordsOfBlock, splitBlocks } from '../../base/wire/block.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { buffer } from '../../base/wire/bytes.ts'
import type { OffsetRange } from '../log-progress/offset-set.ts'
import { SharingRefused, sharingErrors } from '../log-progress/refusal.ts'
import { type Flow, partNameOf } from '../topic/traffic.ts'
import {
  type AcksInTransaction,
  borrowCall,
  type ConsumerRef,
  deleteCall,
  grantCall,
  joinCall,
  type Lent,
  type LoanHeader,
  leaveCall,
  type NewGroup,
  type Pace,
  type Position,
  type Return,
  type Settlements,
  seekCall,
  settleCall,
  type Terms,
} from './calls.ts'
import { Held } from './held.ts'
import { Settler } from './settler.ts'
import type { SharingContext } from './sharing.ts'

export interface Loan extends LoanHeader {
  /** The block that is lent as a whole, or else the record. */
  readonly content: Buffer | BlockRecord
}

export interface LoanSink {
  /** While this is false, the borrower requests no records. Call `resume` when it may have become true. */
  hasRoom(): boolean
  /** The current limits, which replace those of the consumer's terms. */
  pace?(): Pace | undefined
  /** Also called without loans, at least every quarter of the lease. */
  onLent(loans: readonly Loan[], news: Pick<Lent, 'token' | 'next' | 'isResumed'> & { isActive: boolean }): void
  /** Called if the consumer cannot continue, for example with `SharingRefused` after a seek. */
  onEnded(error: unknown): void
}

export interface BorrowerOptions extends NewGroup {
  readonly group: string
  readonly terms: Terms
  /** Set if the peer itself reads, which the statistics leave out. */
  readonly isUncounted?: boolean
  /** Set if the sink passes loans on without looking at `hasLease`. */
  readonly checksLateLoans?: boolean
}

export class Borrower {
  readonly id: string
  readonly #logs: SharingContext
  readonly #topic: TopicName
  readonly #options: BorrowerOptions
  readonly #sink: LoanSink
  readonly #settler = new Settler((settlements) => this.#settle(settlements))
  readonly #onFailed = (error: unknown) => this.#end(error)
  /** Undefined until the consumer has joined. */
  flow: Flow | undefined
  #held = new Held()
  #generation: number | undefined
  #session = 0
  /** Resolves when the leader knows the current session. */
  #joining: Promise<unknown> = Promise.resolve()
  /** The credit that the consumer has granted in this session, and the part of it that loans have used. */
  #granted = 0
  #used = 0
  #toldGranted = 0
  #isGranting = false
  #isActive = false
  #settlements = 0
  #heardAt = Number.NEGATIVE_INFINITY
  #wake: (() => void) | undefined
  #isOver = false

  constructor(logs: SharingContext, topic: TopicName, options: BorrowerOptions, sink: LoanSink) {
    this.id = logs.sharing.newId()
    this.#logs = logs
    this.#topic = topic
    this.#options = options
    this.#sink = sink
  }

  get credit(): number {
    return this.#granted - this.#used
  }

  get held(): OffsetRange[] {
    return this.#held.offsets.ranges()
  }

  /** False if the leader has been silent for so long that it may soon lend the consumer's records to another. */
  get hasLease(): boolean {
    return this.#logs.steady.now() - this.#heardAt < this.#options.terms.leaseMs * 0.8
  }

  /** Joins the group, and creates it if necessary. Rejects with `SharingRefused`, `NoLog` or `NoMajority`. */
  async open(): Promise<void> {
    const joining = this.#join(0)
    this.#joining = joining.catch(awaitedElsewhere)
    await joining
    this.#run(0).catch(this.#onFailed)
  }

  grant(credit: number): void {
    this.#granted += credit
    // Before the first join, the group may not exist yet. The first request for records brings the credit.
    if (!this.#isGranting && this.#generation !== undefined) this.#tellGranted().catch(this.#onFailed)
  }

  resume(): void {
    this.#wake?.()
  }

  /** Resolves when the acknowledgement is committed. The offsets need not have been lent to this consumer. */
  ack(ranges: readonly OffsetRange[], transaction?: AcksInTransaction): Promise<void> {
    const count = ranges.reduce((sum, [from, to]) => sum + this.#held.offsets.remove(from, to), 0)
    if (count > 0) this.flow?.add('acked', count)
    return this.#settler.ack(ranges, transaction)
  }

  giveBack({ ranges, ...how }: Return): Promise<void> {
    const { size } = this.#held.offsets
    const taken = ranges.flatMap(([from, to]) => this.#held.take(from, to))
    this.flow?.add('redelivered', size - this.#held.offsets.size)
    return this.#settler.giveBack({ ranges: taken, ...how })
  }

  /** Returns all records. The next loans begin at the first record, because the loans in transit are dropped. */
  rewind(): void {
    this.flow?.add('redelivered', this.#held.offsets.size)
    this.#held = new Held()
    this.#settler.dropReturns()
    this.#rejoin(this.#session)
  }

  /** Moves the group, after the settlements so far. Rejects with `SharingRefused` if the lease has expired. */
  async seek(to: Position): Promise<void> {
    await this.#settler.done()
    const by = { consumer: this.id, generation: this.#generation }
    await this.#logs.sharing.ask(this.#topic, seekCall, { group: this.#options.group, to, by })
  }

  /** Deletes the group. Unless `isForced`, rejects with `SharingRefused` if the group has other consumers. */
  async deleteGroup(isForced: boolean): Promise<void> {
    await this.#logs.sharing.ask(this.#topic, deleteCall, { group: this.#options.group, isForced, except: this.id })
  }

  /** Sends the remaining settlements, and leaves the group. Never rejects: without a leader, the lease expires. */
  async leave(): Promise<void> {
    await this.#settler.done()
    this.close()
    await this.#joining
    await this.#logs.sharing
      .ask(this.#topic, leaveCall, this.#ref, limits.logLeaseMs)
      .catch(expecting(...sharingErrors))
  }

  close(): void {
    this.#isOver = true
    this.#logs.topics.traffic.logFlows.delete(partNameOf(this.#topic, this.id))
    this.resume()
  }

  get #ref(): ConsumerRef {
    return { group: this.#options.group, consumer: this.id, session: this.#session }
  }

  async #join(session: number): Promise<void> {
    const held = { offsets: [...this.held, ...this.#settler.unconfirmed], keyed: this.#held.keyed() }
    const state = { generation: this.#generation, credit: this.#granted, held, pace: this.#sink.pace?.() }
    const askedAt = this.#logs.steady.now()
    const joined = await this.#logs.sharing.ask(this.#topic, joinCall, { ...this.#options, ...this.#ref, ...state })
    this.#generation = joined.generation
    if (session === this.#session) this.#heardAt = askedAt
    if (!this.#isOver && !this.#options.isUncounted) this.flow ??= this.#newFlow(joined.origin ?? joined.generation)
  }

  /** A temporary group has no flow, because nothing would remove that flow. */
  #newFlow(origin: number): Flow {
    const [{ traffic }, { group, isTemporary }] = [this.#logs.topics, this.#options]
    const partition = traffic.ofLog(this.#topic)
    const whole = isTemporary ? partition : traffic.ofLog(partNameOf(this.#topic, origin, group), partition)
    return traffic.ofLog(partNameOf(this.#topic, this.id), whole)
  }

  /** Starts the next session, unless `session` has already been replaced. */
  #rejoin(session: number): void {
    if (session !== this.#session || this.#isOver) return
    const next = ++this.#session
    this.#granted = this.#toldGranted = this.credit
    this.#used = 0
    this.resume()
    this.#joining = this.#retry(next, () => this.#join(next))
    this.#joining.then(() => this.#run(next)).catch(this.#onFailed)
  }

  /** Repeats a call until it has a result. Resolves with undefined if the session or the consumer ends first. */
  async #retry<A>(session: number, ask: () => Promise<A>): Promise<A | undefined> {
    while (session === this.#session && !this.#isOver) {
      try {
        const answer = await ask()
        return session === this.#session && !this.#isOver ? answer : undefined
      } catch (error) {
        if (!isError(error, 'NoMajority')) this.#end(error)
      }
    }
    return undefined
  }

  async #run(session: number): Promise<void> {
    const { sharing, steady } = this.#logs
    for (let turn = 0; session === this.#session && !this.#isOver; ) {
      if (!this.#sink.hasRoom()) {
        await this.#pause()
        continue
      }
      let askedAt = 0
      const lent = await this.#retry(session, () => {
        askedAt = steady.now()
        this.#toldGranted = this.#granted
        const request = { ...this.#ref, turn, granted: this.#granted, pace: this.#sink.pace?.() }
        return sharing.ask(this.#topic, borrowCall, request, limits.logWaitMsMax)
      })
      if (lent === undefined || session !== this.#session) return
      if ('mustJoin' in lent) return this.#rejoin(session)
      turn++
      this.#heardAt = askedAt
      if (lent.loans.length > 0 && this.#options.checksLateLoans && !this.hasLease) {
        // This peer was paused or cut off, and the leader may have lent the same records to another consumer.
        const ask = () => sharing.ask(this.#topic, grantCall, { ...this.#ref, granted: this.#granted })
        const answer = await this.#retry(session, ask)
        if (answer === undefined || answer.mustJoin) return this.#rejoin(session)
      }
      try {
        this.#onLent(lent)
      } catch (error) {
        this.#end(error)
      }
    }
  }

  #onLent({ loans, data, ...news }: Lent): void {
    const blocks = data.flatMap((bytes) => splitBlocks(buffer(bytes))).values()
    let records = [].values() as Iterator<BlockRecord, undefined>
    const nextRecord = (): BlockRecord => {
      const { value } = records.next()
      if (value !== undefined) return value
      records = recordsOfBlock(blocks.next().value as Buffer).values()
      return nextRecord()
    }
    // The leader has taken back the records of a consumer that is no longer the active one.
    if (news.isActive === false) this.#held = new Held()
    this.#isActive = news.isActive ?? this.#isActive
    const used = this.#used
    const filled = loans.map((loan): Loan => {
      this.#used += this.#held.add(loan)
      return {
        ...loan,
        content: loan.isEntry ? (blocks.next().value as Buffer) : { ...nextRecord(), offset: loan.first },
      }
    })
    if (loans.length > 0) {
      this.flow?.add('delivered', this.#used - used)
      this.flow?.add(
        'deliveredBytes',
        data.reduce((sum, { length }) => sum + length, 0),
      )
    }
    this.#sink.onLent(filled, { ...news, isActive: this.#isActive })
  }

  /** Waits for `resume`, and renews the lease meanwhile. */
  async #pause(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = resolve
    const timer = this.#logs.steady.after(this.#options.terms.leaseMs / 4, () => {
      if (!this.#isGranting) this.#tellGranted({ isHeartbeat: true }).catch(this.#onFailed)
      resolve()
    })
    await promise
    timer.cancel()
  }

  async #tellGranted({ isHeartbeat = false } = {}): Promise<void> {
    this.#isGranting = true
    await this.#joining
    for (let isDue = isHeartbeat; (isDue || this.#toldGranted < this.#granted) && !this.#isOver; isDue = false) {
      const [session, granted] = [this.#session, this.#granted]
      this.#toldGranted = granted
      const ask = () =>
        this.#logs.sharing.ask(this.#topic, grantCall, { ...this.#ref, granted, pace: this.#sink.pace?.() })
      if ((await this.#retry(session, ask))?.mustJoin) this.#rejoin(session)
      await this.#joining
    }
    this.#isGranting = false
  }

  async #settle(settlements: () => Settlements): Promise<void> {
    const number = ++this.#settlements
    for (;;) {
      for (let joining: unknown; joining !== this.#joining; await joining) joining = this.#joining
      const { returns: all, ...others } = settlements()
      // The previous leader may have taken a record back and lent it to us again, without confirming the return.
      const notLentAgain = (range: OffsetRange) => this.#held.offsets.gaps(...range)
      const returns = all.map((each) => ({ ...each, ranges: each.ranges.flatMap(notLentAgain) }))
      const request = { ...this.#ref, ...others, returns, generation: this.#generation ?? 0, number }
      const answer = await this.#logs.sharing.ask(this.#topic, settleCall, request).catch((error) => {
        // The leader may still think that the consumer has these records. A new session tells it otherwise.
        this.#logs.steady.after(0, () => this.#rejoin(this.#session))
        throw error
      })
      // A session that began meanwhile has reported these records as held, so it must settle them again.
      if (!answer.mustJoin && request.session === this.#session) return this.#settler.onConfirmed()
      this.#rejoin(request.session)
      if (request.returns.length === 0 && request.transaction === undefined) return
      if (this.#isOver) throw new SharingRefused('expired')
    }
  }

  #end(error: unknown): void {
    if (this.#isOver) return
    this.close()
    this.#sink.onEnded(error)
  }
}
