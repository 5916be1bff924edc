/**
 * A queue in the memory of this peer. The queue enforces all of its rules itself. A delivery takes only microseconds,
 * because `send` calls the consumer synchronously. A delivery uses neither disk nor network, and allocates no
 * `Promise`.
 */
import { isCycle } from '../../../base/message/deaths.ts'
import { deathsHeader, sendHeaders } from '../../../base/message/headers.ts'
import type { TypedBindOptions } from '../../../base/message/properties.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import type { DeadReason, Headers } from '../../../base/types.ts'
import { nameOf } from '../../../base/wire/namespace.ts'
import { isRefusing, type Rules } from '../../lending/rules.ts'
import type { Flow } from '../../topic/traffic.ts'
import type { SharedMemory } from './memory.ts'
import type { TemporaryBindings } from './queues.ts'
import { Selections } from './selections.ts'
import {
  BaseRecord,
  type QueueCounts,
  type SharedQueue,
  type TemporaryConsumer,
  type TemporaryMessage,
  type TemporaryRecord,
  type TemporarySendOptions,
} from './shared-queue.ts'
import { WaitingMessages } from './waiting.ts'

/** The dependencies of a temporary queue. */
export interface TemporaryQueueParts {
  name: string
  /** Returns the queue's current rules, such as its time to live and length limit. */
  rules(): Omit<Rules, 'delayMs'>
  about: string
  clock: Clock
  flow: Flow
  memory: SharedMemory
  bindings: Pick<TemporaryBindings, 'bind' | 'unbind'>
  onDead(message: TemporaryMessage, reason: DeadReason): void
  onDeleted(): void
}

type Place = 'waiting' | 'out' | 'settled'

export class QueuedRecord extends BaseRecord implements TemporaryRecord {
  readonly value: Uint8Array
  readonly headers: Headers
  readonly #queue: TemporaryQueue
  readonly number: number
  readonly expires: number
  /** When the message arrived, in ms. */
  time = 0
  priority = 0
  attempt = 0
  place: Place = 'waiting'

  constructor(queue: TemporaryQueue, { value, headers }: TemporaryMessage, number: number, expires: number) {
    super()
    this.#queue = queue
    this.value = value
    this.headers = headers
    this.number = number
    this.expires = expires
  }

  ack(): void {
    this.#queue.settle(this)
  }

  nack(): void {
    this.#queue.putBack(this)
  }

  returnUnused(): void {
    if (this.place === 'out') this.attempt--
    this.#queue.putBack(this)
  }

  reject(): void {
    this.#queue.settle(this, 'rejected')
  }
}

/** The memory overhead of a message, in addition to its value and headers. */
const recordBytes = 400
const never = Number.POSITIVE_INFINITY
const noHeaders: Headers = {}
/** The longest delay that Node's timers support. A timer with a longer delay fires immediately. */
const timerMsMax = 2 ** 31 - 1

export class TemporaryQueue implements SharedQueue {
  readonly name: string
  readonly about: string
  readonly #parts: TemporaryQueueParts
  #rules: Rules
  #waiting = new WaitingMessages<QueuedRecord>()
  /** The consumers, sorted by priority. Consumers with the same priority take turns. */
  readonly #consumers: TemporaryConsumer[] = []
  /** Undefined until a consumer has a selector. */
  #selections: Selections<QueuedRecord> | undefined
  #sent = 0
  #inFlight = 0
  /** The memory used by all messages of the queue, including their overhead. */
  #bytes = 0
  /** The message that `send` is delivering. A ready consumer gets this message even if its time to live is 0. */
  #newest: QueuedRecord | undefined
  #isDelivering = false
  #willDeliver = false
  #isDeleted = false
  #successor: ((message: TemporaryMessage) => void) | undefined
  #expiry: { at: number; timer: Timer } | undefined
  #unused: Timer | undefined

  constructor(parts: TemporaryQueueParts) {
    this.name = parts.name
    this.about = parts.about
    this.#parts = parts
    this.#rules = parts.rules()
    this.touch()
  }

