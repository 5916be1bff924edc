/**
 * Implements the public `Queue` interface. A queue consists of a topic and one consumer group. Sending publishes to the
 * topic, and receiving goes through this peer's member of the group.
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
  GroupStatus,
  Headers,
  Message,
  PeerId,
  Queue,
  QueueRules,
  QueueRulesChange,
  QueueStats,
  Receipt,
  ReceiveOptions,
  SendOptions,
  Settling,
  Topic,
  TopicName,
} from '../../base/types.ts'
import { checkNames, confirmOptionsOf, invalidOption } from '../../base/validate.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { Consumer, type Seat } from '../group/delivery/consumer.ts'
import { DeliveredRecord, decode, parseReceipt, Settlement } from '../group/delivery/delivered-record.ts'
import type { Member } from '../group/member.ts'
import { queueGroup } from '../group/settings.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import { browse, browseAll } from './browse.ts'
import { headersOf, headersToResend } from './headers.ts'
import { tooLong } from './intake.ts'
import type { QueuesOptions } from './queues.ts'
import { Receiver } from './receiver.ts'
import { isFrom, placeOf, type RedriveParts, redrive, type Target } from './redrive.ts'
import type { RuleKeeping } from './rule-keeping.ts'
import { noRules } from './rules.ts'
import { changedRules, publicRulesOf } from './rules-change.ts'
import { checkMax, checkReceipt, checkReceiveOptions, checkSendOptions } from './settings.ts'

export interface OpenQueue {
  member: Member
  receiver: Receiver
}

export interface QueueParts extends Pick<QueuesOptions, 'topics' | 'clock' | 'bindings' | 'earlySends'> {
  name: TopicName
  codec: Codec
  open(): OpenQueue
  delete(): Promise<void>
  dead(member: Member): Promise<RedriveParts['dead']>
  deadCount(member: Member): Promise<number>
  original: RedriveParts['original']
  rules: Pick<RuleKeeping, 'catalog' | 'intake' | 'seats' | 'usage'>
}

/**
 * Binds queues to exchanges. This interface avoids an import cycle, because the exchange module imports this module.
 */
export interface Bindings {
  bind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<void>
  unbind(queue: TopicName, exchange: string, options?: TypedBindOptions): Promise<void>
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

export type SentRecord = Pick<Receipt, 'feed' | 'index'>

export interface LatestDelivery {
  /** False if the record has been delivered again since the receipt was issued. */
  isSame: boolean
  /** True if the visibility timeout of the latest delivery is known to have ended. */
  isOver: boolean
  /** Acknowledges or otherwise settles the latest delivery. This works even if the record is back in the queue. */
  settling: Settling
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
}

export class PublicQueue<T> implements Queue<T> {
  readonly name: TopicName
  #current: QueueParts & OpenQueue

  constructor(parts: QueueParts) {
    this.name = parts.name
    this.#current = { ...parts, ...parts.open() }
  }

  get #parts(): QueueParts & OpenQueue {
    if (this.#current.member.isReleased) this.#current = { ...this.#current, ...this.#current.open() }
    return this.#current
  }

  send(value: T, options: SendOptions = {}): Promise<Receipt> {
    return this.#send(value, options, 0)
  }

  async #send(value: T, options: SendOptions, heldMs: number): Promise<Receipt> {
    const { member, codec, rules, earlySends } = this.#parts
    const asked = checkSendOptions(options, member.options.settings.type === 'key-shared')
    const { groupId, headers, confirm, timeoutMs } = asked
    if (earlySends.mustHold(options)) return this.#sendLater(value, options)
    const settings = {
      // An application may resend a dead letter together with all of its headers. Remove the headers that apply only to
      // the earlier send, such as the dead-letter headers and the expiry.
      headers: {
        ...headersToResend(headers ?? {}),
        ...rules.intake.headersFor(this.name, { ...asked, delayMs: options.delayMs }, heldMs),
      },
      ...(groupId !== undefined && { key: groupId }),
      ...(confirm !== undefined && { confirm }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    }
    const topic = this.#topic<T>(codec)
    // Check the rules too, because a member that is still opening has not applied the rules to its settings.
    const isRefusing = rules.intake.isRefusing(this.name)
    if (!isRefusing && member.options.settings.overflow !== 'reject-publish') return topic.publish(value, settings)
    const copy = copyOf(codec, value)
    const letter = { value: codec.encode(copy), headers: settings.headers, key: groupId }
    if (isRefusing) await rules.intake.requireRoom(this.name, letter)
    else if (!(await this.hasRoom())) throw tooLong(this.name)
    return topic.publish(copy, settings)
  }

