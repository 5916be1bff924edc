/**
 * Decides which record is delivered next, for first deliveries and redeliveries. Records wait in lanes. A lane is a
 * sequence of records that must be delivered one after another, such as the records of one key. Pure. See
 * docs/internals/queues.md, "Redelivery and order".
 */

import { limits } from '../../../base/limits.ts'
import type { GroupSettings } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { isKeyLane, Lane, QueuedRecord } from './queued-record.ts'
import { byPlace, ReadyQueue } from './ready-queue.ts'

/**
 * The settings that affect delivery order:
 * - `strictPriority`: a record is never delivered while a record with a higher priority is ready.
 * - `keepInFlight`: a record can be redelivered while later records of its key are in flight, as in SQS.
 */
export type OrderSettings = Readonly<Pick<GroupSettings, 'strictPriority' | 'keepInFlight'>>

export class DeliveryOrder {
  /** True if records are delivered strictly in log order, regardless of priority and waiting time. */
  readonly isLogOrder: boolean
  readonly #settings: OrderSettings
  readonly #lanes = new Map<string, Lane>()
  readonly #ready: ReadyQueue<Lane | QueuedRecord>
  /** The ready records that may have to become dead letters. Each has been delivered before, or has a `deadReason`. */
  deadLetterCandidates: QueuedRecord[] = []

  /** The caller may modify `settings` later, and the new values then take effect. */
  constructor(isLogOrder: boolean, settings: OrderSettings = {}) {
    this.#settings = settings
    this.isLogOrder = isLogOrder
    this.#ready = new ReadyQueue(() => settings.strictPriority === true)
  }

  get readyCount(): number {
    return this.#ready.size
  }

  /**
   * The number of ready lanes that are queued behind another lane of the same tenant. For example, a tenant with three
   * ready lanes of equal priority adds 2 to this number.
   */
  get crowdedCount(): number {
    return this.#ready.crowded
  }

  readyFrom(priority: number): number {
    return this.#ready.sizeFrom(priority)
  }

  hasLane(key: string): boolean {
    return this.#lanes.has(key)
  }

