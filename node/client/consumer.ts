/**
 * Implements a consumer of a group or queue over the local API. See docs/internals/gateways.md, "Local API and client".
 */

import { z } from 'zod'
import { type GrapevineError, isError } from '../base/errors.ts'
import { checkWhere } from '../base/message/where.ts'
import { type Pulled, PullIterator } from '../base/pull-iterator.ts'
import type { ConsumeOptions, TopicName } from '../base/types.ts'
import { consumerDeliveryHead } from '../gateway/http/delivery-frame.ts'
import { errorOf, warning } from '../gateway/http/failures.ts'
import { type GroupOpening, largeBytes, openFrame, parseJson, unlimited, wireOptions } from '../gateway/http/frame.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { Hearing } from './hearing.ts'
import type { Link } from './link.ts'
import { type Fields, fieldsOf } from './message.ts'
import { type MakeLeaseLost, RemoteRecord, type Settlement } from './record.ts'
import { type DeliveredRef, Settlements } from './settlements.ts'
import { connectionLost } from './socket.ts'
import { type Opening, Stream } from './stream.ts'
import { runTask } from './tasks.ts'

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

interface Delivered extends DeliveredRef {
  fields: Fields
  attempt: number
  fencingToken: number
  visibilityMs: number | undefined
  keepsResults: boolean | undefined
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
  optionsFor(isAgain: boolean): GroupRef['options'] | Promise<GroupRef['options']>
}

export class RemoteConsumer<T> extends PullIterator<RemoteRecord<T>> {
  readonly ended: Promise<void>
  readonly #parts: ConsumerParts
  readonly #concurrency: number
  readonly #where: string | undefined
  readonly #ended = Promise.withResolvers<void>()
  readonly #settlements = new Settlements((message) => this.#stream?.send(message))
  readonly #inbox = new Map<number, Delivered>()
  readonly #hearing = new Hearing(() => this.#stream?.reconnect())
  readonly #begun = new Date()
  readonly #stream: Stream | undefined
  /** The record whose `take` awaits its answer. */
  #announced: Delivered | undefined
  /** True if the peer assumes that the application hangs. The peer then sends no records until we send `ask`. */
  #isSuspended = false
  #isClosed = false

