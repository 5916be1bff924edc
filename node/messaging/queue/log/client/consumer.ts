/** The iterator of `consume()` for a queue on a log. It asks the leader for messages while the application waits. */
import { waitAtMost } from '../../../../base/async.ts'
import { limits } from '../../../../base/limits.ts'
import type { Timer } from '../../../../base/ports.ts'
import { type Pulled, PullIterator } from '../../../../base/pull-iterator.ts'
import { awaitedElsewhere, operatingErrors } from '../../../../base/tasks.ts'
import type { ConsumeOptions } from '../../../../base/types.ts'
import { invalidOption } from '../../../../base/validate.ts'
import type { DeliveredRecord } from '../../../group/delivery/delivered-record.ts'
import type { Codec } from '../../../topic/codec.ts'
import type { EngineConsumer } from '../../backend.ts'
import type { QueueSeat } from '../../consumers.ts'
import type { Lent, Owner } from './loans.ts'
import type { LogQueue } from './queue.ts'
import { Take } from './take.ts'

/** Each request costs a commit, so a consumer that still has many messages waits this long for more credit. */
const gatherMs = 5

export class LogConsumer<T> extends PullIterator<DeliveredRecord<T>> implements EngineConsumer<T>, Owner {
  left: Promise<void> | undefined
  readonly #queue: LogQueue
  readonly #codec: Codec
  readonly #seat: QueueSeat
  readonly #where: string | undefined
  #concurrency: number
  #inFlight = 0
  #take: Take | undefined
  #takes = 0
  #willAsk = false
  #gathering: Timer | undefined
  /** How many messages to request. A crash costs each of them an attempt, so this follows what the application uses. */
  #size = 1
  /** The application has received the messages before `#next`. */
  #buffer: Lent[] = []
  #next = 0
  #freshUntil = 0
  #timer: Timer | undefined

  constructor(queue: LogQueue, codec: Codec, { concurrency = 1, where }: ConsumeOptions, seat: QueueSeat) {
    super()
    this.#queue = queue
    this.#codec = codec
    this.#seat = seat
    this.#where = where
    this.#concurrency = concurrency
  }

  get isOverLimit(): boolean {
    return this.#inFlight > this.#concurrency
  }

  get #room(): number {
    return Math.min(this.#concurrency, limits.queueConsumerHeldMax) - this.#inFlight
  }

  serveClient(): void {
    this.#size = limits.groupConcurrencyMax
  }

  limit(concurrency: number): void {
    if (concurrency < this.#concurrency) this.#giveBack()
    this.#concurrency = concurrency
    this.#askSoon()
  }

  select(): void {
    this.fail(invalidOption('queue', `is ${this.#queue.name}, which has messages that this user may not read`))
  }

  async offered(isOver: () => boolean): Promise<void> {
    for (let isLate = true; isLate && !isOver(); ) {
      this.#ask()
      const take = this.#take
      take?.hurry()
      const result = take?.result.then((lent) => lent === undefined, awaitedElsewhere)
      isLate = (result && (await waitAtMost(this.#queue.logs.steady, limits.queueTakeMs, result))) === true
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

  endForNow(): void {
    this.end()
  }

  protected take(): DeliveredRecord<T> | undefined {
    const { loans, logs } = this.#queue
    if (this.#buffer.length > 0 && logs.steady.now() > this.#freshUntil) this.#onStale()
    while (this.#buffer.length > 0) {
      const record = loans.deliver<T>(this.#buffer[this.#next++] as Lent, this.#codec, this)
      if (this.#next === this.#buffer.length) {
        this.#size = Math.min(limits.groupConcurrencyMax, Math.max(this.#size, 4 * this.#next))
        this.#clear()
      }
      if (record === undefined) continue
      this.#inFlight++
      return record
    }
    return undefined
  }

  protected onEnd(): void {
    const { settler, consumers, logs } = this.#queue
    this.#giveBack()
    consumers.delete(this)
    // A request that is still on its way would take the seat again.
    const leave = () => settler.leave(this.#queue.holderOf(this.#seat))
    this.left = waitAtMost(
      logs.steady,
      limits.queueTakeMs,
      this.#take?.result.catch(awaitedElsewhere).then(leave) ?? leave(),
    )
    this.#seat.leave().catch(logs.clock.tasks.reporting('unregister a consumer', operatingErrors))
  }

  #askSoon(): void {
    if (this.#willAsk || this.#take !== undefined) return
    this.#willAsk = true
    queueMicrotask(() => {
      this.#willAsk = false
      if (this.#room <= 0 || this.#room >= this.#size || this.#inFlight < limits.groupBusyRecords) this.#ask()
      else this.#gathering ??= this.#queue.logs.steady.after(gatherMs, () => this.#ask())
    })
  }

  #ask(): void {
    const [queue, room] = [this.#queue, this.#room]
    this.#gathering?.cancel()
    this.#gathering = undefined
    if (this.#take !== undefined || this.isOver || this.waiting === 0 || room <= 0) return
    const seat = { isExclusive: this.#seat.isExclusive, priority: this.#seat.priority || undefined, room }
    const wanted = { max: Math.min(room, this.#size), waitMs: limits.queuePollMs, where: this.#where, seat }
    const asker = { holder: queue.holderOf(this.#seat), number: ++this.#takes }
    const take = new Take(queue, { ...asker, ...wanted }, queue.settler.returned())
    this.#take = take
    take.result.then((lent) => this.#onTaken(take, lent ?? [])).catch((error) => this.fail(error))
  }

  #onTaken({ freshUntil }: Take, lent: Lent[]): void {
    const { steady } = this.#queue.logs
    this.#take = undefined
    this.#buffer = lent
    this.#freshUntil = freshUntil
    if (this.isOver || lent.length > this.#room) this.#giveBack()
    this.serve()
    if (this.#buffer.length > 0) this.#timer = steady.after(freshUntil - steady.now(), () => this.#onStale())
    this.#askSoon()
  }

  #onStale(): void {
    this.#size = Math.max(1, this.#next >> 1)
    this.#giveBack()
  }

  #giveBack(): void {
    this.#take?.cancel()
    for (const { delivery } of this.#buffer.slice(this.#next)) this.#queue.loans.returnUnused(delivery)
    this.#clear()
  }

  #clear(): void {
    this.#buffer = []
    this.#next = 0
    this.#timer?.cancel()
  }
}
