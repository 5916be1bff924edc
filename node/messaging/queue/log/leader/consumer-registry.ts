/** The consumers of a queue, as its leader knows them. Only the exclusive or single active consumer is stored. */
import { limits } from '../../../../base/limits.ts'
import type { PeerId } from '../../../../base/types.ts'
import type { Lane } from '../../../group/index/page.ts'
import { type Holder, processOf } from '../calls.ts'
import type { QueueLeader } from './leader.ts'

export interface Seat {
  readonly priority: number
  /** The credit that the consumer has not used. It counts until `roomUntil`, by when the consumer should ask again. */
  room: number
  roomUntil: number
  /** The sticky groups whose messages the consumer has in flight. */
  readonly lanes: Set<Lane>
  /** The first messages of the consumer's idle groups, which came up while the consumer had no room. */
  readonly reserved: Set<number>
  /** When the consumer was last seen to ask for messages, or to hold some. */
  busyAt: number
}

export class Seats {
  /** In the order of arrival. */
  readonly all = new Map<Holder, Seat>()
  readonly #leader: QueueLeader
  #absentSince = new Map<PeerId, number>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Seats a consumer, or returns the consumer with which it conflicts. */
  enter(holder: Holder, isExclusive: boolean, priority = 0): Seat | Holder {
    const { book, isFifo } = this.#leader
    const known = this.all.get(holder)
    if (known !== undefined) return known
    const { sole } = book.facts
    const other = sole?.holder ?? this.all.keys().next().value
    if (other !== undefined && other !== holder && (isExclusive || sole?.isExclusive)) return other
    if (isExclusive && sole === undefined) book.learn({ sole: { holder, isExclusive } })
    const lanes = [...((!isFifo && book.held.get(holder)) || [])].flatMap((offset) => book.index.laneOf(offset) ?? [])
    const seat = { priority, room: 0, roomUntil: 0, lanes: new Set(lanes), reserved: new Set<number>(), busyAt: 0 }
    this.all.set(holder, seat)
    return seat
  }

  leave(holder: Holder): void {
    const { book, takers } = this.#leader
    this.#release(this.all.get(holder))
    this.all.delete(holder)
    takers.dismiss(holder)
    if (book.facts.sole?.holder === holder) book.learn({ sole: undefined })
  }

  /** Returns the seat of a consumer that keeps its groups. A consumer whose application hangs loses them. */
  keeperOf(holder: Holder): Seat | undefined {
    const { book, steadyNow } = this.#leader
    const seat = this.isActive(holder) ? this.all.get(holder) : undefined
    if (seat && (book.held.get(holder)?.size || seat.roomUntil > steadyNow)) seat.busyAt = steadyNow
    return seat && steadyNow - seat.busyAt < limits.logHeardMs ? seat : undefined
  }

  #release(seat: Seat | undefined): void {
    for (const offset of seat?.reserved ?? []) this.#leader.book.index.reoffer(offset)
    seat?.reserved.clear()
  }

  isActive(holder: Holder): boolean {
    return (this.#leader.book.facts.sole?.holder ?? holder) === holder
  }

  /** Whether a consumer with a higher priority has room, or waits to become the single active consumer. */
  isOutranked(priority: number): boolean {
    const { rules, steadyNow } = this.#leader
    return this.all
      .values()
      .some((seat) => seat.priority > priority && (rules.singleActive || (seat.room > 0 && seat.roomUntil > steadyNow)))
  }

  /** Applies the rule `singleActive`. An outranked consumer stays active until it has settled its messages. */
  chooseActive(): void {
    const { book, rules } = this.#leader
    const { sole } = book.facts
    if (sole?.isExclusive) return
    if (!rules.singleActive) {
      if (sole !== undefined) book.learn({ sole: undefined })
      return
    }
    const active = sole && this.all.get(sole.holder)
    if (sole && (!active || book.held.get(sole.holder)?.size || !this.isOutranked(active.priority))) return
    const [holder] = this.all.entries().find(([, { priority }]) => !this.isOutranked(priority)) ?? []
    if (holder !== undefined) book.learn({ sole: { holder, isExclusive: false } })
  }

  /**
   * Ends the consumers of processes that are gone, and takes back their messages. A wrong guess is safe, because such a
   * consumer gets messages only from the leader, and cannot settle a message that was delivered again.
   */
  dropAbsent(): void {
    const { book, settings, loans, takers } = this.#leader
    const { sole } = book.facts
    const lent = settings.keepInFlight ? [] : book.held.keys()
    const holders = new Set([...this.all.keys(), ...takers.holders, ...lent, ...(sole ? [sole.holder] : [])])
    const absentSince = new Map<PeerId, number>()
    for (const some of Map.groupBy(holders, (holder) => holder.slice(0, holder.lastIndexOf('/'))).values()) {
      if (!this.#isGone(some[0] as Holder, absentSince)) continue
      for (const holder of some) {
        this.leave(holder)
        if (!settings.keepInFlight) for (const offset of book.held.get(holder) ?? []) loans.takeBack(offset, 'lapsed')
      }
    }
    this.#absentSince = absentSince
    for (const [holder, seat] of this.all) if (this.keeperOf(holder) === undefined) this.#release(seat)
  }

  #isGone(holder: Holder, absentSince: Map<PeerId, number>): boolean {
    const { logs, steadyNow } = this.#leader
    const { peer, run } = processOf(holder)
    const current = logs.runOf(peer)
    if (current !== undefined) {
      logs.friends.keep(peer)
      return current !== run
    }
    // A new leader may simply have no connection to the peer yet.
    logs.friends.reach(peer)
    const since = this.#absentSince.get(peer) ?? steadyNow
    absentSince.set(peer, since)
    return logs.friends.isUnreachable(peer) || steadyNow - since >= limits.logHeardMs
  }
}
