/**
 * Removes the messages that no subscriber needs from this peer's log. A message is needed if it matches a filter of a
 * durable session that has not acknowledged it. Because the filters decide, an idle session holds nothing back.
 * See docs/internals/topics.md, "Subjects".
 */
import { limits } from '../../base/limits.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import type { SegmentRange, TopicLog } from '../../storage/store/topic-log.ts'
import { openBatch } from '../topic/message.ts'
import type { SubjectFilter } from './address.ts'
import { filterOf } from './bindings.ts'
import { type FilterStart, hasBegun } from './filter-start.ts'
import { accepts, isExpired, SubjectMessage } from './message.ts'
import { topicOf } from './parts.ts'
import { hasPassed, type Position } from './position.ts'
import type { SessionTable } from './session-table.ts'
import type { Space } from './space.ts'
import { isKeptFor } from './subscriber.ts'
import { FilterIndex } from './tree.ts'

/** A message stays for at least this many sweeps, so that other peers can fetch it and new sessions become known. */
const graceSweeps = 3
/** A segment that is still needed is read again after twice as many sweeps as before, up to this number. */
const restSweepsMax = 64

export class MessageCleanup {
  readonly #space: Space
  /** The log's end offset at each recent sweep, oldest first. */
  #ends: readonly number[] = []
  /** For each segment that was still needed, by its offset: the sweeps to skip, and how many were skipped. */
  #resting = new Map<number, { sweeps: number; skipped: number }>()
  #isBusy = false

  constructor(space: Space) {
    this.#space = space
  }

  /** Call this every `limits.subjectSweepMs`. If the disk fails, the next sweep tries again. */
  async sweep(): Promise<void> {
    const log = this.#space.parts.placement.openedLog(topicOf('messages', this.#space.id))
    if (this.#isBusy || log === undefined) return
    this.#isBusy = true
    await this.#sweep(log).finally(() => {
      this.#isBusy = false
    })
  }

  async #sweep(log: TopicLog): Promise<void> {
    const { clock, placement } = this.#space.parts
    this.#ends = [...this.#ends, log.endOffset].slice(-graceSweeps - 1)
    const [last, isFull] = [log.segmentRanges().at(-1), placement.isFull(log.topic)]
    if ((last?.bytes ?? 0) >= limits.segmentBytesMin || (isFull && last?.offset !== last?.nextOffset))
      await log.endSegment()
    // Publishers are refused while the log is full, so the oldest segment is checked in every sweep.
    if (isFull) this.#resting.delete(log.startOffset)
    const segments = this.#candidates(log)
    const resting = this.#resting
    this.#resting = new Map()
    let needs: Needs | undefined
    let wasFreed = false
    for (const segment of segments) {
      const rest = resting.get(segment.offset)
      if (rest !== undefined && !wasFreed && ++rest.skipped < rest.sweeps) {
        this.#resting.set(segment.offset, rest)
        continue
      }
      if (needs === undefined) {
        const { table } = await this.#space.sessions()
        if (!(await table.barrier.pass())) return
        needs = new Needs(table, clock.now())
      }
      const needed = await this.#neededIn(log, segment, needs)
      wasFreed = needed?.size === 0
      const isRemovable = needed !== undefined && segment.nextOffset <= placement.unsent.firstOffset(log)
      if (isRemovable) this.#space.onRemoving(segment.nextOffset)
      if (isRemovable && wasFreed && segment.offset === log.startOffset)
        await log.retain({ beforeOffset: segment.nextOffset }, clock.now())
      else {
        if (isRemovable) await log.thin(segment.offset, (offset) => !needed.has(offset))
        wasFreed = false
        this.#resting.set(segment.offset, { sweeps: Math.min(2 * (rest?.sweeps ?? 1), restSweepsMax), skipped: 0 })
      }
    }
  }

  /** Returns the finished segments that may be removed unless a stored session needs them. */
  #candidates(log: TopicLog): SegmentRange[] {
    const { members, onLimit, placement } = this.#space.parts
    const sparedEnd = placement.sparedEnd(log)
    const settled = this.#ends.length > graceSweeps ? (this.#ends[0] as number) : 0
    const unread = this.#space.oldestOffset
    const isAnyAbsent = members.known().some(({ isPresent }) => !isPresent)
    // A session that this peer has not heard of may need the messages that no other replica has.
    const unsent = placement.unsent.firstOffset(log)
    let newerBytes = log.bytes
    let isLagging = false
    const segments = log
      .segmentRanges()
      .slice(0, -1)
      .filter(({ nextOffset, bytes }) => {
        newerBytes -= bytes
        if (nextOffset > settled) return false
        if (newerBytes <= limits.subjectLagBytesMax && nextOffset > sparedEnd)
          return nextOffset <= Math.min(unread, unsent) && !isAnyAbsent
        isLagging ||= nextOffset > unread
        return true
      })
    const reason = 'A subscriber of subjects is too slow. Its subscription ends, unless it is durable.'
    if (isLagging) onLimit('subjectLagBytesMax', reason)()
    return segments
  }

  /** Returns the offsets of the needed batches, or undefined if too much is needed for a rewrite to be worthwhile. */
  async #neededIn(log: TopicLog, segment: SegmentRange, needs: Needs): Promise<Set<number> | undefined> {
    const needed = new Set<number>()
    let bytes = 0
    for (let offset = segment.offset; offset < segment.nextOffset; ) {
      const found = await log.at(offset)
      if (found === undefined || (!('damaged' in found) && found.offset >= segment.nextOffset)) break
      if ('damaged' in found) return undefined
      const { head, body } = found.batch
      const records = needs.isEmpty ? undefined : openBatch(found.batch)
      for (let at = 0; records !== undefined && at < records.count && !needed.has(found.offset); at++)
        if (needs.has(new SubjectMessage({ head, records, offset: found.offset }, at, records.key(at) ?? '')))
          needed.add(found.offset)
      if (needed.has(found.offset)) bytes += body.length
      if (bytes > segment.bytes / 2) return undefined
      offset = found.nextOffset
      await this.#space.parts.clock.breathe()
    }
    return needed
  }
}

/** The messages that the stored sessions need. */
class Needs {
  readonly #filters = new FilterIndex<SubjectFilter & FilterStart & { sent: Position | undefined }>()
  readonly #held = new Set<string>()
  readonly #pending = new Set<string>()
  readonly #now: number

  constructor(table: SessionTable, now: number) {
    this.#now = now
    for (const { session } of table.rows.values()) {
      for (const filter of session?.filters ?? [])
        this.#filters.add(filter.filter, { ...filterOf(filter), sent: session?.sent })
      for (const id of session?.held ?? []) this.#held.add(id)
      for (const id of session?.pending?.ids ?? []) this.#pending.add(id)
    }
  }

  get isEmpty(): boolean {
    return this.#filters.isEmpty && this.#held.size + this.#pending.size === 0
  }

  has(message: SubjectMessage): boolean {
    const { feed, place, name } = message
    if (this.#held.size > 0 && this.#held.has(message.id)) return true
    if (this.#pending.size > 0 && this.#pending.has(message.headers[sendHeaders.dedup] ?? '')) return true
    const isAhead = (each: FilterStart & { sent: Position | undefined }) =>
      !hasPassed(each.sent, feed, place) && hasBegun(each, message)
    const isWanted = this.#filters
      .match(name)
      .some((each) => isAhead(each) && isKeptFor(each, message) && accepts(each, message))
    return isWanted && !isExpired(message.headers, this.#now)
  }
}
