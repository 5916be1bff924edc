/**
 * Implements the public `Queue` interface. It validates options, opens the queue, and passes each call to the lending
 * core. A call that only reads creates no queue, unless the application has given settings.
 */

import assert from 'node:assert'
import { raceSignal, waitAtMost } from '../../base/async.ts'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import type { TypedBindOptions } from '../../base/message/properties.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import { checkWhere } from '../../base/message/where.ts'
import { expecting } from '../../base/tasks.ts'
import type { Handler, JobHandle, Worker, WorkOptions } from '../../base/types/job.ts'
import type {
  BindOptions,
  BrowseOptions,
  ConsumeOptions,
  GroupEvent,
  Headers,
  Message,
  PeerId,
  Push,
  PushOptions,
  PushStatus,
  Queue,
  QueueRules,
  QueueRulesChange,
  QueueStats,
  Receipt,
  ReceiveOptions,
  SendOptions,
  Settling,
  TopicName,
} from '../../base/types.ts'
import { checkNames, checkObject, confirmOptionsOf, invalidOption } from '../../base/validate.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { type JobCalls, PublicJob } from '../job/handle.ts'
import { RunningWorker } from '../job/worker.ts'
import type { DeadSummary, JobsPage, JobsRequest } from '../lending/calls.ts'
import { checkConsumeOptions, type LogConsumer } from '../lending/client/consumer.ts'
import { type DeliveredRecord, parseReceipt } from '../lending/client/delivered-record.ts'
import type { Seat } from '../lending/client/delivery.ts'
import { QueueEvents } from '../lending/client/events.ts'
import type { Browsing, LatestDelivery, LogQueue, Receiving, SentRecord } from '../lending/client/queue.ts'
import { headersOf, headersToResend } from '../lending/headers.ts'
import { noRules } from '../lending/rules.ts'
import { queueGroup } from '../lending/settings.ts'
import type { Codec } from '../topic/codec.ts'
import type { Flow } from '../topic/traffic.ts'
import { DeadCounts } from './dead-counts.ts'
import {
  findDestination,
  type Moved,
  type MoveRequest,
  moveAll,
  movedBy,
  type ReturnRequest,
  returnToSources,
} from './moves.ts'
import type { Queues, QueuesOptions } from './queues.ts'
import { isFrom, placeOf, type RedriveParts, redrive, type Target } from './redrive.ts'
import { changedRules, checkRulesChange, publicRulesOf } from './rules-change.ts'
import {
  checkIds,
  checkMax,
  checkReceipt,
  checkReceiveOptions,
  checkSendOptions,
  type RedriveOptions,
} from './settings.ts'

export interface QueueParts
  extends Pick<QueuesOptions, 'topics' | 'clock' | 'bindings' | 'heldSends' | 'view' | 'pushes' | 'hasExchange'> {
  queues: Queues
  name: TopicName
  codec: Codec
  /** The settings that the application has given. */
  asked: QueueRulesChange
}

/**
 * Binds queues to exchanges. This interface avoids an import cycle, because the exchange module imports this module.
 */
export interface Bindings {
  bind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<void>
  /** Resolves with false if there was no such binding. */
  unbind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<boolean>
}

/** Delivers queues to HTTP endpoints. Like `Bindings`, this interface avoids an import cycle. */
export interface QueuePushes {
  /** Throws `InvalidOption`. */
  check(url: string, options: PushOptions): void
  push(queue: TopicName, url: string, options: PushOptions, user?: string): Promise<Push>
  status(queue: TopicName): Promise<PushStatus | undefined>
  stop(queue: TopicName): Promise<boolean>
}

const receiptChars = 100
export const browseMax = 100

export interface QueuePart {
  max: number
  offset: number
  where?: string | undefined
  /**
   * A soft limit on the total size of the values. The record that crosses the limit is still returned, so that the
   * reader can tell that the result was cut short.
   */
  bytesMax: number
}

export interface PollingClient extends Pick<Receiving, 'attemptId' | 'defaults' | 'isMove'> {
  readonly holder?: object | undefined
}

export type QueueCounts = Omit<QueueStats, 'dead'>

