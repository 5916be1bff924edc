/**
 * Delivers the messages of one namespace to this peer's subscribers. One live reader follows the end of the log, and
 * matches each message against the filters of all subscribers that keep up. A subscriber without room leaves its reader
 * and remembers only an offset. When it has room again, another reader reads the log for it until it has caught up. No
 * reader ever waits for a subscriber. See docs/internals/topics.md.
 */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { SubjectFilter } from './address.ts'
import { takeOver } from './filter-start.ts'
import { LogFollower, Pace, readSlice, type Slice } from './follower.ts'
import { SubjectMessage } from './message.ts'
import { endOf, merged, type Position, placeOf } from './position.ts'
import { Retries } from './retries.ts'
import type { Interest, Subscriber } from './subscriber.ts'
import { FilterIndex } from './tree.ts'

const retryMs = 1_000
/** Subscribers whose offsets are at most this far apart share a reader. */
const nearRecords = 10_000
/** After this many slices, a reader lets the waiting subscribers go first, so that no backlog delays them. */
const stepsPerTurn = 100

/** The subscribers that read the log together. */
export class Reader {
  readonly members = new Set<Subscriber>()
  readonly filters = new FilterIndex<Interest>()

  add(subscriber: Subscriber): void {
    subscriber.reader = this
    this.members.add(subscriber)
    for (const interest of subscriber.interests.values()) this.filters.add(interest.filter, interest)
  }

  remove(subscriber: Subscriber): void {
    subscriber.reader = undefined
    this.members.delete(subscriber)
    for (const interest of subscriber.interests.values()) this.filters.delete(interest.filter, interest)
  }

  deliver(slice: Slice, now: number): void {
    for (let at = slice.from; at < slice.to && !this.filters.isEmpty; at++) {
      const name = slice.records.key(at)
      const interests = name === undefined ? [] : this.filters.match(name)
      if (name === undefined || interests.length === 0) continue
      const message = new SubjectMessage(slice, at, name)
      for (const interest of interests) {
        if (interest.subscriber.matched === undefined) interest.subscriber.matched = [interest]
        else interest.subscriber.matched.push(interest)
      }
      for (const { subscriber } of interests) {
        const { matched } = subscriber
        subscriber.matched = undefined
        if (matched === undefined || subscriber.reader !== this || subscriber.offer(message, matched, now)) continue
        subscriber.offset = message.offset
        this.remove(subscriber)
      }
    }
  }
}

export class Readers {
  readonly log: TopicLog
  readonly follower: LogFollower
  readonly retries: Retries
  readonly clock: Clock
  readonly #live = new Reader()
  readonly #all = new Set<Subscriber>()
  /** The subscribers that have room again, and wait for a reader. */
  readonly #waiting = new Set<Subscriber>()
  readonly #passed: Record<string, number>
  #position: Position | undefined
  #catchingUp = 0
  #willAssign = false

  /** `onLive` sees every new record before the subscribers do. */
  constructor(log: TopicLog, clock: Clock, onLive: (slice: Slice) => void) {
    this.log = log
    this.clock = clock
    this.retries = new Retries(log)
    this.#passed = { ...endOf(log) }
    this.follower = new LogFollower(log, clock, log.endOffset, (slice) => {
      const { head, records, to } = slice
      onLive(slice)
      this.#live.deliver(slice, clock.now())
      this.#passed[head.feed] = to < records.count ? placeOf(head.fields.seq, to) : placeOf(head.fields.seq + 1, 0)
      this.#position = undefined
    })
  }

  /** The position of the live reader. */
  get position(): Position {
    this.#position ??= merged(this.log, this.#passed, {})
    return this.#position
  }

