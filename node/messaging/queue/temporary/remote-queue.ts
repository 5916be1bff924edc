/**
 * A proxy for a temporary queue on another peer. Each consumer prefetches records from that peer. The consumer's credit
 * limits how many unsettled records the peer may send.
 */
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { TypedBindOptions } from '../../../base/message/properties.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Random } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { QueueReply, QueueRequest } from './message.ts'
import type { TemporaryQueueParts } from './queue.ts'
import type { QueueCounts, SharedQueue, TemporaryConsumer, TemporaryMessage, TemporaryRecord } from './shared-queue.ts'
import { BaseRecord } from './shared-queue.ts'

type How = 'ack' | 'nack' | 'reject' | 'unused'

export interface RemoteQueueParts extends Pick<TemporaryQueueParts, 'name' | 'about' | 'clock'> {
  peer: PeerId
  /** The id by which the other peer knows the queue. */
  target: string
  /** A number that changes each time this peer restarts. We send it to the other peer with our requests for records. */
  run: number | undefined
  random: Random
  isDeleted(): boolean
  request(request: QueueRequest): void
  /** Registers a listener for the replies with this id. Returns a function that removes the listener. */
  listen(id: string, onReply: OnReply): () => void
}

export type OnReply = (reply: QueueReply, message: TemporaryMessage) => void

export class RemoteQueue implements SharedQueue {
  readonly name: string
  about: string
  readonly #parts: RemoteQueueParts
  readonly #consumers = new Set<RemoteConsumer>()

  constructor(parts: RemoteQueueParts) {
    this.name = parts.name
    this.about = parts.about
    this.#parts = parts
  }

  get isDeleted(): boolean {
    return this.#parts.isDeleted()
  }

  consume(consumer: TemporaryConsumer): () => void {
    const { request, listen, target, run } = this.#parts
    const { priority = 0, isExclusive = false, selector } = consumer
    const id = this.#newId()
    const remote = new RemoteConsumer(consumer, id, this.#parts)
    this.#consumers.add(remote)
    const forget = listen(id, (reply, message) => {
      if (reply.re === 'record') return remote.onRecord(reply, message)
      if (reply.re === 'done') return consumer.onAdmitted?.(true)
      forget()
      this.#consumers.delete(remote)
      remote.end()
      if (reply.re === 'failed') consumer.onAdmitted?.(false)
      else consumer.onQueueGone?.()
    })
    request({
      do: 'consume',
      id,
      queue: target,
      credit: remote.credit,
      priority,
      isExclusive,
      run,
      selector: selector?.text,
    })
    return () => {
      if (!this.#consumers.delete(remote)) return
      forget()
      remote.pause()
      // The `end` request may cause the queue to be deleted. Defer that request by a microtask, so that the pending
      // acks, nacks and rejects are sent first.
      queueMicrotask(() => {
        request({ do: 'end', id })
        remote.end()
      })
    }
  }

  touch(): void {
    this.#parts.request({ do: 'touch', id: '', queue: this.#parts.target })
  }

  deliver(): void {
    for (const consumer of this.#consumers) consumer.deliver()
  }

  async take(): Promise<TemporaryRecord | undefined> {
    const { request, run } = this.#parts
    const { id, reply, message } = await this.#ask({ do: 'take', run })
    return reply.re === 'record' ? new RemoteRecord(reply, message, new Settlements(id, request)) : undefined
  }

  async *browse(selector: Selector | undefined): AsyncGenerator<TemporaryMessage> {
    let from = 0
    let until: number | undefined
    do {
      const page: TemporaryMessage[] = []
      const { reply } = await this.#ask({ do: 'browse', from, until, selector: selector?.text }, (number, message) => {
        from = number + 1
        page.push(message)
      })
      yield* page
      until = reply.re === 'done' ? reply.until : undefined
    } while (until !== undefined)
  }

  async counts(): Promise<QueueCounts> {
    const { reply } = await this.#ask({ do: 'count' })
    if (reply.re === 'done') this.about = reply.about ?? this.about
    return (reply.re === 'done' && reply.counts) || { ready: 0, inFlight: 0, consumers: 0 }
  }

  async purge(): Promise<number> {
    const { reply } = await this.#ask({ do: 'purge' })
    return (reply.re === 'done' && reply.count) || 0
  }

  async delete(): Promise<void> {
    await this.#ask({ do: 'delete' })
  }

  async bind(exchange: string, { types, label, ...options }: TypedBindOptions = {}): Promise<void> {
    await this.#ask({ do: 'bind', exchange, options, types, label })
  }

  async unbind(exchange: string, { types, label, ...options }: TypedBindOptions = {}): Promise<void> {
    await this.#ask({ do: 'unbind', exchange, options, types, label })
  }

  #newId(): string {
    return Buffer.from(this.#parts.random.bytes(8)).toString('hex')
  }

  /** With `onRecord`, a `record` reply goes to that function, and the request waits for a further reply. */
  async #ask(
    about: RequestBody,
    onRecord?: (number: number, message: TemporaryMessage) => void,
  ): Promise<{ id: string; reply: QueueReply; message: TemporaryMessage }> {
    const { target, peer, name, clock, request, listen } = this.#parts
    const id = this.#newId()
    const { promise, resolve, reject } = Promise.withResolvers<[QueueReply, TemporaryMessage]>()
    const forget = listen(id, (reply, message) =>
      reply.re === 'record' && onRecord !== undefined ? onRecord(reply.number, message) : resolve([reply, message]),
    )
    const timeoutMs = limits.requestMs
    const timer = clock.after(timeoutMs, () => {
      const sentence = `the peer that has queue ${name} did not answer within ${timeoutMs} ms: try again`
      reject(new GrapevineError('RequestTimeout', sentence, { topic: name, timeoutMs }))
    })
    try {
      // Yield, so that the pending acks, nacks and rejects are sent before the request.
      await Promise.resolve()
      request({ ...about, id, queue: target })
      const [reply, message] = await promise
      if (reply.re === 'gone') throw new GrapevineError('TopicDeleted', `queue ${name} was deleted`, { topic: name })
      if (reply.re !== 'failed') return { id, reply, message }
      const { reason } = reply
      throw new GrapevineError('RequestFailed', `queue ${name}: ${reason}`, { topic: name, by: peer, reason })
    } finally {
      timer.cancel()
      forget()
    }
  }
}

