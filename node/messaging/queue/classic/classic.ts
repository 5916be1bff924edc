import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import { checkWhere } from '../../../base/message/where.ts'
import type {
  ConsumeOptions,
  GroupEvent,
  GroupSettings,
  GroupStatus,
  Headers,
  Message,
  QueueStats,
  SendOptions,
  Settling,
  TopicName,
} from '../../../base/types.ts'
import { Consumer, type Seat } from '../../group/delivery/consumer.ts'
import { DeliveredRecord, decode, parseReceipt, Settlement } from '../../group/delivery/delivered-record.ts'
import type { Member } from '../../group/member.ts'
import { queueGroup } from '../../group/settings.ts'
import { type Codec, codecOf } from '../../topic/codec.ts'
import { recordsOf } from '../../topic/message.ts'
import type { Browsing, LatestDelivery, QueueBackend, Receiving, SentRecord } from '../backend.ts'
import type { QueuesOptions } from '../queues.ts'
import type { RedriveParts } from '../redrive.ts'
import type { RuleKeeping } from '../rule-keeping.ts'
import { browse, browseAll } from './browse.ts'
import { Receiver } from './receiver.ts'

export interface OpenQueue {
  member: Member
  receiver: Receiver
}

export interface ClassicParts extends Pick<QueuesOptions, 'clock'> {
  name: TopicName
  open(): OpenQueue
  original: RedriveParts['original']
  rules: Pick<RuleKeeping, 'usage' | 'holders'>
}

export class ClassicQueue implements QueueBackend {
  #current: ClassicParts & OpenQueue

  constructor(parts: ClassicParts) {
    this.#current = { ...parts, ...parts.open() }
  }

  get #parts(): ClassicParts & OpenQueue {
    if (this.#current.member.isReleased) this.#current = { ...this.#current, ...this.#current.open() }
    return this.#current
  }

  get settings(): GroupSettings {
    return this.#parts.member.options.settings
  }

  open(): Promise<void> {
    return this.#parts.member.open()
  }

  catchUp(): Promise<void> {
    return this.#parts.member.fetchRecords()
  }

