/** Implements a queue over the local API. */

import { singleFlight } from '../base/async.ts'
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { sendHeaders } from '../base/message/headers.ts'
import type { Handler, JobHandle, Worker, WorkOptions } from '../base/types/job.ts'
import type {
  BindOptions,
  BrowseOptions,
  CodecName,
  ConsumeOptions,
  GroupEvent,
  GroupSettings,
  Message,
  Push,
  PushOptions,
  PushStatus,
  QueueOptions,
  QueueRules,
  QueueRulesChange,
  QueueStats,
  Receipt,
  ReceiveOptions,
  SendOptions,
  Settling,
  TopicName,
} from '../base/types.ts'
import { checkNames, confirmOptionsOf } from '../base/validate.ts'
import { buffer } from '../base/wire/bytes.ts'
import type { Answer, Input, Route } from '../gateway/http/api/api.ts'
import type { BrokerQueue, BrokerRecord } from '../gateway/http/broker.ts'
import { receivedHead, usualReceipt } from '../gateway/http/delivery-frame.ts'
import { openFrame } from '../gateway/http/frame.ts'
import type { QueueRecordJson } from '../gateway/http/record-json.ts'
import { type JobCalls, PublicJob } from '../messaging/job/handle.ts'
import { RunningWorker } from '../messaging/job/worker.ts'
import type { DeadSummary, JobsPage, JobsRequest } from '../messaging/lending/calls.ts'
import { notReceived } from '../messaging/lending/client/delivery.ts'
import { headersOf, headersToResend, noDelay } from '../messaging/lending/headers.ts'
import { queueGroup, stoppedByFull } from '../messaging/lending/settings.ts'
import { checkPush } from '../messaging/push/settings.ts'
import type { Moved, MoveRequest, ReturnRequest } from '../messaging/queue/moves.ts'
import { browseMax, type QueuePart } from '../messaging/queue/queue.ts'
import {
  checkIds,
  checkMax,
  checkReceipt,
  checkReceiveOptions,
  checkSendOptions,
  type RedriveOptions,
} from '../messaging/queue/settings.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { processClock } from './clock.ts'
import { bind } from './exchange.ts'
import { RemoteGroup } from './group.ts'
import { remoteJobs } from './jobs.ts'
import { isPeerGone, type Link } from './link.ts'
import { type Fields, fieldsOf, RemoteMessage } from './message.ts'
import type { RemoteOwner } from './owner.ts'
import { ReceiptSettling, type Received, RemoteQueueRecord, type Settle } from './queue-record.ts'
import { ReceiptAcks } from './receipt-acks.ts'
import type { SendChecks } from './send-checks.ts'
import { SettingsSender } from './settings-sender.ts'
import { type Asked, connectionClosed } from './socket.ts'
import { runTask } from './tasks.ts'
import { copyOf, recordOf } from './topic.ts'

export interface RemoteQueueParts {
  owner: RemoteOwner
  checks: SendChecks
  name: TopicName
  codec: Codec
  options: QueueOptions<CodecName>
}

export class RemoteQueue<T> implements BrokerQueue<T> {
  readonly name: TopicName
  readonly #parts: RemoteQueueParts
  readonly #settings: SettingsSender
  readonly #group: RemoteGroup<T>
  readonly #acks: ReceiptAcks
  readonly #sharedOpen = singleFlight(this.open.bind(this))
  #hasNewSettings: boolean

