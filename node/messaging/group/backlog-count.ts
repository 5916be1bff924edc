/**
 * Counts the backlog of a group or a classic queue without joining it. A count is kept until the topic or the group
 * changes, and the next count then reads only the spans that have changed. See `delivery/lag.ts`.
 */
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
    const { clock, placement } = this.#parts
    // Taken first, so that a message that arrives during the next line causes another count.
    const controlEnd = placement.endOffset(place.control)
    const observed = isOpened ? await this.#overviews.observe(place.control) : undefined
    const { state = this.#unopened, duplicates } = observed ?? {}
    const counter = this.#counterOf(place, log, state, duplicates)
    const { lag } = counter
    while (counter.counting !== undefined) await counter.counting
    const revision = `${log.endOffset} ${log.records} ${controlEnd} ${place.attributesOf?.revision?.()}`
    if (revision !== counter.revision || clock.now() >= lag.changesAt) {
      counter.counting = lag.bySlot(log.startOffset).finally(() => {
        counter.counting = undefined
      })
      counter.backlog = (await counter.counting).reduce((sum, each) => sum + each, 0)
      counter.revision = revision
    }
    const { settings } = state
    const {
      members = [],
      inFlight = 0,
      delayed = 0,
    } = settings && observed ? membersOf(observed.beats, settings, this.#parts) : {}
    const oldestAt = Number.isFinite(lag.oldestAt) ? lag.oldestAt : undefined
    return { backlog: counter.backlog, oldestAt, settings, members, inFlight, delayed: Math.max(delayed, lag.delayed) }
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
