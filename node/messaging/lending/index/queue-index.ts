/**
 * An index of all unfinished messages of a queue, by offset. It holds no bodies, and takes 15 to 30 bytes for a message
 * without a group. Priority, delay, expiry and counts therefore hold for the whole backlog. This file does no IO.
 */
import { bisect } from '../../../base/wire/bisect.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { type Lane, Page, pageSpan, type Standing, standings } from './page.ts'
import { ReadySet } from './ready-set.ts'

export interface Indexed {
  readonly bytes: number
  readonly priority: number
  readonly expires?: number | undefined
  readonly tenant?: string | undefined
  /** The FIFO group or sticky group. Only its first matching message is offered, and only while none is lent. */
  readonly lane?: string | undefined
}

/** The deliverable messages that match a selector. */
export interface Selection {
  readonly ready: ReadySet
  has(offset: number): boolean
  /** No message before this offset can begin to match. */
  end: number
  /** For each group, an offset before which none of its messages matches. */
  readonly starts: WeakMap<Lane, number>
}

export class QueueIndex<Note> {
  readonly counts: Record<Standing, number> = { ready: 0, delayed: 0, lent: 0, dying: 0 }
  readonly bytes: Record<Standing, number> = { ready: 0, delayed: 0, lent: 0, dying: 0 }
  readonly selections = new Set<Selection>()
  readonly all = this.select(() => true)
  /** If true, a group's first message is offered again even while later messages of the group are lent, as in SQS. */
  reoffersFirst = false
  /** Whether a tenant's messages must wait. Call `release` when that may have ended. */
  isHeldBack: (tenant: string) => boolean = () => false
  /** No message is due before this time. */
  wakeAt = Number.POSITIVE_INFINITY
  size = 0
  /** In ascending order, because offsets are added in ascending order. */
  readonly #pages = new Map<number, Page<Note>>()
  readonly #lanes = new Map<string, Lane>()
  readonly #lentByTenant = new Map<string, number>()
  /** The messages that were sent to the back have fractional places, which lie just before the next offset. */
  readonly #places = new Map<number, number>()
  readonly #placed = new Map<number, number>()
  #lastPlace = -1
  /** Most steps touch consecutive messages. */
  #lastPage: Page<Note> | undefined
  /** A queue whose consumers keep up empties its page after each message. */
  #emptied: Page<Note> | undefined

  get lanes(): number {
    return this.#lanes.size
  }

  hasLane(key: string): boolean {
    return this.#lanes.has(key)
  }

