/** One queue on a log, as any peer uses it. Its methods call the leader, and reject with `NoMajority` without one. */

import { hash } from 'node:crypto'
import { raceSignal } from '../../../../base/async.ts'
import { isError } from '../../../../base/errors.ts'
import { EventStream } from '../../../../base/events.ts'
import { limits } from '../../../../base/limits.ts'
import type { Selector } from '../../../../base/message/selector/selector.ts'
import type {
  ConsumeOptions,
  FeedId,
  GroupEvent,
  GroupSettings,
  Headers,
  Message,
  Settling,
  TopicName,
} from '../../../../base/types.ts'
import { type DeliveredRecord, parseReceipt, Settlement } from '../../../group/delivery/delivered-record.ts'
import type { DeliveryId } from '../../../group/delivery/delivery.ts'
import { peerOf } from '../../../log/consensus/replica-id.ts'
import type { LogContext } from '../../../log/context.ts'
import type { LeaderCall } from '../../../log/contract.ts'
import { type Codec, codecOf } from '../../../topic/codec.ts'
import { asOriginal, originalOf } from '../../../topic/compaction-copy.ts'
import { DeliveredMessage } from '../../../topic/message.ts'
import { drainingError } from '../../../topic/subscriptions.ts'
import type {
  Browsing,
  CommitStep,
  LatestDelivery,
  LogBackend,
  LogCounts,
  QueueHost,
  Receiving,
  SentRecord,
} from '../../backend.ts'
import { notReceived } from '../../classic/browse.ts'
import type { QueueSeat } from '../../consumers.ts'
import * as calls from '../calls.ts'
import type { QueueLog } from '../catalog.ts'
import { unpack } from '../messages.ts'
import { LogConsumer } from './consumer.ts'
import { Loans } from './loans.ts'
import { Settler } from './settler.ts'
import { Take } from './take.ts'
import { LogWriter } from './writer.ts'

export class LogQueue implements LogBackend {
  readonly name: TopicName
  readonly feed: FeedId
  readonly logs: LogContext
  readonly log: QueueLog
  readonly writer: LogWriter
  readonly loans: Loans
  readonly settler = new Settler(this)
  readonly consumers = new Set<Pick<LogConsumer<unknown>, 'end' | 'fail' | 'left'>>()
  /** How long a response may take beyond the usual allowance. See `take.ts`. */
  transitMs = 0
  readonly #host: QueueHost
  readonly #polls = new Set<Take>()
  #events: EventStream<GroupEvent> | undefined
  #inFlight = { count: 0, at: 0 }
  #calls = 0
  #failure: unknown

  constructor(logs: LogContext, host: QueueHost, log: QueueLog) {
    this.name = log.name
    this.feed = log.feed
    this.logs = logs
    this.log = log
    this.#host = host
    this.writer = new LogWriter(logs, log)
    this.loans = new Loans(this)
  }

  get settings(): GroupSettings {
    return this.#host.settingsOf(this.name, this.log.isFifo)
  }

  /** The leader's latest count. An old count must not keep a client from asking again. */
  get inFlight(): number {
    return this.logs.steady.now() - this.#inFlight.at < limits.logGroupReportMs ? this.#inFlight.count : 0
  }

  onInFlight(count: number): void {
    this.#inFlight = { count, at: this.logs.steady.now() }
  }