  /** Copies the value and the options, because the application may change them while the message is held. */
  #sendLater(value: T, options: SendOptions): Promise<Receipt> {
    const { codec, earlySends } = this.#parts
    const bytes = new Uint8Array(codec.encode(value))
    const copy = codec.decode(bytes) as T
    const own = { ...options, headers: { ...options.headers } }
    const asked = confirmOptionsOf(options, undefined)
    return earlySends.hold(bytes.length, asked, (timeoutMs, heldMs) => this.#send(copy, { ...own, timeoutMs }, heldMs))
  }

  /**
   * Resolves with false if the queue is full, and therefore does not accept new records. `bytes` is the size of the
   * next `count` values, if it is known.
   */
  async hasRoom(bytes = 0, count = 1): Promise<boolean> {
    const { member, rules } = this.#parts
    const countReady = async () => {
      const { unsettled } = await rules.usage.survey(this.name, 'messages')
      return (await this.currentCounts(unsettled)).ready
    }
    return member.options.settings.overflow !== 'reject-publish' || member.queue.hasRoom(bytes, countReady, count)
  }

  /**
   * Requeues the prefetched records of each local consumer that is at its concurrency limit. Call this before a
   * `receive()` that must get the oldest record.
   */
  releasePrefetched(): void {
    this.#parts.member.queue.releasePrefetched()
  }

  /** Receives records. `holder` identifies the calling client, so that we can count each client's records in flight. */
  async receive(options: ReceiveOptions = {}, holder?: object): Promise<DeliveredRecord<T>[]> {
    const checked = checkReceiveOptions(options)
    const endUse = this.#parts.rules.usage.addReceiver(this.name)
    const records = this.#receive(checked, holder)
    return endUse === undefined ? records : records.finally(endUse)
  }

  async #receive(options: ReturnType<typeof checkReceiveOptions>, holder?: object): Promise<DeliveredRecord<T>[]> {
    const { clock, receiver, codec } = this.#parts
    const { max, waitMs, runs, signal } = options
    const selector = checkWhere(options.where)
    const end = clock.now() + waitMs
    for (;;) {
      const lent = await receiver.ask({ max, runs, selector }, Math.max(0, end - clock.now()), signal)
      const records: DeliveredRecord<T>[] = []
      for (const one of lent) {
        const { loaded, settler } = one
        const value = decode(codec, loaded)
        if (value === undefined) settler.onUndecodable(loaded)
        else receiver.remember(one, holder)
        if (value !== undefined) records.push(new DeliveredRecord<T>(settler, loaded, value.value as T))
      }
      // Records that cannot be decoded become dead letters. If no other records arrived, receive again.
      if (records.length > 0 || lent.length === 0) return records
    }
  }

