/** A share session: the partitions that one member reads. Each request has the permissions of its own connection. */
import { limits } from '../../../base/limits.ts'
import type { BrokerPartition } from '../../../broker/logs.ts'
import { type Failure, fail, failureOf, type Replacements } from '../errors.ts'
import { partitionOf, type Session, topicOf } from '../session.ts'
import type { Room, Taken } from './inbox.ts'
import type { Ack } from './locks.ts'
import { failUnlocked, type Member, SharePartition } from './partition.ts'
import { requireShareGroup, type ShareSettings, shareSettingsOf } from './settings.ts'

export interface Place {
  readonly topicId: string
  readonly partitionIndex: number
}

export type Outcome = Place & (Taken | Failure)

interface Entry {
  readonly place: Place
  /** False once the member has stopped fetching the partition. It may still acknowledge records there. */
  isFetched: boolean
  consumer?: SharePartition | undefined
  /** When the member's last fetch ended. */
  wantedAt: number
}

/** Java's share consumer gives up after any code that it does not expect. */
export const ofShares: Replacements = {
  REQUEST_TIMED_OUT: 'NOT_LEADER_OR_FOLLOWER',
  GROUP_MAX_SIZE_REACHED: 'NOT_LEADER_OR_FOLLOWER',
}

export class ShareSession implements Member {
  /** The connection that has opened the session last. */
  session: Session
  readonly group: string
  readonly clientId: string
  settings: ShareSettings
  /** The epoch that the next request must have. */
  epoch = 0
  /** In the order in which the partitions get room in the next response. */
  readonly #entries = new Map<string, Entry>()
  #bytes = 0
  #wake: (() => void) | undefined
  /** Identifies the fetch that may take records. */
  #fetch: object | undefined
  #timer: { cancel(): void } | undefined

  constructor(session: Session, group: string, clientId: string) {
    this.session = session
    this.group = group
    this.clientId = clientId
    this.settings = shareSettingsOf(session, group)
    this.#tickLater()
  }

  get size(): number {
    return this.#entries.size
  }

  get hasRoom(): boolean {
    return this.#bytes < limits.kafkaShareBytesMax
  }

  onInbox(bytes: number): void {
    this.#bytes += bytes
    this.session.client.budget.hold(bytes)
  }

  onNews(): void {
    this.#wake?.()
  }

