/**
 * An AMQP channel, which executes the commands of its client one at a time. The handlers for the methods are in
 * `requests.ts`. This file has the state and the helpers that the handlers share.
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { brokerErrors } from '../../broker/errors.ts'
import type { SendOutcomes } from '../../broker/producer.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import { Confirms } from '../kit/confirms.ts'
import { ByteReader } from './bytes.ts'
import { type Method, readMethod } from './codec.ts'
import { Consumer, type ConsumerParts } from './consumer.ts'
import { Contents, detached } from './contents.ts'
import type { Session } from './core.ts'
import { Deliveries } from './deliveries.ts'
import { AmqpError, amqpErrorOf, lockedError } from './errors.ts'
import { frameHeadSize, frameTypes } from './frames.ts'
import { hasLineBreaks, withoutLineBreaks } from './line-breaks.ts'
import { type Fields, type MethodName, methods } from './methods.ts'
import type { Content } from './outbox.ts'
import { PublishPattern } from './publish-pattern.ts'
import { type Alike, type Publish, Publisher } from './publisher.ts'
import { createReplies, existingQueue, replyTo } from './queues.ts'
import { requests } from './requests.ts'
import type { Transaction } from './transaction.ts'

interface Command {
  method: Method
  content: Content | undefined
}

type ConsumerOptions = Pick<
  ConsumerParts,
  'tag' | 'queue' | 'noAck' | 'isExclusive' | 'priority' | 'timeoutMs' | 'from'
>
type Request = (channel: Channel, fields: object) => Promise<void> | void

const unconfirmed: SendOutcomes = { isConfirmed: false, onRouted: () => 0, onStored() {}, onFailed() {} }

export class Channel {
  readonly number: number
  readonly session: Session
  readonly publisher: Publisher
  readonly deliveries: Deliveries
  readonly consumers = new Map<string, Consumer>()
  transaction: Transaction | undefined
  /**
   * `prefetch` is the prefetch limit for each new consumer, and `sharedPrefetch` is the limit for the whole channel. 0
   * means no limit.
   */
  prefetch = 0
  sharedPrefetch = 0
  /** The last queue declared on this channel. An empty queue name in a request refers to this queue. */
  lastQueue = ''
  #replies: Promise<BrokerQueue> | undefined
  #replyQueue: string | undefined
  readonly #contents: Contents
  /** The last `basic.publish` frame and its parsed form, cached because most publishes are identical. */
  #lastPublish: { bytes: Buffer; method: Method } | undefined
  /**
   * A cache that lets `#publishMatching` skip parsing when consecutive messages differ only in their body. `pattern`
   * holds the bytes that precede the body. The cache also holds the parsed routing keys and headers.
   */
  #alike: (Alike & { readonly pattern: PublishPattern }) | undefined
  /**
   * The offset at which the last method frame starts in the current input chunk. Undefined if that frame was in an
   * earlier chunk.
   */
  #publishAt: number | undefined
  /** The `basic.publish` whose content frames are being received. */
  #publish: Method | undefined
  /** Commands that wait for an earlier asynchronous command to finish. */
  readonly #waiting: (Command & { bytes: number })[] = []
  #onIdle: (() => void) | undefined
  #released: Promise<unknown> | undefined
  #isBusy = false
  #isSettling = false
  /** In the state `closing`, the close handshake with the client has not completed yet. */
  #state: 'open' | 'closing' | 'closed' = 'open'

  constructor(number: number, session: Session) {
    this.number = number
    this.session = session
    const { scope, user, outbox } = session
    this.deliveries = new Deliveries(number, session)
    this.#contents = new Contents(session.budget)
    const onUnroutable = ({ exchange, routingKey }: Publish, content: Content) => {
      this.send('basic.return', { replyCode: 312, replyText: 'NO_ROUTE', exchange, routingKey })
      outbox.content(number, content)
    }
    this.publisher = new Publisher(
      {
        scope,
        user: session.mayImpersonate ? undefined : user,
        hold: (bytes) => session.hold(bytes),
        replyQueue: () => this.#replyQueue,
        onUnroutable,
      },
      unconfirmed,
    )
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  /**
   * Handles one frame, and normally returns undefined. The fast path for publishing may consume several frames at once.
   * In that case, this method returns the offset of the first unread frame.
   */
  onFrame(type: number, bytes: Buffer, start: number, end: number): number | undefined {
    try {
      if (this.#state === 'closing') this.#onWhileClosing(type, bytes, start, end)
      else if (type === frameTypes.method) {
        const next = this.#publishMatching(bytes, start - frameHeadSize)
        if (next !== undefined) return next
        this.#publishAt = start - frameHeadSize
        this.#onMethod(this.#read(bytes, start, end), end - start)
      } else {
        const content = this.#contents.add(type, bytes, start, end)
        if (content === undefined) return undefined
        this.#runOrQueue({ method: this.#publish as Method, content }, content.body.length + content.properties.length)
        if (content.body.length === end - start) this.#rememberPattern(bytes, start)
      }
    } catch (error) {
      this.fail(error, this.#publish?.name)
    }
    return undefined
  }

  /**
   * Caches the bytes that precede a message's body, if the last two messages had the same method and properties.
   * `#publishMatching` compares later messages with the cached bytes. `body` is the offset of the body in `bytes`.
   */
  #rememberPattern(bytes: Buffer, body: number): void {
    const { repeated } = this.publisher
    if (repeated === undefined || this.#publishAt === undefined || this.#isBusy) return
    if (this.#alike?.envelope === repeated.envelope) return
    const pattern = PublishPattern.of(bytes, this.#publishAt, body)
    if (pattern !== undefined && pattern.length > limits.amqpCachedBytesMax) return
    this.#alike = pattern && { ...repeated, pattern }
  }

  /**
   * Publishes messages without parsing their frames, which is faster. This works for messages that differ from the
   * cached message (`#alike`) only in their body. The method starts at offset `at` of `bytes`, and stops at the first
   * message that does not match. Returns the offset at which it stopped, or undefined if it published nothing.
   */
  #publishMatching(bytes: Buffer, at: number): number | undefined {
    const alike = this.#alike
    if (alike === undefined || this.#isBusy || this.transaction !== undefined || this.#contents.isExpected)
      return undefined
    const { pattern, envelope } = alike
    let size = pattern.bodySizeAt(bytes, at)
    if (size === 0 || this.session.admit() !== undefined || !this.publisher.producer.takesAlike(envelope))
      return undefined
    const bodies: Uint8Array[] = []
    let [next, sum] = [at, 0]
    for (; size > 0; size = pattern.bodySizeAt(bytes, next)) {
      const body = next + pattern.length
      bodies.push(new Uint8Array(bytes.buffer, bytes.byteOffset + body, size))
      sum += size
      next = body + size + 1
    }
    this.publisher.producer.sendAlike(envelope, bodies, sum)
    return next
  }

  /**
   * Passes the client's newly published messages to the core, which stores them. Call this after reading all frames of
   * an input chunk.
   */
  flush(): void {
    this.#publishAt = undefined
    this.publisher.flush()
    try {
      this.#contents.park()
    } catch (error) {
      this.fail(error, 'basic.publish')
    }
  }

  /** Call this when the connection can take more deliveries. */
  onRoom(): void {
    for (const consumer of [...this.consumers.values()]) consumer.onRoom()
  }

  send<M extends MethodName>(name: M, fields?: Partial<Fields<M>>): void {
    if (this.#state === 'open') this.session.outbox.method(this.number, name, fields)
  }

  /** Finds a queue by name. An empty name means the last queue declared on this channel. Rejects with `AmqpError`. */
  async queue(name: string): Promise<BrokerQueue> {
    const { scope } = this.session
    if (name === replyTo) {
      this.#replies ??= createReplies(scope)
      const queue = await this.#replies
      this.#replyQueue = queue.name
      return queue
    }
    const queue = await existingQueue(scope, name === '' ? this.lastQueue : name)
    if (queue.isLocked) throw lockedError(queue.name)
    return queue
  }

  get isConfirming(): boolean {
    return this.publisher.producer.outcomes instanceof Confirms
  }

  confirm(): void {
    if (this.isConfirming) return
    this.publisher.producer.outcomes = new Confirms({
      ack: (deliveryTag, multiple) => this.send('basic.ack', { deliveryTag, multiple }),
      nack: (deliveryTag) => this.send('basic.nack', { deliveryTag }),
    })
  }

  async consume(options: ConsumerOptions, nowait: boolean): Promise<void> {
    const { tag } = options
    const { outbox, budget, takesCancels } = this.session
    const consumer = new Consumer({
      connection: this.session.client,
      since: this.session.scope.clock.now(),
      ...options,
      prefetch: this.prefetch,
      sharedRoom: () => this.#sharedRoom,
      isWritable: () =>
        !outbox.isFull && (options.noAck || budget.takesUnsettled()) && !(this.#isSettling && this.sharedPrefetch > 0),
      deliver: (consumer, record) => {
        this.deliveries.deliver(record, consumer)
        if (this.sharedPrefetch > 0) this.#rotate(consumer)
      },
      onCancelled: () => {
        if (this.#forget(tag) && takesCancels) this.send('basic.cancel', { consumerTag: tag, nowait: true })
      },
    })
    await consumer.admit()
    this.consumers.set(tag, consumer)
    this.session.wait(1)
    if (!nowait) this.send('basic.consume-ok', { consumerTag: tag })
    if (this.#state === 'open') consumer.start()
  }

  get #sharedRoom(): number {
    if (this.sharedPrefetch === 0) return Number.POSITIVE_INFINITY
    return Math.max(0, this.sharedPrefetch - this.deliveries.prefetchedCount)
  }

  #forget(tag: string): boolean {
    const isKnown = this.consumers.delete(tag)
    if (isKnown) this.session.wait(-1)
    return isKnown
  }

  /**
   * Moves the consumer to the end of `consumers`, so that the other consumers are served first when the channel-wide
   * prefetch limit allows more deliveries.
   */
  #rotate(consumer: Consumer): void {
    if (this.consumers.delete(consumer.tag)) this.consumers.set(consumer.tag, consumer)
    for (const each of this.consumers.values()) each.grantCredit()
  }

  settle(...settled: Parameters<Deliveries['settle']>): void {
    // Settling a message frees room under the channel-wide prefetch limit. Pause deliveries while settling. Otherwise
    // the consumer that settled the message would always take the free room, and starve the other consumers.
    this.#isSettling = true
    this.deliveries.settle(...settled)
    this.#isSettling = false
    if (this.sharedPrefetch > 0) this.onRoom()
  }

  /**
   * Cancels a consumer, and resolves when the consumer has ended. If it was the last consumer of an auto-delete queue,
   * the promise also waits until the queue is deleted.
   */
  async cancel(tag: string): Promise<void> {
    const consumer = this.consumers.get(tag)
    this.#forget(tag)
    await consumer?.end()
  }

  /** Resolves when all commands received so far have finished. Returns undefined if the channel is idle. */
  idle(): Promise<void> | undefined {
    if (!this.#isBusy) return undefined
    return new Promise((resolve) => {
      this.#onIdle = resolve
    })
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Closes the channel. Resolves when its unacknowledged messages have been requeued. */
  async close(): Promise<void> {
    this.#state = 'closed'
    await this.#release()
  }

  /**
   * Requeues the unacknowledged messages, and only then replies to `channel.close`. The client's next request therefore
   * finds the messages in their queues.
   */
  async answerClose(): Promise<void> {
    if (this.#state === 'open') this.#state = 'closing'
    await waitAtMost(this.session.scope.clock, limits.amqpCloseMs, this.#release())
    this.session.outbox.method(this.number, 'channel.close-ok')
    this.#state = 'closed'
  }

  fail(reason: unknown, method?: MethodName): void {
    if (this.#state !== 'open') return
    const error = amqpErrorOf(reason)
    if (error.closes === 'connection') {
      this.session.fail(error, method)
      return
    }
    const [classId, methodId] = method === undefined ? [0, 0] : methods[method]
    this.send('channel.close', { replyCode: error.replyCode, replyText: error.replyText, classId, methodId })
    this.#state = 'closing'
    this.#release().catch((error) => this.session.fail(error))
  }

  #release(): Promise<unknown> {
    this.#released ??= this.#cancelAndRequeue()
    return this.#released
  }

  #cancelAndRequeue(): Promise<unknown> {
    this.publisher.flush()
    this.#contents.clear()
    const ended = [...this.consumers.keys()].map((tag) => this.cancel(tag))
    this.transaction?.rollback()
    this.deliveries.unsettled.settling.hurry()
    const returned: (Promise<void> | void)[] = []
    // Requeue every unacknowledged message. We wait only for these requeues, and not for the client's earlier
    // acknowledgements to reach the disk.
    this.deliveries.settle(this.deliveries.take(0, true), (record) => void returned.push(record.nack()))
    const steps = [...ended, ...returned, this.#replies?.then((queue) => queue.delete())]
    const reporting = this.session.scope.clock.tasks.reporting('close a channel', brokerErrors)
    return Promise.all(steps.map((step) => step?.catch(reporting)))
  }

  #read(bytes: Buffer, start: number, end: number): Method {
    const last = this.#lastPublish
    if (last?.bytes.length === end - start && last.bytes.compare(bytes, start, end) === 0) return last.method
    const method = readMethod(new ByteReader(bytes, start, end))
    if (method.name === 'basic.publish') this.#lastPublish = { bytes: Buffer.from(bytes.subarray(start, end)), method }
    return method
  }

  #onMethod(method: Method, size: number): void {
    if (this.#contents.isExpected)
      throw new AmqpError('UNEXPECTED_FRAME', `${method.name} was received while content frames were expected`)
    if (method.name !== 'basic.publish') {
      this.#runOrQueue({ method, content: undefined }, size)
      return
    }
    this.#publish = method
    this.#contents.expect()
  }

  /**
   * Ignores all frames except those of the close handshake. The client may have sent other frames before it received
   * our `channel.close`.
   */
  #onWhileClosing(type: number, bytes: Buffer, start: number, end: number): void {
    if (type !== frameTypes.method) return
    const { name } = this.#read(bytes, start, end)
    if (name === 'channel.close') this.answerClose().catch((error) => this.session.fail(error, name))
    if (name === 'channel.close-ok') this.#state = 'closed'
  }

  /** Runs a command, or queues it if the channel is busy. `size` is the size of the command's frames in bytes. */
  #runOrQueue(command: Command, size: number): void {
    if (!this.#isBusy) this.#run(command)
    else {
      const bytes = size + limits.clientEntryBytes
      this.session.budget.hold(bytes)
      this.#waiting.push({ method: command.method, content: command.content && detached(command.content), bytes })
    }
  }

  #run({ method, content }: Command): void {
    if (this.#state !== 'open' || (expectsAnswer(method) && this.session.client.hasGivenUp)) return
    try {
      const asking = isChange(method) ? this.session.client.awaitsChange() : undefined
      const done = asking
        ? asking.then((isWanted) => (isWanted ? this.#dispatch(method, content) : undefined))
        : this.#dispatch(method, content)
      if (!(done instanceof Promise)) return
      this.#isBusy = true
      done
        .catch((error) => this.fail(error, method.name))
        .finally(() => {
          this.#isBusy = false
          // Clean up again: a request that was running when the channel closed may have taken a message or added a
          // consumer.
          if (this.#state !== 'open') this.#cancelAndRequeue().catch((error) => this.session.fail(error))
          this.#runWaiting()
        })
        .catch((error) => this.session.fail(error))
    } catch (error) {
      this.fail(error, method.name)
    }
  }

  #runWaiting(): void {
    while (!this.#isBusy) {
      const next = this.#waiting.shift()
      if (next === undefined) break
      this.session.budget.hold(-next.bytes)
      this.#run(next)
    }
    this.flush()
    if (!this.#isBusy) this.#onIdle?.()
  }

  #dispatch(method: Method, content: Content | undefined): Promise<void> | void {
    if (content !== undefined && method.name === 'basic.publish') {
      const admitted = this.session.admit()
      if (admitted !== undefined) {
        const kept = detached(content)
        return admitted.then(() => (this.#state === 'open' ? this.#dispatch(method, kept) : undefined))
      }
      if (this.transaction === undefined) return this.publisher.publish(method.fields, content)
      this.transaction.publish(method.fields, content)
      return
    }
    this.session.did(method.name)
    const request = requests[method.name] as Request | undefined
    if (request === undefined) throw new AmqpError('COMMAND_INVALID', `${method.name} cannot be sent to a server`)
    if (method.name === 'basic.consume' && this.session.consumerCount >= limits.amqpConsumersMax)
      throw new AmqpError('NOT_ALLOWED', `reached maximum (${limits.amqpConsumersMax}) of consumers per connection`)
    if (!hasLineBreaks(method.fields)) return this.#request(method.name, request, method.fields)
    return withoutLineBreaks(this.session.scope, method.fields).then((fields) =>
      this.#request(method.name, request, fields),
    )
  }

  #request(name: MethodName, request: Request, fields: object): Promise<void> | void {
    if (name !== 'basic.get') return request(this, fields)
    return this.session.gets.run(() => (this.#state === 'open' ? request(this, fields) : undefined))
  }
}

function isChange(method: Method): boolean {
  const isPassive = 'passive' in method.fields && method.fields.passive
  return expectsAnswer(method) && /^(queue|exchange)\./.test(method.name) && !isPassive
}

/** Whether the client waits for the method's outcome, and so repeats the method elsewhere if it gives up. */
function expectsAnswer({ name, fields }: Method): boolean {
  return 'nowait' in fields ? !fields.nowait : name === 'queue.unbind' || name === 'basic.get' || name === 'tx.commit'
}
