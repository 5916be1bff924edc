/**
 * Implements the public `Queue` interface. It validates options, and passes each call to the queue's engine. The engine
 * can change from classic to log: by a migration, or when a new peer learns that the queue has a log.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TypedBindOptions } from '../../base/message/properties.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import { checkWhere } from '../../base/message/where.ts'
import type {
  BindOptions,
  BrowseOptions,
  ConsumeOptions,
  GroupEvent,
  Headers,
  Message,
  MigrateOptions,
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
import {
  checkConcurrency,
  checkFunction,
  checkNames,
  checkSignal,
  confirmOptionsOf,
  invalidOption,
} from '../../base/validate.ts'
import { isLogFeed, parseTopic } from '../../base/wire/topic.ts'
import { type DeliveredRecord, parseReceipt, Settlement } from '../group/delivery/delivered-record.ts'
import { queueGroup } from '../group/settings.ts'
import type { Codec } from '../topic/codec.ts'
import type { Flow } from '../topic/traffic.ts'
import type { Browsing, CommitStep, LatestDelivery, LogBackend, QueueBackend, SentRecord } from './backend.ts'
import type { QueueCounts } from './classic/classic.ts'
import { QueueConsumer } from './consumer.ts'
import type { QueueSeat } from './consumers.ts'
import type { Engines } from './engines.ts'
import { headersOf, headersToResend } from './headers.ts'
import { tooLong } from './intake.ts'
import type { QueuesOptions } from './queues.ts'
import { isFrom, placeOf, type RedriveParts, redrive, type Target } from './redrive.ts'
import type { RuleKeeping } from './rule-keeping.ts'
import { noRules } from './rules.ts'
import { changedRules, publicRulesOf } from './rules-change.ts'
import {
  checkIds,
  checkMax,
  checkReceipt,
  checkReceiveOptions,
  checkSendOptions,
  type RedriveOptions,
} from './settings.ts'

export interface QueueParts
  extends Pick<QueuesOptions, 'topics' | 'clock' | 'bindings' | 'heldSends' | 'view' | 'pushes'> {
  name: TopicName
  codec: Codec
  engines: Pick<Engines, 'moveListeners' | 'pending' | 'migrate' | 'senderTo'>
  isFifo: boolean
  /** Whether `createLog` must be called before the queue is used. */
  needsLog(): boolean
  createLog(): Promise<void>
  /** Returns undefined unless the queue is on a log. */
  findLog(): LogBackend | undefined
  /** Applies the caller's options to a queue on a log. Throws `GroupConflict`. */
  adopt(backend: LogBackend): void
  openClassic(): QueueBackend
  delete(): Promise<void>
  open(name: string): Promise<PublicQueue<Uint8Array>>
  /** Counts the messages of a queue without creating it. */
  countOf(name: string): Promise<number>
  original: RedriveParts['original']
  rules: Pick<RuleKeeping, 'catalog' | 'intake' | 'consumers' | 'usage'>
}

/**
 * Binds queues to exchanges. This interface avoids an import cycle, because the exchange module imports this module.
 */
export interface Bindings {
  bind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<void>
  unbind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<void>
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

export class PublicQueue<T> implements Queue<T> {
  readonly name: TopicName
  readonly #parts: QueueParts
  #classic: QueueBackend | undefined
  #log: LogBackend | undefined

  /** Throws `GroupConflict`. */
  constructor(parts: QueueParts) {
    this.name = parts.name
    this.#parts = parts
    if (!parts.needsLog()) this.#choose()
  }

  get flow(): Flow {
    return this.#parts.topics.traffic.of('queue', this.name)
  }

  get backend(): QueueBackend {
    return this.#choose()
  }

  /** A queue that was on a log keeps that backend after its deletion, so that further calls fail. */
  #choose(): QueueBackend {
    const { findLog, adopt, openClassic } = this.#parts
    const log = findLog() ?? this.#log
    if (log !== undefined && log !== this.#log) adopt(log)
    this.#log = log
    if (log !== undefined) return log
    this.#classic ??= openClassic()
    return this.#classic
  }

