/** The iterator of `consume()`. It asks the leader for messages while the application waits. */

import { waitAtMost } from '../../../base/async.ts'
import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { checkWhere } from '../../../base/message/where.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import type { Pulled } from '../../../base/pull-iterator.ts'
import { PullIterator } from '../../../base/pull-iterator.ts'
import { awaitedElsewhere, operatingErrors } from '../../../base/tasks.ts'
import type { ConsumeOptions } from '../../../base/types/group.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../../base/validate.ts'
import type { Codec } from '../../topic/codec.ts'
import type { Flow } from '../../topic/traffic.ts'
import type { DeliveredRecord } from './delivered-record.ts'
import type { Seat } from './delivery.ts'
import type { Lent, Owner } from './loans.ts'
import { Prefetched } from './prefetched.ts'
import type { LogQueue } from './queue.ts'
import { Take } from './take.ts'

export interface ConsumerParts {
  readonly codec: Codec
  readonly seat: Seat
  readonly clock: Clock
  /** Counts the deliveries. A gateway has none, because it counts only the records that reach its client. */
  readonly flow?: Flow | undefined
  /** Called at the start, and when a merge of clusters has replaced the log. */
  open(): Promise<LogQueue>
  onEnd?(): void
  /** The queue, if it is open already. */
  readonly queue?: LogQueue | undefined
}

/** What a queue needs from each of its consumers on this peer. */
export interface LocalConsumer {
  /** Once the consumer has ended, resolves when the leader knows that. */
  readonly left: Promise<void> | undefined
  end(): void
  fail(error: unknown): void
  /** Without an error, the queue has another log now. */
  onClosed(error: unknown): void
  /** Returns the messages that the application has not received yet. */
  giveBack(): void
}

/** Each request costs a commit, so a consumer that still has many messages waits this long for more credit. */
const gatherMs = 5

