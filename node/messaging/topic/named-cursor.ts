/**
 * The cursor of a named subscription. It is saved in the state database, and shared with other peers through a control
 * topic. See docs/internals/topics.md, "Subscriptions".
 */

import { raceSignal, Serial } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb, Timer } from '../../base/ports.ts'
import { awaitedElsewhere, diskErrors, expecting, operatingErrors } from '../../base/tasks.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { bisect } from '../../base/wire/bisect.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { Cursor, type CursorState, parseCursorState } from './cursor.ts'
import { CursorLogReader } from './cursor-log.ts'

export interface NamedCursorOptions {
  topic: TopicName
  name: string
  db: StateDb
  clock: Clock
  /** Returns when the subscription was deleted, in ms. Cursors saved or shared up to that time are ignored. */
  deletedAt?: () => number
  /** Publishes the state. With `confirmed`, it rejects like a publish. Otherwise it waits only briefly for copies. */
  share(name: string, state: CursorState, until: 'confirmed' | 'sent'): Promise<void>
  /** False if this peer confirms alone, so that an acknowledgement needs only the state database. */
  needsCopy(): boolean
  onFailed(error: unknown): void
  isOver(): boolean
}

/** Limits the size of a write, because the database copies a whole write synchronously and would block the peer. */
const feedsPerWrite = 1_000

/** The key prefix that marks subscriptions whose acknowledgements are saved but not yet shared with other peers. */
const unsharedPrefix = 'untold/'

export async function findUnshared(db: StateDb): Promise<[topic: TopicName, name: string][]> {
  const keys = await db.keys({ gte: unsharedPrefix, lt: `${unsharedPrefix}\uffff` }).all()
  return keys.map((key) => key.split('/').slice(1) as [topic: TopicName, name: string])
}

/** Deletes the saved cursors of the topic's subscriptions whose names satisfy `isGone`. */
export async function forgetCursors(db: StateDb, topic: TopicName, isGone: (name: string) => boolean): Promise<void> {
  for (const prefix of [`cursor/${topic}/`, `${unsharedPrefix}${topic}/`]) {
    const keys = await db.keys({ gt: prefix, lt: `${prefix}\uffff` }).all()
    const gone = keys.filter((key) => isGone(key.slice(prefix.length).split('/')[0] ?? ''))
    await db.batch(gone.map((key) => ({ type: 'del', key })))
  }
}

type FindFeeds = () => Promise<(feed: FeedId) => boolean>

/** An acknowledgement that is deferred until older records are acknowledged, because the cursor has too many gaps. */
interface WaitingAck {
  index: number
  resolve(saved: Promise<void>): void
  reject(error: unknown): void
}

export class NamedCursor {
  readonly name: string
  readonly topic: TopicName
  readonly cursor = new Cursor()
  readonly #options: NamedCursorOptions
  readonly #unsaved = new Set<FeedId>()
  readonly #unshared = new Set<FeedId>()
  readonly #saves = new Serial()
  readonly #shares = new Serial()
  /** The latest writes, and the promise that their acknowledgements have in common. */
  #confirming: { saved: Promise<void>; shared: Promise<void>; both: Promise<void> } | undefined
  #shareTimer: Timer | undefined
  #controlLog: CursorLogReader | undefined
  #isClosed = false
  readonly #discarded = new AbortController()
  #hasShareFailed = false
  /** Whether the state database may have the key that marks unshared acknowledgements. */
  #mayBeMarked = true
  #following = Promise.resolve()
  readonly #waiting = new Map<FeedId, WaitingAck[]>()
  #acked = 0
  #onMerged: (() => void) | undefined
  readonly #loaded = Promise.withResolvers<boolean>()
  #since: number

  constructor(options: NamedCursorOptions) {
    this.#options = options
    this.name = options.name
    this.topic = options.topic
    this.cursor.starts = {}
    this.#since = Math.max(options.clock.now(), this.#deletedAt + 1)
  }

  /** When this subscription was created on this peer, in ms. Always later than the last deletion of the same name. */
  get since(): number {
    return this.#since
  }

