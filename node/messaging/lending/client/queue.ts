/** One queue or group, as any peer uses it. Its methods call the leader, and reject with `NoMajority` without one. */

import { hash } from 'node:crypto'
import { raceSignal, Serial, waitAtMost } from '../../../base/async.ts'
import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import { awaitedElsewhere, operatingErrors } from '../../../base/tasks.ts'
import type { QueueStats } from '../../../base/types/queue.ts'
import type { Receipt } from '../../../base/types/topic.ts'
import type { FeedId, GroupSettings, Headers, Message, TopicName } from '../../../base/types.ts'
import { peerOf } from '../../log/consensus/replica-id.ts'
import type { LogContext } from '../../log/context.ts'
import type { LeaderCall } from '../../log/contract.ts'
import { type Codec, codecOf } from '../../topic/codec.ts'
import { asOriginal, originalOf } from '../../topic/compaction-copy.ts'
import { DeliveredMessage } from '../../topic/message.ts'
import { drainingError } from '../../topic/subscriptions.ts'
import type { CommitStep } from '../calls.ts'
import * as calls from '../calls.ts'
import type { QueueLog } from '../catalog.ts'
import type { Start } from '../feeder/start.ts'
import type { QueueHost } from '../host.ts'
import { unpack } from '../messages.ts'
import type { Rules } from '../rules.ts'
import type { LocalConsumer } from './consumer.ts'
import { type DeliveredRecord, parseReceipt, Settlement } from './delivered-record.ts'
import type { DeliveryId, Seat } from './delivery.ts'
import { notReceived } from './delivery.ts'
import { GroupBatches } from './group-batches.ts'
import { Loans } from './loans.ts'
import { Settler } from './settler.ts'
import { Take } from './take.ts'
import type { LogWriter } from './writer.ts'

export type SentRecord = Pick<Receipt, 'feed' | 'index'>

/** A call gets the messages that an earlier call with its `attemptId` still has in flight. */
export interface Receiving {
  max: number
  waitMs: number
  runs: boolean
  where?: string | undefined
  signal?: AbortSignal | undefined
  attemptId?: string | undefined
  defaults?: calls.ClientDefaults | undefined
  isMove?: boolean | undefined
}

export interface LatestDelivery {
  /** False if the message has been delivered again since the receipt was issued. */
  isSame: boolean
  /** True if the visibility timeout of the latest delivery has ended. */
  isOver: boolean
  /** Settles the latest delivery. This works even if the message is back in the queue. */
  settling: Settlement<DeliveryId>
}

export interface Browsing {
  codec: Codec
  max: number
  offset?: number
  /** A soft limit on the total size of the values. The message that crosses it is still returned. */
  bytesMax?: number
  selector?: Selector | undefined
  isWanted?(headers: Headers): boolean
}

/** `delayed` includes the dead letters that no destination has taken yet. */
export type LogCounts = calls.Counted & Pick<QueueStats, 'records'>

export type ClientContext = LogContext & {
  readonly queues: {
    readonly isDraining: boolean
    open(name: TopicName): LogQueue | undefined
    onLent(queue: LogQueue): void
  }
}

export class LogQueue {
  readonly name: TopicName
  readonly feed: FeedId
  readonly logs: ClientContext
  readonly log: QueueLog
  readonly writer: LogWriter
  readonly loans: Loans
  readonly settler = new Settler(this)
  readonly consumers = new Set<LocalConsumer>()
  /** Moves into a queue with a length limit take turns, or two of them would count on the same room. */
  readonly moves = new Serial()
  /** Set for a group. */
  readonly batches: GroupBatches | undefined
  /** Set once the log has lost its name to an older log, in a merge of clusters. */
  isReplaced = false
  /** How long a response may take beyond the usual allowance. See `take.ts`. */
  transitMs = 0
  readonly #host: QueueHost
  readonly #polls = new Set<Take>()
  readonly #isDraining: () => boolean
  #seeking: Promise<void> | undefined
  #inFlight = { count: 0, at: 0 }
  #calls = 0
  #failure: unknown

  constructor(logs: ClientContext, host: QueueHost, log: QueueLog, writer: LogWriter) {
    this.name = log.name
    this.feed = log.feed
    this.logs = logs
    this.log = log
    this.#host = host
    this.#isDraining = () => logs.queues.isDraining
    this.batches = log.group && new GroupBatches(this, log.group.topic, host.placement)
    this.writer = writer
    writer.start(log)
    this.loans = new Loans(this)
  }

