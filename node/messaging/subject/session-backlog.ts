/**
 * Counts the messages that wait for each durable session. Messages have no index by subject, so a count reads the
 * messages that have arrived since the last count, or since the session's saved position, once for all sessions.
 */
import { singleFlight } from '../../base/async.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import type { Clock } from '../../base/ports.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { SubjectFilter } from './address.ts'
import { filterOf } from './bindings.ts'
import { type FilterStart, hasBegun } from './filter-start.ts'
import { Pace, readSlice, type Slice } from './follower.ts'
import { accepts, isExpired, SubjectMessage } from './message.ts'
import { hasPassed, offsetOf, type Position } from './position.ts'
import type { Row, SessionTable } from './session-table.ts'
import { isKeptFor } from './subscriber.ts'
import { FilterIndex } from './tree.ts'

export interface SessionBacklog {
  waiting: number
  oldestAt: number | undefined
  /** The offset of the first message that has not been counted. */
  countedTo: number
  /** When the first of the counted messages expires. */
  expiresAt: number
}

type Interest = SubjectFilter & FilterStart & { backlog: SessionBacklog; sent?: Position | undefined }

/** Counting again after an expiry reads all waiting messages, so it happens at most this often. */
const recountMs = 60_000

export class SessionBacklogs {
  readonly #clock: Clock
  #counts = new WeakMap<Row, SessionBacklog>()
  #log: TopicLog | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the last count of a stored session. */
  of(row: Row): SessionBacklog | undefined {
    return this.#counts.get(row)
  }

  readonly update = singleFlight(this.#count.bind(this))

  async #count(table: SessionTable, log: TopicLog): Promise<void> {
    if (log !== this.#log) this.#counts = new WeakMap()
    this.#log = log
    const [end, now, filters] = [log.endOffset, this.#clock.now(), new FilterIndex<Interest>()]
    const counted = new Map<Row, SessionBacklog>()
    let offset = end
    for (const row of table.rows.values()) {
      const { filters: stored = [], sent } = row.session ?? {}
      const known = this.#counts.get(row)
      if (known?.countedTo === end && now < known.expiresAt) continue
      const countedTo = stored.length === 0 ? end : offsetOf(log, sent ?? {})
      const fresh = { waiting: 0, oldestAt: undefined, countedTo, expiresAt: Number.POSITIVE_INFINITY }
      const backlog = known !== undefined && now < known.expiresAt ? { ...known } : fresh
      counted.set(row, backlog)
      for (const filter of stored) filters.add(filter.filter, { ...filterOf(filter), sent, backlog })
      if (stored.length > 0) offset = Math.min(offset, backlog.countedTo)
    }
    const pace = new Pace(this.#clock)
    for (offset = Math.max(offset, log.startOffset); offset < end; ) {
      const step = await readSlice(log, offset)
      if (typeof step === 'string') return
      if (step.slice !== undefined) add(step.slice, filters, { end, now })
      offset = step.next
      await pace.after(step.slice)
    }
    for (const [row, backlog] of counted) this.#counts.set(row, { ...backlog, countedTo: end })
  }
}

function add(slice: Slice, filters: FilterIndex<Interest>, { end, now }: { end: number; now: number }): void {
  for (let at = slice.from; at < slice.to && slice.offset + at < end; at++) {
    const message = new SubjectMessage(slice, at, slice.records.key(at) ?? '')
    const { feed, place } = message
    const wants = (each: Interest) =>
      slice.offset + at >= each.backlog.countedTo &&
      !hasPassed(each.sent, feed, place) &&
      hasBegun(each, message) &&
      isKeptFor(each, message) &&
      accepts(each, message)
    const wanting = filters.match(message.name).filter(wants)
    if (wanting.length === 0 || isExpired(message.headers, now)) continue
    const expiresAt = Math.max(
      now + recountMs,
      Number(message.headers[sendHeaders.expires] ?? Number.POSITIVE_INFINITY),
    )
    for (const backlog of new Set(wanting.map((each) => each.backlog))) {
      backlog.waiting++
      backlog.oldestAt ??= slice.head.fields.time
      backlog.expiresAt = Math.min(backlog.expiresAt, expiresAt)
    }
  }
}