  byReceipt(receipt: string): Settling {
    checkReceipt(receipt)
    const known = this.#parts.receiver.byReceipt(receipt)
    if (known !== undefined) return known
    const text = receipt.slice(0, receiptChars)
    const sentence = `queue ${this.name} did not issue the receipt ${JSON.stringify(text)}: use the receipt of a received record`
    throw new GrapevineError('LeaseLost', sentence, {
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
    const { receipts } = this.#parts.member
    const delivery = parseReceipt(receipt)
    const found = delivery && (await receipts.latestOf(delivery))
    if (found === undefined) return undefined
    const { latest, isOver } = found
    return { isSame: latest.attempt === delivery?.attempt, isOver, settling: new Settlement(receipts, latest) }
  }

  get inFlight(): number {
    return this.#parts.member.queue.inFlight
  }

  /**
   * Starts a consumer. Pass `seat` if the caller has already registered the consumer with the queue, by calling
   * `Seats.enter`.
   */
  consume(options: ConsumeOptions = {}, seat?: Seat): Consumer<T> {
    checkNames('consume', options)
    const { member, codec, rules } = this.#parts
    return new Consumer<T>(member, codec, options, () => seat ?? rules.seats.enter(this.name, false))
  }

  async browse(options: BrowseOptions = {}): Promise<Message<T>[]> {
    const { member, codec } = this.#parts
    const max = checkMax('browseQueue', options, browseMax)
    return browse<T>({ member, codec, max, selector: checkWhere(options.where) })
  }

  async browsePart({ max, offset, bytesMax, where }: QueuePart): Promise<Message<T>[]> {
    const { member, codec } = this.#parts
    return browse<T>({
      member,
      codec,
      max: checkMax('browse', { max }, browseMax),
      offset,
      bytesMax,
      selector: checkWhere(where),
    })
  }

  /** Yields all unacknowledged records that match the selector, up to the current end of the queue. */
  browseAll(selector: Selector | undefined): AsyncIterable<Message<T>> {
    const { member, codec } = this.#parts
    return browseAll<T>(member, codec, selector)
  }

  async purge(options: { keepInFlight?: boolean } = {}): Promise<number> {
    checkNames('purge', options)
    const { member, clock } = this.#parts
    const { removed, left, end } = await member.queue.purge(options.keepInFlight)
    if (left === 0) return removed
    // To remove the remaining records, we have to receive them. Use a temporary `Receiver`, because the queue's regular
    // `Receiver` would stay in the group afterwards. It would take slots away from the application's consumers, which
    // would then get their records out of order.
    const receiver = new Receiver(member, clock)
    const queue = new PublicQueue<T>({ ...this.#parts, open: () => ({ member, receiver }) })
    return removed + (await queue.#removeReturned(left, end).finally(() => receiver.end()))
  }

  /**
   * Finishes a purge that has the option `keepInFlight`. `left` is the number of records that the purge skipped because
   * they seemed to be in flight on other members. Some of them may in fact have been requeued. To remove those, this
   * method receives the ready records, and acknowledges each one whose offset is below `end`.
   */
  async #removeReturned(left: number, end: number): Promise<number> {
    const { clock } = this.#parts
    let removed = 0
    for (let deadline = clock.now() + limits.queuePurgeMs; removed < left; ) {
      const records = await this.receive({ max: Math.min(left - removed, limits.groupConcurrencyMax) })
      const old = records.filter(({ offset }) => offset < end)
      for (const record of records) if (record.offset >= end) record.returnUnused()
      await Promise.all(old.map((record) => record.ack()))
      removed += old.length
      if (old.length > 0) deadline = clock.now() + limits.queuePurgeMs
      else if (records.length > 0 || clock.now() >= deadline || !(await this.hasReady())) break
    }
    return removed
  }

  /**
   * Whether the queue has ready records. Use this to decide whether to retry a `receive()` that returned nothing. The
   * records may be on another member that has not offered them to us yet.
   *
   * Always false for a FIFO queue, where a record may be blocked by an earlier record with the same key.
   */
  async hasReady(): Promise<boolean> {
    const { records, settings } = await this.counts()
    if (records === 0 || settings.type !== 'shared') return false
    const { unsettled } = await this.#parts.rules.usage.survey(this.name, 'messages')
    return (await this.currentCounts(unsettled)).ready > 0
  }

  async redrive(options: { max?: number; to?: string } = {}): Promise<number> {
    const max = checkMax('redriveQueue', options, Number.POSITIVE_INFINITY)
    const to = options.to === undefined ? this.name : parseTopic(options.to)
    const { name, topics, original } = this.#parts
    const dead = await this.#parts.dead(this.#parts.member)
    if (to === dead.member.options.topic)
      throw invalidOption('to', `is ${to}, which is the dead-letter queue itself: choose another queue`)
    await topics.catchUp(dead.member.options.topic)
    const topic = topics.own<Uint8Array>(to, codecOf('bytes'))
    const target = { topic, group: queueGroup, headers: () => this.#parts.rules.intake.headersFor(to, {}) }
    const targetOf = (headers: Headers) => (isFrom({ name, group: queueGroup }, headers) ? target : undefined)
    return redrive({ dead, targetOf, original }, max)
  }

  /**
   * Checks whether the record `own`, which was just sent with `options`, is a duplicate.
   * - If it is a duplicate, returns the earlier record with the same deduplication id.
   * - If it is not a duplicate, returns `own` with empty headers.
   * - If this peer cannot find the first record with that deduplication id, returns undefined.
   */
  async duplicateOf(own: SentRecord, options: SendOptions): Promise<(SentRecord & { headers: Headers }) | undefined> {
    const { name, member, original } = this.#parts
    const { groupId, dedupId, dedupScope } = options
    const first = member.queue.firstSent(groupId, { dedupId, isForAllKeys: dedupScope === 'queue' })
    if (first === undefined) return undefined
    if (first.feed === own.feed && first.index === own.index) return { ...first, headers: {} }
    const record = await original({ name, group: queueGroup, ...first }, false)
    return record && { ...first, headers: record.headers ?? {} }
  }

  async moveLetters({ max, to, expiryOf }: MoveOptions): Promise<number> {
    const { name, topics, clock, original, member, receiver } = this.#parts
    await topics.catchUp(name)
    const targetOf = (headers: Headers): Target | undefined => {
      const place = to === undefined ? placeOf(headers) : { name: parseTopic(to), group: queueGroup }
      if (place === undefined) return undefined
      const topic = topics.own<Uint8Array>(place.name, codecOf('bytes'))
      return { topic, group: place.group, headers: () => headersOf(expiryOf(place.name), clock.now()) }
    }
    const queue = new PublicQueue<Uint8Array>({
      ...this.#parts,
      codec: codecOf('bytes'),
      open: () => ({ member, receiver }),
    })
    return redrive({ dead: { member, queue }, targetOf, original }, max)
  }

  /** Returns the queue's message counts. The field `receivers` lists the peers that consume from the queue. */
  async counts(): Promise<QueueCounts & { receivers: PeerId[] }> {
    const { member } = this.#parts
    await member.caughtUp()
    const status = await member.status()
    return { ...(await countsOf(this.name, member, status)), receivers: status.members.map(({ peer }) => peer) }
  }

  /**
   * Returns the number of ready records. Unlike `counts()`, this is cheap enough to call after each receive. For a long
   * queue, the number is approximate.
   */
  readyCount(): Promise<number> {
    return this.#parts.receiver.readyCount.get(async () => (await this.counts()).ready)
  }

  /**
   * Returns the numbers of ready and in-flight records. Unlike `counts()`, this method first fetches the latest state
   * from other peers. `unsettled` is the number of unacknowledged records that consumers currently hold, summed over
   * all peers. Pass undefined if that number is unknown.
   */
  async currentCounts(unsettled: number | undefined): Promise<Pick<QueueCounts, 'ready' | 'inFlight'>> {
    await this.#parts.member.level()
    const counts = await this.counts()
    // With `keepInFlight`, a record stays in flight after its consumer has left, until its visibility timeout ends.
    // `unsettled` does not include such records, so it cannot be used in that case.
    if (unsettled === undefined || counts.settings.keepInFlight) return counts
    return sharesOf(counts.records, unsettled, counts.delayed)
  }

  async stats(): Promise<QueueStats> {
    const [{ receivers: _, ...counts }, dead] = await Promise.all([
      this.counts(),
      this.#parts.deadCount(this.#parts.member),
    ])
    return { ...counts, dead }
  }

  async configure(change: QueueRulesChange = {}): Promise<QueueRules> {
    const { member, rules } = this.#parts
    const { catalog } = rules
    // Open the queue first. Only a peer that has the queue open applies the new rules to the queue's group.
    await Promise.all([member.open(), catalog.refresh()])
    await catalog.changeRules(this.name, (own = noRules) => changedRules(own, change))
    return publicRulesOf(catalog.rulesOf(this.name) ?? noRules)
  }

  delete(): Promise<void> {
    return this.#current.delete()
  }

  events(): AsyncIterable<GroupEvent> {
    const { member } = this.#parts
    // Ignore a failure to open the queue. The application gets that error when it calls `stats()`.
    member.open().catch(() => undefined)
    return member.events.listen()
  }

  drain(): Promise<void> {
    return this.#parts.member.drain()
  }

  bind(exchange: string, options?: BindOptions): Promise<void> {
    return this.#parts.bindings.bind(this.name, exchange, options)
  }

  unbind(exchange: string, options?: BindOptions): Promise<void> {
    return this.#parts.bindings.unbind(this.name, exchange, options)
  }

  #topic<V>(codec: Codec): Topic<V> {
    return this.#parts.topics.topic<V>(this.name, codec)
  }
}

/** Copies a value that will be published later, because the caller may reuse its buffer in the meantime. */
export function copyOf<T>(codec: Codec, value: T): T {
  return codec.decode(new Uint8Array(codec.encode(value))) as T
}

export type QueueCounts = Omit<QueueStats, 'dead'>

export async function countsOf(name: TopicName, member: Member, status?: GroupStatus): Promise<QueueCounts> {
  const { lag, settings } = status ?? (await member.status())
  const { out, delayed } = member.queue.shares()
  return { name, settings, records: lag, ...sharesOf(lag, out, delayed) }
}

/**
 * Splits the total number of records, `records`, into ready, in-flight and delayed records. `out` is the number in
 * flight. `out` and `delayed` are capped at the total, because the members may have reported them before a purge.
 */
export function sharesOf(records: number, out: number, delayed: number) {
  const inFlight = Math.min(out, records)
  const waiting = Math.min(delayed, records - inFlight)
  return { ready: records - inFlight - waiting, inFlight, delayed: waiting }
}
