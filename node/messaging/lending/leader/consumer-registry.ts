/** The consumers of a queue, as its leader knows them. Only the exclusive or single active consumer is stored. */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import { peerOf } from '../../log/consensus/replica-id.ts'
import { type Holder, processOf } from '../calls.ts'
import type { Lane } from '../index/page.ts'
import type { QueueLeader } from './leader.ts'

export interface Consumer {
  readonly priority: number
  /** The credit that the consumer has not used. It counts until `roomUntil`, by when the consumer should ask again. */
  room: number
  roomUntil: number
  /** How many messages the consumer can hold. Settling one makes room, of which a waiting request does not tell. */
  capacity: number
  /** The sticky groups whose messages the consumer has in flight. */
  readonly lanes: Set<Lane>
  /** The first messages of the consumer's idle groups, which came up while the consumer had no room. */
  readonly reserved: Set<number>
  /** When the consumer was last seen to ask for messages, or to hold some. */
  busyAt: number
  /** The consumer with the lowest number has the next turn. */
  turn: number
  /** A consumer that peeks was told of a message, and has until this time to ask before another one is told. */
  toldUntil: number
}

export class ConsumerRegistry {
  /** In the order of arrival. */
  readonly all = new Map<Holder, Consumer>()
  readonly #leader: QueueLeader
  #absentSince = new Map<PeerId, number>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Like `enter`. A rival's peer may just have failed, so a refusal waits for a sign of life from there. */
  async admit(holder: Holder, isExclusive: boolean, priority: number | undefined): Promise<Consumer | Holder> {
    const leader = this.#leader
    const { logs } = leader
    // The last packets of a failed peer may still be on their way.
    const since = logs.steady.now() + limits.logTickMs
    for (;;) {
      leader.assertCurrent()
      const entered = leader.act(() => this.enter(holder, isExclusive, priority))
      if (typeof entered !== 'string' || this.#isHeard(processOf(entered).peer, since)) return entered
      await logs.clock.tasks.sleep(limits.logTickMs / 4)
    }
  }

  #isHeard(peer: PeerId, since: number): boolean {
    const { logs } = this.#leader
    if (logs.runOf(peer) === undefined) return false
    return peer === peerOf(logs.me) || (logs.silentMs(peer) ?? 0) < logs.steady.now() - since
  }

