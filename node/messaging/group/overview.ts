/**
 * Describes groups without joining them or writing to them. After a query, the group's state is cached for a while, so
 * that the next query reads only new messages. This peer stores the control topic during that time.
 */
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, operatingErrors } from '../../base/tasks.ts'
import type { GroupSettings, GroupSummary, GroupType, PeerId, TopicName } from '../../base/types.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { GroupPlace } from './control-topic.ts'
import type { Duplicates } from './delivery/duplicates.ts'
import { Lag } from './delivery/lag.ts'
import { OpenRecords } from './delivery/open-records.ts'
import type { AttributesOf } from './delivery/send-attributes.ts'
import { ControlLog } from './journal/control-log.ts'
import { GroupState } from './journal/group-state.ts'
import type { GroupMessage } from './journal/message.ts'
import { LastBeats } from './last-beats.ts'
import type { Member, MemberParts } from './member.ts'
import { Slots, slotCount } from './membership/slots.ts'

export interface OverviewPlace extends GroupPlace {
  /**
   * Reads a record's send attributes. Set only for queues, where a record's slot can depend on its deduplication id.
   */
  attributesOf?: AttributesOf | undefined
}

export class Overviews {
  readonly #parts: MemberParts
  readonly #memberOf: (control: TopicName) => Member | undefined
  readonly #followed = new Map<TopicName, Followed>()

  constructor(parts: MemberParts, memberOf: (control: TopicName) => Member | undefined) {
    this.#parts = parts
    this.#memberOf = memberOf
  }