type RequestBody =
  | { do: 'take' | 'count' | 'purge' | 'delete'; run?: number | undefined }
  | { do: 'browse'; from: number; until: number | undefined; selector: string | undefined }
  | {
      do: 'bind' | 'unbind'
      exchange: string
      options: TypedBindOptions
      types: TypedBindOptions['types']
      label: string | undefined
    }

/**
 * Sends acks, nacks and rejects to the other peer. Consecutive calls of the same kind share a message if they are made
 * in the same turn of the event loop.
 */
class Settlements {
  readonly #id: string
  readonly #request: (request: QueueRequest) => void
  #how: How = 'ack'
  #numbers: number[] = []

  constructor(id: string, request: (request: QueueRequest) => void) {
    this.#id = id
    this.#request = request
  }

  add(number: number, how: How): void {
    if (how !== this.#how) this.#flush()
    this.#how = how
    if (this.#numbers.push(number) === 1) queueMicrotask(() => this.#flush())
  }

  #flush(): void {
    if (this.#numbers.length === 0) return
    const how = this.#how === 'unused' ? ({ how: 'nack', isUnused: true } as const) : { how: this.#how }
    this.#request({ do: 'settle', id: this.#id, numbers: this.#numbers, ...how })
    this.#numbers = []
  }
}

class RemoteRecord extends BaseRecord implements TemporaryRecord {
  readonly value: Uint8Array
  readonly headers: TemporaryMessage['headers']
  readonly attempt: number
  isDelivered = false
  readonly #number: number
  readonly #settlements: Settlements
  readonly #onSettled: (() => void) | undefined
  #isSettled = false

  constructor(
    { number, attempt }: { number: number; attempt: number },
    { value, headers }: TemporaryMessage,
    settlements: Settlements,
    onSettled?: () => void,
  ) {
    super()
    this.value = value
    this.headers = headers
    this.attempt = attempt
    this.#number = number
    this.#settlements = settlements
    this.#onSettled = onSettled
  }

  ack(): void {
    this.#settle('ack')
  }

  nack(): void {
    this.#settle('nack')
  }

  returnUnused(): void {
    this.#settle('unused')
  }

  reject(): void {
    this.#settle('reject')
  }

  #settle(how: How): void {
    if (this.#isSettled) return
    this.#isSettled = true
    this.#settlements.add(this.#number, how)
    this.#onSettled?.()
  }
}

class RemoteConsumer {
  readonly #consumer: TemporaryConsumer
  readonly #id: string
  readonly #parts: RemoteQueueParts
  readonly #settlements: Settlements
  /** The prefetched records that arrived while the consumer had no room for them. */
  readonly #waiting: RemoteRecord[] = []
  /** The number of records that the consumer has received and not settled. */
  #unsettled = 0
  #sentCredit: number
  #isPaused = false
  #isDelivering = false

  constructor(consumer: TemporaryConsumer, id: string, parts: RemoteQueueParts) {
    this.#consumer = consumer
    this.#id = id
    this.#parts = parts
    this.#settlements = new Settlements(id, parts.request)
    this.#sentCredit = this.credit
  }

  /** The maximum number of unsettled records that the other peer may send to this consumer. */
  get credit(): number {
    // Limit the credit, so that we prefetch at most `temporaryCreditMax` records beyond those that the consumer is
    // processing. Round the limit to large steps, because each change of credit costs a message to the other peer.
    const step = limits.temporaryCreditMax / 2
    const most = limits.temporaryCreditMax + Math.floor(this.#unsettled / step) * step
    return Math.max(0, Math.min(this.#consumer.credit ?? most, most))
  }

  onRecord(delivery: { number: number; attempt: number }, message: TemporaryMessage): void {
    const record = new RemoteRecord(delivery, message, this.#settlements, () => {
      if (record.isDelivered) this.#unsettled--
      this.deliver()
    })
    this.#waiting.push(record)
    this.deliver()
  }

  deliver(): void {
    if (this.#isDelivering || this.#isPaused) return
    this.#isDelivering = true
    while (this.#waiting.length > 0 && !this.#isPaused && this.#consumer.hasRoom()) {
      const record = this.#waiting.shift() as RemoteRecord
      record.isDelivered = true
      this.#unsettled++
      this.#consumer.onRecord(record)
    }
    this.#sendCredit()
    this.#isDelivering = false
  }

  pause(): void {
    this.#isPaused = true
  }

  /** Stops delivering, and requeues the prefetched records that the consumer has not seen. */
  end(): void {
    this.pause()
    this.#returnWaiting()
  }

  #sendCredit(): void {
    const { credit } = this
    if (credit !== this.#sentCredit) this.#parts.request({ do: 'credit', id: this.#id, credit })
    const isLowered = credit < this.#sentCredit && credit === this.#consumer.credit
    if (isLowered || credit === 0) this.#returnWaiting()
    this.#sentCredit = credit
  }

  #returnWaiting(): void {
    for (const record of this.#waiting.splice(0)) record.returnUnused()
  }
}