  get settings(): GroupSettings {
    return this.#host.settingsOf(this.log)
  }

  get rules(): Rules {
    return this.#host.rulesOf(this.name)
  }

  /** The leader's latest count. An old count must not keep a client from asking again. */
  get inFlight(): number {
    return this.logs.steady.now() - this.#inFlight.at < limits.logGroupReportMs ? this.#inFlight.count : 0
  }

  onInFlight(count: number): void {
    this.#inFlight = { count, at: this.logs.steady.now() }
  }

  onSkipped(skipped: number): void {
    if (this.log.group !== undefined) this.#host.onSkipped(this.log.group, skipped)
  }

  ask<R, A extends object>(
    call: LeaderCall<R, A>,
    request: R | (() => R),
    timeoutMs: number = limits.coordinatorCallMs,
  ): Promise<A> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    return this.logs.calls.ask(this.log.topic, call, request, timeoutMs)
  }

  /** Whether to ask again. A replaced queue refuses every call at once, so a loop would never yield. */
  mayRetry(error: unknown): boolean {
    return isError(error, 'NoMajority') && !this.isReplaced
  }

  /** Without a seat, returns a new name. */
  holderOf(seat?: Seat): calls.Holder {
    return `${peerOf(this.logs.me)}/${this.logs.run}/${seat === undefined ? ++this.#calls : `c${seat.id}`}`
  }

  /** Returns the fields with which a consumer's request begins. */
  askerOf(seat: Seat, room: number, inFlight = 0): Pick<calls.TakeRequest, 'holder' | 'seat' | 'defaults'> {
    const { isExclusive = false, priority, defaults } = seat
    const asked = { isExclusive, priority: priority || undefined, room, held: inFlight || undefined }
    return { holder: this.holderOf(seat), seat: asked, defaults }
  }

  async receive<T>(asked: Receiving, codec: Codec, client?: object): Promise<DeliveredRecord<T>[]> {
    const { steady } = this.logs
    const { max, runs, where, signal, attemptId, defaults, isMove } = asked
    const attempt = attemptId === undefined ? '' : `~${hash('sha256', attemptId, 'base64url').slice(0, 22)}`
    const suffix = isMove ? calls.moveSuffix : attempt
    if (this.#isDraining()) throw drainingError()
    for (const end = steady.now() + asked.waitMs; ; ) {
      const leftMs = Math.max(0, end - steady.now())
      const wanted = { max, runs, where, defaults, waitMs: Math.min(leftMs, limits.queuePollMs) }
      const take = new Take(this, { holder: `${this.holderOf()}${suffix}`, number: 0, ...wanted }, this.settler.done())
      this.#polls.add(take)
      try {
        const lent = await raceSignal(take.result, signal)
        const records = (lent ?? []).flatMap((each) => this.loans.deliver<T>(each, codec, { client }) ?? [])
        if (records.length > 0 || !this.#polls.has(take)) return records
        if (lent?.length === 0 && leftMs === wanted.waitMs) return records
      } catch (error) {
        take.cancel()
        if (!this.mayRetry(error) || signal?.aborted || steady.now() >= end) throw error
      } finally {
        this.#polls.delete(take)
      }
    }
  }

  /** Registers a consumer before it asks for messages. Rejects with `GroupInUse`. */
  async admit(seat: Seat): Promise<void> {
    const asker = this.askerOf(seat, 0)
    try {
      await new Take(this, { ...asker, number: 0, max: 0, waitMs: 0 }, this.settler.done()).result
    } catch (error) {
      if (isError(error, 'NoMajority'))
        this.settler.leave(asker.holder).catch(this.logs.clock.tasks.reporting('leave a queue', operatingErrors))
      throw error
    }
  }

  join(consumer: LocalConsumer): void {
    this.consumers.add(consumer)
    this.batches?.carry().catch((error) => consumer.onClosed(error))
    if (this.#failure !== undefined) consumer.onClosed(this.isReplaced ? undefined : this.#failure)
    else if (this.#isDraining()) consumer.fail(drainingError())
  }

  /** Resolves when the leader knows, or after a short time. `take` is the consumer's last request. */
  leave(consumer: LocalConsumer, seat: Seat, take: Take | undefined): Promise<void> {
    this.consumers.delete(consumer)
    // A request that is still on its way would take the seat again.
    const leave = (): Promise<void> => this.settler.leave(this.holderOf(seat))
    const leaving = take?.result.catch(awaitedElsewhere).then(leave) ?? leave()
    return waitAtMost(this.logs.steady, limits.queueTakeMs, leaving.catch(awaitedElsewhere))
  }

  byReceipt(receipt: string): Settlement<DeliveryId> | undefined {
    const delivery = this.#deliveryOf(receipt)
    return delivery && new Settlement(this.loans.byReceipt(false), delivery)
  }

  async latestDelivery(receipt: string): Promise<LatestDelivery | undefined> {
    const delivery = this.#deliveryOf(receipt)
    if (delivery === undefined) return undefined
    const { latest } = await this.ask(calls.latestCall, { offset: delivery.index })
    if (latest === undefined) return undefined
    const { attempt, token: term, isOver } = latest
    const settling = new Settlement(this.loans.byReceipt(true), { ...delivery, attempt, term })
    return { isSame: term === delivery.term, isOver, settling }
  }

  async finish(receipt: string): Promise<void> {
    const delivery = this.#deliveryOf(receipt)
    if (delivery === undefined) return
    this.#onCommitted(delivery)
    await this.loans.settle(delivery, 'finish')
  }

  async commit(id: string, step: CommitStep, receipts: readonly string[]): Promise<boolean> {
    const known = receipts.flatMap((receipt) => this.#deliveryOf(receipt) ?? [])
    const commit = { id, step, deliveries: known.map(({ index, term }) => [index, term] as const) }
    const acts = (step === 'ack' ? commit.deliveries : []).map(([offset, token]) =>
      calls.encodeAct({ verb: 'ack', offset, count: 1, token, ms: 0, evenIfReturned: false }),
    )
    let sends = 0
    const request = () => ({ acts, hurried: [], left: [], isPatient: false, isRepeat: sends++ > 0, commit })
    const { isCommitLost, inFlight } = await this.ask(calls.settleCall, request)
    this.onInFlight(inFlight)
    if (step === 'ack' && !isCommitLost) for (const delivery of known) this.#onCommitted(delivery)
    return !isCommitLost
  }

  #onCommitted(delivery: DeliveryId): void {
    this.loans.onCommitted(delivery)
    this.logs.topics.traffic.of('queue', this.name).add('acked')
  }

  /** The leader answers a duplicate with the receipt of its original. */
  async duplicateOf(own: SentRecord): Promise<SentRecord & { headers: Headers }> {
    // A message that a migration has moved keeps its first id.
    const mayHaveMoved = this.log.wasClassic && this.logs.clock.now() < this.log.since + 2 * limits.queueDedupMs
    const read =
      mayHaveMoved && own.feed === this.log.feed
        ? await this.ask(calls.messageCall, { offset: own.index })
        : { runs: [] }
    for (const { records, at } of unpack(this.log, read, ({ records }, at) => ({ records, at }))) {
      const original = originalOf(records, at)
      if (original !== undefined) return { feed: original.feed, index: original.index, headers: records.headers(at) }
    }
    return { ...own, headers: {} }
  }

  async job(id: string, waitMs: number): Promise<calls.JobAnswer> {
    await this.settler.done()
    return this.ask(calls.jobCall, { id, waitMs }, waitMs + limits.coordinatorCallMs)
  }

  async jobs(request: calls.JobsRequest): Promise<calls.JobsPage> {
    await this.settler.done()
    return this.ask(calls.jobsCall, request)
  }

  async deadSummary(timeoutMs?: number): Promise<calls.DeadSummary> {
    if (timeoutMs === undefined) await this.settler.done()
    return this.ask(calls.deadSummaryCall, {}, timeoutMs)
  }

  children(id: string, from: number): Promise<calls.ChildrenPage> {
    return this.ask(calls.childrenCall, { id, from })
  }

  /** Resolves with whether the parent is in the queue. */
  async tellFamily(request: calls.FamilyRequest): Promise<boolean> {
    return (await this.ask(calls.familyCall, request)).hasParent
  }

  async cancel(id: string): Promise<boolean> {
    let sends = 0
    return (await this.ask(calls.cancelCall, () => ({ id, isRepeat: sends++ > 0 }))).isCancelled
  }

  async resume(): Promise<void> {
    await this.ask(calls.resumeCall, {})
  }

  async hasRoom(bytes: number, count: number): Promise<boolean> {
    const mayRefuse = this.settings.overflow === 'reject-publish' || Number.isFinite(this.#host.bytesMax)
    return !mayRefuse || (await this.ask(calls.roomCall, { bytes, count })).hasRoom
  }

  async countFitting(sizes: readonly number[]): Promise<number> {
    return (await this.ask(calls.fitCall, { sizes })).count
  }

  async browse<T>({ codec, max, offset, bytesMax = Infinity, selector, isWanted }: Browsing): Promise<Message<T>[]> {
    const found: Message<T>[] = []
    let bytes = 0
    if (max === 0) return found
    for await (const [message, size] of this.#messages<T>(codec, offset, selector || isWanted ? undefined : max)) {
      if (isWanted?.(message.headers) === false || selector?.matches(message) === false) continue
      bytes += size
      if (found.push(message) >= max || (found.length > 1 && bytes > bytesMax)) break
    }
    return found
  }

  async *browseAll<T>(codec: Codec, selector: Selector | undefined): AsyncGenerator<Message<T>> {
    for await (const [message] of this.#messages<T>(codec)) if (selector?.matches(message) !== false) yield message
  }

  async has(isWanted: (headers: Headers) => boolean): Promise<boolean> {
    return (await this.browse({ codec: codecOf('bytes'), max: 1, isWanted })).length > 0
  }

  /** Names the messages first, so that a purge which is held up removes none that arrive after its client has left. */
  async purge(keepInFlight: boolean, isWanted?: () => boolean): Promise<number> {
    await this.settler.done()
    const { end } = await this.ask(calls.countCall, {})
    if (isWanted?.() === false) return 0
    return (await this.ask(calls.purgeCall, { id: this.holderOf(), keepInFlight, end })).removed
  }

  /** Moves a group. Seeks take effect in the order of the calls. */
  seek(finding: Promise<Start>): Promise<void> {
    const seek = async (): Promise<void> => {
      const start = await finding
      await this.settler.done()
      await this.ask(calls.purgeCall, { id: this.holderOf(), keepInFlight: false, start })
      for (const consumer of this.consumers) consumer.giveBack()
    }
    const seeking = this.#seeking?.then(seek) ?? seek()
    this.#seeking = seeking.catch(awaitedElsewhere)
    return seeking
  }

  async counts(timeoutMs?: number): Promise<LogCounts> {
    if (timeoutMs === undefined) await this.settler.done()
    const counts = await this.ask(calls.countCall, {}, timeoutMs)
    const delayed = counts.delayed + counts.dying
    return { ...counts, delayed, records: counts.ready + counts.inFlight + delayed }
  }

  async announceReader(awaitsCopies: boolean): Promise<number> {
    return (await this.ask(calls.readCall, { awaitsCopies }, limits.confirmTimeoutMs)).end
  }

  countHeld(into: Map<object, number>): void {
    this.loans.countHeld(into)
  }

  async drain(): Promise<void> {
    const consumers = [...this.consumers]
    for (const consumer of consumers) consumer.end()
    for (const take of this.#polls) take.cancel()
    this.#polls.clear()
    await Promise.all([this.loans.settled(), ...consumers.map(({ left }) => left)])
    await this.settler.done()
  }

  close(error: unknown, isReplaced = false): void {
    this.#failure = error
    this.isReplaced = isReplaced
    for (const consumer of [...this.consumers]) consumer.onClosed(isReplaced ? undefined : error)
    this.batches?.close()
    this.writer.close(error)
    this.loans.expire(Number.POSITIVE_INFINITY)
    this.logs.calls.fail((topic) => topic === this.log.topic, error)
  }

  #deliveryOf(receipt: string): DeliveryId | undefined {
    const delivery = parseReceipt(receipt)
    return delivery?.feed === this.feed ? delivery : this.loans.aliases.get(receipt)
  }

  /** Yields each message with the size of its value, up to the present end of the queue. */
  async *#messages<T>(codec: Codec, start = 0, wanted = Infinity): AsyncGenerator<[Message<T>, number]> {
    const ack = () => Promise.reject(notReceived(this.name))
    const max = Math.ceil(Math.min(wanted, limits.groupConcurrencyMax))
    await this.settler.done()
    for (let from = start, end = Number.POSITIVE_INFINITY; from < end; ) {
      const page = await this.ask(calls.browseCall, { from, max })
      end = page.runs.length === 0 ? from : Math.min(end, page.end)
      for (const { opened, at } of unpack(this.log, page, (opened, at) => ({ opened, at }))) {
        from = opened.offset + at + 1
        const message = new DeliveredMessage<T>(asOriginal({ ...opened, codec, ack }, at), at)
        if (from <= end) yield [message, opened.records.value(at).length]
      }
    }
  }
}