export interface MoveOptions {
  max: number
  /**
   * The destination queue. By default, each dead letter goes back to its source queue. A record that has no source
   * queue then stays where it is.
   */
  to?: string | undefined
  /** Returns the expiry for a record that moves to `queue`. If this throws, the record is not moved. */
  expiryOf(queue: TopicName): Pick<SendOptions, 'expiresMs' | 'expiresDead'>
  /** Whether the caller may use the source that a dead letter names. A publisher may have made up that header. */
  mayUse(right: 'read' | 'write', source: TopicName): boolean
}

const noCounts = { records: 0, ready: 0, inFlight: 0, delayed: 0, members: [] }

export class PublicQueue<T> implements Queue<T> {
  readonly name: TopicName
  readonly #parts: QueueParts
  /** The queue with the application's settings. It stays after a deletion, so that only a send creates it again. */
  #opened: LogQueue | undefined

  /** Throws `GroupConflict`. */
  constructor(parts: QueueParts) {
    const { name, queues, asked, clock } = parts
    this.name = name
    this.#parts = parts
    const known = queues.ready(name)
    if (known === undefined) return
    queues.checkFifo(known, asked)
    const storing = queues.apply(known, asked)
    if (storing === undefined) this.#opened = known
    else storing.catch(clock.tasks.reporting('store the settings of a queue', [isError]))
  }

  get flow(): Flow {
    return this.#parts.topics.traffic.of('queue', this.name)
  }

  /** Await `open()` first. */
  get backend(): LogQueue {
    assert(this.#opened !== undefined)
    return this.#current ?? this.#opened
  }

  get #current(): LogQueue | undefined {
    return this.#opened?.isReplaced ? undefined : this.#opened
  }

  /** Creates the queue unless it exists, and stores the application's settings. */
  async open(): Promise<LogQueue> {
    const { queues, asked } = this.#parts
    if (this.#current !== undefined) return this.#current
    const queue = await queues.create(this.name, { isFifo: asked.fifo === true })
    await queues.apply(queue, asked)
    this.#opened = queue
    return queue
  }

  /** Opens the queue for reading. */
  async #find(): Promise<LogQueue | undefined> {
    const { queues, asked } = this.#parts
    const exists = this.#current !== undefined || Object.keys(asked).length > 0 || (await queues.find(this.name))
    return exists ? this.open() : undefined
  }

  send(value: T, options: SendOptions = {}): Promise<Receipt> {
    return this.#send(value, options, undefined)
  }

