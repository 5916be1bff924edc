/**
 * The replicated state of a group: its settings, its start position, its progress, and the records that were delivered
 * twice. Members that have read the same messages have the same state, regardless of message order. See
 * docs/internals/queues.md, "Seek and eras".
 */
import { limits } from '../../../base/limits.ts'
import type { FeedId, GroupSettings, PeerId } from '../../../base/types.ts'
import { setRecent } from '../../../base/wire/maps.ts'
import type { Roster } from '../membership/roster.ts'
import { DoubleDeliveries, type RecentDeliveries } from '../progress/double-deliveries.ts'
import { Indexes } from '../progress/indexes.ts'
import { Progress, type ProgressState } from '../progress/progress.ts'
import type {
  DeliveriesMessage,
  Era,
  InFlightMessage,
  Opening,
  Seek,
  SettingsChange,
  SnapshotMessage,
  Start,
  UnusedMessage,
} from './message.ts'

/** The content of a message, together with the member that wrote it. */
export type Authored<T> = T & { by: PeerId }

/**
 * A snapshot lists changes to these three settings in its field `changes`, and changes to all other settings in
 * `laterChanges`.
 */
const firstSettings = ['visibilityMs', 'maxReceives', 'deadLetter']

export interface GroupStateOptions {
  me: PeerId
  /**
   * Called when another member has acknowledged these records. Returns the indexes of any of these records that are
   * also in flight on this peer.
   */
  onDone(slot: number, feed: FeedId, indexes: Indexes): readonly number[]
  /**
   * Called when an application has used receipts to acknowledge these records. Any member may have delivered them,
   * including this one.
   */
  onDoneByReceipt(slot: number, feed: FeedId, indexes: Indexes): void
  onDeliveredTwice(id: string, peers: [PeerId, PeerId]): void
}

export class GroupState {
  readonly progress = new Progress()
  /**
   * For a queue, the peers that have announced a subscription on the queue's topic. `isOpen` is false if the
   * subscription has closed. `time` is the time of the peer's latest announcement, by that peer's clock.
   */
  readonly subscribers = new Map<PeerId, { time: number; isOpen: boolean }>()
  readonly #options: GroupStateOptions
  readonly #doubleDeliveries = new DoubleDeliveries()
  #opening: Authored<Opening> | undefined
  /** For each setting that has been changed, the most recent change. An entry never contains more than one setting. */
  #changes: readonly Authored<SettingsChange>[] = []
  #seek: Authored<Seek> | undefined
  /**
   * Each seek starts a new era, which has its own progress. Other members may report progress for an era before its
   * seek message reaches us. This list holds that progress, earliest era first.
   */
  #futureEras: { era: Era; progress: Progress }[] = []

  constructor(options: GroupStateOptions) {
    this.#options = options
  }

  get opening(): Authored<Opening> | undefined {
    return this.#opening
  }

