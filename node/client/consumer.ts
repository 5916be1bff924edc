/**
 * Implements a consumer of a group or queue over the local API. See docs/architecture/protocols.md, "Local API and
 * client".
 */

import { z } from 'zod'
import { type GrapevineError, isError } from '../base/errors.ts'
import { checkWhere } from '../base/message/where.ts'
import type { ConsumeOptions, TopicName } from '../base/types.ts'
import {
  consumerDeliveryHead,
  errorOf,
  type GroupOpening,
  largeBytes,
  openFrame,
  parseJson,
  unlimited,
  wireOptions,
} from '../gateway/http/frame.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import type { Link } from './link.ts'
import { type Fields, fieldsOf } from './message.ts'
import { type MakeLeaseLost, RemoteRecord, type Settlement } from './record.ts'
import { type DeliveredRef, Settlements } from './settlements.ts'
import { connectionLost } from './socket.ts'
import { type Opening, Stream } from './stream.ts'

const peerMessage = z.discriminatedUnion('type', [
  z.object({ type: z.literal('batches') }),
  z.object({ type: z.literal('done'), id: z.number() }),
  z.object({ type: z.literal('gone'), id: z.number() }),
  z.object({ type: z.literal('failed'), id: z.number(), failure: z.unknown() }),
  z.object({ type: z.literal('unacked'), id: z.number(), number: z.number(), failure: z.unknown().optional() }),
  z.object({ type: z.literal('back'), numbers: z.array(z.number()) }),
  z.object({ type: z.literal('left') }),
  z.object({ type: z.literal('end') }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])

type Result<T> = IteratorResult<RemoteRecord<T>, undefined>

interface Delivered extends DeliveredRef {
  fields: Fields
  attempt: number
  fencingToken: number
  /**
   * True if the record may have crashed a client before. The application may read such a record only after the peer has
   * confirmed our `take` message, so that another crash counts as an attempt for this record.
   */
  isSuspect: boolean
}

const notTaken: MakeLeaseLost = () => connectionLost('the record was not taken')

export interface GroupRef extends GroupOpening {
  topic: TopicName
}

export interface ConsumerParts extends GroupRef {
  link: Link
  codec: Codec
}

export class RemoteConsumer<T> implements AsyncIterable<RemoteRecord<T>>, AsyncIterator<RemoteRecord<T>> {
  readonly ended: Promise<void>
  readonly #parts: ConsumerParts
  readonly #concurrency: number
  readonly #where: string | undefined
  readonly #signal: AbortSignal | undefined
  readonly #ended = Promise.withResolvers<void>()
  readonly #waiters: PromiseWithResolvers<Result<T>>[] = []
  readonly #settlements = new Settlements((message) => this.#stream?.send(message))
  readonly #inbox = new Map<number, Delivered>()
  readonly #begun = new Date()
  readonly #stream: Stream | undefined
  /** The last suspect record for which we have sent `take`. */
  #announced: Delivered | undefined
  /** True if the peer assumes that the application hangs. The peer then sends no records until we send `ask`. */
  #isSuspended = false
  #ending = false
  #isClosed = false
  #error: unknown

  constructor(parts: ConsumerParts, { concurrency = 1, signal, where }: ConsumeOptions) {
    this.#where = checkWhere(where)?.text
    this.#parts = parts
    this.#concurrency = concurrency
    this.#signal = signal
    this.ended = this.#ended.promise
    signal?.addEventListener('abort', this.#onAbort)
    if (signal?.aborted) this.#ending = true
    if (this.#ending) this.#ended.resolve()
    else
      this.#stream = new Stream(parts.link, {
        opening: () => this.#opening(),
        onText: (text) => this.#onText(text),
        onFrame: (bytes) => this.#onFrame(bytes),
        onLost: (reason) => this.#onLost(reason),
        onFailed: (error) => this.#fail(error),
      })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Result<T>> {
    const waiter = Promise.withResolvers<Result<T>>()
    this.#waiters.push(waiter)
    if (this.#isSuspended) this.#stream?.send({ type: 'ask' })
    this.#isSuspended = false
    this.#serve()
    return waiter.promise
  }

  async return(): Promise<Result<T>> {
    this.#end()
    return { done: true, value: undefined }
  }

  /** Stops receiving records. Resolves when every record that the application holds is settled or has timed out. */
  async drain(): Promise<void> {
    this.#end()
    await this.ended
  }

  /** Stops immediately. The peer redelivers the unacknowledged records. */
  close(): void {
    this.#end()
    this.#fail(connectionLost())
  }

  #opening(): Opening {
    const { topic, group, options, queue, log } = this.#parts
    const { from = 'latest' } = options
    // A restarted peer may have lost the group, and would recreate it at `latest`. Pass the time at which we first
    // joined instead, so that the new group misses no records.
    const start =
      this.#stream !== undefined && this.#stream.connection > 0 && !queue && from === 'latest'
        ? { from: this.#begun }
        : {}
    const first = {
      topic,
      group,
      options: wireOptions({ ...options, ...start }),
      queue,
      log,
      where: this.#where,
      concurrency: this.#concurrency === Number.POSITIVE_INFINITY ? unlimited : this.#concurrency,
    }
    // Older peers ignore `?batches`, and send each record in a separate message.
    return { path: '/v1/consume?batches', first }
  }

  #onText(text: string): void {
    const message = parseJson(text, peerMessage)
    switch (message.type) {
      case 'batches':
        this.#settlements.onBatches()
        return
      case 'done':
        this.#settlements.onDone(message.id)
        return
      case 'gone':
      case 'failed':
      case 'unacked':
        this.#settlements.onFailed(message)
        return
      case 'back':
        for (const number of message.numbers) this.#inbox.delete(number)
        return
      case 'left':
        this.#isSuspended = this.#waiters.length === 0
        if (!this.#isSuspended) this.#stream?.send({ type: 'ask' })
        return
      case 'end':
        // Nothing to do, because the socket closes next. If we did not ask to end, the peer is shutting down.
        return
      case 'error':
        this.#stream?.fail(errorOf(message, 500))
        return
      default:
        message satisfies never
    }
  }

  #onFrame(bytes: Buffer): void {
    // Ignore records that arrive while we are ending. The peer requeues them when it receives our `end` message.
    if (this.#ending) return
    const { head, body } = openFrame(bytes, consumerDeliveryHead)
    const { first, attempt, fencingToken, fencingTokens, isSuspect = false } = head
    const all = fieldsOf(head, body, this.#parts.topic, this.#parts.codec)
    for (const [at, fields] of all.entries()) {
      const delivered = { attempt, fencingToken: fencingTokens?.[at] ?? fencingToken, isAlone: all.length === 1 }
      this.#inbox.set(first + at, { number: first + at, fields, isSuspect, ...delivered })
    }
    this.#serve()
  }

  #recordOf(delivered: Delivered): RemoteRecord<T> | undefined {
    const { fields, attempt, fencingToken } = delivered
    const { group } = this.#parts
    const connection = this.#stream?.connection
    const settle = (settlement: Settlement, makeLeaseLost: MakeLeaseLost) =>
      connection === this.#stream?.connection
        ? this.#settle(delivered, settlement, makeLeaseLost)
        : Promise.reject(this.#connectionError(makeLeaseLost))
    try {
      return new RemoteRecord<T>(fields, { attempt, fencingToken, group }, settle)
    } catch (error) {
      if (isError(error, 'CodecFailed')) return undefined
      throw error
    }
  }

  #settle(delivered: Delivered, settlement: Settlement, makeLeaseLost: MakeLeaseLost): Promise<void> {
    if (!this.#stream?.isOpen) return Promise.reject(this.#connectionError(makeLeaseLost))
    return this.#settlements.settle(delivered, settlement, makeLeaseLost)
  }

  readonly #onAbort = () => this.#end()

  #end(): void {
    if (this.#ending) return
    this.#ending = true
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#settlements.flush()
    this.#inbox.clear()
    this.#serve()
    if (this.#stream?.isOpen) {
      this.#stream.send({ type: 'end' })
      return
    }
    this.#stream?.close()
    this.#ended.resolve()
  }

  #serve(): void {
    while (this.#waiters.length > 0) {
      const [next] = this.#inbox.values()
      if (next === undefined && !this.#ending) return
      if (next?.isSuspect) {
        void this.#announce(next)
        return
      }
      const record = next && this.#take(next)
      if (next !== undefined && record === undefined) {
        this.#settle(next, { type: 'nack' }, notTaken).catch(() => undefined)
        continue
      }
      const waiter = this.#waiters.shift()
      const error = this.#error
      this.#error = undefined
      if (record !== undefined) waiter?.resolve({ done: false, value: record })
      else if (error !== undefined) waiter?.reject(error)
      else waiter?.resolve({ done: true, value: undefined })
    }
  }

  async #announce(next: Delivered): Promise<void> {
    if (this.#announced === next) return
    this.#announced = next
    let isKnown = true
    await this.#settle(next, { type: 'take' }, notTaken).catch(() => {
      isKnown = false
    })
    next.isSuspect = false
    const isWaiting = this.#inbox.get(next.number) === next
    if (isKnown && !isWaiting) this.#settle(next, { type: 'nack' }, notTaken).catch(() => undefined)
    if (!isKnown && isWaiting) this.#inbox.delete(next.number)
    this.#serve()
  }

  /** Reports the record as taken and decodes it. Returns undefined if the value cannot be decoded. */
  #take(delivered: Delivered): RemoteRecord<T> | undefined {
    this.#inbox.delete(delivered.number)
    this.#settlements.take(delivered, delivered.fields.bytes.length > largeBytes)
    return this.#recordOf(delivered)
  }

  #onLost(reason: GrapevineError): void {
    this.#inbox.clear()
    this.#isSuspended = false
    this.#settlements.onLost(reason)
    if (!this.#ending) return
    this.#stream?.close()
    this.#ended.resolve()
  }

  #connectionError(makeLeaseLost: MakeLeaseLost): GrapevineError {
    return this.#isClosed ? connectionLost() : makeLeaseLost(connectionLost())
  }

  #fail(error: unknown): void {
    if (!this.#ending) this.#error = error
    this.#end()
    this.#isClosed = true
    this.#settlements.fail(error)
    this.#stream?.close()
    this.#ended.resolve()
  }
}