  /** `heldMs` is undefined until the message has passed `HeldSends`. */
  async #send(value: T, options: SendOptions, heldMs: number | undefined): Promise<Receipt> {
    const { codec, heldSends, queues, asked, clock } = this.#parts
    checkObject('options', options)
    if (this.#opened !== queues.ready(this.name)) this.#opened = undefined
    const isHeld = heldMs === undefined && heldSends.mustHold(options)
    if (this.#opened !== undefined && !isHeld && !queues.hasWaitingSends(this.name))
      return this.#publish(value, options, heldMs)
    checkSendOptions(options, asked.fifo ?? undefined)
    if (isHeld) return this.#sendLater(value, options)
    const copy = copyOf(codec, value)
    const own = { ...options, headers: { ...options.headers } }
    const sentAt = clock.now() - (heldMs ?? 0)
    const publish = (): Promise<Receipt> => this.#publish(copy, own, Math.max(0, clock.now() - sentAt))
    const sending = queues.inTurn(this.name, this.#openFor(own), publish)
    if (own.timeoutMs === undefined) return sending
    // Once the queue is open, the send has its own timeout, whose error says more.
    const receipt = await waitAtMost(clock, own.timeoutMs, sending)
    if (receipt === undefined && this.#opened === undefined) throw notOpened(this.name, own.timeoutMs)
    return sending
  }

  /** A message with a group must not create the queue that then refuses it. */
  async #openFor(options: SendOptions): Promise<void> {
    const { queues, asked } = this.#parts
    const mayBeRefused = options.groupId !== undefined && asked.fifo !== true
    if (mayBeRefused && (await queues.find(this.name)) === undefined) checkSendOptions(options, false)
    await this.open()
  }

  async #publish(value: T, options: SendOptions, heldMs: number | undefined): Promise<Receipt> {
    const { codec, queues, topics } = this.#parts
    const { intake } = queues.rules
    const asked = checkSendOptions(options, queues.settingsNamed(this.name).type === 'key-shared')
    const { groupId, headers, confirm, timeoutMs } = asked
    const settings = {
      // An application may resend a dead letter together with all of its headers. Remove the headers that apply only to
      // the earlier send, such as the dead-letter headers and the expiry.
      headers: {
        ...headersToResend(headers ?? {}, options.priority),
        ...intake.headersFor(this.name, { ...asked, delayMs: options.delayMs }, heldMs),
      },
      ...(groupId !== undefined && { key: groupId }),
      ...(confirm !== undefined && { confirm }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    }
    const sender = queues.senderTo<T>(this.name, codec, topics.gate)
    if (!intake.isRefusing(this.name)) return sender.publish(value, settings)
    const copy = copyOf(codec, value)
    await intake.requireRoom(this.name, { value: codec.encode(copy), headers: settings.headers, key: groupId })
    return sender.publish(copy, settings)
  }

  /** Copies the value and the options, because the application may change them while the message is held. */
  #sendLater(value: T, options: SendOptions): Promise<Receipt> {
    const { codec, heldSends } = this.#parts
    const bytes = new Uint8Array(codec.encode(value))
    const copy = codec.decode(bytes) as T
    const own = { ...options, headers: { ...options.headers } }
    const asked = confirmOptionsOf(options, undefined)
    return heldSends.hold(bytes.length, asked, (timeoutMs, heldMs) => this.#send(copy, { ...own, timeoutMs }, heldMs))
  }

  /**
   * Resolves with false if the queue is full, and therefore does not accept new records. `bytes` is the size of the
   * next `count` values, if it is known.
   */
  async hasRoom(bytes = 0, count = 1): Promise<boolean> {
    return (await this.open()).hasRoom(bytes, count)
  }

  /** `client` describes the call of a gateway. Its `holder` lets us count each client's messages in flight. */
  async receive(options: ReceiveOptions = {}, client: PollingClient = {}): Promise<DeliveredRecord<T>[]> {
    const { queues, codec } = this.#parts
    const { holder, ...own } = client
    const checked = checkReceiveOptions(options)
    checkWhere(checked.where)
    const receive = async (): Promise<DeliveredRecord<T>[]> => {
      const queue = this.#current ?? (await raceSignal(this.open(), checked.signal))
      const endUse = queues.rules.usage.addReceiver(this.name)
      const receiving = queue.receive<T>({ ...checked, ...own }, codec, holder).finally(endUse)
      return receiving.catch((error) => (queue.isReplaced ? receive() : Promise.reject(error)))
    }
    const received = await receive()
    for (const record of received) record.countIn(this.flow)
    return received
  }

  byReceipt(receipt: string): Settling {
    checkReceipt(receipt)
    const known = this.#settlingOf(receipt)
    if (known !== undefined) return known
    if (parseReceipt(receipt) === undefined) throw this.#notIssued(receipt)
    // The receipt may be from a log of which this peer has not heard yet.
    const found = async (): Promise<Settling> => {
      await this.#parts.view.lookUp()
      return this.#settlingOf(receipt) ?? Promise.reject(this.#notIssued(receipt))
    }
    return {
      ack: async (options) => (await found()).ack(options),
      nack: async (options) => (await found()).nack(options),
      reject: async (options) => (await found()).reject(options),
      extend: async (ms, options) => (await found()).extend(ms, options),
      release: async () => (await found()).release(),
    }
  }

  #settlingOf(receipt: string): Settling | undefined {
    const settling = this.#parts.queues.logs.open(this.name)?.byReceipt(receipt)
    settling?.countConfirmedIn(this.flow)
    return settling
  }

  #notIssued(receipt: string): GrapevineError {
    const text = receipt.slice(0, receiptChars)
    const sentence = `queue ${this.name} did not issue the receipt ${JSON.stringify(text)}: use the receipt of a received record`
    return new GrapevineError('LeaseLost', sentence, {
      group: this.name,
      record: text,
      reason: 'expired',
      holder: undefined,
    })
  }