  laneOf(key: string): Lane {
    return getOrAdd(this.#lanes, key, (its) => new Lane(its))
  }

  add(record: QueuedRecord): void {
    const { lane, dueAt } = record
    if (lane !== undefined && goesFirst(lane, record)) {
      this.#ready.delete(lane)
      lane.records.unshift(record)
    } else if (lane !== undefined) insert(lane.records, record)
    if ((dueAt === 0 || this.isLogOrder) && (lane === undefined || lane.records[0] === record)) this.#setReady(record)
  }

  /** Queues a record that has returned to the backlog, or whose delay has ended. */
  requeue(record: QueuedRecord): void {
    const { entry, lane, dueAt } = record
    if (lane === undefined) {
      if (dueAt === 0 || this.isLogOrder) this.#setReady(record)
      return
    }
    const { records } = lane
    // A record stays first in its lane while it is in flight, even if older records are added to the lane. This record
    // is no longer in flight, so move it behind those older records.
    if (records[0] === record && records[1] !== undefined && byPlace(records[1].entry, entry) < 0)
      insert(records, records.shift() as QueuedRecord)
    // The record may have used its last attempt. If so, it must become a dead letter now, without waiting for the other
    // in-flight records of its key.
    if (lane.out > 0 && isDeadLetterCandidate(record)) this.deadLetterCandidates.push(record)
    // With the SQS-style setting `keepInFlight`, move the lane behind the other ready lanes if this record has timed
    // out. Otherwise the same record could delay the other lanes again.
    this.#wake(lane, record.hasExpired && this.#isAsInSqs(lane) ? true : undefined)
  }

  remove(record: QueuedRecord): void {
    this.#ready.delete(record)
    const { lane } = record
    if (lane === undefined) return
    // Use `pop` or `shift` where possible, because they are much faster than `splice` in a long list.
    const at = lane.records.at(-1) === record ? lane.records.length - 1 : lane.records.indexOf(record)
    if (at === lane.records.length - 1) lane.records.pop()
    else if (at === 0) lane.records.shift()
    else lane.records.splice(at, 1)
    const [first] = lane.records
    if (first === undefined) this.#removeLane(lane)
    if (first === undefined) return
    if (at === 0) this.#ready.delete(lane)
    // The lane has just had its turn, so move it behind the other ready lanes. The exception is a lane whose next
    // record was requeued without a nack, for example after a timeout. That lane keeps its place.
    this.#wake(lane, first.placement !== 'returned')
  }

  removeWithLane(record: QueuedRecord): void {
    this.#ready.delete(record)
    if (record.lane !== undefined) this.#removeLane(record.lane)
  }

  /**
   * Yields the lanes whose first record is ready, in delivery order. A record without a lane is yielded by itself.
   * During the iteration, the caller may call `take` on the item that was just yielded.
   */
  inOrder(): Iterable<Lane | QueuedRecord> {
    return this.#ready.inOrder()
  }

  take(lane: Lane | QueuedRecord): void {
    this.#ready.take(lane)
  }

  takeOutOfTurn(record: QueuedRecord): void {
    this.#ready.delete(record.lane ?? record)
  }

  /**
   * Takes a record that a consumer has requested by name, and returns false if the record must wait. The record may
   * overtake the earlier records of its key, because those do not match the consumer's selector.
   */
  takeNamed(record: QueuedRecord): boolean {
    const { lane } = record
    if (lane !== undefined && lane.out > 0) return false
    if (lane !== undefined && lane.records[0] !== record) {
      if (!isKeyLane(lane)) return false
      lane.records.unshift(...lane.records.splice(lane.records.indexOf(record), 1))
    }
    this.takeOutOfTurn(record)
    return true
  }

  #wake(lane: Lane, goesLast?: boolean): void {
    const [first] = lane.records
    if (first?.state !== 'waiting' || first.dueAt > 0) return
    // A lane normally waits until none of its records is with a consumer. With the SQS-style setting `keepInFlight`, a
    // redelivery need not wait for the later records of its key.
    const mayPass = first.wasDelivered && first.unusedAttempt === undefined && this.#isAsInSqs(lane)
    if (lane.out === 0 || mayPass) this.#setReady(first, goesLast)
  }

  #isAsInSqs(lane: Lane): boolean {
    return this.#settings.keepInFlight === true && isKeyLane(lane)
  }

  #setReady(record: QueuedRecord, goesLast = record.placement === 'refused'): void {
    const lane = record.lane ?? record
    const { tenant, priority = limits.queuePriority } = record.entry
    if (isDeadLetterCandidate(record)) this.deadLetterCandidates.push(record)
    if (record.entry.group !== undefined) return
    if (this.isLogOrder) this.#ready.add(lane, limits.queuePriority, record.entry)
    else {
      if (lane.list === undefined) lane.tenant = tenant
      this.#ready.add(lane, priority, record.entry, goesLast)
    }
  }

  #removeLane(lane: Lane): void {
    this.#lanes.delete(lane.key)
    this.#ready.delete(lane)
  }
}

export function firstOf(lane: Lane | QueuedRecord): QueuedRecord | undefined {
  return lane instanceof QueuedRecord ? lane : lane.records[0]
}

export function isDeadLetterCandidate({ wasDelivered, deadReason }: QueuedRecord): boolean {
  return wasDelivered || deadReason !== undefined
}

/** Whether the record was sent before the first record of its key, and no consumer has had that record. */
function goesFirst(lane: Lane, { entry }: QueuedRecord): boolean {
  const [first] = lane.records
  if (first === undefined || lane.out > 0 || isDeadLetterCandidate(first) || !isKeyLane(lane)) return false
  return (entry.stamp ?? 0) < (first.entry.stamp ?? 0)
}

/**
 * Inserts a record at its place in a list. The list's first record always stays first, because it may be
 * in flight.
 */
function insert(lane: QueuedRecord[], record: QueuedRecord): void {
  let at = lane.length
  while (at > 1 && byPlace((lane[at - 1] as QueuedRecord).entry, record.entry) > 0) at--
  lane.splice(at, 0, record)
}