  async hasRoom(bytes: number, count: number): Promise<boolean> {
    const { member, rules } = this.#parts
    const countReady = async () => {
      const { unsettled } = await rules.usage.survey(this.#parts.name, 'messages')
      return (await this.currentCounts(unsettled)).ready
    }
    return member.options.settings.overflow !== 'reject-publish' || member.queue.hasRoom(bytes, countReady, count)
  }

  releasePrefetched(): void {
    this.#parts.member.queue.releasePrefetched()
  }

  async receive<T>(options: Receiving, codec: Codec, holder?: object): Promise<DeliveredRecord<T>[]> {
    const { clock, receiver } = this.#parts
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

  byReceipt(receipt: string): Settling | undefined {
    return this.#parts.receiver.byReceipt(receipt)
  }

  async finish(receipt: string): Promise<void> {
    await finishIn(this.#parts.member, receipt)
  }

  async latestDelivery(receipt: string): Promise<LatestDelivery | undefined> {
    const { member, rules, name } = this.#parts
    const { receipts } = member
    const delivery = parseReceipt(receipt)
    const seen = delivery && (await receipts.latestOf(delivery))
    const found = seen && (await rules.holders.confirm(name, delivery, seen))
    if (found === undefined) return undefined
    const { latest, isOver } = found
    return { isSame: latest.attempt === delivery?.attempt, isOver, settling: new Settlement(receipts, latest) }
  }

  get inFlight(): number {
    return this.#parts.member.queue.inFlight
  }

  consume<T>(codec: Codec, options: ConsumeOptions, seat: Seat): Consumer<T> {
    return new Consumer<T>(this.#parts.member, codec, options, () => seat)
  }

  browse<T>(browsing: Browsing): Promise<Message<T>[]> {
    return browse<T>(this.#parts.member, browsing)
  }

  browseAll<T>(codec: Codec, selector: Selector | undefined): AsyncIterable<Message<T>> {
    return browseAll<T>(this.#parts.member, codec, selector)
  }

  async has(isWanted: (headers: Headers) => boolean): Promise<boolean> {
    for await (const { at, open } of this.#parts.member.openRecords()) {
      const records = recordsOf(at.batch)
      if (records !== undefined && open.some((i) => isWanted(records.headers(i, 'grapevine-')))) return true
    }
    return false
  }

  async purge(keepInFlight: boolean): Promise<number> {
    const { member, clock } = this.#parts
    const { removed, left, end } = await member.queue.purge(keepInFlight)
    if (left === 0) return removed
    // To remove the remaining records, we have to receive them. Use a temporary `Receiver`, because the queue's regular
    // `Receiver` would stay in the group afterwards. It would take slots away from the application's consumers, which
    // would then get their records out of order.
    const receiver = new Receiver(member, clock)
    const queue = new ClassicQueue({ ...this.#parts, open: () => ({ member, receiver }) })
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
      const max = Math.min(left - removed, limits.groupConcurrencyMax)
      const records = await this.receive({ max, waitMs: 0, runs: false }, codecOf('bytes'))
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
    const { records } = await this.counts()
    if (records === 0 || this.settings.type !== 'shared' || this.#parts.member.options.pacing?.isPaused()) return false
    const { unsettled } = await this.#parts.rules.usage.survey(this.#parts.name, 'messages')
    return (await this.currentCounts(unsettled)).ready > 0
  }

  async duplicateOf(own: SentRecord, options: SendOptions): Promise<(SentRecord & { headers: Headers }) | undefined> {
    const { name, member, original } = this.#parts
    const { groupId, dedupId, dedupScope } = options
    const first = member.queue.firstSent(groupId, { dedupId, isForAllKeys: dedupScope === 'queue' })
    if (first === undefined) return undefined
    if (first.feed === own.feed && first.index === own.index) return { ...first, headers: {} }
    const record = await original({ name, group: queueGroup, ...first }, false)
    return record && { ...first, headers: record.headers ?? {} }
  }

  async counts(): Promise<QueueCounts & Pick<GroupStatus, 'members'>> {
    const { name, member } = this.#parts
    await member.caughtUp()
    const status = await member.status()
    return { ...(await countsOf(name, member, status)), members: status.members }
  }

  readyCount(): Promise<number> {
    return this.#parts.receiver.readyCount.get(async () => (await this.counts()).ready)
  }

  async currentCounts(unsettled: number | undefined, tries = 2): Promise<Pick<QueueCounts, 'ready' | 'inFlight'>> {
    const { member, rules, name } = this.#parts
    await member.level()
    const counts = await this.counts()
    // With `keepInFlight`, a record stays in flight after its consumer has left, until its visibility timeout ends.
    // `unsettled` does not include such records, so it cannot be used in that case.
    if (unsettled === undefined || counts.settings.keepInFlight) return counts
    // A record that was acknowledged since the survey would be subtracted twice, and the queue could seem empty.
    const still = unsettled === 0 ? 0 : ((await rules.usage.survey(name, 'messages')).unsettled ?? 0)
    if (still < unsettled && tries > 1) return this.currentCounts(still, tries - 1)
    return sharesOf(counts.records, Math.min(unsettled, still), counts.delayed)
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
}

/** Acknowledges a message, even if it has been requeued or redelivered in the meantime. */
export async function finishIn({ receipts }: Member, receipt: string): Promise<void> {
  try {
    const delivery = parseReceipt(receipt)
    const found = delivery && (await receipts.latestOf(delivery))
    if (found !== undefined) await receipts.ack(found.latest)
  } catch (error) {
    if (!isError(error, 'LeaseLost') || error.data.reason !== 'settled') throw error
  }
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