  add(offset: number, { bytes, priority, expires, tenant, lane }: Indexed, standing: Standing, until = 0): void {
    const at = offset % pageSpan
    const page = this.#pageOf(offset) ?? this.#addPage(offset - at)
    page.bytes[at] = bytes
    page.priorities[at] = priority
    if (expires !== undefined) page.expires ??= new Float64Array(pageSpan)
    if (page.expires !== undefined) page.expires[at] = expires === undefined ? 0 : Math.max(1, expires)
    if (tenant !== undefined) page.tenants ??= new Array(pageSpan)
    if (page.tenants !== undefined) page.tenants[at] = tenant
    if (lane !== undefined && standing !== 'dying') {
      const known = this.#lanes.get(lane)
      known?.offsets.push(offset)
      page.lanes ??= new Array(pageSpan)
      page.lanes[at] = known ?? getOrAdd(this.#lanes, lane, (key) => ({ key, offsets: [offset], at: 0, lent: 0 }))
    }
    page.size++
    this.size++
    this.#lastPlace = Math.max(this.#lastPlace, offset)
    this.move(offset, standing, until)
  }

  /** No message expires until `setExpiry` gives it a new time. */
  clearExpiries(): void {
    for (const page of this.#pages.values()) page.expires = undefined
  }

  setExpiry(offset: number, expires: number): void {
    const page = this.#pageOf(offset)
    const at = offset % pageSpan
    if (page === undefined) return
    page.expires ??= new Float64Array(pageSpan)
    page.expires[at] = Math.max(1, expires)
    page.wakeAt = Math.min(page.wakeAt, page.dueAt(at))
    this.wakeAt = Math.min(this.wakeAt, page.wakeAt)
  }

  /** Sets the end of a lent message's visibility timeout. */
  setDeadline(offset: number, until: number): void {
    const page = this.#pageOf(offset) as Page<Note>
    page.until ??= new Float64Array(pageSpan)
    page.until[offset % pageSpan] = until
    page.wakeAt = Math.min(page.wakeAt, until)
    this.wakeAt = Math.min(this.wakeAt, until)
  }

  /** Moves the end of a lent message's visibility timeout. */
  postpone(offset: number, ms: number): void {
    this.setDeadline(offset, Math.max(1, (this.#pageOf(offset)?.until?.[offset % pageSpan] ?? 0) + ms))
  }

  /** Changes the standing of a message that is in the index. Undefined removes the message. */
  move(offset: number, standing: Standing | undefined, until = 0): void {
    const page = this.#pageOf(offset) as Page<Note>
    const at = offset % pageSpan
    const lane = page.lanes?.[at]
    const wasNew = page.standings[at] === 0
    this.#count(page, at, -1)
    page.standings[at] = standings.indexOf(standing)
    this.#count(page, at, 1)
    if (until > 0) page.until ??= new Float64Array(pageSpan)
    if (page.until !== undefined) page.until[at] = until
    page.wakeAt = Math.min(page.wakeAt, page.dueAt(at))
    this.wakeAt = Math.min(this.wakeAt, page.wakeAt)
    if (standing !== 'ready' && standing !== 'delayed') this.#unplace(offset)
    if (page.lanes !== undefined && (standing === undefined || standing === 'dying')) page.lanes[at] = undefined
    if (standing === undefined) this.#forget(page, at)
    if (lane !== undefined && !wasNew) this.#advance(lane)
    else if (standing === 'ready') this.reoffer(offset)
  }

  /** Puts a message into the selections that match it, if the message may be delivered now. */
  reoffer(offset: number): void {
    for (const each of this.selections) if (this.isOffered(each, offset)) this.offer(each, offset)
  }

  /** Gives a lent message a place behind all present messages. Call this before the message becomes ready. */
  sendToBack(offset: number): void {
    this.#unplace(offset)
    do this.#lastPlace += Math.max(2 ** -20, this.#lastPlace * 2 ** -50)
    while (Number.isInteger(this.#lastPlace))
    this.#places.set(offset, this.#lastPlace)
    this.#placed.set(this.#lastPlace, offset)
  }

  standingOf(offset: number): Standing | undefined {
    return this.#pageOf(offset)?.standingAt(offset % pageSpan)
  }

  bytesOf(offset: number): number {
    return this.#pageOf(offset)?.bytes[offset % pageSpan] ?? 0
  }

  /** Whether a message has a higher priority than another, or the same priority and a lower offset. */
  precedes(one: number, other: number): boolean {
    const priorityOf = (offset: number): number => this.#pageOf(offset)?.priorities[offset % pageSpan] ?? 0
    return (priorityOf(other) - priorityOf(one) || one - other) < 0
  }

  expiryOf(offset: number): number {
    return this.#pageOf(offset)?.expires?.[offset % pageSpan] || Number.POSITIVE_INFINITY
  }

  tenantOf(offset: number): string | undefined {
    return this.#pageOf(offset)?.tenants?.[offset % pageSpan]
  }

  lentOf(tenant: string): number {
    return this.#lentByTenant.get(tenant) ?? 0
  }

  /** See `ReadySet.release`. */
  release(tenant?: string): void {
    for (const { ready } of this.selections) ready.release(tenant)
  }

  laneOf(offset: number): Lane | undefined {
    return this.#pageOf(offset)?.lanes?.[offset % pageSpan]
  }

  noteOf(offset: number): Note | undefined {
    return this.#pageOf(offset)?.notes?.[offset % pageSpan]
  }

  setNote(offset: number, note: Note | undefined): void {
    const page = this.#pageOf(offset) as Page<Note>
    page.setNote(offset % pageSpan, note)
  }

  *notes(): Generator<Note> {
    for (const page of this.#pages.values()) for (const note of page.notes ?? []) if (note !== undefined) yield note
  }

  /** Returns the notes of the page that begins at `first`, or undefined if it has none. */
  notesOf(first: number): Pick<Page<Note>, 'notes' | 'notesFrom' | 'notesTo'> | undefined {
    const page = this.#pages.get(first)
    return page !== undefined && page.notesTo > 0 ? page : undefined
  }

  /** Returns the first message of a group that matches, from the offset `from` on. */
  firstIn(lane: Lane, selection: Selection, from = 0): number | undefined {
    const { offsets } = lane
    const isFiltered = selection !== this.all
    const known = (isFiltered && selection.starts.get(lane)) || 0
    const start = Math.max(from, known)
    let at = start === 0 ? lane.at : bisect(lane.at, offsets.length, (each) => (offsets[each] as number) < start)
    const isWanted = (offset: number): boolean => this.laneOf(offset) === lane && selection.has(offset)
    while (at < offsets.length && !isWanted(offsets[at] as number)) at++
    if (isFiltered && from <= known) selection.starts.set(lane, Math.min(offsets[at] ?? selection.end, selection.end))
    return offsets[at]
  }

  /** Yields offsets in ascending order. The index may change meanwhile. */
  *offsets(from = 0, only?: 'ready'): Generator<number> {
    for (const page of this.#pages.values())
      for (let at = Math.max(0, from - page.first); at < pageSpan && (only ? page.ready : page.size) > 0; at++)
        if (only ? page.standingAt(at) === only : page.standings[at] !== 0) yield page.first + at
  }

  /** Ends the delays that are over. `onDue` must move each message that has timed out or expired. */
  advance(now: number, onDue: (offset: number, why: 'timed-out' | 'expired') => void): void {
    if (now < this.wakeAt) return
    let wakeAt = Number.POSITIVE_INFINITY
    for (const page of this.#pages.values()) {
      if (page.wakeAt <= now) this.#advancePage(page, now, onDue)
      wakeAt = Math.min(wakeAt, page.wakeAt)
    }
    this.wakeAt = wakeAt
  }

  /** Starts a selection. Call `offer` for each offset for which `has` becomes true. */
  select(has: Selection['has']): Selection {
    const offsetAt = (place: number): number | undefined => {
      const offset = Number.isInteger(place) ? (this.#places.has(place) ? undefined : place) : this.#placed.get(place)
      return offset !== undefined && this.isOffered(selection, offset) ? offset : undefined
    }
    const ready = new ReadySet(offsetAt, (tenant) => this.isHeldBack(tenant))
    const selection: Selection = { ready, has, end: 0, starts: new WeakMap() }
    this.selections.add(selection)
    return selection
  }

  offer({ ready, has }: Selection, offset: number): void {
    const page = this.#pageOf(offset)
    const at = offset % pageSpan
    if (page !== undefined && has(offset))
      ready.add(this.#places.get(offset) ?? offset, page.priorities[at] as number, page.tenants?.[at])
  }

  /** Rebuilds the selections that consist mostly of outdated entries. Call this from time to time. */
  tidy(): void {
    this.#emptied = undefined
    for (const selection of this.selections) {
      if (selection.ready.size <= 2 * this.counts.ready + pageSpan) continue
      selection.ready.clear()
      for (const offset of this.offsets(0, 'ready'))
        if (this.isOffered(selection, offset)) this.offer(selection, offset)
    }
  }

  #advancePage(page: Page<Note>, now: number, onDue: Parameters<QueueIndex<Note>['advance']>[1]): void {
    let wakeAt = Number.POSITIVE_INFINITY
    for (let at = 0; at < pageSpan; at++) {
      while (page.dueAt(at) <= now) {
        if (page.standingAt(at) === 'lent') onDue(page.first + at, 'timed-out')
        else if ((page.expires?.[at] || Number.POSITIVE_INFINITY) <= now) onDue(page.first + at, 'expired')
        else this.move(page.first + at, 'ready')
      }
      wakeAt = Math.min(wakeAt, page.dueAt(at))
    }
    page.wakeAt = wakeAt
  }

  #addPage(first: number): Page<Note> {
    const page = this.#emptied?.first === first ? this.#emptied : new Page<Note>(first)
    this.#emptied = undefined
    this.#pages.set(first, page)
    return page
  }

  #pageOf(offset: number): Page<Note> | undefined {
    const first = offset - (offset % pageSpan)
    if (this.#lastPage?.first !== first) this.#lastPage = this.#pages.get(first)
    return this.#lastPage
  }

  isOffered(selection: Selection, offset: number): boolean {
    if (this.standingOf(offset) !== 'ready') return false
    const lane = this.laneOf(offset)
    if (lane === undefined) return true
    if (lane.lent > 0) return this.reoffersFirst && lane.offsets[lane.at] === offset
    return this.firstIn(lane, selection) === offset
  }

  #count(page: Page<Note>, at: number, sign: 1 | -1): void {
    const standing = page.standingAt(at)
    const lane = page.lanes?.[at]
    if (standing === undefined) return
    this.counts[standing] += sign
    this.bytes[standing] += sign * (page.bytes[at] as number)
    if (standing === 'ready') page.ready += sign
    if (standing === 'lent' && lane !== undefined) lane.lent += sign
    const tenant = standing === 'lent' ? page.tenants?.[at] : undefined
    if (tenant !== undefined) this.#countLent(tenant, sign)
  }

  #countLent(tenant: string, sign: 1 | -1): void {
    const lent = this.lentOf(tenant) + sign
    if (lent > 0) this.#lentByTenant.set(tenant, lent)
    else this.#lentByTenant.delete(tenant)
    if (sign < 0) this.release(tenant)
  }

  /** Skips the messages that have left the group, and offers the next one. */
  #advance(lane: Lane): void {
    while (lane.at < lane.offsets.length && this.laneOf(lane.offsets[lane.at] as number) !== lane) lane.at++
    if (lane.at === lane.offsets.length) this.#lanes.delete(lane.key)
    else if (2 * lane.at > lane.offsets.length) {
      lane.offsets = lane.offsets.slice(lane.at)
      lane.at = 0
    }
    for (const selection of this.selections) {
      const first = this.firstIn(lane, selection)
      if (first !== undefined && this.isOffered(selection, first)) this.offer(selection, first)
    }
  }

  #unplace(offset: number): void {
    const place = this.#places.size > 0 ? this.#places.get(offset) : undefined
    if (place !== undefined && this.#places.delete(offset)) this.#placed.delete(place)
  }

  #forget(page: Page<Note>, at: number): void {
    page.setNote(at, undefined)
    this.size--
    if (--page.size > 0) return
    this.#pages.delete(page.first)
    page.wakeAt = Number.POSITIVE_INFINITY
    this.#emptied = page
    this.#lastPage = undefined
  }
}