  /** Loads the cursor from the state database. Returns false if the subscription is new on this peer. */
  async load(): Promise<boolean> {
    const { db } = this.#options
    const prefix = this.#prefix()
    const range = { gte: prefix, lt: `${prefix}\uffff` }
    const first = await db.get(prefix)
    const since = first && sinceIn(first)
    // The entry at `prefix` is written last, so if it is missing, a write was interrupted and the rest is cleared.
    // `clear` is called only if there are keys, because it fails on a full disk.
    const isValid = since !== undefined && (this.#deletedAt === 0 || since > this.#deletedAt)
    if (isValid) this.#since = since
    else if ((await db.keys({ ...range, limit: 1 }).all()).length > 0)
      await db.clear(range).catch((cause) => {
        throw storageError(cause, 'state')
      })
    let known = false
    for await (const [, value] of db.iterator(range)) {
      const state = parseCursorState(Buffer.from(value).toString())
      if (state === undefined) continue
      known = true
      this.cursor.merge(state)
    }
    this.#loaded.resolve(true)
    return known
  }

  /** Merges the cursors that other peers share, until `close`. Returns true if this name has been shared before. */
  async follow(log: TopicLog, findFeeds: FindFeeds): Promise<boolean> {
    this.#controlLog = CursorLogReader.of(log, this.#options.clock)
    const history = await this.#controlLog.follow(
      this.name,
      (states) => {
        this.#following = this.#merge(states, findFeeds).catch(
          this.#options.clock.tasks.reporting('merge a cursor', operatingErrors),
        )
        return this.#following
      },
      this.#deletedAt,
    )
    const shared = new Cursor()
    shared.starts = {}
    await this.#merge(history?.parts() ?? [], findFeeds, shared)
    await this.#shareMissing(shared)
    return history !== undefined
  }

  async #shareMissing(shared: Cursor): Promise<void> {
    if (Object.keys(this.cursor.starts).length === 0) return
    const { starts } = shared
    const missing: FeedId[] = []
    for (const state of this.cursor.parts()) {
      await this.#options.clock.breathe()
      missing.push(...shared.merge(state))
    }
    for (const feed of missing) this.#unshared.add(feed)
    if (missing.length > 0 || shared.starts !== starts) this.#shareSoon()
  }

  async shareStored(): Promise<void> {
    await this.load()
    for (const feed of this.cursor.feeds()) this.#unshared.add(feed)
    this.#shareNow()
  }

  /**
   * Acknowledges a record, and resolves when that is saved and confirmed like a publish. If the cursor has too many
   * gaps (`ackRangesMax`), saving waits until older records are acknowledged.
   */
  ack(feed: FeedId, index: number): Promise<void> {
    if (!this.cursor.done(feed, index, index + 1)) {
      return new Promise((resolve, reject) => this.#wait(feed, { index, resolve, reject }))
    }
    this.#acked++
    this.#unsaved.add(feed)
    this.#unshared.add(feed)
    const confirmed = this.#confirm()
    this.#ackWaiting(feed, confirmed)
    return confirmed
  }

  #confirm(): Promise<void> {
    const saved = this.save()
    // After `close`, share at once, because the next subscription with this name resumes from this state.
    if (!this.#isClosed && !this.#options.needsCopy()) {
      this.#shareSoon()
      return saved
    }
    const shared = this.#shares.share(() => this.#shareConfirmed())
    if (this.#confirming?.saved === saved && this.#confirming.shared === shared) return this.#confirming.both
    const both = Promise.all([saved, shared]).then(() => undefined)
    // An application that does not await its acknowledgements must not end because another peer is away.
    both.catch(awaitedElsewhere)
    this.#confirming = { saved, shared, both }
    return both
  }

  /** No peer confirms the cursor of a deleted subscription, so a deletion ends the wait. */
  #shareConfirmed(): Promise<void> {
    return raceSignal(this.#shareChanges('confirmed'), this.#discarded.signal).catch((error) => {
      if (!this.#isDiscarded) throw error
    })
  }

  /** The number of acknowledgements so far if any acknowledgement is deferred, and undefined otherwise. */
  get ackedWhenFull(): number | undefined {
    for (const { length } of this.#waiting.values()) if (length > 0) return this.#acked
    return undefined
  }

  /**
   * Acknowledges a record that was delivered by an earlier subscription with this name. The current subscription is
   * notified, because it may have delivered the record too.
   */
  async ackLate(feed: FeedId, index: number): Promise<void> {
    if (!(await this.#loaded.promise)) throw closedEarly()
    const saved = this.ack(feed, index)
    this.#onMerged?.()
    await saved
  }

  #wait(feed: FeedId, ack: WaitingAck): void {
    const waiting = this.#waiting.get(feed) ?? []
    this.#waiting.set(feed, waiting)
    const from = bisect(0, waiting.length, (at) => (waiting[at] as WaitingAck).index <= ack.index)
    waiting.splice(from, 0, ack)
  }

  #ackWaiting(feed: FeedId, saved: Promise<void>): void {
    const waiting = this.#waiting.get(feed)
    while (waiting?.[0] !== undefined && this.cursor.done(feed, waiting[0].index, waiting[0].index + 1))
      waiting.shift()?.resolve(saved)
  }

  /** Saves all unsaved changes. Calls made during a save share the next save. */
  save(): Promise<void> {
    return this.#saves.share(this.#saveChanges)
  }

  readonly #saveChanges = (): Promise<void> => {
    const feeds = [...this.#unsaved]
    this.#unsaved.clear()
    return this.#write(feeds).catch((error) => {
      for (const feed of feeds) this.#unsaved.add(feed)
      throw error
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#loaded.resolve(false)
    this.#controlLog?.leave(this.name)
    await this.#following
    if (this.#unsaved.size > 0) await this.save()
    if (this.#shareTimer !== undefined || this.#confirming !== undefined) await this.#share()
    for (const ack of [...this.#waiting.values()].flat()) ack.reject(closedEarly())
    this.#waiting.clear()
  }

  /** Stops all saving and sharing. Call it when the topic or the subscription has been deleted. */
  discard(): void {
    this.#discarded.abort()
    this.#shareTimer?.cancel()
  }

  /** Calls `act` when the cursor changes because of state shared by another peer, or because of `ackLate`. */
  onMerged(act: () => void): void {
    this.#onMerged = act
  }

  /** Saves the start position before the first delivery. Does nothing if the subscription already started elsewhere. */
  async begin(start: Cursor): Promise<void> {
    if (Object.keys(this.cursor.starts).length > 0) return
    this.cursor.merge(start.state())
    for (const feed of this.cursor.feeds()) {
      this.#unsaved.add(feed)
      this.#unshared.add(feed)
    }
    await this.save()
    this.#shareNow()
  }

  retryShare(): void {
    if (this.#hasShareFailed) this.#shareNow()
  }

  #shareSoon(): void {
    if (this.#isDiscarded || this.#options.isOver()) return
    this.#shareTimer ??= this.#options.clock.after(limits.cursorShareMs, this.#shareNow)
  }

  readonly #shareNow = (): void => this.#options.clock.tasks.run('share a cursor', this.#share())

  /** Does not wait for an earlier share, which may be waiting for a peer that is away. */
  #share(): Promise<void> {
    return this.#shareChanges('sent').catch(this.#options.clock.tasks.reporting('share a cursor', operatingErrors))
  }

  async #shareChanges(until: 'confirmed' | 'sent'): Promise<void> {
    this.#shareTimer?.cancel()
    this.#shareTimer = undefined
    if (this.#isDiscarded) return
    const feeds = [...this.#unshared]
    this.#unshared.clear()
    this.#hasShareFailed = false
    const { name, share, db } = this.#options
    try {
      await Promise.all([...this.cursor.parts(feeds)].map((state) => share(name, state, until)))
    } catch (error) {
      this.#hasShareFailed = true
      for (const feed of feeds) this.#unshared.add(feed)
      throw error
    }
    if (this.#unshared.size > 0 || !this.#mayBeMarked) return
    this.#mayBeMarked = false
    // A mark that stays only makes the next run share the cursor again.
    await db.del(this.#unsharedKey()).catch(expecting(...diskErrors))
  }

  async #write(feeds: FeedId[]): Promise<void> {
    if (this.#isDiscarded) return
    const { db, clock, onFailed } = this.#options
    for (let at = 0; at === 0 || at < feeds.length; at += feedsPerWrite) {
      await clock.breathe()
      const changes = feeds.slice(at, at + feedsPerWrite).map((feed) => this.#entryOf(feed))
      if (at + feedsPerWrite >= feeds.length) {
        changes.push(this.#entryOf())
        this.#mayBeMarked ||= this.#unshared.size > 0
        if (this.#unshared.size > 0) changes.push({ type: 'put', key: this.#unsharedKey(), value: Buffer.alloc(0) })
      }
      await db.batch(changes).catch((cause) => {
        const error = storageError(cause, 'state')
        onFailed(error)
        throw error
      })
    }
  }

  #entryOf(feed?: FeedId) {
    const key = `${this.#prefix()}${feed ?? ''}`
    const state = this.cursor.state(feed === undefined ? [] : [feed])
    if (feed !== undefined && state.feeds[feed] === undefined) return { type: 'del' as const, key }
    const entry = feed === undefined ? { ...state, cursorSince: this.#since } : state
    return { type: 'put' as const, key, value: Buffer.from(JSON.stringify(entry)) }
  }

  async #merge(states: Iterable<CursorState>, findFeeds: FindFeeds, shared?: Cursor): Promise<void> {
    const { starts } = this.cursor
    let isNew = false
    for (const state of states) {
      await this.#options.clock.breathe()
      shared?.merge(state)
      for (const feed of this.cursor.merge(state)) {
        this.#unsaved.add(feed)
        isNew = true
      }
      // Limit the number of feeds in the cursor, because any peer can invent feeds.
      if (!this.cursor.isOverfull) continue
      const exists = await findFeeds()
      shared?.forgetGone(exists)
      for (const feed of this.cursor.forgetGone(exists)) this.#unsaved.add(feed)
    }
    if (!isNew && this.cursor.starts === starts) return
    this.#options.clock.tasks.run('save a cursor', this.save(), diskErrors)
    this.#onMerged?.()
  }

  get #isDiscarded(): boolean {
    return this.#discarded.signal.aborted
  }

  get #deletedAt(): number {
    return this.#options.deletedAt?.() ?? 0
  }

  #unsharedKey(): string {
    return `${unsharedPrefix}${this.#options.topic}/${this.#options.name}`
  }

  #prefix(): string {
    return `cursor/${this.#options.topic}/${this.#options.name}/`
  }
}

/** Reads the cursor's creation time from its main entry. Returns 0 if the entry has none. */
function sinceIn(entry: Uint8Array): number {
  return Number(jsonOf<{ cursorSince?: number }>(entry)?.cursorSince ?? 0)
}

function closedEarly(): GrapevineError<'PeerClosed'> {
  return new GrapevineError('PeerClosed', 'the subscription was closed before the acknowledgement was saved', {})
}