  /** The offset of the oldest message that a subscriber on this peer has yet to read. */
  get oldestOffset(): number {
    let oldest = this.follower.offset
    for (const subscriber of this.#all) if (!this.isLive(subscriber)) oldest = Math.min(oldest, subscriber.offset)
    return oldest
  }

  onRemoving(offset: number): void {
    for (const subscriber of this.#all)
      if (!this.isLive(subscriber) && subscriber.offset < offset) subscriber.onMissed()
  }

  isLive(subscriber: Subscriber): boolean {
    return subscriber.reader === this.#live
  }

  /** Registers a subscriber, which gets no messages until `resume` is called. */
  open(subscriber: Subscriber): void {
    this.#all.add(subscriber)
  }

  /** Adds a filter for the messages from now on, or changes the options of the filter that has this key. */
  setFilter(subscriber: Subscriber, key: string, filter: SubjectFilter): void {
    if (filter.selector?.passes) this.follower.sliceBytesMax = limits.selectorTurnBytes
    const known = subscriber.interests.get(key)
    const from = known !== undefined ? known.from : this.isLive(subscriber) ? undefined : this.position
    if (known !== undefined) subscriber.reader?.filters.delete(known.filter, known)
    const interest = { ...filter, subscriber, from, replaced: known?.replaced }
    subscriber.interests.set(key, interest)
    subscriber.reader?.filters.add(filter.filter, interest)
  }

  /** The waiting messages of the filter stay for the subscriber if another of its filters matches them. */
  deleteFilter(subscriber: Subscriber, key: string): boolean {
    const known = subscriber.interests.get(key)
    if (known === undefined) return false
    subscriber.reader?.filters.delete(known.filter, known)
    subscriber.interests.delete(key)
    if (!this.isLive(subscriber)) for (const other of subscriber.interests.values()) takeOver(other, known)
    return true
  }

  resume(subscriber: Subscriber): void {
    if (subscriber.reader !== undefined || subscriber.isClosed) return
    this.#waiting.add(subscriber)
    if (this.#willAssign) return
    this.#willAssign = true
    // Defer the work, so that subscribers that resume together share a reader, and no reader is in mid-batch.
    queueMicrotask(() => this.#assign())
  }

  close(subscriber: Subscriber): void {
    subscriber.isClosed = true
    subscriber.reader?.remove(subscriber)
    this.#waiting.delete(subscriber)
    this.#all.delete(subscriber)
  }

  closeAll(): void {
    this.follower.close()
    for (const subscriber of this.#all) this.close(subscriber)
  }

  /** Gives each waiting subscriber a reader, as far as readers are free. Subscribers at similar offsets share one. */
  #assign(): void {
    this.#willAssign = false
    for (const subscriber of this.#waiting) {
      if (subscriber.offset >= this.follower.offset) this.#move(subscriber, this.#live)
      else if (this.#catchingUp < limits.subjectReadersMax) {
        const reader = new Reader()
        const isNear = ({ offset }: Subscriber) => Math.abs(offset - subscriber.offset) <= nearRecords
        for (const other of this.#waiting)
          if (other.offset < this.follower.offset && isNear(other)) this.#move(other, reader)
        this.#catchingUp++
        this.#catchUp(reader).catch(this.clock.tasks.reporting('catch up with the subjects'))
      }
    }
  }

  #move(subscriber: Subscriber, reader: Reader): void {
    this.#waiting.delete(subscriber)
    subscriber.reader?.remove(subscriber)
    reader.add(subscriber)
  }

  async #catchUp(reader: Reader): Promise<void> {
    const pace = new Pace(this.clock)
    for (let [offset, steps] = [0, 0]; reader.members.size > 0; steps++) {
      let oldest = Number.POSITIVE_INFINITY
      for (const member of reader.members) {
        member.offset = Math.max(member.offset, offset)
        oldest = Math.min(oldest, member.offset)
      }
      if (oldest >= this.follower.offset) {
        for (const member of reader.members) this.#move(member, this.#live)
        break
      }
      if (steps >= stepsPerTurn && this.#waiting.size > 0) {
        for (const member of reader.members) {
          reader.remove(member)
          this.#waiting.add(member)
        }
        break
      }
      const liveOffset = this.follower.offset
      const step = await readSlice(this.log, oldest, this.follower.sliceBytesMax)
      if (step === 'end') offset = liveOffset
      else if (step === 'failed') await sleep(this.clock, retryMs)
      else {
        if (step.slice !== undefined) reader.deliver(step.slice, this.clock.now())
        offset = step.next
        await pace.after(step.slice)
      }
    }
    this.#catchingUp--
    this.#assign()
  }
}