  get changedAt(): number {
    return Math.max(0, ...this.#changes.map(({ time }) => time))
  }

  get settings(): GroupSettings | undefined {
    return (
      this.#opening && Object.assign({ ...this.#opening.settings }, ...this.#changes.map(({ settings }) => settings))
    )
  }

  get start(): Start {
    return (this.#seek ?? this.#opening)?.start ?? { since: 0, skip: {} }
  }

  /**
   * Whether the group's start position is final. Several members may create the group at once, and the earliest `open`
   * message sets the position. So the position can still change shortly after the group is created.
   */
  isStartFinal(now: number): boolean {
    return this.#seek !== undefined || now - (this.#opening?.created ?? now) > limits.groupOpeningMs
  }

  get seek(): Authored<Seek> | undefined {
    return this.#seek
  }

  get era(): Era | undefined {
    return eraOf(this.#seek)
  }

  isSuperseded(era: Era | undefined): boolean {
    return isLater(this.era, era)
  }

  /** Whether we have missed a seek message. We notice this when another member reports progress for an unknown era. */
  get isMissingSeek(): boolean {
    return this.#futureEras.length > 0
  }

  get deliveredTwice(): string[] {
    return this.#doubleDeliveries.found
  }

  /**
   * Applies an `open` message, which creates the group. If several members wrote one, the earliest message wins.
   * Returns true if this message is the earliest that we have seen.
   */
  onOpening({ settings, start, created, by }: Authored<Opening>): boolean {
    const known = this.#opening
    if (known !== undefined && (created > known.created || (created === known.created && by >= known.by))) return false
    this.#opening = { settings, start, created, by }
    return true
  }

  /** Applies a change of settings. For each setting, the latest change wins. */
  onChange({ settings, time, by }: Authored<SettingsChange>): void {
    for (const [name, value] of Object.entries(settings)) {
      const known = this.#changes.find((change) => name in change.settings)
      if (!isLater([time, by], known && [known.time, known.by])) continue
      this.#changes = [...this.#changes.filter((change) => change !== known), { settings: { [name]: value }, time, by }]
    }
  }

  /**
   * Applies a seek, unless the same or a later seek is already known. Returns whether it was applied. Applying a seek
   * discards all progress from before the seek.
   */
  onSeek({ start, time, by }: Authored<Seek>): boolean {
    if (!isLater([time, by], this.era)) return false
    this.#seek = { start, time, by }
    this.#doubleDeliveries.forget()
    this.progress.clear()
    for (const { era, progress } of this.#futureEras) if (!isLater(era, this.era)) this.#merge(progress.state(), era)
    this.#futureEras = this.#futureEras.filter(({ era }) => isLater(era, this.era))
    return true
  }

  /** Returns every settings change in the snapshot. */
  static changesIn({ changes = [], laterChanges = [] }: SnapshotMessage): Authored<SettingsChange>[] {
    return [...changes, ...laterChanges]
  }

  onSnapshot({ progress, sought, had = [] }: Pick<SnapshotMessage, 'progress' | 'sought' | 'had'>): void {
    const era = eraOf(sought)
    this.#merge(progress, era)
    if (this.#progressOf(era) !== this.progress) return
    for (const [by, feed, some] of had) for (const [slot, indexes] of some) this.addDelivery(slot, feed, indexes, by)
  }

  onDeliveries({ feeds, era, byReceipt }: DeliveriesMessage, by: PeerId, time = 0): void {
    const progress = this.#progressOf(era)
    if (progress === undefined) return
    for (const [feed, attempts, acks] of feeds) {
      for (const [slot, attempt, indexes] of attempts)
        progress.addAttempts(slot, feed, indexes, attempt, attempt === 1 ? time : 0)
      for (const [slot, from, indexes] of acks) {
        progress.done(slot, feed, from, indexes.last + 1)
        if (progress !== this.progress) continue
        if (byReceipt) this.#options.onDoneByReceipt(slot, feed, indexes)
        else this.#onDone(slot, feed, indexes, by)
      }
    }
  }

  onSubscribed({ isOpen }: { isOpen: boolean }, by: PeerId, time: number): void {
    if (time < (this.subscribers.get(by)?.time ?? 0)) return
    setRecent(this.subscribers, by, { time, isOpen }, limits.groupMembersMax)
  }

  onUnused({ records, era }: UnusedMessage): void {
    const progress = this.#progressOf(era)
    for (const [slot, feed, index, times] of records) progress?.setUnused(slot, feed, index, times)
  }

  onInFlight({ records, era }: InFlightMessage, by: PeerId): void {
    if (this.#progressOf(era) !== this.progress) return
    for (const [slot, feed, index] of records) this.addDelivery(slot, feed, new Indexes(index), by)
  }

  /**
   * Remembers that the member `by` delivered these records while it held their slot. Calls `onDeliveredTwice` for each
   * record that another member also delivered.
   */
  addDelivery(slot: number, feed: FeedId, indexes: Indexes, by: PeerId): void {
    for (const [index, other] of this.#doubleDeliveries.add(slot, feed, indexes, by))
      this.#options.onDeliveredTwice(`${feed}/${index}`, [other, by])
  }

  recentDeliveries(): RecentDeliveries {
    return this.#doubleDeliveries.state()
  }

  /**
   * Yields the state of the given feeds as one or more snapshot messages. Yields nothing if we have not yet seen the
   * message that created the group.
   */
  *snapshotParts(roster: Roster, feeds: readonly FeedId[] = this.progress.feeds()): Iterable<SnapshotMessage> {
    if (this.#opening === undefined) return
    for (let [from, to] = [0, 0]; from === 0 || from < feeds.length; from = to) {
      to = this.#endOfPart(feeds, from)
      const progress = this.progress.state(feeds.slice(from, to))
      const [opened, sought] = [this.#opening, this.#seek]
      const isNew = ({ settings }: SettingsChange) => !firstSettings.some((name) => name in settings)
      const changes = this.#changes.filter((change) => !isNew(change))
      const laterChanges = this.#changes.filter(isNew)
      yield {
        type: 'sum',
        opened,
        ...(changes.length > 0 && { changes }),
        ...(laterChanges.length > 0 && { laterChanges }),
        ...(sought && { sought }),
        terms: roster.allTerms(),
        voters: roster.voters,
        progress,
      }
    }
  }

  /**
   * Chooses the feeds for one message of a snapshot, because a large snapshot is split into several messages. The
   * message gets `feeds.slice(from, to)`, and this method returns `to`. Each message has at least one feed.
   * `limits.groupSumFeeds` and `limits.groupSumRanges` limit its size.
   */
  #endOfPart(feeds: readonly FeedId[], from: number): number {
    let to = from
    for (let ranges = 0; to === from || (to < feeds.length && ranges < limits.groupSumRanges); to++) {
      if (to - from === limits.groupSumFeeds) break
      ranges += this.progress.rangesOf(feeds[to] as FeedId)
    }
    return to
  }

  #onDone(slot: number, feed: FeedId, indexes: Indexes, by: PeerId): void {
    this.addDelivery(slot, feed, indexes, by)
    const here = this.#options.onDone(slot, feed, indexes)
    for (const some of Indexes.of(here)) this.addDelivery(slot, feed, some, this.#options.me)
  }

  #merge(state: ProgressState, era: Era | undefined): void {
    this.#progressOf(era)?.merge(state)
  }

  #progressOf(era: Era | undefined): Progress | undefined {
    if (isLater(this.era, era)) return undefined
    if (era === undefined || !isLater(era, this.era)) return this.progress
    const known = this.#futureEras.find((future) => !isLater(future.era, era) && !isLater(era, future.era))
    if (known !== undefined) return known.progress
    const progress = new Progress()
    this.#futureEras.push({ era, progress })
    this.#futureEras.sort((a, b) => (isLater(a.era, b.era) ? 1 : -1))
    if (this.#futureEras.length > limits.groupErasAheadMax) this.#futureEras.shift()
    return progress
  }
}

export function eraOf(seek: Authored<Seek> | undefined): Era | undefined {
  return seek && [seek.time, seek.by]
}

function isLater(one: Era | undefined, other: Era | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined
  return one[0] > other[0] || (one[0] === other[0] && one[1] > other[1])
}
