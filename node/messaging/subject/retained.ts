/**
 * The retained values of one namespace. They are stored in a compacted topic, and only their offsets are in memory.
 *
 * A retained value is also published as an ordinary message, and the two records can arrive in either order. The table
 * therefore takes a value from whichever topic has it first. Otherwise a subscription that begins between the two
 * arrivals would get neither the message nor the retained value.
 */
import { limits } from '../../base/limits.ts'
import { stampHeaders } from '../../base/message/headers.ts'
import type { Clock } from '../../base/ports.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { LogFollower, type Slice } from './follower.ts'
import { isExpired, messageAt, type SubjectMessage } from './message.ts'
import { SubjectTree } from './tree.ts'

interface Row {
  readonly name: string
  stamp: string
  log: TopicLog
  offset: number
}

interface Removal {
  readonly stamp: string
  /** The link that has brought the removal. */
  readonly link: string | undefined
}

export class RetainedValues {
  readonly follower: LogFollower
  readonly #clock: Clock
  readonly #rows = new SubjectTree<Row>()
  /** The stamps of the newest removals, because an older value may arrive late. */
  readonly #removed = new Map<string, Removal>()

  constructor(log: TopicLog, clock: Clock) {
    this.#clock = clock
    this.follower = new LogFollower(log, clock, log.startOffset, (slice) => this.take(log, slice))
  }

  get size(): number {
    return this.#rows.size
  }

  hasRoomFor(name: string): boolean {
    return this.#rows.size < limits.retainedMax || this.#rows.get(name) !== undefined
  }

  take(log: TopicLog, { records, offset, from, to }: Slice): void {
    for (let at = from; at < to; at++) {
      const stamp = records.headers(at, subjectHeaders.retain)[subjectHeaders.retain]
      const name = stamp === undefined ? undefined : records.key(at)
      if (stamp === undefined || name === undefined) continue
      const row = this.#rows.get(name)
      const known = row?.stamp ?? this.#removed.get(name)?.stamp ?? ''
      // An equal stamp is the same value. The compacted topic's record is preferred, because it outlives the message.
      if (stamp < known || (stamp === known && log !== this.follower.log)) continue
      this.#removed.delete(name)
      if (records.value(at).length === 0) this.#remove(name, { stamp, link: records.headers(at)[stampHeaders.link] })
      else if (row === undefined) this.#rows.set(name, { name, stamp, log, offset: offset + at })
      else Object.assign(row, { stamp, log, offset: offset + at })
    }
  }

  /** Yields the subjects that have a retained value. With a filter, yields only those that match it. */
  *names(filter?: string): Generator<string> {
    for (const { name } of filter === undefined ? this.#rows.values() : this.#rows.matchedBy(filter)) yield name
  }

  /** Resolves with undefined if the subject has no retained value, or if the value has expired. */
  async get(name: string, { evenIfExpired = false } = {}): Promise<SubjectMessage | undefined> {
    const row = this.#rows.get(name)
    const message = row && (await messageAt(row.log, row.offset, true))
    if (message === undefined || evenIfExpired) return message
    return isExpired(message.headers, this.#clock.now()) ? undefined : message
  }

  /** Returns the name of a link if the subject's newest value is a removal that came over that link. */
  removingLinkOf(name: string): string | undefined {
    return this.#removed.get(name)?.link
  }

  #remove(name: string, removal: Removal): void {
    this.#rows.delete(name)
    setBounded(this.#removed, name, removal, limits.tableRemovedMax)
  }
}
