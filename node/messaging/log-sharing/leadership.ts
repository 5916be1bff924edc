/** The shared groups and the registered producers of one partition, for one period in which this peer is its leader. */

import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import { type BlockReplica, findByTime } from '../log/access/block-reads.ts'
import type { LogContext } from '../log/context.ts'
import { decodeMembers, groupsIn, memberPrefix } from '../log-progress/members.ts'
import type { OffsetRange } from '../log-progress/offset-set.ts'
import { Progress, progressPrefix } from '../log-progress/progress.ts'
import { ProgressStore } from '../log-progress/progress-store.ts'
import { refuse, sharingErrors } from '../log-progress/refusal.ts'
import type { JoinRequest, NewGroup, Position, Properties, Seeker } from './calls.ts'
import { setLabel } from './label.ts'
import { Lender } from './lender.ts'
import { Writers } from './writers.ts'

interface Known {
  readonly lender: Lender
  /** When the group was last used. An unused group leaves memory, and an unused temporary group is deleted. */
  usedAt: number
}

/** The methods resolve with undefined if the caller must try again, and throw `SharingRefused`. */
export class Leadership {
  readonly writers: Writers
  /** The number of calls that are being handled. */
  calls = 0
  readonly #logs: LogContext<BlockReplica>
  readonly #partition: BlockReplica
  readonly #period: object | undefined
  readonly #groups = new Map<string, Known>()
  /** The stores that are being replaced or deleted. Their groups accept no calls until that is committed. */
  readonly #replacing = new Map<string, { readonly store: ProgressStore; readonly saving: Promise<void> }>()
  /** The ids of the latest requests to skip a number of records, which must not be repeated. */
  #skips: string[] = []
  #isClosed = false

  constructor(logs: LogContext<BlockReplica>, partition: BlockReplica) {
    this.#logs = logs
    this.#partition = partition
    this.#period = partition.leadership
    this.writers = new Writers(logs, partition)
    // Nobody may ever ask about these groups again, but their consumers must still expire.
    for (const group of this.list()) {
      const { registers } = partition
      const progress = registers.get(progressPrefix + group)
      const { isTemporary, pending = [] } = (progress && Progress.decode(progress).shared) ?? {}
      const hasMembers = decodeMembers(registers.get(memberPrefix + group)).members.length > 0
      if (isTemporary !== undefined && (isTemporary || hasMembers || pending.length > 0)) this.find(group)
    }
  }

  get isCurrent(): boolean {
    return !this.#isClosed && this.#partition.leadership === this.#period
  }

  get isIdle(): boolean {
    return this.calls === 0 && this.#groups.size === 0 && this.#replacing.size === 0 && this.writers.isIdle
  }

  list(): string[] {
    const { registers } = this.#partition
    return groupsIn(registers.committedNames()).filter(
      (group) => decodeMembers(registers.get(memberPrefix + group)).mode !== undefined,
    )
  }

