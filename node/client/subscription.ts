/**
 * Implements a subscription over the local API. For flow control, the client reports how many bytes the application has
 * processed, and the peer then sends more.
 */
import { z } from 'zod'
import { endable, Inbox } from '../base/inbox.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type { Message, Subscription, TopicName } from '../base/types.ts'
import { deliveryHead } from '../gateway/http/delivery-frame.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { openFrame, parseJson } from '../gateway/http/frame.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import type { InternalSubscribeOptions } from '../messaging/topic/topic.ts'
import { type DeliveredRef, RemoteAcks } from './acks.ts'
import type { Link } from './link.ts'
import { fieldsOf, RemoteMessage } from './message.ts'
import { Resume } from './resume.ts'
import { connectionLost } from './socket.ts'
import { Stream } from './stream.ts'

const peerMessage = z.discriminatedUnion('type', [
  z.object({ type: z.literal('ready') }),
  z.object({ type: z.literal('end') }),
  z.object({ type: z.literal('filled') }),
  z.object({ type: z.literal('acked'), id: z.number() }),
  z.object({ type: z.literal('unacked'), id: z.number(), failure: z.unknown() }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])

const closeMs = 5_000

interface Delivery<T> {
  messages: Message<T>[]
  bytes: number
  connection: number
}

export class RemoteSubscription<T> implements Subscription<T> {
  readonly ready: Promise<void>
  readonly ended: Promise<void>
  readonly #topic: TopicName
  readonly #codec: Codec
  readonly #isNamed: boolean
  readonly #signal: AbortSignal | undefined
  readonly #ready = Promise.withResolvers<void>()
  readonly #ended = Promise.withResolvers<void>()
  readonly #inbox = new Inbox<Delivery<T>>()
  readonly #resume: Resume
  readonly #acks = new RemoteAcks(() => this.#stream)
  readonly #stream: Stream
  #readers = 0
  #unacked = 0
  #stopped = false
  #closing = false
  #closeTimer: NodeJS.Timeout | undefined
  /** The number of the connection on which the peer last reported that it had sent all existing records. */
  #filledOn = 0

  constructor(link: Link, topic: TopicName, codec: Codec, options: InternalSubscribeOptions) {
    const { signal } = options
    this.#topic = topic
    this.#codec = codec
    this.#isNamed = options.name !== undefined
    this.#signal = signal
    this.#resume = new Resume(topic, options)
    this.ready = this.#ready.promise
    this.ended = this.#ended.promise
    //  An application that does not await `ready` gets the error from the iteration.
    this.ready.catch(awaitedElsewhere)
    signal?.addEventListener('abort', this.#stop)
    this.#stream = new Stream(link, {
      opening: () => this.#resume.opening(link),
      onText: (text) => this.#onText(text),
      onFrame: (bytes) => this.#onFrame(bytes),
      onLost: (reason) => (this.#closing ? this.#end(reason) : this.#acks.onLost()),
      onFailed: (error) => this.#end(error),
    })
    if (signal?.aborted) this.#stop()
  }

  /**
   * Whether the current connection is open and has delivered all records that the peer had when it opened. This works
   * only with the option `marksEnd`.
   */
  get isFilled(): boolean {
    return this.#stream.isOpen && this.#filledOn === this.#stream.connection
  }

  #onText(text: string): void {
    const message = parseJson(text, peerMessage)
    switch (message.type) {
      case 'ready':
        this.#resume.onReady()
        this.#acks.onReady()
        this.#ready.resolve()
        return
      case 'acked':
        this.#acks.onAnswer(message.id)
        return
      case 'unacked':
        this.#acks.onAnswer(message.id, errorOf(message.failure, 500))
        return
      case 'error':
        this.#stream.fail(errorOf(message, 500))
        return
      case 'filled':
        this.#filledOn = this.#stream.connection
        this.#inbox.push({ messages: [], bytes: 0, connection: this.#stream.connection })
        return
      case 'end':
        // If we did not ask to close, the peer is shutting down. The stream then reconnects when the socket closes.
        if (this.#closing) this.#end()
        return
      default:
        message satisfies never
    }
  }

  #onFrame(bytes: Buffer): void {
    const { connection } = this.#stream
    const { head, body } = openFrame(bytes, deliveryHead)
    const messages: Message<T>[] = []
    for (const [at, fields] of fieldsOf(head, body, this.#topic, this.#codec).entries()) {
      const { feed, index } = fields
      const record = { feed, index, number: head.first + at, connection }
      // After a reconnect, the peer may resend records that the application already has. Do not yield them twice.
      if (connection > 1 && this.#resume.hasReceived(feed, index)) this.#acks.onRedelivered(record)
      else messages.push(new RemoteMessage<T>(fields, this.#ackOf(record)))
    }
    this.#resume.onRecords(head)
    if (messages.length > 0) this.#inbox.push({ messages, bytes: bytes.length, connection })
    else this.#stream.send({ type: 'taken', bytes: bytes.length })
  }

  #ackOf(record: DeliveredRef): () => Promise<void> {
    if (!this.#isNamed) return () => Promise.resolve()
    let acked: Promise<void> | undefined
    return () => {
      if (acked === undefined) {
        acked = this.#acks.ack(record)
        // The application gets the error, and may acknowledge the record again.
        acked.catch(() => {
          acked = undefined
          this.#unacked++
        })
        if (--this.#unacked === 0 && this.#stopped) this.#beginClose()
      }
      return acked
    }
  }

  #end(error?: unknown): void {
    if (error === undefined) this.#ready.resolve()
    else this.#ready.reject(error)
    if (this.#closing) this.#inbox.end()
    else this.#inbox.fail(error)
    this.#signal?.removeEventListener('abort', this.#stop)
    clearTimeout(this.#closeTimer)
    this.#acks.end(error)
    this.#stream.close()
    this.#ended.resolve()
  }

  /**
   * Stops yielding records. A named subscription stays open until the application has acknowledged the records that it
   * already received. Any other subscription closes immediately.
   */
  readonly #stop = (): void => {
    this.#stopped = true
    this.#inbox.clear()
    if (!this.#isNamed || this.#unacked === 0) this.#beginClose()
  }

  batches(): AsyncGenerator<Message<T>[]> {
    return endable(this.#batches(), () => this.#beginClose())
  }

  async *#batches(): AsyncGenerator<Message<T>[]> {
    this.#readers++
    try {
      for (let next = await this.#inbox.take(); next && !this.#signal?.aborted; next = await this.#inbox.take()) {
        this.#unacked += next.messages.length
        yield next.messages
        if (next.connection === this.#stream.connection) this.#stream.send({ type: 'taken', bytes: next.bytes })
      }
    } finally {
      this.#readers--
      if (this.#readers === 0 || !this.#stopped) await this.close()
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<Message<T>> {
    return endable(this.#messages(), () => this.#beginClose())
  }

  async *#messages(): AsyncGenerator<Message<T>> {
    for await (const messages of this.#batches()) {
      this.#unacked -= messages.length
      for (const message of messages) {
        // Check the signal here too, because its abort listener is removed once the stream has ended, although records
        // may still be buffered.
        if (this.#stopped || this.#signal?.aborted) return
        this.#unacked++
        yield message
      }
    }
  }

  async close(): Promise<void> {
    this.#beginClose()
    await this.ended
  }

  #beginClose(): void {
    if (this.#closing) return
    this.#closing = true
    this.#stopped = true
    this.#inbox.clear()
    if (this.#stream.isOpen) {
      this.#acks.flush()
      this.#stream.send({ type: 'close' })
      this.#closeTimer = setTimeout(() => this.#end(connectionLost('the peer did not end the subscription')), closeMs)
    } else this.#end()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
