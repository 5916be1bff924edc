/**
 * Counts the backlog of a group or a classic queue without joining it. A count is kept until the topic or the group
 * changes, and the next count then reads only the spans that have changed. See `delivery/lag.ts`.
 */
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, operatingErrors } from '../../base/tasks.ts'
import type { GroupSettings, GroupSummary } from '../../base/types.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { Lag } from './delivery/lag.ts'
import type { AttributesOf } from './delivery/send-attributes.ts'
import { GroupState } from './journal/group-state.ts'
import type { MemberParts } from './member.ts'
import { Slots } from './membership/slots.ts'
import { membersOf, type OverviewPlace, type Overviews, openRecordsOf } from './overview.ts'

export interface BacklogCount extends Pick<GroupSummary, 'members' | 'inFlight' | 'delayed'> {
  backlog: number
  /** Whether `backlog` includes records that a long count has yet to read. */
  isEstimate: boolean
  /** When the oldest message that is due was sent, or became due. */
  oldestAt: number | undefined
  /** Undefined if no peer has opened the group. */
  settings: GroupSettings | undefined
}

interface Counter {
  readonly state: GroupState
  /** What the spans depend on, besides the log and the progress. */
  readonly terms: string
  readonly duplicates: unknown
  readonly lag: Lag
  revision?: string
  counting?: Promise<number[]> | undefined
  beganAt?: number
  backlog: number
}

/** `Lag` keeps spans only for records with attributes. */
const noAttributes: AttributesOf = () => ({})

export class BacklogCounts {
  readonly #parts: MemberParts
  readonly #overviews: Overviews
  readonly #counters = new WeakMap<TopicLog, Map<string, Counter>>()
  /** Stands for each queue that no peer has opened. */
  readonly #unopened: GroupState

  constructor(parts: MemberParts, overviews: Overviews) {
    this.#parts = parts
    this.#overviews = overviews
    const ignore = () => undefined
    this.#unopened = new GroupState({
      me: parts.me,
      onDone: () => [],
      onDoneByReceipt: ignore,
      onDeliveredTwice: ignore,
    })
  }

  /** `log` is this peer's replica of the topic. `isOpened` says whether the group has a control topic. */
  async of(place: OverviewPlace, log: TopicLog, isOpened: boolean): Promise<BacklogCount> {
    // Taken first, so that a message that arrives during the next line causes another count.
    const controlEnd = this.#parts.placement.endOffset(place.control)
    const observed = isOpened ? await this.#overviews.observe(place.control) : undefined
    const { state = this.#unopened, duplicates } = observed ?? {}
    const counter = this.#counterOf(place, log, state, duplicates)
    const revisionOf = () => `${log.endOffset} ${log.records} ${controlEnd} ${place.attributesOf?.revision?.()}`
    const estimate = await this.#estimateIfLate(counter, () => this.#update(counter, log, revisionOf))
    const { settings } = state
    const heard = settings && observed && membersOf(observed.beats, settings, this.#parts)
    const { members = [], inFlight = 0, delayed = 0 } = heard ?? {}
    const counted = estimate ?? counter.lag
    return {
      backlog: estimate?.lag ?? counter.backlog,
      isEstimate: estimate !== undefined,
      oldestAt: Number.isFinite(counted.oldestAt) ? counted.oldestAt : undefined,
      delayed: Math.max(delayed, counted.delayed),
      settings,
      members,
      inFlight,
    }
  }

  /** Resolves with undefined when the counter is up to date, or with an estimate if the reader cannot wait for that. */
  async #estimateIfLate(
    { lag, counting, beganAt = 0 }: Counter,
    update: () => Promise<true>,
  ): Promise<ReturnType<Lag['estimate']>> {
    const [{ clock }, waitMs] = [this.#parts, limits.inventoryCountMs / 2]
    const running = counting !== undefined && clock.now() - beganAt >= waitMs ? lag.estimate() : undefined
    if (running !== undefined) return running
    const updating = update()
    updating.catch(awaitedElsewhere)
    const estimate = (await waitAtMost(clock, waitMs, updating)) ? undefined : lag.estimate()
    if (estimate === undefined) await updating
    else clock.tasks.run('count a backlog', updating, operatingErrors)
    return estimate
  }

  async #update(counter: Counter, log: TopicLog, revisionOf: () => string): Promise<true> {
    while (counter.counting !== undefined) await counter.counting
    const [revision, now] = [revisionOf(), this.#parts.clock.now()]
    if (revision === counter.revision && now < counter.lag.changesAt) return true
    counter.beganAt = now
    counter.counting = counter.lag.bySlot(log.startOffset).finally(() => {
      counter.counting = undefined
    })
    counter.backlog = (await counter.counting).reduce((sum, each) => sum + each, 0)
    counter.revision = revision
    return true
  }

  #counterOf(
    { group, attributesOf = noAttributes }: OverviewPlace,
    log: TopicLog,
    state: GroupState,
    duplicates: Parameters<typeof openRecordsOf>[3]['duplicates'],
  ): Counter {
    const { clock } = this.#parts
    const { type = 'shared', where } = state.settings ?? {}
    const counters = this.#counters.get(log) ?? new Map<string, Counter>()
    const [known, terms] = [counters.get(group), JSON.stringify([type, where, state.start, state.seek?.time])]
    if (known?.state === state && known.terms === terms && known.duplicates === duplicates) return known
    const open = openRecordsOf(log, this.#parts, state, { group, type, attributesOf, duplicates })
    const options = { log, clock, attributesOf, slots: new Slots(type), progress: state.progress }
    const counter = {
      state,
      terms,
      duplicates,
      lag: new Lag({ ...options, wallTime: () => clock.now() }, open),
      backlog: 0,
    }
    this.#counters.set(log, counters.set(group, counter))
    return counter
  }
}