  /** Resolves when no seek or deletion of the group is in progress. */
  async replaced(group: string): Promise<void> {
    while (this.#replacing.has(group)) await this.#replacing.get(group)?.saving.catch(awaitedElsewhere)
  }

  find(group: string): Lender | undefined {
    const known = this.#groups.get(group)
    if (known !== undefined || this.#replacing.has(group)) return known?.lender
    const store = ProgressStore.load(this.#partition, group)
    return store && this.#add(group, store)
  }

  require(group: string): Lender {
    return this.find(group) ?? refuse('no-group')
  }

  async open(group: string, options: NewGroup): Promise<{ lender: Lender; isNew: boolean } | undefined> {
    const { start, isTemporary, mustExist, groupsMax, properties = {} } = options
    const offset = this.find(group) === undefined ? await this.#offsetOf(start) : 0
    if (offset === undefined || !this.isCurrent || this.#replacing.has(group)) return undefined
    const found = this.find(group)
    if (found !== undefined) return { lender: found, isNew: false }
    if (mustExist) refuse('no-group')
    if (groupsMax !== undefined && new Set([...this.list(), ...this.#groups.keys()]).size >= groupsMax)
      refuse('groups-full')
    const store = ProgressStore.start(this.#partition, group, offset, isTemporary)
    const label = Object.keys(properties).length > 0 ? { origin: store.shared.generation, properties } : undefined
    if (!setLabel(this.#partition, group, label)) return undefined
    return { lender: this.#add(group, store, { isNew: true }), isNew: true }
  }

  async join(request: JoinRequest): Promise<{ generation: number; origin: number } | undefined> {
    const { group, generation, isTemporary } = request
    // The first check keeps a refused consumer from creating its group. Other consumers can join before the second.
    if (!this.#hasRoomFor(request)) return undefined
    const lender = generation === undefined ? (await this.open(group, request))?.lender : this.require(group)
    if (!this.#hasRoomFor(request)) return undefined
    if (lender === undefined || this.#groups.get(group)?.lender !== lender) return undefined
    if (lender.store.shared.isTemporary !== isTemporary) refuse('other-mode')
    if (lender.join(request) === undefined) return undefined
    await lender.store.saved()
    return { generation: lender.store.shared.generation, origin: lender.label.origin }
  }

  /** Throws `SharingRefused` unless the consumer still has its lease. */
  requireMember(group: string, consumer: string | undefined): void {
    if (consumer !== undefined && !this.require(group).roster.has(consumer)) refuse('expired')
  }

  async relabel(group: string, properties: Properties): Promise<object | undefined> {
    if (!setLabel(this.#partition, group, { ...this.require(group).label, properties })) return undefined
    await new Promise<void>((resolve) => this.#partition.confirm(resolve))
    return {}
  }

  async leave(group: string, consumer: string): Promise<object> {
    const lender = this.find(group)
    if (lender === undefined || !lender.roster.has(consumer)) return {}
    lender.remove(consumer)
    if (lender.roster.isEmpty && lender.store.shared.isTemporary) return this.delete(group)
    await lender.store.saved()
    return {}
  }

  /** Starts a new generation, so that the consumers must join again and their acknowledgements are ignored. */
  async seek(group: string, to: Position, by?: Seeker): Promise<object | undefined> {
    const offset = await this.#offsetOf(to)
    if (offset === undefined || !this.isCurrent || this.#replacing.has(group)) return undefined
    const { store, label, roster } = this.require(group)
    const { isTemporary, generation } = store.shared
    // A seek removes all consumers, so a repeated call finds a new generation that nobody has joined.
    // At another position, the new generation is from a later seek, which this call must not undo.
    const isRepeat = generation !== by?.generation && roster.isEmpty && store.progress.next === offset
    if (!isRepeat) this.requireMember(group, by?.consumer)
    // Without room for the label, only the group's statistics begin again.
    if (!isTemporary) setLabel(this.#partition, group, label)
    await this.#replace(group, ProgressStore.start(this.#partition, group, offset, isTemporary))
    this.find(group)
    return {}
  }

  async skip(group: string, to: Position | { count: number }, id: string): Promise<object | undefined> {
    const isCounted = typeof to === 'object' && 'count' in to
    const end = isCounted ? this.#partition.committedEnd : await this.#offsetOf(to)
    if (end === undefined || !this.isCurrent || this.#replacing.has(group)) return undefined
    const lender = this.require(group)
    const open = this.#skips.includes(id) ? [] : lender.store.progress.openIn([0, end])
    this.#skips = [...this.#skips.slice(-100), id]
    lender.skip(isCounted ? firstOf(open, to.count) : open)
    await lender.store.saved()
    return {}
  }

  async delete(group: string): Promise<object> {
    const { store } = this.require(group)
    store.delete()
    // A label that stays is replaced when the group is created again.
    setLabel(this.#partition, group, undefined)
    await this.#replace(group, store)
    return {}
  }

  tick(pausedMs: number): void {
    const now = this.#logs.steady.now()
    this.writers.tick(pausedMs)
    for (const { store } of this.#replacing.values()) store.save()
    for (const [group, known] of this.#groups) {
      const { lender } = known
      const { isTemporary, pending } = lender.store.shared
      lender.tick(pausedMs)
      if (!lender.roster.isEmpty) {
        // A reader whose lease has expired returns with a position of its own, so its group is deleted at once.
        known.usedAt = isTemporary ? Number.NEGATIVE_INFINITY : now
      } else if (now - known.usedAt < limits.logSharedIdleMs) continue
      else if (isTemporary) this.delete(group).catch(this.#logs.clock.tasks.reporting('delete a group', sharingErrors))
      else if (lender.store.isSaved && pending.length === 0) this.#drop(group)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const group of this.#groups.keys()) this.#drop(group)
  }

  /** Returns false while absent consumers may still make room. */
  #hasRoomFor({ consumer, generation, terms: { allConsumersMax } }: JoinRequest): boolean {
    if (allConsumersMax === undefined || generation !== undefined) return true
    const rosters = [...this.#groups.values()].map(({ lender }) => lender.roster)
    if (rosters.flatMap(({ ids }) => ids).filter((id) => id !== consumer).length < allConsumersMax) return true
    return rosters.every(({ isComplete }) => isComplete) && refuse('full')
  }

  async #replace(group: string, store: ProgressStore): Promise<void> {
    this.#drop(group, { except: store })
    const saving = store.saved().finally(() => this.#replacing.delete(group))
    this.#replacing.set(group, { store, saving })
    await saving
  }

  #add(group: string, store: ProgressStore, options?: { isNew: boolean }): Lender {
    const lender = new Lender(this.#logs, this.#partition, group, store, options)
    this.#groups.set(group, { lender, usedAt: this.#logs.steady.now() })
    return lender
  }

  #drop(group: string, { except }: { except?: ProgressStore } = {}): void {
    const lender = this.#groups.get(group)?.lender
    this.#groups.delete(group)
    lender?.close()
    if (lender?.store !== except) lender?.store.close()
  }

  async #offsetOf(position: Position): Promise<number | undefined> {
    const { start, stored } = this.#partition
    const end = stored.chain.committedEnd
    if (position === 'earliest') return start
    if (position === 'latest') return end
    if ('offset' in position) return Math.max(start, Math.min(position.offset, end))
    const found = await findByTime(this.#partition, position.time)
    return found === null ? end : found?.offset
  }
}

/** Returns the first `count` offsets of the ranges. */
function firstOf(ranges: readonly OffsetRange[], count: number): OffsetRange[] {
  let left = count
  return ranges.flatMap(([from, to]) => {
    const taken = Math.min(left, to - from)
    left -= taken
    return taken > 0 ? [[from, from + taken] as const] : []
  })
}
