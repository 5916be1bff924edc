/**
 * The iterator that `consume()` returns for a group on a pattern. All topics share one concurrency, so no request may
 * wait at a leader with credit. Each topic's leader only says when a record is ready, and the topics then take turns.
 */

import { isError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Pulled } from '../../../base/pull-iterator.ts'
import { PullIterator } from '../../../base/pull-iterator.ts'
import type { ConsumeOptions } from '../../../base/types/group.ts'
import { checkConcurrency, checkNames, checkSignal } from '../../../base/validate.ts'
import type { ConsumerParts } from '../../lending/client/consumer.ts'
import { untilMajority } from '../../lending/client/consumer.ts'
import type { DeliveredRecord } from '../../lending/client/delivered-record.ts'
import type { Seat } from '../../lending/client/delivery.ts'
import type { Owner } from '../../lending/client/loans.ts'
import type { LogQueue } from '../../lending/client/queue.ts'
import type { Codec } from '../../topic/codec.ts'
import { TopicConsumer } from './topic-consumer.ts'

/** In its turn, a topic may fill at least this share of the concurrency. Smaller turns would cost more commits. */
const turnShare = 1 / 8

export interface PatternConsumerParts extends Pick<ConsumerParts, 'codec' | 'seat' | 'clock'> {
  onEnd(): void
}

export class PatternConsumer<T> extends PullIterator<DeliveredRecord<T>> implements Owner {
  readonly #codec: Codec
  readonly #seat: Seat
  readonly #clock: Clock
  readonly #concurrency: number
  readonly #onEnd: () => void
  readonly #topics = new Set<TopicConsumer>()
  /** The topics that have a ready record, in the order of their turns. */
  readonly #ready = new Set<TopicConsumer>()
  /** The topics whose turn has brought records that the application has not received yet. */
  readonly #filled = new Set<TopicConsumer>()
  /** The credit of the turns that are in progress. */
  readonly #granted = new Map<TopicConsumer, number>()
  #inFlight = 0

  /** Throws `InvalidOption`. */
  constructor({ codec, seat, clock, onEnd }: PatternConsumerParts, options: ConsumeOptions) {
    super()
    checkNames('consumeAll', options)
    const { concurrency = 1, signal } = options
    checkConcurrency(concurrency)
    checkSignal(signal)
    this.#codec = codec
    this.#seat = seat
    this.#clock = clock
    this.#concurrency = concurrency
    this.#onEnd = onEnd
  }

  /** Starts to consume one more topic. */
  join(open: () => Promise<LogQueue>): void {
    if (this.isOver) return
    const topic: TopicConsumer = new TopicConsumer({
      seat: this.#seat,
      open: () => untilMajority(open, this.#clock, () => this.isOver),
      onReady: () => {
        this.#ready.add(topic)
        this.#giveTurns()
      },
      onStale: () => this.#giveTurns(),
      onEnd: (error) => {
        for (const topics of [this.#topics, this.#ready, this.#filled]) topics.delete(topic)
        // The consumer outlives the deletion of one topic.
        if (!isError(error, 'TopicDeleted')) this.fail(isError(error, 'PeerClosed') ? undefined : error)
      },
    })
    this.#topics.add(topic)
  }

  override next(): Promise<Pulled<DeliveredRecord<T>>> {
    const next = super.next()
    this.#giveTurns()
    return next
  }

  onFreed(): void {
    this.#inFlight--
    queueMicrotask(() => this.#giveTurns())
  }

  protected take(): DeliveredRecord<T> | undefined {
    for (const topic of this.#filled) {
      const record = topic.prefetched.deliver<T>(this.#codec, this)
      if (topic.prefetched.size === 0) this.#filled.delete(topic)
      if (record === undefined) continue
      this.#inFlight++
      return record
    }
    return undefined
  }

  protected onEnd(): void {
    for (const topic of [...this.#topics]) topic.end()
    this.#onEnd()
  }

  get #room(): number {
    const granted = this.#granted.values().reduce((sum, count) => sum + count, 0)
    const prefetched = this.#filled.values().reduce((sum, topic) => sum + topic.prefetched.size, 0)
    return this.#concurrency - this.#inFlight - granted - prefetched
  }

  #giveTurns(): void {
    for (const topic of this.#ready) {
      const room = this.#room
      if (this.isOver || this.waiting === 0 || room <= 0) return
      const share = Math.max(Math.ceil(room / this.#ready.size), Math.ceil(this.#concurrency * turnShare))
      this.#ready.delete(topic)
      this.#granted.set(topic, Math.min(room, share))
      topic.takeTurn(Math.min(room, share), () => this.#onTurnEnded(topic))
    }
  }

  #onTurnEnded(topic: TopicConsumer): void {
    this.#granted.delete(topic)
    if (topic.prefetched.size > 0) this.#filled.add(topic)
    this.serve()
    this.#giveTurns()
  }
}