export class LogConsumer<T> extends PullIterator<DeliveredRecord<T>> implements LocalConsumer, Owner {
  left: Promise<void> | undefined
  readonly #parts: ConsumerParts
  readonly #where: string | undefined
  readonly #prefetched = new Prefetched((used) => {
    this.#size = Math.max(1, used >> 1)
  })
  #queue: LogQueue | undefined
  #concurrency: number
  #inFlight = 0
  #take: Take | undefined
  #takes = 0
  #willAsk = false
  #gathering: Timer | undefined
  /** How many messages to request. A crash costs each of them an attempt, so this follows what the application uses. */
  #size = 1
  #received = 0
  #declined: { id: string; offsets: number[] } | undefined

  /** Throws `InvalidOption`. */
  constructor(parts: ConsumerParts, options: ConsumeOptions) {
    super()
    checkConsumeOptions(options)
    const { concurrency = 1, where, signal } = options
    this.#parts = parts
    this.#where = where
    this.#concurrency = concurrency
    this.endOn(signal)
    if (parts.queue !== undefined) this.#join(parts.queue)
    else if (!this.isOver) this.#open()
  }

  get isOverLimit(): boolean {
    return this.#inFlight > this.#concurrency
  }

  get #room(): number {
    return Math.min(this.#concurrency, limits.queueConsumerHeldMax) - this.#inFlight
  }

  /** A client's prefetch count says how many messages it uses. */
  serveClient(): void {
    this.#size = limits.groupConcurrencyMax
  }

  limit(concurrency: number): void {
    if (concurrency < this.#concurrency) this.giveBack()
    this.#concurrency = concurrency
    this.#askSoon()
  }

  /** Returns a message unused, and asks not to get it again. The leader forgets that when `id` changes. */
  decline(record: DeliveredRecord<T>, id: string): void {
    this.resetDeclined(id)
    this.#declined?.offsets.push(record.loanOffset)
    record.returnUnused()
    this.#take?.cancel()
  }

  resetDeclined(id: string): void {
    if (this.#declined?.id === id) return
    this.#declined = { id, offsets: [] }
    this.#take?.hurry()
  }

  /** Resolves when the leader has sent the messages that it has for this consumer now. */
  async offered(isOver: () => boolean): Promise<void> {
    for (let isLate = true; isLate && !isOver(); ) {
      this.#ask()
      const take = this.#take
      if (take === undefined || this.#queue === undefined) return
      take.hurry()
      const result = take.result.then((lent) => lent === undefined, awaitedElsewhere)
      isLate = (await waitAtMost(this.#queue.logs.steady, limits.queueTakeMs, result)) === true
    }
  }

  override next(): Promise<Pulled<DeliveredRecord<T>>> {
    this.#askSoon()
    return super.next()
  }

  onFreed(): void {
    this.#inFlight--
    this.#askSoon()
  }

  onClosed(error: unknown): void {
    if (error !== undefined) this.fail(isError(error, 'PeerClosed') ? undefined : error)
    else if (!this.isOver) this.#open()
  }

  giveBack(): void {
    this.#take?.cancel()
    this.#prefetched.giveBack()
    this.#askSoon()
  }

  protected take(): DeliveredRecord<T> | undefined {
    const { codec, flow } = this.#parts
    const record = this.#prefetched.deliver<T>(codec, this)
    if (record === undefined) return undefined
    this.#inFlight++
    if (flow !== undefined) record.countIn(flow)
    if (this.#prefetched.size === 0)
      this.#size = Math.min(limits.groupConcurrencyMax, Math.max(this.#size, 4 * this.#received))
    return record
  }

  protected onEnd(): void {
    const { seat, clock } = this.#parts
    const queue = this.#queue
    this.#parts.onEnd?.()
    this.giveBack()
    this.#gathering?.cancel()
    this.left = queue?.leave(this, seat, this.#take)
    seat.leave?.().catch(clock.tasks.reporting('unregister a consumer', operatingErrors))
  }

  #join(queue: LogQueue): void {
    if (this.isOver) return
    this.#queue = queue
    queue.join(this)
    this.#askSoon()
  }

  #open(): void {
    this.#prefetched.giveBack()
    this.#queue = undefined
    this.#take = undefined
    const { open, clock } = this.#parts
    untilMajority(open, clock, () => this.isOver)
      .then((queue) => this.#join(queue))
      .catch((error) => this.onClosed(error))
  }

  #askSoon(): void {
    if (this.#willAsk || this.#take !== undefined) return
    this.#willAsk = true
    queueMicrotask(() => {
      this.#willAsk = false
      const isLow = this.#room <= 0 || this.#room >= this.#size || this.#inFlight < limits.groupBusyRecords
      if (isLow || this.isOver) this.#ask()
      else this.#gathering ??= this.#queue?.logs.steady.after(gatherMs, () => this.#ask())
    })
  }

  #ask(): void {
    const queue = this.#queue
    const room = this.#room
    const { seat } = this.#parts
    this.#gathering?.cancel()
    this.#gathering = undefined
    if (queue === undefined || this.#take !== undefined || this.isOver || this.waiting === 0 || room <= 0) return
    const declined = this.#declined && { id: this.#declined.id, offsets: this.#declined.offsets.splice(0) }
    const wanted = { max: Math.min(room, this.#size), waitMs: limits.queuePollMs, where: this.#where, declined }
    const asker = { ...queue.askerOf(seat, room, this.#inFlight), number: ++this.#takes }
    const take = new Take(queue, { ...asker, ...wanted }, queue.settler.returned())
    this.#take = take
    take.result
      .then((lent) => this.#onTaken(queue, take, lent ?? []))
      .catch((error) => (this.#queue === queue ? this.fail(error) : undefined))
  }

  #onTaken(queue: LogQueue, { freshUntil }: Take, lent: Lent[]): void {
    if (this.#queue !== queue) return
    this.#take = undefined
    this.#received = lent.length
    this.#prefetched.fill(queue, lent, freshUntil)
    if (this.isOver || lent.length > this.#room) this.#prefetched.giveBack()
    this.serve()
    this.#prefetched.watch()
    this.#askSoon()
  }
}

/** A consumer outlasts a time without a majority, even before its queue or group exists. */
export async function untilMajority(
  open: () => Promise<LogQueue>,
  clock: Clock,
  isOver: () => boolean,
): Promise<LogQueue> {
  for (;;) {
    try {
      return await open()
    } catch (error) {
      if (!isError(error, 'NoMajority') || isOver()) throw error
    }
    await clock.tasks.sleep(limits.logLeaseMs / 4)
  }
}

/** Throws `InvalidOption`. */
export function checkConsumeOptions(options: ConsumeOptions): void {
  checkNames('consume', options)
  checkConcurrency(options.concurrency === undefined ? 1 : options.concurrency, 'unlimited')
  checkSignal(options.signal)
  checkWhere(options.where)
}