  /** Returns a summary of the group, or undefined if no member has opened the group yet. */
  async of(place: OverviewPlace): Promise<GroupSummary | undefined> {
    const observed = await this.observe(place.control)
    return againIfClosed(() => summaryOf(place, observed, this.#parts))
  }

  /**
   * Returns the current state of the group, as read from its control topic. Fetches that topic if this peer does not
   * store it.
   */
  async observe(control: TopicName): Promise<Observed> {
    return againIfClosed(() => this.#observe(control))
  }

  async #observe(control: TopicName): Promise<Observed> {
    const { placement, clock } = this.#parts
    // Reuse the state of a local member. Reading the messages a second time would slow a busy group by about 5%.
    const observed = await this.#memberOf(control)?.observed()
    if (observed !== undefined) return observed
    const log = await placement.openLog(control)
    const known = this.#followed.get(control)
    // The cached state is current only if this peer has stored the control topic without interruption. After an
    // interruption, `log` is a different object from `known.log`.
    const isCurrent = known?.log === log && (known.isFetched || placement.isCarried(control))
    const followed = isCurrent ? known : new Followed(control, log, this.#parts)
    if (followed !== known) {
      this.#followed.set(control, followed)
      clock.tasks.run('stop following a group', known?.close())
    }
    followed.usedAt = clock.now()
    try {
      await followed.caughtUp()
    } catch (error) {
      this.#forget(followed)
      throw error
    }
    return followed
  }

  /** Whether this peer stores the control topic. A topic that was fetched only to describe the group is excluded. */
  isKept(control: TopicName): boolean {
    return this.#parts.placement.isCarried(control) && this.#followed.get(control)?.isFetched !== true
  }

  /** Drops the cached state of deleted groups. */
  forget(isDeleted: (control: TopicName) => boolean): void {
    for (const followed of this.#followed.values()) if (isDeleted(followed.control)) this.#forget(followed)
  }

  /**
   * Drops the cached state of groups that have not been queried for a while. Also drops the state of deleted groups,
   * because a query may have put a group back into the cache after its deletion.
   */
  sweep(): void {
    const { clock, registry } = this.#parts
    const now = clock.now()
    for (const followed of this.#followed.values())
      if (now - followed.usedAt > limits.groupFollowMs || registry.isDeleted(followed.control)) this.#forget(followed)
  }

  async close(): Promise<void> {
    await Promise.all([...this.#followed.values()].map((followed) => followed.close()))
    this.#followed.clear()
  }

  #forget(followed: Followed): void {
    if (this.#followed.get(followed.control) === followed) this.#followed.delete(followed.control)
    this.#parts.clock.tasks.run('stop following a group', followed.close())
  }
}

/** Reads once more if a log was closed during the read, which happens when this peer stops storing the topic. */
function againIfClosed<T>(read: () => Promise<T>): Promise<T> {
  return read().catch((error) => {
    if (!isError(error, 'PeerClosed')) throw error
    return read()
  })
}

async function summaryOf(
  { topic, group, attributesOf }: OverviewPlace,
  { state, beats, duplicates }: Observed,
  parts: MemberParts,
): Promise<GroupSummary | undefined> {
  const { placement, clock, topics } = parts
  const { settings } = state
  if (settings === undefined) return undefined
  const { members, inFlight, delayed } = membersOf(beats, settings, parts)
  const { lag, delayed: delayedInLog = 0 } = placement.isCarried(topic)
    ? await lagOf(await placement.openLog(topic), { clock, topics }, state, {
        group,
        type: settings.type,
        attributesOf,
        duplicates,
      })
    : {}
  return {
    topic,
    name: group,
    settings,
    members,
    slots: slotCount(settings.type),
    lag,
    inFlight,
    // The number of delayed records normally comes from the members' heartbeats. If the group has no members, use the
    // number that was counted in the log.
    delayed: members.length === 0 ? delayedInLog : delayed,
    redelivered: state.progress.redelivered,
  }
}

/** The state of a group, as read from its control topic. */
export interface Observed {
  /** The deduplication windows. Available only if this peer is a member. */
  readonly duplicates?: Duplicates | undefined
  readonly state: GroupState
  readonly beats: LastBeats
}

/** The cached state of a group in which this peer is not a member. Each query brings the state up to date. */
class Followed implements Observed {
  readonly control: TopicName
  readonly log: TopicLog
  readonly state: GroupState
  readonly beats = new LastBeats()
  usedAt = 0
  /** True if this peer stores the control topic only to answer these queries. */
  isFetched = false
  readonly #parts: MemberParts
  readonly #controlLog: ControlLog
  readonly #opened: Promise<void>
  #isOpen = false
  #isClosed = false

  constructor(control: TopicName, log: TopicLog, parts: MemberParts) {
    const { me, topics, sync, clock } = parts
    this.control = control
    this.log = log
    this.#parts = parts
    this.state = new GroupState({
      me,
      onDone: () => [],
      onDoneByReceipt: () => undefined,
      onDeliveredTwice: () => undefined,
    })
    const onMessage = (message: GroupMessage, by: PeerId, time: number) => this.#onMessage(message, by, time)
    this.#controlLog = new ControlLog({ control, topics, sync, clock, onMessage, onInvalid: () => undefined })
    this.#opened = this.#open()
    this.#opened.catch(awaitedElsewhere)
  }

  async caughtUp(): Promise<void> {
    await this.#opened
    await this.#controlLog.readNew()
  }

  /** Stops following the group. Does not wait for a fetch of the control topic that is still in progress. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    const leave = () => this.#leave()
    if (this.#isOpen) await leave()
    else this.#opened.finally(leave).catch(this.#parts.clock.tasks.reporting('follow a group', operatingErrors))
  }

  async #open(): Promise<void> {
    const { placement, registry, topics } = this.#parts
    // Do not fetch a deleted topic, because storing it would create it again.
    this.isFetched = !placement.isCarried(this.control) && !registry.isDeleted(this.control)
    if (this.isFetched) await placement.carry(this.control, 'subscribed')
    // Catch up with friends before reading, because the state would otherwise be incomplete.
    await topics.meet(this.control, 'level')
    await this.#controlLog.open(this.log, false)
    this.#isOpen = true
  }

  async #leave(): Promise<void> {
    await this.#controlLog.close()
    if (this.isFetched) this.#parts.placement.drop(this.control, 'subscribed')
  }

  #onMessage(message: GroupMessage, by: PeerId, time: number): void {
    const { state, beats } = this
    if (message.type === 'open') state.onOpening({ ...message, by })
    else if (message.type === 'change') state.onChange({ ...message, by })
    else if (message.type === 'seek') state.onSeek({ ...message, by })
    else if (message.type === 'work') state.onDeliveries(message, by)
    else if (message.type === 'subscribed') state.onSubscribed(message, by, time)
    else if (message.type === 'beat') beats.onBeat(by, message, time)
    else if (message.type === 'sum') {
      state.onOpening(message.opened)
      for (const change of GroupState.changesIn(message)) state.onChange(change)
      if (message.sought !== undefined) state.onSeek(message.sought)
      state.onSnapshot(message)
    }
  }
}

export function membersOf(
  beats: LastBeats,
  { leaseMs }: GroupSettings,
  { clock, topics, pulses }: Pick<MemberParts, 'clock' | 'topics' | 'pulses'>,
): Pick<GroupSummary, 'members' | 'inFlight' | 'delayed'> {
  const now = clock.now()
  const members: GroupSummary['members'] = []
  let [inFlight, delayed] = [0, 0]
  for (const [peer, beat] of [...beats].sort(([a], [b]) => (a < b ? -1 : 1))) {
    // `beat.time` comes from the other peer's clock, which may be behind ours. Correct for the difference only if that
    // peer is present. Otherwise the correction could make an absent peer's old heartbeat look recent.
    const behindMs = topics.isHere(peer) ? topics.behindMs(peer) : 0
    const restedMs = beat.rests === undefined ? Number.POSITIVE_INFINITY : pulses.ageMs(peer, beat.rests)
    const silentMs = Math.min(Math.max(0, now - beat.time - behindMs), restedMs)
    if (beat.isLeaving || silentMs > leaseMs) continue
    members.push({ peer, slots: beat.slots, silentMs, inFlight: beat.inFlight })
    inFlight += beat.inFlight
    delayed += beat.delayed
  }
  return { members, inFlight, delayed }
}

interface LogReading {
  group: string
  type: GroupType
  attributesOf: AttributesOf | undefined
  duplicates?: Duplicates | undefined
}

/** Creates a view of a group's unacknowledged records in a log. This peer need not be a member. */
export function openRecordsOf(
  log: TopicLog,
  { clock, topics }: Pick<MemberParts, 'clock' | 'topics'>,
  state: GroupState,
  { group, type, attributesOf, duplicates }: LogReading,
): OpenRecords {
  return new OpenRecords({
    group,
    log,
    clock,
    slots: new Slots(type),
    progress: state.progress,
    byKey: type === 'key-shared',
    attributesOf,
    duplicates,
    wallTime: () => clock.now(),
    start: () => state.start,
    where: () => state.settings?.where,
    latestBy: (author, since) => topics.latestBy(author, since),
  })
}

/** A long queue keeps its count, so that the next query reads only what has changed. */
const queueLags = new WeakMap<GroupState, LogReading & { log: TopicLog; lag: Lag }>()

async function lagOf(
  log: TopicLog,
  parts: Pick<MemberParts, 'clock' | 'topics'>,
  state: GroupState,
  reading: LogReading,
): Promise<{ lag: number; delayed: number }> {
  const [{ clock }, { attributesOf, type, duplicates }, known] = [parts, reading, queueLags.get(state)]
  const options = {
    log,
    clock,
    attributesOf,
    slots: new Slots(type),
    progress: state.progress,
    wallTime: () => clock.now(),
  }
  const isSame = known?.log === log && known.type === type && known.duplicates === duplicates
  const lag = isSame ? known.lag : new Lag(options, openRecordsOf(log, parts, state, reading))
  if (attributesOf !== undefined && log.records > limits.groupBacklogMax) queueLags.set(state, { ...reading, log, lag })
  const lags = await lag.bySlot(log.startOffset)
  return { lag: lags.reduce((sum, lag) => sum + lag, 0), delayed: lag.delayed }
}