  /**
   * Looks up the latest delivery of the record that `receipt` refers to. Resolves with undefined if the record is
   * already acknowledged, or if the text is not a receipt.
   */
  async latestDelivery(receipt: string): Promise<LatestDelivery | undefined> {
    const latest = await (await this.#find())?.latestDelivery(receipt)
    latest?.settling.countConfirmedIn(this.flow)
    return latest
  }

  get inFlight(): number {
    return this.#current?.inFlight ?? 0
  }

  /** A gateway passes the `seat` that it has taken with `Consumers.enter`. */
  consume(options: ConsumeOptions = {}, seat?: Seat, defaults?: Seat['defaults']): LogConsumer<T> {
    const { codec, queues, clock } = this.#parts
    checkConsumeOptions(options)
    const own = seat ?? { ...queues.rules.consumers.enter(this.name, false), ...(defaults && { defaults }) }
    const parts = { codec, clock, seat: own, queue: this.#current, open: () => this.open() }
    return queues.logs.consume<T>(this.name, { ...parts, flow: seat === undefined ? this.flow : undefined }, options)
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, this.#parts.queues.logs.steady, handler, options)
  }

  job(id: string): JobHandle {
    return new PublicJob(this.name, id, this.jobs)
  }

  get jobs(): JobCalls {
    const status: JobCalls['status'] = async (id, waitMs) => {
      const queue = await this.#find()
      return queue === undefined ? { keepsResults: true } : queue.job(id, waitMs)
    }
    const pause = (error: unknown): Promise<undefined> => {
      expecting('NoMajority')(error)
      return this.#parts.clock.tasks.sleep(limits.logTickMs).then(() => undefined)
    }
    return {
      status,
      poll: (id, waitMs) => status(id, waitMs).catch(pause),
      children: async (id, from) => (await this.#find())?.children(id, from) ?? {},
      cancel: async (id) => (await this.#find())?.cancel(id) ?? false,
      retry: async (id) => (await this.#redrive(this.name, { max: 1, jobId: id })) > 0,
    }
  }

  async listJobs(request: JobsRequest): Promise<JobsPage> {
    return (await this.#find())?.jobs(request) ?? { jobs: [] }
  }

  async browse(options: BrowseOptions = {}): Promise<Message<T>[]> {
    return this.#browse({ max: checkMax('browseQueue', options, browseMax), selector: checkWhere(options.where) })
  }

  async browsePart({ max, offset, bytesMax, where }: QueuePart): Promise<Message<T>[]> {
    return this.#browse({ max: checkMax('browse', { max }, browseMax), offset, bytesMax, selector: checkWhere(where) })
  }

  async #browse(browsing: Omit<Browsing, 'codec'>): Promise<Message<T>[]> {
    return (await this.#find())?.browse<T>({ ...browsing, codec: this.#parts.codec }) ?? []
  }

  /** Yields all unacknowledged records that match the selector, up to the current end of the queue. */
  browseAll(selector: Selector | undefined): AsyncIterable<Message<T>> {
    return this.backend.browseAll<T>(this.#parts.codec, selector)
  }

  async purge(options: { keepInFlight?: boolean } = {}, isWanted?: () => boolean): Promise<number> {
    checkNames('purge', options)
    return (await this.#find())?.purge(Boolean(options.keepInFlight), isWanted) ?? 0
  }

  async redrive(options: RedriveOptions & { to?: string } = {}): Promise<number> {
    const max = checkMax('redriveQueue', options, Number.POSITIVE_INFINITY)
    const to = options.to === undefined ? this.name : parseTopic(options.to)
    return this.#redrive(to, { max, ids: checkIds(options) })
  }

  async #redrive(
    to: TopicName,
    { max, ids, jobId }: RedriveOptions & { max: number; jobId?: string },
  ): Promise<number> {
    const { name, queues } = this.#parts
    // A count waits for the dead letters that the leader is forwarding.
    const { deadLetter } = (await this.counts()).settings
    if (to === deadLetter)
      throw invalidOption('to', `is ${to}, which is the dead-letter queue itself: choose another queue`)
    if (to !== name) await findDestination(queues, to)
    const dead = await queues.openIfThere(deadLetter as TopicName)
    if (dead === undefined) return 0
    // Dead letters outlive their queue, and their return creates it again.
    const destination = await queues.create(to)
    const target = {
      topic: queues.senderTo(to),
      group: queueGroup,
      headers: () => queues.rules.intake.headersFor(to, {}),
    }
    const isChosen = (headers: Headers) => jobId === undefined || headers[sendHeaders.job] === jobId
    const targetOf = (headers: Headers) =>
      isFrom({ name, group: queueGroup }, headers) && isChosen(headers) ? target : undefined
    const where = jobId && `"${sendHeaders.job}" = '${jobId.replaceAll("'", "''")}'`
    return redrive({ dead, targetOf, queueOf: () => destination, where, original: queues.original }, max, ids)
  }

  /** Moves ready messages to another queue. */
  async move(request: MoveRequest): Promise<Moved> {
    const to = parseTopic(request.to)
    await this.#find()
    return this.#outcomeOf(moveAll(this.#parts, this.name, { ...request, to }), request.max)
  }

  /** Sends the dead letters that lie in this queue back to their sources. */
  async redriveToSources({ mayWrite, ...options }: ReturnRequest): Promise<Moved> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    const ids = checkIds(options)
    return this.#outcomeOf(returnToSources(this.#parts, this.name, { max, ids, mayWrite }), max)
  }

  async #outcomeOf(moving: Promise<number>, max: number): Promise<Moved> {
    const moved = await movedBy(moving)
    if (moved.stoppedBy !== undefined || moved.count >= max) return moved
    const { ready, pausedUntil } = await this.counts()
    return ready > 0 && pausedUntil !== undefined ? { ...moved, stoppedBy: 'paused' } : moved
  }

  /** Groups the dead letters that lie in this queue by source and reason. */
  async deadSummary(): Promise<DeadSummary> {
    return (await this.#find())?.deadSummary() ?? { groups: [], isComplete: true }
  }

  /** Returns the first message with the deduplication id of `own`, which was just sent. That may be `own` itself. */
  async duplicateOf(own: SentRecord): Promise<SentRecord & { headers: Headers }> {
    return (await this.open()).duplicateOf(own)
  }

  async moveLetters({ max, to, expiryOf, mayUse }: MoveOptions): Promise<number> {
    const { name, queues, clock } = this.#parts
    const original: RedriveParts['original'] = async (place, isNeeded) =>
      mayUse(to === undefined ? 'write' : 'read', place.name) ? queues.original(place, isNeeded) : undefined
    const targetOf = (headers: Headers): Target | undefined => {
      const place = to === undefined ? placeOf(headers) : { name: parseTopic(to), group: queueGroup }
      if (place === undefined || (to === undefined && !mayUse('write', place.name))) return undefined
      const topic = queues.senderTo(place.name)
      return { topic, group: place.group, headers: () => headersOf(expiryOf(place.name), clock.now()) }
    }
    const queueOf = (headers: Headers): LogQueue | undefined => {
      const destination = to === undefined ? placeOf(headers)?.name : parseTopic(to)
      return destination && queues.logs.open(destination)
    }
    return redrive({ dead: await queues.openWithCurrentSettings(name), targetOf, queueOf, original }, max)
  }

  /** Returns the queue's message counts. The field `receivers` lists the peers that consume from the queue. */
  async counts(): Promise<QueueCounts & { receivers: PeerId[] }> {
    const queue = await this.#find()
    const counts = await queue?.counts()
    const { records, ready, inFlight, delayed, members } = counts ?? noCounts
    const { pausedUntil = 0 } = counts ?? {}
    const pause = pausedUntil > this.#parts.clock.now() && { pausedUntil }
    const settings = queue?.settings ?? this.#parts.queues.settingsNamed(this.name)
    return {
      name: this.name,
      settings,
      records,
      ready,
      inFlight,
      delayed,
      ...pause,
      receivers: members.map(({ peer }) => peer),
    }
  }

  async stats(): Promise<QueueStats> {
    const { queues } = this.#parts
    const { receivers: _, ...counts } = await this.counts()
    const name = counts.settings.deadLetter as TopicName
    const dead = queues.rules.catalog.has(name) ? await (await queues.create(name)).counts() : noCounts
    const own = await new DeadCounts(queues).of(this.name, dead.records)
    return { ...counts, dead: own ?? dead.records }
  }

  async configure(change: QueueRulesChange = {}): Promise<QueueRules> {
    const { queues, view, asked } = this.#parts
    const checked = checkRulesChange(this.name, change ?? {})
    if (Object.keys(checked).length === 0) await Promise.all([this.#find(), view.refresh()])
    else {
      await this.#checkRouting(checked)
      await queues.create(this.name, { isFifo: (checked.fifo ?? asked.fifo) === true })
      this.#opened = undefined
      const queue = await this.open()
      await queues.change(queue, checked)
      if (checked.paused === false) await queue.resume()
    }
    const rules = publicRulesOf(queues.rules.catalog.rulesOf(this.name) ?? noRules)
    return queues.settingsNamed(this.name).type === 'key-shared' ? { ...rules, fifo: true } : rules
  }

  /** A dead letter that is sent to a missing exchange vanishes. This check creates no queue. */
  async #checkRouting(change: QueueRulesChange): Promise<void> {
    const { queues, asked, hasExchange } = this.#parts
    const { deadLetterExchange: exchange, deadLetterRoute } = change
    if (typeof deadLetterRoute === 'string' && (await queues.find(this.name)) === undefined)
      changedRules(noRules, { ...asked, ...change })
    const present = publicRulesOf(queues.rules.catalog.ownRulesOf(this.name) ?? noRules).deadLetterExchange
    if (typeof exchange !== 'string' || exchange === present || (await hasExchange(parseTopic(exchange)))) return
    const sentence = `there is no exchange ${exchange}, so the dead letters would be lost: check the name, or create the exchange first`
    throw new GrapevineError('NoExchange', sentence, { exchange })
  }

  delete(): Promise<void> {
    return this.#parts.queues.delete(this.name)
  }

  events(): AsyncIterable<GroupEvent> {
    return QueueEvents.of((events) => this.#current ?? this.#whenCreated(events))
  }

  /** Listening creates no queue. Resolves with undefined if the listener ends first. */
  async #whenCreated(events: QueueEvents): Promise<LogQueue | undefined> {
    const { queues, clock } = this.#parts
    const found = await this.#find()
    while (found === undefined && !events.isOver && !queues.logs.has(this.name))
      await clock.tasks.sleep(limits.logTickMs)
    return events.isOver ? undefined : this.open()
  }

  drain(): Promise<void> {
    return this.#parts.queues.logs.drainOne(this.name)
  }

  async bind(exchange: string, options?: BindOptions): Promise<void> {
    this.#opened = undefined
    await this.open()
    return this.#parts.bindings.bind(this.name, exchange, options)
  }

  async unbind(exchange: string, options?: BindOptions): Promise<void> {
    await this.#parts.bindings.unbind(this.name, exchange, options)
  }

  /** The push waits while `user` may not read the queue. */
  async push(url: string, options: PushOptions = {}, user?: string): Promise<Push> {
    const pushes = this.#parts.pushes()
    pushes.check(url, options)
    // Open the queue first, or the push would create it with the default settings.
    await this.open()
    return pushes.push(this.name, url, options, user)
  }

  pushStatus(): Promise<PushStatus | undefined> {
    return this.#parts.pushes().status(this.name)
  }

  stopPush(): Promise<boolean> {
    return this.#parts.pushes().stop(this.name)
  }
}

function notOpened(queue: TopicName, timeoutMs: number): GrapevineError<'ConfirmTimeout'> {
  const sentence = `queue ${queue} was not ready within ${timeoutMs} ms. The message may still arrive`
  return new GrapevineError('ConfirmTimeout', sentence, { wanted: 1, copies: 0, timeoutMs, feed: '', seq: 0 })
}

/** Copies a value that will be published later, because the caller may reuse its buffer in the meantime. */
function copyOf<T>(codec: Codec, value: T): T {
  return codec.decode(new Uint8Array(codec.encode(value))) as T
}