  /** Registers a consumer, or returns the consumer with which it conflicts. */
  enter(holder: Holder, isExclusive: boolean, priority = 0): Consumer | Holder {
    const { state, isFifo } = this.#leader
    const known = this.all.get(holder)
    if (known !== undefined) return known
    if (this.#rivalOf(holder, isExclusive) !== undefined) this.dropAbsent()
    const rival = this.#rivalOf(holder, isExclusive)
    if (rival !== undefined) return rival
    if (isExclusive && state.facts.sole === undefined) state.learn({ sole: { holder, isExclusive } })
    const { peer } = processOf(holder)
    if (!this.#hasConsumer(peer)) this.#leader.events.add({ type: 'joined', peer })
    const lanes = [...((!isFifo && state.held.get(holder)) || [])].flatMap((offset) => state.index.laneOf(offset) ?? [])
    const idle = { room: 0, roomUntil: 0, capacity: 0, busyAt: 0, toldUntil: 0, reserved: new Set<number>() }
    const consumer = { ...idle, priority, lanes: new Set(lanes), turn: this.#leader.dispatcher.nextTurn() }
    this.all.set(holder, consumer)
    return consumer
  }

  leave(holder: Holder): void {
    const { state, dispatcher } = this.#leader
    this.#release(this.all.get(holder))
    const { peer } = processOf(holder)
    if (this.all.delete(holder) && !this.#hasConsumer(peer)) this.#leader.events.add({ type: 'left', peer })
    dispatcher.dismiss(holder)
    const { sole } = state.facts
    if (sole?.holder !== holder) return
    const heir = this.all.keys().find((other) => this.isSameMember(other, holder))
    state.learn({ sole: heir && { ...sole, holder: heir } })
  }

  /** In a group, all consumers of one process are one member. In a queue, each consumer stands alone. */
  isSameMember(one: Holder, other: Holder): boolean {
    return one === other || (this.#leader.queue.group !== undefined && processNameOf(one) === processNameOf(other))
  }

  #rivalOf(holder: Holder, isExclusive: boolean): Holder | undefined {
    const { sole } = this.#leader.state.facts
    const other = sole?.holder ?? this.all.keys().next().value
    return other !== undefined && (isExclusive || sole?.isExclusive) && !this.isSameMember(other, holder)
      ? other
      : undefined
  }

  #hasConsumer(peer: PeerId): boolean {
    return this.all.keys().some((holder) => holder.startsWith(peer))
  }

  /** Returns the consumer if it keeps its groups. A consumer whose application hangs loses them. */
  keeperOf(holder: Holder): Consumer | undefined {
    const { state, steadyNow } = this.#leader
    const consumer = this.isActive(holder) ? this.all.get(holder) : undefined
    if (consumer && (state.held.get(holder)?.size || consumer.roomUntil > steadyNow)) consumer.busyAt = steadyNow
    return consumer && steadyNow - consumer.busyAt < limits.logHeardMs ? consumer : undefined
  }

  #release(consumer: Consumer | undefined): void {
    for (const offset of consumer?.reserved ?? []) this.#leader.state.index.reoffer(offset)
    consumer?.reserved.clear()
  }

  isActive(holder: Holder): boolean {
    return this.isSameMember(this.#leader.state.facts.sole?.holder ?? holder, holder)
  }

  /** Whether a consumer with a higher priority has room, or waits to become the single active consumer. */
  isOutranked(priority: number): boolean {
    for (const [holder, consumer] of this.all)
      if (consumer.priority > priority && (this.#leader.isSingleActive || this.#hasRoom(holder, consumer))) return true
    return false
  }

  #hasRoom(holder: Holder, { room, roomUntil, capacity }: Consumer): boolean {
    const { state, steadyNow } = this.#leader
    return roomUntil > steadyNow && (room > 0 || capacity > (state.held.get(holder)?.size ?? 0))
  }

  /** Applies the rule `singleActive`. An outranked consumer stays active until it has settled its messages. */
  chooseActive(): void {
    const { state, isSingleActive } = this.#leader
    const { sole } = state.facts
    if (sole?.isExclusive) return
    if (!isSingleActive) {
      if (sole !== undefined) state.learn({ sole: undefined })
      return
    }
    const active = sole && this.all.get(sole.holder)
    if (sole && (!active || state.held.get(sole.holder)?.size || !this.isOutranked(active.priority))) return
    const [holder] = this.all.entries().find(([, { priority }]) => !this.isOutranked(priority)) ?? []
    if (holder !== undefined) state.learn({ sole: { holder, isExclusive: false } })
  }

  /**
   * Ends the consumers of processes that are gone, and takes back their messages. A wrong guess is safe, because such a
   * consumer gets messages only from the leader, and cannot settle a message that was delivered again.
   */
  dropAbsent(): void {
    const { state, settings, loans, dispatcher } = this.#leader
    const { sole } = state.facts
    const lent = settings.keepInFlight ? [] : state.held.keys()
    const holders = new Set([...this.all.keys(), ...dispatcher.holders, ...lent, ...(sole ? [sole.holder] : [])])
    const absentSince = new Map<PeerId, number>()
    for (const some of Map.groupBy(holders, processNameOf).values()) {
      if (!this.#isGone(some[0] as Holder, absentSince)) continue
      for (const holder of some) {
        this.leave(holder)
        for (const offset of (!settings.keepInFlight && state.held.get(holder)) || [])
          if (!loans.isReserved(offset)) loans.takeBack(offset, 'lapsed')
      }
    }
    this.#absentSince = absentSince
    for (const [holder, consumer] of this.all) if (this.keeperOf(holder) === undefined) this.#release(consumer)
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
    // A failed dial counts only soon after the peer was heard. Otherwise it may date from a start or a partition.
    const wasJustHeard = (logs.silentMs(peer) ?? Number.POSITIVE_INFINITY) < limits.logLeaseMs
    const hasFailed = wasJustHeard && logs.friends.isUnreachable(peer)
    return hasFailed || steadyNow - since >= limits.logHeardMs
  }
}

function processNameOf(holder: Holder): string {
  return holder.slice(0, holder.lastIndexOf('/'))
}
