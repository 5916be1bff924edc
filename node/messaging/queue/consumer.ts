/** The iterator that `Queue.consume` returns. It follows its queue from the classic engine to the log. */
import type { Selector } from '../../base/message/selector/selector.ts'
import type { Pulled } from '../../base/pull-iterator.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { DeliveredRecord } from '../group/delivery/delivered-record.ts'
import type { LoadBudget } from '../group/delivery/load-budget.ts'
import type { Flow } from '../topic/traffic.ts'
import type { EngineConsumer } from './backend.ts'
import type { QueueSeat } from './consumers.ts'

export interface QueueConsumerParts<T> {
  /** Resolves when the queue has its engine. */
  readonly preparing: Promise<void> | undefined
  /** Undefined for a gateway's consumer, which counts only the records that reach its client. */
  readonly flow: Flow | undefined
  takeSeat(): QueueSeat
  /** Starts a consumer on the queue's present engine. */
  start(seat: QueueSeat): EngineConsumer<T>
  /** Calls `act` when the queue moves to a log. Returns a function that stops this. */
  onMove(act: () => void): () => void
}

const done = { done: true, value: undefined } as const

export class QueueConsumer<T> implements AsyncIterable<DeliveredRecord<T>>, AsyncIterator<DeliveredRecord<T>> {
  readonly #parts: QueueConsumerParts<T>
  readonly #starting: Promise<void> | undefined
  /** The latest call of each kind, which a consumer on the next engine needs too. */
  readonly #setUp = new Map<string, (consumer: EngineConsumer<T>) => void>()
  #current: EngineConsumer<T> | undefined

  constructor(parts: QueueConsumerParts<T>) {
    this.#parts = parts
    this.#starting = parts.preparing?.then(() => this.#start(parts.takeSeat()))
    if (this.#starting === undefined) this.#start(parts.takeSeat())
    else this.#starting.catch(awaitedElsewhere)
  }

  get isOverLimit(): boolean {
    return this.#current?.isOverLimit === true
  }

  get takesAny(): boolean {
    return this.#current?.takesAny === true
  }

  get left(): Promise<void> | undefined {
    return this.#current?.left
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Pulled<DeliveredRecord<T>>> {
    const current = this.#current
    if (current === undefined) return (this.#starting as Promise<void>).then(() => this.next())
    const { flow } = this.#parts
    return current.next().then((result) => {
      if (flow !== undefined) result.value?.countIn(flow)
      return result.done && current !== this.#current ? this.next() : result
    })
  }

  nextReady(): DeliveredRecord<T> | undefined {
    return this.#current?.nextReady()
  }

  async return(): Promise<typeof done> {
    this.#apply('end', (consumer) => consumer.end())
    return done
  }

  endForNow(): void {
    this.#apply('end', (consumer) => consumer.endForNow())
  }

  serveClient(budget: LoadBudget): void {
    this.#apply('client', (consumer) => consumer.serveClient(budget))
  }

  limit(concurrency: number): void {
    this.#apply('limit', (consumer) => consumer.limit(concurrency))
  }

  /** Returns true if the caller must pause the consumer. */
  outrank(isOutranked: boolean): boolean {
    return this.#current?.outrank?.(isOutranked) ?? isOutranked
  }

  select(selector: Selector): void {
    this.#apply('select', (consumer) => consumer.select(selector))
  }

  async offered(isOver: () => boolean): Promise<void> {
    await this.#current?.offered(isOver)
  }

  #apply(kind: string, act: (consumer: EngineConsumer<T>) => void): void {
    this.#setUp.set(kind, act)
    if (this.#current !== undefined) act(this.#current)
  }

  #start(seat: QueueSeat): void {
    let hasMoved = false
    const off = this.#parts.onMove(() => {
      const before = this.#current
      hasMoved = true
      this.#start(seat)
      before?.end()
    })
    const leave = async () => {
      off()
      if (!hasMoved) await seat.leave()
    }
    this.#current = this.#parts.start({ ...seat, leave })
    for (const act of this.#setUp.values()) act(this.#current)
  }
}
