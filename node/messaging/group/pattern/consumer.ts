/**
 * The async iterator that `consume()` returns for a group on a pattern. It yields the records of all matching topics.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { type Pulled, PullIterator } from '../../../base/pull-iterator.ts'
import type { ConsumeOptions } from '../../../base/types.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../../base/validate.ts'
import type { Codec } from '../../topic/codec.ts'
import { DeliveredRecord, decode } from '../delivery/delivered-record.ts'
import type { Delivery, LoadedRecord } from '../delivery/delivery.ts'
import { Prefetch } from '../delivery/prefetch.ts'
import type { Member } from '../member.ts'
import { SharedRoom } from './shared-room.ts'
import { TopicConsumer, type TopicConsumerOwner } from './topic-consumer.ts'

export interface PatternConsumerParts {
  codec: Codec
  clock: Clock
}

export class PatternConsumer<T> extends PullIterator<DeliveredRecord<T>> implements TopicConsumerOwner {
  readonly room: SharedRoom<TopicConsumer>
  asked = 0
  readonly #codec: Codec
  readonly #clock: Clock
  readonly #onEnd: (error: unknown) => void
  readonly #topics = new Set<TopicConsumer>()
  /** The topics that are paused because the application stopped requesting records. They resume at its next request. */
  readonly #stalled = new Set<TopicConsumer>()
  /**
   * The records that the application has not received yet. The list may still contain records that a dispatcher has
   * taken back.
   */
  #queue: { from: TopicConsumer; loaded: LoadedRecord }[] = []
  readonly #concurrency: number
  readonly #prefetch: Prefetch
  #ready = 0
  #inFlight = 0
  #beatAt = Number.NEGATIVE_INFINITY
  #isServing = false

  /** Throws `InvalidOption`. */
  constructor({ codec, clock }: PatternConsumerParts, options: ConsumeOptions, onEnd: (error: unknown) => void) {
    super()
    checkNames('consumeAll', options)
    const { concurrency = 1, signal } = options
    checkConcurrency(concurrency)
    checkSignal(signal)
    this.room = new SharedRoom(concurrency)
    this.#concurrency = concurrency
    this.#prefetch = new Prefetch(concurrency)
    this.#codec = codec
    this.#clock = clock
    this.#onEnd = onEnd
  }

  /** Starts consuming one more topic that matches the pattern. `member` is our member of that topic's group. */
  join(member: Member): void {
    if (this.isOver) return
    const topic = new TopicConsumer(this, member)
    this.#topics.add(topic)
    topic.join().catch((error) => topic.fail(error))
  }

  override next(): Promise<Pulled<DeliveredRecord<T>>> {
    this.asked++
    for (const topic of this.#stalled) topic.wake()
    this.#stalled.clear()
    return super.next()
  }

  onPushed(from: TopicConsumer, loaded: LoadedRecord, now: number): void {
    if (this.#ready === 0 && this.waiting > 0 && this.#inFlight < this.#concurrency) {
      this.#prefetch.onRefilled(now)
      this.room.size = this.#concurrency + this.#prefetch.size
    }
    this.#queue.push({ from, loaded })
    this.pass(loaded.delivery, 'consumer')
    this.serve()
  }

  pass(delivery: Delivery, to: Delivery['heldBy']): void {
    if (delivery.heldBy === 'consumer') this.#ready--
    if (delivery.heldBy === 'application') {
      this.#inFlight--
      // The application now has room, so deliver a prefetched record.
      if (this.waiting > 0 && this.#ready > 0) queueMicrotask(() => this.serve())
    }
    if (to === 'consumer') this.#ready++
    if (to === 'application') this.#inFlight++
    delivery.heldBy = to
  }

  /**
   * Requeues prefetched records if the application has become slow. Each matching topic's group calls this at every
   * heartbeat.
   */
  onBeat(now: number): void {
    if (now - this.#beatAt < limits.groupBeatMs / 2) return
    this.#beatAt = now
    this.#queue = this.#queue.filter(({ loaded }) => loaded.delivery.heldBy === 'consumer')
    if (!this.#prefetch.isSlow(this.#queue[0]?.loaded.delivery)) return
    this.room.size = this.#concurrency
    for (const { from, loaded } of this.#queue.slice(Math.max(0, this.#concurrency - this.#inFlight)))
      from.dispatcher?.requeue(loaded.delivery)
  }

  onStalled(topic: TopicConsumer): void {
    this.#stalled.add(topic)
  }

  onTurnDue(): void {
    if (this.#isServing || this.isOver) return
    this.#isServing = true
    // The matching topics take turns at assigning records to this consumer. Each turn costs one control message. If the
    // concurrency is high, wait briefly before the next turn, so that the application settles more records first. One
    // turn can then assign more records.
    if (this.#concurrency < limits.groupBusyRecords) queueMicrotask(() => this.#giveTurns())
    else this.#clock.after(limits.groupCollectSoonMs, () => this.#giveTurns())
  }

  #giveTurns(): void {
    const topic = this.room.nextTurn()
    this.#isServing = topic !== undefined
    if (topic === undefined) return
    topic.dispatcher?.serve()
    // `serve()` only queues a microtask, which assigns the topic's records. Queue the next topic's turn behind that
    // microtask.
    queueMicrotask(() => this.#giveTurns())
  }

  leave(topic: TopicConsumer): void {
    topic.leave()
    this.#topics.delete(topic)
    this.#stalled.delete(topic)
  }

  protected onEnd(error: unknown): void {
    for (const topic of this.#topics) topic.leave()
    this.#onEnd(error)
  }

  protected take(): DeliveredRecord<T> | undefined {
    while (this.#ready > 0 && this.#inFlight < this.#concurrency) {
      const { from, loaded } = this.#queue.shift() as { from: TopicConsumer; loaded: LoadedRecord }
      const { dispatcher } = from
      if (dispatcher === undefined || !from.take(loaded)) continue
      this.pass(loaded.delivery, undefined)
      const value = decode(this.#codec, loaded)
      if (value === undefined) dispatcher.onUndecodable(loaded)
      else if (dispatcher.deliver(loaded.delivery)) {
        this.pass(loaded.delivery, 'application')
        this.#prefetch.onDelivered()
        return new DeliveredRecord<T>(dispatcher, loaded, value.value as T)
      }
    }
    return undefined
  }
}
