/** Folds the messages of a control topic into the settings and the progress of its group. */

import type { FeedId } from '../base/types/common.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import type { DeliveryId } from '../messaging/lending/client/delivery.ts'
import type { Start } from '../messaging/lending/feeder/start.ts'
import type { ImportedProgress, ImportedStanding } from '../messaging/lending/host.ts'
import { OffsetSet } from '../messaging/log-progress/offset-set.ts'
import { hashText } from '../messaging/routing/hash.ts'
import type { ControlMessage, StoredSettings } from './control-messages.ts'
import { indexesIn } from './control-messages.ts'

interface FeedProgress {
  all: number
  purged: number
  /** The acknowledged indexes of each slot. A range covers only the records of its slot. */
  readonly slots: Map<number, OffsetSet>
  readonly records: Map<number, { attempts: number; unused: number; until: number }>
}

interface Authored {
  time: number
  by: string
}

const slotCount = 64
/** An absent member may have taken slots under terms of which no running member has heard. */
const termMargin = 1_000_000

export class ControlState implements ImportedProgress {
  /** Undefined if no member has opened the group. */
  readonly settings: StoredSettings | undefined
  readonly start: Start
  token = termMargin
  readonly #feeds = new Map<FeedId, FeedProgress>()

  constructor(messages: readonly ControlMessage[]) {
    const openings = messages.flatMap((each) => (each.type === 'open' ? each : each.type === 'sum' ? each.opened : []))
    const seeks = messages.flatMap((each) => (each.type === 'seek' ? each : (each.type === 'sum' && each.sought) || []))
    const changes = messages.flatMap((each) => {
      if (each.type === 'sum') return [...each.changes, ...each.laterChanges]
      return each.type === 'change' ? each : []
    })
    const [opening] = openings.map((each) => ({ ...each, time: each.created })).sort(byTime)
    const seek = seeks.sort(byTime).at(-1)
    const all = opening && [opening, ...changes.sort(byTime)].map(({ settings }) => withReceives(settings))
    this.settings = all && Object.assign({}, ...all)
    this.start = (seek ?? opening)?.start ?? { since: 0, skip: {} }
    // A seek discards the progress from before it.
    const isCurrent = (era: Partial<Authored> | undefined): boolean => era?.time === seek?.time && era?.by === seek?.by
    for (const message of messages) {
      if (message.type === 'beat') for (const [, term] of [...message.held, ...message.claims]) this.#onTerm(term)
      if (message.type === 'sum') for (const term of message.terms) this.#onTerm(term)
      if (message.type === 'sum' && isCurrent(message.sought)) this.#onSnapshot(message)
      if (message.type !== 'work' && message.type !== 'wait' && message.type !== 'unused') continue
      if (isCurrent({ time: message.era?.[0], by: message.era?.[1] })) this.#onWork(message)
    }
  }

  doneBefore(feed: FeedId): number {
    return this.#feeds.get(feed)?.all ?? 0
  }

  standingOf(feed: FeedId, index: number, record: { key: string | undefined; dedupId?: string }): ImportedStanding {
    const known = this.#feeds.get(feed)
    if (known !== undefined && index < known.purged) return 'purged'
    if (known && (index < known.all || known.slots.get(this.#slotOf(feed, index, record))?.has(index))) return 'done'
    const { attempts = 0, unused = 0, until = 0 } = known?.records.get(index) ?? {}
    return { attempts: Math.max(0, attempts - unused), until }
  }

  #slotOf(feed: FeedId, index: number, { key, dedupId }: Parameters<ControlState['standingOf']>[2]): number {
    const { type } = this.settings ?? {}
    if (type === 'exclusive' || type === 'failover') return 0
    const name = (type === 'key-shared' ? key : undefined) ?? dedupId
    return (name === undefined ? hashText(feed) + index : hashText(name)) % slotCount
  }

  #onTerm(term: number): void {
    this.token = Math.max(this.token, term + termMargin)
  }

  #onSnapshot({ progress, lent, sentAt }: ControlMessage & { type: 'sum' }): void {
    for (const [feed, { all, purged, slots }] of Object.entries(progress.feeds)) {
      const known = this.#feedOf(feed as FeedId)
      known.purged = Math.max(known.purged, purged)
      known.all = Math.max(known.all, all, purged)
      for (const [slot, low, ranges] of slots)
        for (const [from, to] of [[0, low] as const, ...ranges]) this.#onDone(known, slot, from, to)
    }
    for (const [, feed, index, attempts] of progress.attempts) this.#raise(feed, index, 'attempts', attempts)
    for (const [, feed, index, unused] of progress.unused) this.#raise(feed, index, 'unused', unused)
    for (const [, feed, index, borrower, ms] of lent)
      if (borrower === null || this.settings?.keepInFlight) this.#recordOf(feed, index).until = sentAt + ms
  }

  #onWork(message: ControlMessage & { type: 'work' | 'wait' | 'unused' }): void {
    if (message.type !== 'work') {
      for (const [, feed, index, number] of message.records) {
        if (message.type === 'unused') this.#raise(feed, index, 'unused', number)
        this.#recordOf(feed, index).until = message.type === 'wait' ? message.sentAt + number : 0
      }
      return
    }
    const until = message.visibilityMs === undefined ? 0 : message.sentAt + message.visibilityMs
    for (const [feed, attempts, acks] of message.feeds) {
      for (const [, attempt, indexes] of attempts)
        for (const index of indexesIn(indexes)) {
          this.#raise(feed, index, 'attempts', attempt)
          this.#recordOf(feed, index).until = until
        }
      for (const [slot, from, [, last]] of acks) this.#onDone(this.#feedOf(feed), slot, from, last + 1)
    }
  }

  #onDone({ slots }: FeedProgress, slot: number, from: number, to: number): void {
    if (from < to) getOrAdd(slots, slot, () => new OffsetSet()).add(from, to)
  }

  #raise(feed: FeedId, index: number, count: 'attempts' | 'unused', to: number): void {
    const record = this.#recordOf(feed, index)
    record[count] = Math.max(record[count], to)
  }

  #recordOf(feed: FeedId, index: number): { attempts: number; unused: number; until: number } {
    return getOrAdd(this.#feedOf(feed).records, index, () => ({ attempts: 0, unused: 0, until: 0 }))
  }

  #feedOf(feed: FeedId): FeedProgress {
    return getOrAdd(this.#feeds, feed, () => ({ all: 0, purged: 0, slots: new Map(), records: new Map() }))
  }
}

/** Returns a message that acknowledges one record, whichever slot it is in. */
export function acknowledgementOf({ feed, index }: DeliveryId): Uint8Array {
  const acks = Array.from({ length: slotCount }, (_, slot) => [slot, index, [index, index, '']])
  return Buffer.from(JSON.stringify({ type: 'work', feeds: [[feed, [], acks]] }))
}

function withReceives({ unlimited, ...settings }: StoredSettings): StoredSettings {
  const given = Object.entries(unlimited ? { ...settings, maxReceives: 0 } : settings)
  return Object.fromEntries(given.filter(([, value]) => value !== undefined))
}

function byTime(one: Authored, other: Authored): number {
  return one.time - other.time || Number(one.by > other.by) - Number(one.by < other.by)
}