  constructor(parts: RemoteQueueParts) {
    this.name = parts.name
    this.#parts = parts
    const { codec: _, ...settings } = parts.options
    const ref = { topic: parts.name, group: queueGroup, options: settings, queue: true }
    this.#hasNewSettings = Object.keys(settings).length > 0
    this.#settings = new SettingsSender(parts.owner, ref)
    this.#group = new RemoteGroup<T>(parts.owner, parts.codec, ref)
    this.#acks = new ReceiptAcks(
      (receipts) => this.#ask('POST /v1/queue/ack', { ...this.#ref, receipts }),
      (work) => runTask('acknowledge records', parts.owner.track(work)),
    )
  }

  async send(value: T, options: SendOptions = {}): Promise<Receipt> {
    const { owner, checks, codec, options: own } = this.#parts
    const asked = checkSendOptions(options, own.fifo ?? undefined)
    const { groupId, headers, confirm, timeoutMs } = asked
    // An application may resend a dead letter with all of its headers. `headersToResend` removes the headers that
    // applied only to the earlier send, such as its expiry time.
    const undelayed = options.delayMs === 0 && { [sendHeaders.notBefore]: noDelay }
    const kept = headersToResend(headers ?? {}, options.priority)
    const dedupId = asked.dedupId ?? (owner.link.failover && checks.nextDedupId())
    const sent = { ...kept, ...headersOf({ ...asked, dedupId }, Date.now()), ...undelayed }
    owner.assertOpen()
    const how = { ...confirmOptionsOf({ confirm, timeoutMs }, undefined), isQueue: true } as const
    const record = copyOf(recordOf(codec, { value, key: groupId, headers: sent }))
    const publish = () => {
      owner.assertConnected()
      if (checks.isFifo(this.name) === (groupId === undefined)) checkSendOptions(options, groupId === undefined)
      return owner.publisher.send(this.name, record, how)
    }
    const send = () => {
      const check = this.#check(groupId !== undefined)
      if (check === undefined && !checks.isWaiting(this.name)) return publish()
      return owner.track(checks.inTurn(this.name, check, publish))
    }
    return send().catch((error) => {
      if (!isError(error, 'TopicDeleted')) throw error
      this.#onDeleted()
      return send()
    })
  }

  /** The next send creates the queue again, with this object's settings. */
  #onDeleted(): void {
    this.#hasNewSettings = true
    this.#settings.sendAgain()
  }

  /** A send is a publish to the queue's topic. Returns the request that must succeed before that, if there is one. */
  #check(hasGroup: boolean): Promise<unknown> | undefined {
    if (this.#hasNewSettings) return this.#sharedOpen()
    return this.#parts.checks.opening(this.name, hasGroup, this.#sharedOpen)
  }

  /** The peer checks the permissions and quotas, and that no temporary queue has the name. */
  async open(): Promise<{ settings: Pick<GroupSettings, 'type'> }> {
    const { fifo } = await this.#ask('POST /v1/queue/mark', this.#ref)
    this.#hasNewSettings = false
    this.#parts.checks.onOpened(this.name, fifo)
    return { settings: { type: fifo ? 'key-shared' : 'shared' } }
  }

  async hasRoom(): Promise<boolean> {
    return (await this.#ask('POST /v1/queue/room', this.#ref)).hasRoom
  }

  async receive(options: ReceiveOptions = {}): Promise<RemoteQueueRecord<T>[]> {
    const { signal, ...asked } = checkReceiveOptions(options)
    const { owner } = this.#parts
    const stop = new AbortController()
    const close = () => stop.abort(connectionClosed())
    const waiting = owner.adopt({ close, drain: async () => close() })
    try {
      return await this.#receive(asked, AbortSignal.any([stop.signal, ...(signal ? [signal] : [])]))
    } finally {
      owner.release(waiting)
    }
  }

  async #receive(
    { max, waitMs, runs, where }: Omit<ReturnType<typeof checkReceiveOptions>, 'signal'>,
    signal: AbortSignal,
  ): Promise<RemoteQueueRecord<T>[]> {
    const { link } = this.#parts.owner
    const end = performance.now() + waitMs
    const waiting = {}
    let tries = 0
    try {
      for (;;) {
        signal.throwIfAborted()
        const leftMs = Math.max(0, end - performance.now())
        const asked = { ...this.#ref, max, waitMs: Math.min(leftMs, limits.apiPollMs), ...(runs && { runs }), where }
        const answer = await this.#askToReceive(asked, signal).catch(async (error) => {
          signal.throwIfAborted()
          this.#parts.owner.assertOpen()
          // Retrying is safe. If the lost response contained records, the peer redelivers them.
          if (leftMs === 0 || !isPeerGone(error)) throw error
          await link.wait(waiting, error, tries++, signal)
        })
        if (answer === undefined) continue
        link.found(waiting)
        tries = 0
        const opened = answer.map((one) => this.#open(one)).filter((record) => record !== undefined)
        if (opened.length > 0 || (answer.length === 0 && leftMs <= asked.waitMs)) return opened
      }
    } finally {
      link.leave(waiting)
    }
  }

  async #askToReceive(asked: Input<'POST /v1/queue/receive'>, signal: AbortSignal): Promise<Received[]> {
    this.#parts.owner.assertOpen()
    const answer = await this.#track((link, options) =>
      link.askFrame('POST /v1/queue/receive', { ...asked, options }, signal),
    )
    // The response is JSON instead of a binary message if it has no records.
    if ('records' in answer) return []
    const { head, body } = openFrame(buffer(answer), receivedHead)
    const { firstReceivedAt: times } = head
    return fieldsOf(head, body, this.name, this.#parts.codec).map((fields, at) => {
      const attempt = head.attempts?.[at] ?? 1
      const fencingToken = head.fencingTokens?.[at] ?? head.fencingToken
      const receipt = head.receipts?.[at] ?? usualReceipt(fields, attempt, fencingToken)
      const firstReceivedAt = (Array.isArray(times) ? times[at] : times) ?? undefined
      const settling = new ReceiptSettling(receipt, this.#settle, () => this.#acks.ack(receipt))
      return { fields, receipt, attempt, fencingToken, firstReceivedAt, settling }
    })
  }

  consume(options?: ConsumeOptions): AsyncIterable<BrokerRecord<T>> {
    return this.#group.consume(options)
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, processClock, handler, options)
  }

  job(id: string): JobHandle {
    return new PublicJob(this.name, id, this.jobs)
  }

  get jobs(): JobCalls {
    return remoteJobs(this.#parts.owner, this.name, this.#settings)
  }

  browse(options: BrowseOptions = {}): Promise<Message<T>[]> {
    return this.#browse(options, 0)
  }

  browsePart({ max, offset, where }: QueuePart): Promise<Message<T>[]> {
    return this.#browse({ max, where }, offset)
  }

  async #browse(options: BrowseOptions, from: number): Promise<Message<T>[]> {
    // Cap the value, because JSON cannot represent Infinity.
    const max = Math.min(checkMax('browseQueue', options, browseMax), Number.MAX_SAFE_INTEGER)
    const found: Message<T>[] = []
    const ack = () => Promise.reject(notReceived(this.name))
    let offset: number | undefined = from
    do {
      const asked: Omit<QueuePart, 'bytesMax'> = { max: max - found.length, offset, where: options.where }
      const { records, next } = await this.#ask('POST /v1/queue/browse', { ...this.#ref, ...asked })
      for (const record of records) found.push(new RemoteMessage<T>(this.#fields(record), ack))
      offset = next
    } while (offset !== undefined && found.length < max)
    return found
  }

  async purge(options: { keepInFlight?: boolean } = {}): Promise<number> {
    checkNames('purge', options)
    return (await this.#ask('POST /v1/queue/purge', { ...this.#ref, ...options })).count
  }

  async redrive(options: RedriveOptions & { to?: string } = {}): Promise<number> {
    const max = checkMax('redriveQueue', options, Number.POSITIVE_INFINITY)
    const asked = {
      ids: checkIds(options),
      ...(Number.isFinite(max) && { max }),
      ...(options.to !== undefined && { to: options.to }),
    }
    const { count, stoppedBy } = await this.#ask('POST /v1/queue/redrive', { ...this.#ref, ...asked })
    if (stoppedBy === 'full') throw stoppedByFull(options.to ?? this.name, count)
    return count
  }

  redriveToSources(request: ReturnRequest): Promise<Moved> {
    return this.#ask('POST /v1/queue/redrive-to-source', { ...this.#ref, max: request.max, ids: checkIds(request) })
  }

  move({ to, max }: MoveRequest): Promise<Moved> {
    return this.#ask('POST /v1/queue/move', { ...this.#ref, to, max })
  }

  deadSummary(): Promise<DeadSummary> {
    return this.#ask('POST /v1/queue/dead-summary', this.#ref)
  }

  listJobs(request: JobsRequest): Promise<JobsPage> {
    return this.#ask('POST /v1/queue/jobs', { ...this.#ref, ...request })
  }

  configure(change: QueueRulesChange = {}): Promise<QueueRules> {
    return this.#ask('POST /v1/queue/configure', { ...this.#ref, change })
  }

  stats(): Promise<QueueStats> {
    return this.#ask('POST /v1/queue/stats', this.#ref)
  }

  async delete(): Promise<void> {
    await this.#parts.owner.askOpen('POST /v1/queue/delete', { queue: this.name })
    this.#onDeleted()
  }

  events(): AsyncIterable<GroupEvent> {
    return this.#group.events()
  }

  drain(): Promise<void> {
    return this.#group.drain()
  }

  bind(exchange: string, options?: BindOptions): Promise<void> {
    return bind(this.#parts.owner, 'bind', { to: 'queue', name: this.name }, exchange, options)
  }

  unbind(exchange: string, options?: BindOptions): Promise<void> {
    return bind(this.#parts.owner, 'unbind', { to: 'queue', name: this.name }, exchange, options)
  }

  async push(url: string, options: PushOptions = {}): Promise<Push> {
    checkPush(url, options)
    return this.#ask('POST /v1/queue/push', { ...this.#ref, url, push: options })
  }

  async pushStatus(): Promise<PushStatus | undefined> {
    return (await this.#parts.owner.ask('GET /v1/queue/push', { queue: this.name })).push
  }

  async stopPush(): Promise<boolean> {
    return (await this.#parts.owner.ask('POST /v1/queue/unpush', { queue: this.name })).stopped
  }

  byReceipt(receipt: string): Settling {
    checkReceipt(receipt)
    return new ReceiptSettling(receipt, this.#settle, () => this.#settle({ receipt, act: 'ack' }))
  }

  readonly #settle: Settle = async (settlement) => {
    await this.#ask('POST /v1/queue/settle', { ...this.#ref, ...settlement })
  }

  /**
   * Decodes a received record. If decoding fails, nacks the record and returns undefined. Such a record becomes a dead
   * letter when it reaches the delivery limit.
   */
  #open(received: Received): RemoteQueueRecord<T> | undefined {
    try {
      return new RemoteQueueRecord<T>(received)
    } catch (error) {
      if (!isError(error, 'CodecFailed')) throw error
      runTask('return a record', received.settling.nack())
      return undefined
    }
  }

  #fields({ value, key, headers, time, publisher, feed, seq, index, offset }: QueueRecordJson): Fields {
    const { codec } = this.#parts
    const bytes = Buffer.from(value, 'base64')
    return { topic: this.name, bytes, codec, key, headers, time, publisher, feed, seq, index, offset }
  }

  #ask<R extends Route>(route: R, body: Input<R>): Promise<Answer<R>> {
    // After `drain()`, the application may still acknowledge or return the records that it received earlier.
    if (route === 'POST /v1/queue/settle' || route === 'POST /v1/queue/ack') this.#parts.owner.assertConnected()
    else this.#parts.owner.assertOpen()
    return this.#track((link, options) => link.ask(route, ...([Object.assign({}, body, { options })] as Asked<R>)))
  }

  /** `#track` supplies the options. */
  get #ref(): Input<'POST /v1/queue/stats'> {
    return { queue: this.name, options: {} }
  }

  #track<R>(ask: (link: Link, options: Omit<QueueOptions, 'codec'>) => Promise<R>): Promise<R> {
    const { owner } = this.#parts
    return owner.track(this.#settings.send((options) => ask(owner.link, options)))
  }
}