  /** Starts the epochs again, with no partition to fetch. */
  reopen(session: Session): void {
    this.session.client.budget.hold(-this.#bytes)
    session.client.budget.hold(this.#bytes)
    this.session = session
    this.#replaceFetch(undefined)
    this.forget()
    this.epoch = 0
    this.advance()
  }

  /** Call this for each request. It also applies changed configs. */
  advance(): void {
    this.epoch = (this.epoch % (2 ** 31 - 1)) + 1
    this.settings = shareSettingsOf(this.session, this.group)
  }

  has(place: Place): boolean {
    return this.#entries.has(keyOf(place))
  }

  add(place: Place): void {
    const entry = this.#entries.get(keyOf(place))
    this.#entries.set(keyOf(place), Object.assign(entry ?? { place, wantedAt: 0 }, { isFetched: true }))
  }

  /** Without `places`, forgets all partitions. */
  forget(places?: readonly Place[]): void {
    const entries = places?.map((place) => this.#entries.get(keyOf(place))) ?? this.#entries.values()
    for (const entry of entries) if (entry !== undefined) entry.isFetched = false
  }

  async acknowledge(asking: Session, place: Place, acks: readonly Ack[]): Promise<void> {
    partitionAt(asking, place)
    const consumer = this.#entries.get(keyOf(place))?.consumer ?? failUnlocked()
    await consumer.acknowledge(acks, this.session.scope.clock.now())
  }

  /** Borrows records while `settling` commits the request's acknowledgements, and then waits for the first records. */
  async fetch(asking: Session, room: Room, waitMs: number, settling: Promise<unknown>): Promise<Outcome[]> {
    const { clock } = this.session.scope
    // Borrowing takes a round trip, so a member that never waits would get nothing.
    const endsAt = clock.now() + Math.min(Math.max(waitMs, limits.kafkaShareWaitMs), limits.logWaitMsMax)
    const fetched = [...this.#entries.values()].filter(({ isFetched }) => isFetched)
    const own = {}
    const isCurrent = () => this.#fetch === own
    this.#replaceFetch(own)
    try {
      const failures = fetched.flatMap((entry) => this.#want(asking, entry, room.records))
      await settling
      const hasNews = () => fetched.some(({ consumer }) => consumer?.ended !== undefined || consumer?.hasRecords)
      // Otherwise, a slow member would only ever get the records of the leader that responds first.
      const isResuming = () => fetched.some(({ consumer }) => consumer?.isResuming && consumer.ended === undefined)
      while (failures.length === 0 && (!hasNews() || isResuming()) && clock.now() < endsAt && isCurrent())
        await this.#news(endsAt - clock.now())
      if (asking.client.hasGivenUp || !isCurrent()) return []
      return [...failures, ...fetched.flatMap((entry) => this.#take(asking, entry, room))]
    } finally {
      if (isCurrent()) this.#fetch = undefined
    }
  }

  /** Releases the member's records. Never rejects. */
  async close(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    const leaving = [...this.#entries.values()].map((entry) => this.#leave(entry))
    this.#entries.clear()
    this.#replaceFetch(undefined)
    await Promise.all(leaving)
  }

  /** A fetch that still waits on another connection ends without records, because its client has moved on. */
  #replaceFetch(fetch: object | undefined): void {
    this.#fetch = fetch
    this.onNews()
  }

  #want(asking: Session, entry: Entry, records: number): Outcome[] {
    try {
      const partition = partitionAt(asking, entry.place)
      if (partition.isOffline) fail('NOT_LEADER_OR_FOLLOWER', 'the partition has no majority of its replicas')
      entry.consumer ??= new SharePartition(this, partition)
      entry.consumer.want(Math.min(records, this.settings.locksMax))
      return []
    } catch (error) {
      return [{ ...entry.place, ...failureOf(error, ofShares) }]
    }
  }

  #take(asking: Session, entry: Entry, room: Room): Outcome[] {
    const { consumer, place } = entry
    const { clock } = this.session.scope
    entry.wantedAt = clock.now()
    if (consumer === undefined) return []
    consumer.isResuming = false
    try {
      if (consumer.ended !== undefined) throw consumer.ended.error
      if (!consumer.hasRecords || room.records <= 0 || room.bytes <= 0) return []
      // The rights may have been revoked while the request waited.
      requireShareGroup(asking, this.group)
      partitionAt(asking, place)
    } catch (error) {
      clock.tasks.run('leave a share group', this.#leave(entry))
      return [{ ...place, ...failureOf(error, ofShares) }]
    }
    const taken = consumer.acquire(room, clock.now())
    if (taken.acquired.length === 0) return []
    this.#entries.delete(keyOf(place))
    this.#entries.set(keyOf(place), entry)
    return [{ ...place, ...taken }]
  }

  #leave(entry: Entry): Promise<void> | undefined {
    const { consumer } = entry
    entry.consumer = undefined
    return consumer?.leave()
  }

  async #news(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.session.scope.clock.after(ms, resolve)
    this.#wake = resolve
    await promise
    timer.cancel()
  }

  #tickLater(): void {
    this.#timer = this.session.scope.clock.after(limits.kafkaShareWaitMs, () => {
      this.#tickLater()
      this.#tick()
    })
  }

  #tick(): void {
    const { clock } = this.session.scope
    const now = clock.now()
    for (const [key, entry] of this.#entries) {
      const { consumer, isFetched, wantedAt } = entry
      consumer?.expire(now)
      if (!isFetched || (this.#fetch === undefined && now - wantedAt >= limits.kafkaShareWaitMs)) consumer?.pause()
      if (isFetched || consumer?.hasLocks) continue
      this.#entries.delete(key)
      clock.tasks.run('leave a share group', this.#leave(entry))
    }
  }
}

function partitionAt(session: Session, { topicId, partitionIndex }: Place): BrokerPartition {
  return partitionOf(topicOf(session, { topicId }, 'read'), partitionIndex)
}

export function keyOf({ topicId, partitionIndex }: Place): string {
  return `${topicId}/${partitionIndex}`
}