  /** Reloads and applies the queue's rules. Call this when a policy has changed. */
  onRules(): void {
    const rules = this.#parts.rules()
    if (rules === this.#rules) return
    this.#rules = rules
    this.#unused?.cancel()
    this.touch()
    if (!isRefusing(rules)) this.#enforceLengthLimit()
  }

  get rules(): Rules {
    return this.#rules
  }

  get ready(): number {
    return this.#waiting.length
  }

  /** When the message that is next in line arrived. */
  get nextAt(): number | undefined {
    return this.#waiting.next?.time
  }

  counts(): QueueCounts {
    this.#dropExpired()
    return { ready: this.ready, inFlight: this.#inFlight, consumers: this.#consumers.length }
  }

  get isDeleted(): boolean {
    return this.#isDeleted
  }

  /** Adds a message to the queue, without copying `value`. Returns false if the queue is full or has been deleted. */
  send(value: Uint8Array, { headers = noHeaders, expiresMs = never }: TemporarySendOptions = {}): boolean {
    const { memory, clock } = this.#parts
    const rules = this.#rules
    if (headers[deathsHeader] !== undefined && isCycle(headers, rules.name ?? nameOf(this.name))) return true
    const lifeMs = Math.min(expiresMs, rules.expiresMs ?? never)
    const record = new QueuedRecord(
      this,
      { value, headers },
      this.#sent++,
      lifeMs === never ? never : clock.now() + lifeMs,
    )
    if (isRefusing(rules) && !this.#isDeleted && !this.#hasRoomFor(value)) {
      if (rules.overflow === 'reject-publish-dlx') this.#parts.onDead(record, 'maxlen')
      return false
    }
    const size = sizeOf(record)
    if (this.#isDeleted || !memory.take(size)) return false
    this.#bytes += size
    if (rules.maxPriority !== undefined) record.priority = Math.min(rankIn(headers), rules.maxPriority)
    record.time = clock.now()
    this.#parts.flow.add('stored', 1, record.time)
    this.#waiting.add(record)
    this.#selections?.onReady(record, 'add')
    this.#newest = record
    this.deliver()
    if (!isRefusing(rules)) this.#enforceLengthLimit()
    return true
  }

  /**
   * Whether the message fits within the queue's length and size limits. As in RabbitMQ, the limits apply even if a
   * consumer could take the message immediately.
   */
  #hasRoomFor(value: Uint8Array): boolean {
    const { maxLength = never, maxBytes = never } = this.#rules
    this.#dropExpired()
    return this.#waiting.length < maxLength && this.#waiting.bytes + value.length <= maxBytes
  }

  consume(consumer: TemporaryConsumer): () => void {
    const [other] = this.#consumers
    const isRefused = consumer.isExclusive ? other !== undefined || this.#rules.singleActive : other?.isExclusive
    consumer.onAdmitted?.(!isRefused)
    if (isRefused) return () => undefined
    this.#insertConsumer(consumer)
    if (consumer.selector !== undefined) {
      this.#selections ??= new Selections((act) =>
        this.#parts.clock.after(0, () => {
          act()
          this.deliver()
        }),
      )
      this.#selections.enter(consumer, this.#waiting.all())
    }
    this.touch()
    this.deliver()
    return () => {
      const at = this.#consumers.indexOf(consumer)
      if (at < 0) return
      this.#consumers.splice(at, 1)
      this.#selections?.leave(consumer)
      if (this.#consumers.length === 0 && this.#rules.autoDelete) return this.delete()
      this.touch()
      // Defer delivery to the next active consumer. The consumer that is leaving may still requeue records in this turn
      // of the event loop, and the next consumer should get those records first.
      if (this.#rules.singleActive) this.#deliverSoon()
    }
  }

  take(): QueuedRecord | undefined {
    this.touch()
    const record = this.#takeNext()
    this.#watchExpiry()
    return record
  }

  browse(selector: Selector | undefined): QueuedRecord[] {
    const now = this.#parts.clock.now()
    return this.#waiting.all().filter((record) => record.expires > now && selector?.matches(record) !== false)
  }

  touch(): void {
    const [{ clock }, rules] = [this.#parts, this.#rules]
    if (rules.unusedMs === undefined) return
    this.#unused?.cancel()
    if (this.#consumers.length > 0 || this.#isDeleted || rules.unusedMs > timerMsMax) return
    this.#unused = clock.after(rules.unusedMs, () => this.delete())
  }

  deliver(): void {
    // Guard against re-entry, because a consumer may send or settle a message from within `onRecord`. The outer call's
    // loop then delivers any message that has become ready.
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      while (this.ready > 0) {
        const consumer = this.#readyConsumer()
        if (consumer === undefined) break
        const record = this.#takeNext(consumer)
        if (record === undefined) continue
        if (this.#consumers.length > 1 && !this.#rules.singleActive) this.#rotate(consumer)
        consumer.onRecord(record)
      }
    } finally {
      this.#isDelivering = false
      this.#newest = undefined
    }
    this.#watchExpiry()
  }

  purge(): number {
    const count = this.ready
    for (let record = this.#waiting.next; record !== undefined; record = this.#waiting.next) this.#remove(record)
    return count
  }

  bind(exchange: string, options?: TypedBindOptions): Promise<void> {
    return this.#parts.bindings.bind(this, exchange, options)
  }

  unbind(exchange: string, options?: TypedBindOptions): Promise<void> {
    return this.#parts.bindings.unbind(this, exchange, options)
  }

  delete(): void {
    if (this.#isDeleted) return
    this.#dropExpired()
    this.#isDeleted = true
    this.#expiry?.timer.cancel()
    this.#unused?.cancel()
    this.#releaseMemory(this.#bytes)
    this.#waiting = new WaitingMessages()
    this.#selections = undefined
    this.#inFlight = 0
    this.#parts.onDeleted()
    for (const consumer of this.#consumers.splice(0)) consumer.onQueueGone?.()
  }

  /** Deletes the queue and passes its ready messages to `successor`. Messages that are requeued later go there too. */
  mergeInto(successor: (message: TemporaryMessage) => void): void {
    this.#dropExpired()
    const waiting = this.#waiting
    this.#successor = successor
    this.delete()
    for (let record = waiting.next; record !== undefined; record = waiting.next) {
      waiting.remove(record)
      successor(record)
    }
  }

  /** Called by `QueuedRecord`. Acknowledges the record, or dead-letters it if a `reason` is given. */
  settle(record: QueuedRecord, reason?: DeadReason): void {
    if (record.place !== 'out') return
    record.place = 'settled'
    if (this.#isDeleted) return
    this.#inFlight--
    this.#releaseMemory(sizeOf(record))
    if (reason !== undefined) this.#parts.onDead(record, reason)
    else this.#parts.flow.add('acked')
    this.deliver()
  }

  /** Called by `QueuedRecord`. Requeues the record, or dead-letters it if it has reached `maxReceives`. */
  putBack(record: QueuedRecord): void {
    if (record.place !== 'out') return
    if (this.#isDeleted) {
      record.place = 'settled'
      this.#successor?.(record)
    } else if (record.attempt >= (this.#rules.maxReceives || never)) this.settle(record, 'max-receives')
    else {
      record.place = 'waiting'
      this.#inFlight--
      this.#waiting.putBack(record)
      this.#selections?.onReady(record, 'putBack')
      this.#deliverSoon()
    }
  }

  /**
   * Defers delivery to a microtask, because a consumer may requeue several records at once. All of those records must
   * be back in the queue before any is redelivered, so that they keep their order.
   */
  #deliverSoon(): void {
    if (this.#willDeliver) return
    this.#willDeliver = true
    queueMicrotask(() => {
      this.#willDeliver = false
      if (!isRefusing(this.#rules)) this.#enforceLengthLimit()
      this.deliver()
    })
  }

  #readyConsumer(): TemporaryConsumer | undefined {
    if (!this.#rules.singleActive) return this.#consumers.find((each) => this.#canServe(each))
    const [active] = this.#consumers
    return active !== undefined && this.#canServe(active) ? active : undefined
  }

  #canServe(consumer: TemporaryConsumer): boolean {
    return (consumer.selector === undefined || this.#selections?.nextFor(consumer) !== undefined) && consumer.hasRoom()
  }

  /** Returns undefined if the queue is empty, or if the consumer's next message has expired. */
  #takeNext(consumer?: TemporaryConsumer): QueuedRecord | undefined {
    this.#dropExpired()
    const record = consumer?.selector === undefined ? this.#waiting.next : this.#selections?.nextFor(consumer)
    if (record === undefined) return undefined
    if (record !== this.#waiting.next && this.#hasExpired(record)) {
      this.#remove(record, 'expired')
      return undefined
    }
    this.#waiting.remove(record)
    this.#selections?.remove(record)
    record.place = 'out'
    this.#parts.flow.onDelivered(++record.attempt)
    this.#inFlight++
    return record
  }

  #remove(record: QueuedRecord, reason?: DeadReason): void {
    this.#waiting.remove(record)
    this.#selections?.remove(record)
    record.place = 'settled'
    this.#releaseMemory(sizeOf(record))
    if (reason !== undefined) this.#parts.onDead(record, reason)
  }

  #isTooLong(): boolean {
    const { maxLength = never, maxBytes = never } = this.#rules
    return this.#waiting.length > maxLength || this.#waiting.bytes > maxBytes
  }

  #enforceLengthLimit(): void {
    while (this.#isTooLong()) this.#remove(this.#waiting.next as QueuedRecord, 'maxlen')
  }

  /** As in RabbitMQ, an expired message is removed only when it reaches the head of the queue. */
  #dropExpired(): void {
    for (let record = this.#waiting.next; record !== undefined; record = this.#waiting.next) {
      if (!this.#hasExpired(record)) return
      this.#remove(record, 'expired')
    }
  }

  #hasExpired(record: QueuedRecord): boolean {
    return record.expires !== never && record !== this.#newest && record.expires <= this.#parts.clock.now()
  }

  #watchExpiry(): void {
    const at = this.#waiting.next?.expires ?? never
    if (at === never || (this.#expiry !== undefined && this.#expiry.at <= at)) return
    this.#expiry?.timer.cancel()
    const { clock } = this.#parts
    const timer = clock.after(Math.min(Math.max(0, at - clock.now()), timerMsMax), () => {
      this.#expiry = undefined
      this.#dropExpired()
      this.#watchExpiry()
    })
    this.#expiry = { at, timer }
  }

  /**
   * Inserts a consumer by priority. With `singleActive`, priorities are ignored and the earliest consumer is active.
   */
  #insertConsumer(consumer: TemporaryConsumer): void {
    const { priority = 0 } = consumer
    const at = this.#rules.singleActive ? -1 : this.#consumers.findIndex((other) => (other.priority ?? 0) < priority)
    this.#consumers.splice(at < 0 ? this.#consumers.length : at, 0, consumer)
  }

  #rotate(consumer: TemporaryConsumer): void {
    this.#consumers.splice(this.#consumers.indexOf(consumer), 1)
    this.#insertConsumer(consumer)
  }

  #releaseMemory(bytes: number): void {
    this.#bytes -= bytes
    this.#parts.memory.giveBack(bytes)
  }
}

function rankIn(headers: Headers): number {
  return Math.max(0, Math.floor(Number(headers[sendHeaders.rank] ?? headers[sendHeaders.priority])) || 0)
}

function sizeOf({ value, headers }: TemporaryMessage): number {
  let size = value.length + recordBytes
  for (const name in headers) size += name.length + (headers[name]?.length ?? 0)
  return size
}
