/**
 * Decides which record comes next, new or redelivered. Pure. See docs/architecture/delivery.md, "Redelivery and order".
 */
import { limits } from '../../limits.ts'
import type { GroupSettings } from '../../types.ts'
import { isKeyLane, Lane, QueuedRecord } from './queued-record.ts'
import { ReadyQueue } from './ready-queue.ts'

/**
 * With `strictPriority`, less urgent records get no turn before all others. With `keepInFlight`, records of a key come
 * back as in SQS.
 */
export type OrderSettings = Readonly<Pick<GroupSettings, 'strictPriority' | 'keepInFlight'>>

export class DeliveryOrder {
  /** Delivers in log order, whatever the priority, and however long a record waits. */
  readonly isLogOrder: boolean
  readonly #settings: OrderSettings
  readonly #lanes = new Map<string, Lane>()
  readonly #ready: ReadyQueue<Lane | QueuedRecord>
  /** Ready records that may have to become dead letters: they were delivered before, or must not be any more. */
  suspects: QueuedRecord[] = []

  /** `settings`: may change. */
  constructor(isLogOrder: boolean, settings: OrderSettings = {}) {
    this.#settings = settings
    this.isLogOrder = isLogOrder
    this.#ready = new ReadyQueue(() => settings.strictPriority === true)
  }

  get readyCount(): number {
    return this.#ready.size
  }

  /** Lanes that wait for others of their tenant. */
  get crowdedCount(): number {
    return this.#ready.crowded
  }

  hasLane(key: string): boolean {
    return this.#lanes.has(key)
  }

  laneOf(key: string): Lane {
    const known = this.#lanes.get(key)
    if (known !== undefined) return known
    const lane = new Lane(key)
    this.#lanes.set(key, lane)
    return lane
  }

  add(record: QueuedRecord): void {
    const { lane, dueAt } = record
    if (lane !== undefined) insert(lane.records, record)
    if ((dueAt === 0 || this.isLogOrder) && (lane === undefined || lane.records.length === 1)) this.#setReady(record)
  }

  /** Places a record that came back, or whose delay is over. */
  requeue(record: QueuedRecord): void {
    const { entry, lane, dueAt } = record
    if (lane === undefined) {
      if (dueAt === 0 || this.isLogOrder) this.#setReady(record)
      return
    }
    const { records } = lane
    // Earlier records of the lane may have been read again meanwhile.
    if (records[0] === record && records[1] !== undefined && records[1].entry.offset < entry.offset)
      insert(records, records.shift() as QueuedRecord)
    // The record may have used its last attempt. It is then moved although others of its lane are with consumers.
    if (lane.out > 0 && isSuspect(record)) this.suspects.push(record)
    // A key whose receiver ran out of time must not hold up the other keys again.
    this.#wake(lane, record.hasExpired && this.#isAsInSqs(lane) ? true : undefined)
  }

  remove(record: QueuedRecord): void {
    this.#ready.delete(record)
    const { lane } = record
    if (lane === undefined) return
    // Special cases, because the first and the last of a long lane are found much faster.
    const at = lane.records.at(-1) === record ? lane.records.length - 1 : lane.records.indexOf(record)
    if (at === lane.records.length - 1) lane.records.pop()
    else if (at === 0) lane.records.shift()
    else lane.records.splice(at, 1)
    const [first] = lane.records
    if (first === undefined) this.#removeLane(lane)
    if (first === undefined) return
    if (at === 0) this.#ready.delete(lane)
    // Its lane had a turn just now.
    this.#wake(lane, first.standing !== 'returned')
  }

  removeWithLane(record: QueuedRecord): void {
    this.#ready.delete(record)
    if (record.lane !== undefined) this.#removeLane(record.lane)
  }

  /** Each may be taken when it is yielded. */
  inOrder(): Iterable<Lane | QueuedRecord> {
    return this.#ready.inOrder()
  }

  take(lane: Lane | QueuedRecord): void {
    this.#ready.take(lane)
  }

  takeOutOfTurn(record: QueuedRecord): void {
    this.#ready.delete(record.lane ?? record)
  }

  #wake(lane: Lane, goesLast?: boolean): void {
    const [first] = lane.records
    if (first?.state !== 'waiting' || first.dueAt > 0) return
    // A record that an application had comes again without waiting for the later records of its run.
    const mayPass = first.wasDelivered && first.unusedAttempt === undefined && this.#isAsInSqs(lane)
    if (lane.out === 0 || mayPass) this.#setReady(first, goesLast)
  }

  #isAsInSqs(lane: Lane): boolean {
    return this.#settings.keepInFlight === true && isKeyLane(lane)
  }

  #setReady(record: QueuedRecord, goesLast = record.standing === 'refused'): void {
    const lane = record.lane ?? record
    const { offset, tenant, priority = limits.queuePriority } = record.entry
    if (isSuspect(record)) this.suspects.push(record)
    if (this.isLogOrder) this.#ready.add(lane, limits.queuePriority, offset)
    else {
      if (lane.list === undefined) lane.tenant = tenant
      this.#ready.add(lane, priority, offset, goesLast)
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

export function isSuspect({ wasDelivered, deadReason }: QueuedRecord): boolean {
  return wasDelivered || deadReason !== undefined
}

/** In log order, but behind the first, which may be in flight. */
function insert(lane: QueuedRecord[], record: QueuedRecord): void {
  let at = lane.length
  while (at > 1 && (lane[at - 1] as QueuedRecord).entry.offset > record.entry.offset) at--
  lane.splice(at, 0, record)
}