  constructor(parts: ConsumerParts, { concurrency = 1, signal, where }: ConsumeOptions) {
    super()
    this.#where = checkWhere(where)?.text
    this.#parts = parts
    this.#concurrency = concurrency
    this.ended = this.#ended.promise.finally(() => this.#hearing.close())
    this.endOn(signal)
    if (!this.isOver)
      this.#stream = new Stream(parts.link, {
        opening: (isAgain) => this.#opening(isAgain),
        onText: (text) => this.#onText(text),
        onFrame: (bytes) => this.#onFrame(bytes),
        onHeard: () => this.#hearing.onHeard(),
        onLost: (reason) => this.#onLost(reason),
        onFailed: (error) => this.#fail(error),
      })
  }

  override next(): Promise<Pulled<RemoteRecord<T>>> {
    if (this.#isSuspended) this.#stream?.send({ type: 'ask' })
    this.#isSuspended = false
    return super.next()
  }

  /** Stops receiving records. Resolves when every record that the application holds is settled or has timed out. */
  async drain(): Promise<void> {
    this.end()
    await this.ended
  }

  /** Stops immediately. The peer redelivers the unacknowledged records. */
  close(): void {
    this.end()
    this.#fail(connectionLost())
  }

  async #opening(isAgain: boolean): Promise<Opening> {
    const { topic, group, queue, log, optionsFor } = this.#parts
    const options = await optionsFor(isAgain)
    const { from = 'latest' } = options
    // A restarted peer may have lost the group, and would recreate it at `latest`. Pass the time at which we first
    // joined instead, so that the new group misses no records.
    const start = isAgain && !queue && from === 'latest' ? { from: this.#begun } : {}
    const first = {
      topic,
      group,
      options: wireOptions({ ...options, ...start }),
      queue,
      log,
      where: this.#where,
      concurrency: this.#concurrency === Number.POSITIVE_INFINITY ? unlimited : this.#concurrency,
    }
    return { path: '/v1/consume?batches', first }
  }

  #onText(text: string): void {
    const message = parseJson(text, peerMessage)
    switch (message.type) {
      case 'batches':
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
        this.#isSuspended = this.waiting === 0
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
    if (this.isOver) return
    const { head, body } = openFrame(bytes, consumerDeliveryHead)
    const { first, attempt, fencingToken, fencingTokens, isSuspect = false, visibilityMs, keepsResults } = head
    this.#hearing.visibilityMs = visibilityMs ?? this.#hearing.visibilityMs
    const all = fieldsOf(head, body, this.#parts.topic, this.#parts.codec)
    for (const [at, fields] of all.entries()) {
      const delivered = { attempt, fencingToken: fencingTokens?.[at] ?? fencingToken, isAlone: all.length === 1 }
      this.#inbox.set(first + at, { number: first + at, fields, isSuspect, visibilityMs, keepsResults, ...delivered })
    }
    this.serve()
  }

  #recordOf(delivered: Delivered): RemoteRecord<T> | undefined {
    const { fields, attempt, fencingToken, visibilityMs, keepsResults } = delivered
    const { group } = this.#parts
    const connection = this.#stream?.connection
    const settle = (settlement: Settlement, makeLeaseLost: MakeLeaseLost) =>
      connection === this.#stream?.connection
        ? this.#settle(delivered, settlement, makeLeaseLost)
        : Promise.reject(this.#connectionError(makeLeaseLost))
    try {
      return new RemoteRecord<T>(fields, { attempt, fencingToken, group, visibilityMs, keepsResults }, settle)
    } catch (error) {
      if (isError(error, 'CodecFailed')) return undefined
      throw error
    }
  }

  #settle(delivered: Delivered, settlement: Settlement, makeLeaseLost: MakeLeaseLost): Promise<void> {
    if (!this.#stream?.isOpen) return Promise.reject(this.#connectionError(makeLeaseLost))
    return this.#settlements.settle(delivered, settlement, makeLeaseLost)
  }

  protected onEnd(): void {
    this.#settlements.flush()
    this.#inbox.clear()
    if (this.#stream?.isOpen) {
      this.#stream.send({ type: 'end' })
      return
    }
    this.#stream?.close()
    this.#ended.resolve()
  }

  protected take(): RemoteRecord<T> | undefined {
    for (const next of this.#inbox.values()) {
      if (next === this.#announced) return undefined
      if (next.isSuspect || this.#hearing.isInDoubt) return void runTask('announce a record', this.#announce(next))
      const record = this.#take(next)
      // For logs, the API sends the partition number in the field `feed`.
      if (record !== undefined)
        return this.#parts.log ? Object.assign(record, { partition: Number(record.feed) }) : record
      runTask('return a record', this.#settle(next, { type: 'nack' }, notTaken))
    }
    return undefined
  }

  async #announce(next: Delivered): Promise<void> {
    this.#announced = next
    const reporting = warning('announce a record')
    const isKnown = await this.#settle(next, { type: 'take' }, notTaken).then(() => true, reporting)
    if (this.#announced === next) this.#announced = undefined
    this.#hearing.onCaughtUp()
    next.isSuspect = false
    const isWaiting = this.#inbox.get(next.number) === next
    if (isKnown && !isWaiting) runTask('return a record', this.#settle(next, { type: 'nack' }, notTaken))
    if (!isKnown && isWaiting) this.#inbox.delete(next.number)
    this.serve()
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
    if (!this.isOver) return
    this.#stream?.close()
    this.#ended.resolve()
  }

  #connectionError(makeLeaseLost: MakeLeaseLost): GrapevineError {
    return this.#isClosed ? connectionLost() : makeLeaseLost(connectionLost())
  }

  #fail(error: unknown): void {
    this.fail(error)
    this.#isClosed = true
    this.#settlements.fail(error)
    this.#stream?.close()
    this.#ended.resolve()
  }
}