  ask<R, A extends object>(
    call: LeaderCall<R, A>,
    request: R | (() => R),
    timeoutMs: number = limits.coordinatorCallMs,
  ): Promise<A> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    return this.logs.calls.ask(this.log.topic, call, request, timeoutMs)
  }

  /** Without a seat, returns a new name. */
  holderOf(seat?: QueueSeat): calls.Holder {
    return `${peerOf(this.logs.me)}/${this.logs.run}/${seat === undefined ? ++this.#calls : `c${seat.id}`}`
  }

  async open(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
  }

  async receive<T>(asked: Receiving, codec: Codec, client?: object): Promise<DeliveredRecord<T>[]> {
    const { steady } = this.logs
    const { max, runs, where, signal, attemptId } = asked
    const suffix = attemptId === undefined ? '' : `~${hash('sha256', attemptId, 'base64url').slice(0, 22)}`
    if (this.#host.isDraining()) throw drainingError()
    for (const end = steady.now() + asked.waitMs; ; ) {
      const leftMs = Math.max(0, end - steady.now())
      const wanted = { max, runs, where, waitMs: Math.min(leftMs, limits.queuePollMs) }
      const take = new Take(this, { holder: `${this.holderOf()}${suffix}`, number: 0, ...wanted }, this.settler.done())
      this.#polls.add(take)
      try {
        const lent = await raceSignal(take.result, signal)
        const records = (lent ?? []).flatMap((each) => this.loans.deliver<T>(each, codec, { client }) ?? [])
        if (records.length > 0 || !this.#polls.has(take)) return records
        if (lent?.length === 0 && leftMs === wanted.waitMs) return records
      } catch (error) {
        take.cancel()
        if (!isError(error, 'NoMajority') || signal?.aborted || steady.now() >= end) throw error
      } finally {
        this.#polls.delete(take)
      }
    }
  }

  async admit(seat: QueueSeat): Promise<void> {
    const holder = this.holderOf(seat)
    const wanted = {
      max: 0,
      waitMs: 0,
      seat: { isExclusive: seat.isExclusive, priority: seat.priority || undefined, room: 0 },
    }
    try {
      await new Take(this, { holder, number: 0, ...wanted }, this.settler.done()).result
    } catch (error) {
      if (isError(error, 'NoMajority'))
        this.settler.leave(holder).catch(this.logs.clock.tasks.reporting('leave a queue'))
      throw error
    }
  }

  consume<T>(codec: Codec, options: ConsumeOptions, seat: QueueSeat): LogConsumer<T> {
    const consumer = new LogConsumer<T>(this, codec, options, seat)
    this.consumers.add(consumer)
    consumer.endOn(options.signal)
    if (this.#host.isDraining()) consumer.fail(drainingError())
    return consumer
  }

  byReceipt(receipt: string): Settling | undefined {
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

  async hasRoom(bytes: number, count: number): Promise<boolean> {
    const mayRefuse = this.settings.overflow === 'reject-publish' || Number.isFinite(this.#host.bytesMax)
    return !mayRefuse || (await this.ask(calls.roomCall, { bytes, count })).hasRoom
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

  async counts(timeoutMs?: number): Promise<LogCounts> {
    if (timeoutMs === undefined) await this.settler.done()
    const { dying, peers, end: _, ...counts } = await this.ask(calls.countCall, {}, timeoutMs)
    const records = counts.ready + counts.inFlight + counts.delayed + dying
    const members = peers.map(([peer, inFlight]) => ({ peer, inFlight, slots: 0, silentMs: 0 }))
    return { ...counts, dying, delayed: counts.delayed + dying, records, members }
  }

  currentCounts(): Promise<LogCounts> {
    return this.counts()
  }

  async readyCount(): Promise<number> {
    return (await this.counts()).ready
  }

  async announceReader(awaitsCopies: boolean): Promise<number> {
    return (await this.ask(calls.readCall, { awaitsCopies }, limits.confirmTimeoutMs)).end
  }

  countHeld(into: Map<object, number>): void {
    this.loans.countHeld(into)
  }

  events(): AsyncIterable<GroupEvent> {
    this.#events ??= new EventStream()
    return this.#events.listen()
  }

  emit(event: GroupEvent): void {
    this.#events?.emit(event)
  }

  async drain(): Promise<void> {
    const consumers = [...this.consumers]
    for (const consumer of consumers) consumer.end()
    for (const take of this.#polls) take.cancel()
    this.#polls.clear()
    await Promise.all([this.loans.settled(), ...consumers.map(({ left }) => left)])
    await this.settler.done()
  }

  close(error: unknown): void {
    this.#failure = error
    for (const consumer of this.consumers) consumer.fail(isError(error, 'PeerClosed') ? undefined : error)
    this.writer.close(error)
    this.loans.expire(Number.POSITIVE_INFINITY)
    this.logs.calls.fail((topic) => topic === this.log.topic, error)
    this.#events?.close()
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