  /** Resolves when the queue has its engine and its options. Undefined if there is nothing to wait for. */
  #prepare({ mayRecreate = false } = {}): Promise<void> | undefined {
    const { engines, needsLog, createLog } = this.#parts
    const isMissing = (mayRecreate || this.#log === undefined) && needsLog()
    if (!isMissing) this.#choose()
    return (engines.pending(this.name) ?? (isMissing ? createLog() : undefined))?.then(() => this.#prepare())
  }

  /** Calls the engine. If the queue turns out to be on a log, repeats the call there, unless its result is final. */
  async #use<R>(act: (backend: QueueBackend) => Promise<R>, isFinal?: (result: R) => boolean): Promise<R> {
    const preparing = this.#prepare()
    if (preparing !== undefined) await preparing
    const { backend } = this
    if (backend !== this.#classic) return act(backend)
    try {
      const result = await act(backend)
      if (isFinal?.(result)) return result
      if (this.#parts.heldSends.isFetching) await this.#parts.heldSends.fetched()
      if (this.#parts.findLog() === undefined) return result
    } catch (error) {
      if (this.#parts.findLog() === undefined) throw error
    }
    return this.#use(act)
  }

  send(value: T, options: SendOptions = {}): Promise<Receipt> {
    const { rules, clock } = this.#parts
    const sending = this.#send(value, options, undefined)
    if (!rules.intake.firstSends.mustReport(this.name, clock.now())) return sending
    return sending.then((receipt) => {
      rules.intake.onSent(this.name)
      return receipt
    })
  }

  /** `heldMs` is undefined until the message has passed `HeldSends`. */
  async #send(value: T, options: SendOptions, heldMs: number | undefined): Promise<Receipt> {
    const { codec, rules, heldSends, isFifo, engines, topics } = this.#parts
    const asked = checkSendOptions(options, isFifo)
    const { groupId, headers, confirm, timeoutMs } = asked
    if (heldMs === undefined && heldSends.mustHold(options)) return this.#sendLater(value, options)
    const preparing = this.#prepare({ mayRecreate: true })
    if (preparing !== undefined) {
      const [copy, own] = [copyOf(codec, value), { ...options, headers: { ...headers } }]
      return preparing.then(() => this.#send(copy, own, heldMs ?? 0))
    }
    const settings = {
      // An application may resend a dead letter together with all of its headers. Remove the headers that apply only to
      // the earlier send, such as the dead-letter headers and the expiry.
      headers: {
        ...headersToResend(headers ?? {}, options.priority),
        ...rules.intake.headersFor(this.name, { ...asked, delayMs: options.delayMs }, heldMs),
      },
      ...(groupId !== undefined && { key: groupId }),
      ...(confirm !== undefined && { confirm }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    }
    const sender = engines.senderTo<T>(parseTopic(this.name), codec, topics.gate)
    // Check the rules too, because a member that is still opening has not applied the rules to its settings.
    const isRefusing = rules.intake.isRefusing(this.name)
    const mayRefuse = this.#log === undefined && this.backend.settings.overflow === 'reject-publish'
    if (!isRefusing && !mayRefuse) return sender.publish(value, settings)
    const copy = copyOf(codec, value)
    const letter = { value: codec.encode(copy), headers: settings.headers, key: groupId }
    if (isRefusing) await rules.intake.requireRoom(this.name, letter)
    else if (!(await this.hasRoom())) throw tooLong(this.name)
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
  hasRoom(bytes = 0, count = 1): Promise<boolean> {
    return this.#use((backend) => backend.hasRoom(bytes, count), Boolean)
  }

  /** Receives records. `holder` identifies the calling client, so that we can count each client's records in flight. */
  async receive(options: ReceiveOptions = {}, holder?: object, attemptId?: string): Promise<DeliveredRecord<T>[]> {
    const checked = checkReceiveOptions(options)
    checkWhere(checked.where)
    const endUse = this.#parts.rules.usage.addReceiver(this.name)
    const records = this.#use(
      (backend) => backend.receive<T>({ ...checked, attemptId }, this.#parts.codec, holder),
      ({ length }) => length > 0,
    )
    const received = await records.finally(endUse)
    for (const record of received) record.countIn(this.flow)
    return received
  }

  byReceipt(receipt: string): Settling {
    checkReceipt(receipt)
    const known = this.#mustLookUp(receipt) ? this.#settleLater(receipt) : this.#issuerOf(receipt).byReceipt(receipt)
    if (known instanceof Settlement) known.countConfirmedIn(this.flow)
    if (known !== undefined) return known
    throw this.#notIssued(receipt)
  }

  /** Acknowledges a message for a commit, even if the message has been requeued or redelivered in the meantime. */
  finish(receipt: string): Promise<void> {
    return this.#issuerOf(receipt).finish(receipt)
  }

  /** Takes one step of a commit for receipts of the queue's log. The receipts of a deleted log hinder no commit. */
  async commit(id: string, step: CommitStep, receipts: readonly string[]): Promise<boolean> {
    if (receipts.some((receipt) => this.#mustLookUp(receipt))) await this.#parts.view.lookUp()
    return this.#parts.findLog()?.commit(id, step, receipts) ?? true
  }

  /** A migration waits for the messages that the classic engine has delivered. */
  #issuerOf(receipt: string): QueueBackend {
    const { backend } = this
    if (backend === this.#classic || isLogFeed(receipt.slice(0, 32)) || !parseReceipt(receipt)) return backend
    if (backend.byReceipt(receipt) !== undefined) return backend
    this.#classic ??= this.#parts.openClassic()
    return this.#classic
  }

  /**
   * Whether the receipt is from a log that was deleted, or that this peer has not heard of yet. The same goes for a
   * classic receipt once the migration has stopped waiting for it, because the log will deliver its message again.
   */
  #mustLookUp(receipt: string): boolean {
    const [feed, current] = [receipt.slice(0, 32), this.#parts.findLog()]
    if (current?.feed === feed || current?.byReceipt(receipt) !== undefined) return false
    const isLate = current !== undefined && this.#parts.clock.now() > current.log.since + limits.queueMigrationWaitMs
    return (isLate || isLogFeed(feed)) && parseReceipt(receipt) !== undefined
  }

  #settleLater(receipt: string): Settling {
    const found = async () => {
      await this.#parts.view.lookUp()
      return this.#parts.findLog()?.byReceipt(receipt) ?? Promise.reject(this.#notIssued(receipt))
    }
    return {
      ack: async () => (await found()).ack(),
      nack: async (options) => (await found()).nack(options),
      reject: async () => (await found()).reject(),
      extend: async (ms) => (await found()).extend(ms),
      release: async () => (await found()).release(),
    }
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
    const latest = await this.#use(() => this.#issuerOf(receipt).latestDelivery(receipt), Boolean)
    if (latest?.settling instanceof Settlement) latest.settling.countConfirmedIn(this.flow)
    return latest
  }

  get inFlight(): number {
    return this.backend.inFlight
  }

  /**
   * Starts a consumer. Pass `seat` if the caller has already registered the consumer with the queue, by calling
   * `Consumers.enter`.
   */
  consume(options: ConsumeOptions = {}, seat?: QueueSeat): QueueConsumer<T> {
    checkNames('consume', options)
    checkConcurrency(options.concurrency === undefined ? 1 : options.concurrency, 'unlimited')
    checkSignal(options.signal)
    checkWhere(options.where)
    const { codec, rules, engines, findLog } = this.#parts
    const own = { ...options }
    return new QueueConsumer<T>({
      preparing: this.#prepare(),
      flow: seat === undefined ? this.flow : undefined,
      takeSeat: () => seat ?? rules.consumers.enter(this.name, false),
      start: (its) => (findLog() ?? this.backend).consume<T>(codec, own, its),
      onMove: (act) => engines.moveListeners.add(this.name, act),
    })
  }

  async browse(options: BrowseOptions = {}): Promise<Message<T>[]> {
    return this.#browse({ max: checkMax('browseQueue', options, browseMax), selector: checkWhere(options.where) })
  }

  async browsePart({ max, offset, bytesMax, where }: QueuePart): Promise<Message<T>[]> {
    return this.#browse({ max: checkMax('browse', { max }, browseMax), offset, bytesMax, selector: checkWhere(where) })
  }

  #browse(browsing: Omit<Browsing, 'codec'>): Promise<Message<T>[]> {
    return this.#use((backend) => backend.browse<T>({ ...browsing, codec: this.#parts.codec }))
  }

  /** Yields all unacknowledged records that match the selector, up to the current end of the queue. */
  browseAll(selector: Selector | undefined): AsyncIterable<Message<T>> {
    return this.backend.browseAll<T>(this.#parts.codec, selector)
  }

  async purge(options: { keepInFlight?: boolean } = {}, isWanted?: () => boolean): Promise<number> {
    checkNames('purge', options)
    return this.#use((backend) => backend.purge(Boolean(options.keepInFlight), isWanted))
  }

  async redrive(options: RedriveOptions & { to?: string } = {}): Promise<number> {
    const max = checkMax('redriveQueue', options, Number.POSITIVE_INFINITY)
    const to = options.to === undefined ? this.name : parseTopic(options.to)
    const { name, engines, original } = this.#parts
    // Open the queue first, because only then does it know which dead-letter queue its peers have agreed on.
    await this.#use((backend) => backend.open())
    const dead = await this.#parts.open(this.backend.settings.deadLetter)
    if (to === dead.name)
      throw invalidOption('to', `is ${to}, which is the dead-letter queue itself: choose another queue`)
    const topic = engines.senderTo(to)
    const target = { topic, group: queueGroup, headers: () => this.#parts.rules.intake.headersFor(to, {}) }
    const targetOf = (headers: Headers) => (isFrom({ name, group: queueGroup }, headers) ? target : undefined)
    return redrive({ dead, targetOf, original }, max, checkIds(options))
  }

  /**
   * Checks whether the record `own`, which was just sent with `options`, is a duplicate.
   * - If it is a duplicate, returns the earlier record with the same deduplication id.
   * - If it is not a duplicate, returns `own` with empty headers.
   * - If this peer cannot find the first record with that deduplication id, returns undefined.
   */
  duplicateOf(own: SentRecord, options: SendOptions): Promise<(SentRecord & { headers: Headers }) | undefined> {
    return this.backend.duplicateOf(own, options)
  }

  async moveLetters({ max, to, expiryOf, mayUse }: MoveOptions): Promise<number> {
    const { name, engines, clock, open } = this.#parts
    const original: RedriveParts['original'] = async (place, isNeeded) =>
      mayUse(to === undefined ? 'write' : 'read', place.name) ? this.#parts.original(place, isNeeded) : undefined
    const targetOf = (headers: Headers): Target | undefined => {
      const place = to === undefined ? placeOf(headers) : { name: parseTopic(to), group: queueGroup }
      if (place === undefined || (to === undefined && !mayUse('write', place.name))) return undefined
      const topic = engines.senderTo(place.name)
      return { topic, group: place.group, headers: () => headersOf(expiryOf(place.name), clock.now()) }
    }
    return redrive({ dead: await open(name), targetOf, original }, max)
  }

  /** Returns the queue's message counts. The field `receivers` lists the peers that consume from the queue. */
  async counts(): Promise<QueueCounts & { receivers: PeerId[] }> {
    const { records, ready, inFlight, delayed, members } = await this.#use((backend) => backend.counts())
    const [{ name, backend }, receivers] = [this, members.map(({ peer }) => peer)]
    return { name, settings: backend.settings, records, ready, inFlight, delayed, receivers }
  }

  /**
   * Returns the number of ready records. Unlike `counts()`, this is cheap enough to call after each receive. For a long
   * queue, the number is approximate.
   */
  readyCount(): Promise<number> {
    return this.backend.readyCount()
  }

  /**
   * Returns the numbers of ready and in-flight records. Unlike `counts()`, this method first fetches the latest state
   * from other peers. `unsettled` is the number of unacknowledged records that consumers currently hold, summed over
   * all peers. Pass undefined if that number is unknown.
   */
  currentCounts(unsettled: number | undefined): Promise<Pick<QueueCounts, 'ready' | 'inFlight'>> {
    return this.backend.currentCounts(unsettled)
  }

  async stats(): Promise<QueueStats> {
    const { receivers: _, ...counts } = await this.counts()
    return { ...counts, dead: await this.#parts.countOf(counts.settings.deadLetter) }
  }

  async configure(change: QueueRulesChange = {}): Promise<QueueRules> {
    const { view } = this.#parts
    const { catalog } = this.#parts.rules
    if (Object.keys(change ?? {}).length > 0) await view.current()
    // Open the queue first. Only a peer that has the queue open applies the new rules to the queue's group.
    await Promise.all([this.#use((backend) => backend.open()), view.refresh()])
    await catalog.changeRules(this.name, (own = noRules) => changedRules(own, change))
    if (change.paused !== undefined) await catalog.setPaused(this.name, change.paused === true)
    return publicRulesOf(catalog.rulesOf(this.name) ?? noRules, catalog.isPaused(this.name))
  }

  migrate(options: MigrateOptions = {}): Promise<void> {
    return followMigration(options, () => this.stepMigration())
  }

  /** Starts the migration if necessary, and reports its progress within about a second. */
  async stepMigration(): Promise<MigrationStep> {
    const { engines, findLog, clock, openClassic } = this.#parts
    if (findLog() === undefined) {
      const classic = openClassic()
      await classic.open()
      if (findLog() === undefined) await engines.migrate(this.name, classic.settings)
    }
    await clock.tasks.sleep(limits.logGroupReportMs)
    const { records, isMigrating } = await (this.backend as LogBackend).counts(limits.confirmTimeoutMs)
    return { moved: records, isDone: !isMigrating }
  }

  delete(): Promise<void> {
    return this.#parts.delete()
  }

  events(): AsyncIterable<GroupEvent> {
    const preparing = this.#prepare()
    return preparing === undefined ? this.backend.events() : this.#eventsAfter(preparing)
  }

  async *#eventsAfter(preparing: Promise<void>): AsyncGenerator<GroupEvent> {
    await preparing
    yield* this.backend.events()
  }

  async drain(): Promise<void> {
    await Promise.all([this.#classic?.drain(), this.#parts.findLog()?.drain()])
  }

  async bind(exchange: string, options?: BindOptions): Promise<void> {
    const preparing = this.#prepare()
    if (preparing !== undefined) await preparing
    return this.#parts.bindings.bind(this.name, exchange, options)
  }

  unbind(exchange: string, options?: BindOptions): Promise<void> {
    return this.#parts.bindings.unbind(this.name, exchange, options)
  }

  /** The push waits while `user` may not read the queue. */
  async push(url: string, options: PushOptions = {}, user?: string): Promise<Push> {
    const pushes = this.#parts.pushes()
    pushes.check(url, options)
    // Open the queue first, or the push would create it with the default settings.
    await this.#use((backend) => backend.open())
    return pushes.push(this.name, url, options, user)
  }

  pushStatus(): Promise<PushStatus | undefined> {
    return this.#parts.pushes().status(this.name)
  }

  stopPush(): Promise<boolean> {
    return this.#parts.pushes().stop(this.name)
  }
}

/** Copies a value that will be published later, because the caller may reuse its buffer in the meantime. */
function copyOf<T>(codec: Codec, value: T): T {
  return codec.decode(new Uint8Array(codec.encode(value))) as T
}

export interface MigrationStep {
  moved: number
  isDone: boolean
}

export async function followMigration(options: MigrateOptions, step: () => Promise<MigrationStep>): Promise<void> {
  checkNames('migrate', options)
  const { onProgress } = options
  if (onProgress !== undefined) checkFunction('onProgress', onProgress)
  for (;;) {
    const { moved, isDone } = await step()
    onProgress?.(moved)
    if (isDone) return
  }
}
