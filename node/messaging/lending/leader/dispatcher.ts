/** Serves the requests for messages. A message leaves only after its loan is committed. */
import { limits } from '../../../base/limits.ts'
import type { Timers } from '../../../base/ports.ts'
import { setRecent } from '../../../base/wire/maps.ts'
import { type Holder, isMover, type Messages, processOf, type Taken, type TakeRequest } from '../calls.ts'
import { Heap } from '../index/heap.ts'
import type { Lane } from '../index/page.ts'
import { Bundler } from './bundler.ts'
import type { Consumer } from './consumer-registry.ts'
import type { QueueLeader } from './leader.ts'
import { compare, type Pull, Pulls, priorityOf } from './pulls.ts'

const none: Messages = { runs: [] }

export class Dispatcher {
  readonly #leader: QueueLeader
  readonly #waiting = new Pulls()
  /** The consumer that last had each sticky group. */
  readonly #owners = new Map<string, Holder>()
  /** When each attempt id was first used. */
  readonly #attempts = new Map<string, number>()
  /** The latest polls that got an empty answer. Their callers may have gone, so a second copy must take nothing. */
  readonly #emptyPolls = new Map<Holder, true>()
  #turns = 0
  readonly bundler: Bundler

  constructor(leader: QueueLeader, clock: Timers) {
    this.#leader = leader
    this.bundler = new Bundler(clock, () => leader.act())
  }

  get holders(): Iterable<Holder> {
    return this.#waiting.all.keys()
  }

  /** Whether a request waits that could take a further message. */
  get isHungry(): boolean {
    return this.#waiting.all.values().some((pull) => this.#mayServe(pull) && (pull.request.peeks || hasRoom(pull)))
  }

  /** How many more messages the consumers accept. Messages that nobody may take now never count as deliverable. */
  get credit(): number {
    const { consumers, steadyNow, isPaused, state, throttle } = this.#leader
    if (isPaused || state.index.lanes > 0 || throttle.limitsTenants) return 0
    let credit = 0
    for (const [holder, { room, roomUntil }] of consumers.all)
      if (roomUntil > steadyNow && consumers.isActive(holder)) credit += room
    return Math.min(credit, throttle.room)
  }

  async take(request: TakeRequest, arrivedAt: number): Promise<Taken> {
    const leader = this.#leader
    const { holder, seat } = request
    const isExclusive = seat?.isExclusive || leader.queue.group?.type === 'exclusive'
    let consumer = seat && leader.act(() => leader.consumers.enter(holder, isExclusive, seat.priority))
    if (typeof consumer === 'string') consumer = await leader.consumers.admit(holder, isExclusive, seat?.priority)
    // A poll can wait for a commit before it gets here. Its caller may have given up by now.
    const isAbandoned = !seat && leader.logs.steady.now() - arrivedAt >= request.waitMs + limits.coordinatorCallMs
    const answer = isAbandoned ? none : await this.#serve(request, consumer)
    if (isExclusive && request.max === 0) await leader.state.store.saved()
    const asOf = request.sentAt + leader.logs.steady.now() - arrivedAt
    const { settings, state } = leader
    const skipped = leader.events.takeSkipped()
    return { ...answer, asOf, visibilityMs: settings.visibilityMs, inFlight: state.index.counts.lent, skipped }
  }

  nextTurn(): number {
    return ++this.#turns
  }

  hurry(holder: Holder, number: number): void {
    const pull = this.#waiting.all.get(holder)
    if (pull?.request.number !== number) return
    pull.isHurried = true
    this.#waiting.takeOutOfLine(pull)
  }

  dismiss(holder: Holder): void {
    const pull = this.#waiting.all.get(holder)
    if (pull !== undefined) this.#answer(pull)
  }

  /** Divides the ready messages among the waiting requests, and returns the requests that are complete. */
  lend(): readonly Pull[] {
    const { selections, consumers, isPaused, isServing, rules, state, throttle } = this.#leader
    const { counts, wakeAt } = state.index
    const others = this.#waiting.outOfLine()
    if (others.length === 0 && (counts.ready === 0 || this.#waiting.all.size === 0)) {
      this.bundler.onNothingToHold()
      return others
    }
    for (const pull of others) pull.selection = selections.of(pull.request, pull.end)
    const passesPause = ({ request }: Pull): boolean => isMover(request.holder) && rules.isStream !== true
    const mayServe = (pull: Pull): boolean => (!isPaused || passesPause(pull)) && this.#mayServe(pull)
    // The bundler asks whether there is room for more than twice the ready messages.
    const next = counts.ready === 0 || isPaused ? [] : this.#waiting.first(2 * counts.ready + 1, mayServe)
    const pulls = [...others.filter(mayServe), ...next]
    const room = pulls.reduce((sum, { request }) => sum + request.max, 0)
    const isHeld = this.bundler.holds(counts.ready, this.#waiting.mayAllWait ? room : 0, wakeAt - this.#leader.now)
    const isStopped = !isServing || (isPaused && pulls.length === 0)
    if (isStopped || counts.ready === 0 || isHeld || throttle.room === 0) return others.filter(isComplete)
    pulls.sort(compare)
    for (const pull of pulls) this.#findFollowers(pull)
    for (const pull of pulls) this.#giveReserved(pull)
    // If there is enough for all, a large request gets consecutive messages, which are stored and settled as one run.
    const isEnough = counts.ready >= room && !throttle.isActive
    const takesAll = ({ consumer, request }: Pull) =>
      consumer === undefined || (isEnough && request.max >= limits.groupBusyRecords)
    for (let from = 0, to = 0; from < pulls.length; from = to) {
      const priority = priorityOf(pulls[from] as Pull)
      while (to < pulls.length && priorityOf(pulls[to] as Pull) === priority) to++
      const equals = pulls.slice(from, to)
      let left = consumers.isOutranked(priority) ? equals.filter(({ consumer }) => consumer === undefined) : equals
      while (left.length > 0) left = left.filter((pull) => this.#takeTurn(pull, takesAll(pull)))
    }
    const served = this.#waiting.outOfLine()
    for (const pull of served) this.#giveFollowers(pull)
    this.#tell(pulls.filter(({ request }) => request.peeks))
    return served.filter(isComplete)
  }

  answer(pulls: readonly Pull[]): void {
    for (const pull of pulls) this.#answer(pull)
  }

  close(): void {
    for (const { timer } of this.#waiting.all.values()) timer?.cancel()
    this.bundler.close()
  }

  /** In an ordered group, no record passes a delayed record, or a record that another consumer or member still has. */
  #mayServe({ consumer, request: { holder } }: Pull): boolean {
    const { consumers, isOrdered, state } = this.#leader
    if (consumer !== undefined && !consumers.isActive(holder)) return false
    if (!isOrdered) return true
    const mayPass = (other: Holder): boolean =>
      other === holder || (consumers.isSameMember(other, holder) && !consumers.all.has(other))
    return state.index.counts.delayed === 0 && state.held.keys().every(mayPass)
  }

  #serve(request: TakeRequest, consumer: Consumer | Holder | undefined): Promise<Messages & Pick<Taken, 'rival'>> {
    if (typeof consumer === 'string') return Promise.resolve({ ...none, rival: processOf(consumer).peer })
    return this.#leader.act(() => this.#repeat(request) ?? this.#wait(request, consumer))
  }

  #repeat({ holder, number, isRepeat }: TakeRequest): Promise<Messages> | undefined {
    const { held, index, store } = this.#leader.state
    const known = this.#waiting.all.get(holder)
    if (known?.request.number === number) return known.result.promise
    if (known !== undefined && known.request.number > number) return Promise.resolve(none)
    if (this.#emptyPolls.has(holder)) return Promise.resolve(none)
    const attempt = holder.includes('~') ? holder.slice(holder.indexOf('~')) : undefined
    if (attempt !== undefined && this.#isOutdated(attempt)) return undefined
    const first = (attempt && held.keys().find((each) => each.endsWith(attempt))) || holder
    const offsets =
      isRepeat || attempt ? [...(held.get(first) ?? [])].filter((at) => index.noteOf(at)?.number === number) : []
    if (offsets.length === 0) return undefined
    // A leader that has been replaced must not repeat its loans, so prove the leadership with a commit.
    store.onChanged()
    return this.#deliver(first, number, offsets)
  }

  /** As in SQS, an attempt id counts for five minutes from its first use. */
  #isOutdated(attempt: string): boolean {
    const { now } = this.#leader
    const firstAt = this.#attempts.get(attempt) ?? now
    const isOutdated = now - firstAt >= limits.queueDedupMs
    setRecent(this.#attempts, attempt, isOutdated ? now : firstAt, limits.queueAttemptIdsMax)
    return isOutdated
  }

  #wait(request: TakeRequest, consumer: Consumer | undefined): Promise<Messages> {
    const leader = this.#leader
    const { holder, number, waitMs, where } = request
    this.dismiss(holder)
    const isHurried = waitMs <= 0
    const hurry = () => leader.act(() => this.hurry(holder, number))
    const timer = isHurried ? undefined : leader.logs.steady.after(Math.min(waitMs, limits.queuePollMs), hurry)
    const result = Promise.withResolvers<Messages & { isReady?: boolean }>()
    const end = leader.committedEnd
    leader.selections.decline(request)
    const selection = leader.selections.of(request, end)
    const turn = consumer?.turn ?? this.nextTurn()
    this.#waiting.add({
      request,
      consumer,
      end,
      turn,
      result,
      timer,
      isHurried,
      selection,
      offsets: [],
      bytes: 0,
      isReady: false,
      note: undefined,
      followers: undefined,
    })
    if (consumer !== undefined) {
      const seat = where === undefined ? request.seat : undefined
      consumer.room = seat?.room ?? 0
      consumer.capacity = consumer.room + (seat?.held ?? 0)
      consumer.roomUntil = Number.POSITIVE_INFINITY
      consumer.toldUntil = 0
    }
    return result.promise
  }

  /** Gives the request one message, or all that it wants. Returns whether to go on. */
  #takeTurn(pull: Pull, takesAll: boolean): boolean {
    const { state, settings, isFifo, isPaused, throttle } = this.#leader
    do {
      const offset =
        hasRoom(pull) && throttle.room > 0 ? pull.selection?.ready.take(settings.strictPriority === true) : undefined
      if (offset === undefined) return false
      if (!pull.selection?.has(offset)) continue
      this.#giveFollowers(pull, offset)
      if (!hasRoom(pull) || this.#mayDieUnseen(pull, offset) || !throttle.admits(offset)) {
        state.index.offer(pull.selection, offset)
        return false
      }
      const lane = state.index.laneOf(offset)
      // A move from a paused queue must not hand a sticky group's message to its consumer.
      const owner = lane === undefined || isPaused ? pull : (this.#ownerOf(lane, offset) ?? pull)
      if ('reserved' in owner) {
        owner.reserved.add(offset)
        continue
      }
      if (!this.#give(owner, offset) || lane === undefined) continue
      if (isFifo && pull.request.runs) this.#giveRun(pull, lane, offset)
      if (!isFifo && owner.consumer !== undefined) this.#keep(owner, lane, offset)
    } while (takesAll)
    return true
  }

  /** Tells only as many peeking consumers as there are messages. Otherwise the nearest one would get them all. */
  #tell(peeks: readonly Pull[]): void {
    const { consumers, steadyNow } = this.#leader
    if (peeks.length === 0) return
    let told = consumers.all.values().reduce((sum, { toldUntil }) => sum + Number(toldUntil > steadyNow), 0)
    for (const pull of peeks) {
      if (pull.consumer === undefined || (pull.selection?.ready.size ?? 0) <= told) continue
      pull.isReady = true
      pull.consumer.toldUntil = steadyNow + limits.logTickMs
      told++
    }
  }

  /** The application may crash before it reaches a prefetched message, which must not cost that its last attempt. */
  #mayDieUnseen({ consumer, offsets, request }: Pull, offset: number): boolean {
    const isPrefetched = consumer !== undefined && request.defaults === undefined && offsets.length > 0
    return isPrefetched && this.#leader.loans.isLastTry(offset)
  }

  /** Returns the request of the group's consumer, or the consumer itself if the message must wait for room. */
  #ownerOf({ key }: Lane, offset: number): Pull | Consumer | undefined {
    const holder = this.#owners.get(key)
    const [consumer, owner] =
      holder === undefined ? [] : [this.#leader.consumers.keeperOf(holder), this.#waiting.all.get(holder)]
    if (consumer === undefined || owner?.selection?.has(offset) === false) return undefined
    return owner?.selection && hasRoom(owner) ? owner : consumer
  }

  #giveReserved(pull: Pull): void {
    const { index } = this.#leader.state
    const { consumer, selection } = pull
    if (consumer === undefined || selection === undefined) return
    for (const offset of consumer.reserved) {
      if (!hasRoom(pull)) return
      if (!this.#leader.throttle.admits(offset)) continue
      consumer.reserved.delete(offset)
      const lane = index.laneOf(offset)
      if (!selection.has(offset)) index.reoffer(offset)
      else if (lane && index.isOffered(selection, offset) && this.#give(pull, offset)) this.#keep(pull, lane, offset)
    }
  }

  #keep(pull: Pull, lane: Lane, offset: number): void {
    setRecent(this.#owners, lane.key, pull.request.holder, limits.queueGroupOwnersMax)
    pull.consumer?.lanes.add(lane)
    this.#addFollower(pull, lane, offset + 1)
  }

  #findFollowers(pull: Pull): void {
    const { holder } = pull.request
    pull.followers = undefined
    for (const lane of pull.consumer?.lanes ?? []) {
      if (lane.lent === 0 || (this.#owners.get(lane.key) ?? holder) !== holder) pull.consumer?.lanes.delete(lane)
      else this.#addFollower(pull, lane, 0)
    }
  }

  #addFollower(pull: Pull, lane: Lane, from: number): void {
    const offset = this.#nextIn(pull, lane, from)
    if (offset === undefined) return
    pull.followers ??= new Heap()
    pull.followers.add(offset)
  }

  /** Lends the followers that come before the message `next`, so that sticky groups keep the order of the queue. */
  #giveFollowers(pull: Pull, next?: number): void {
    const { index } = this.#leader.state
    while (pull.followers?.first !== undefined && hasRoom(pull)) {
      if (next !== undefined && index.precedes(next, pull.followers.first)) return
      const offset = pull.followers.take() as number
      const lane = index.laneOf(offset) as Lane
      if (!this.#leader.throttle.admits(offset)) continue
      this.#give(pull, offset)
      this.#addFollower(pull, lane, offset + 1)
    }
  }

  /** Lends the messages of a FIFO group that follow the message `first`. */
  #giveRun(pull: Pull, lane: Lane, first: number): void {
    for (let offset = this.#nextIn(pull, lane, first); offset !== undefined; offset = this.#nextIn(pull, lane, offset))
      this.#give(pull, offset)
  }

  /** Returns the first message of a group that the pull wants and does not have, if it can take that message now. */
  #nextIn(pull: Pull, lane: Lane, from: number): number | undefined {
    const { index } = this.#leader.state
    const { selection, request } = pull
    if (selection === undefined || !hasRoom(pull)) return undefined
    let offset = index.firstIn(lane, selection, from)
    while (offset !== undefined && index.noteOf(offset)?.holder === request.holder)
      offset = index.firstIn(lane, selection, offset + 1)
    return offset !== undefined && index.standingOf(offset) === 'ready' && this.#leader.throttle.admits(offset)
      ? offset
      : undefined
  }

  #give(pull: Pull, offset: number): boolean {
    const { loans, state } = this.#leader
    pull.note = loans.lend(offset, pull.request, pull.note)
    if (pull.note === undefined) return false
    if (pull.offsets.push(offset) === 1) this.#waiting.takeOutOfLine(pull)
    pull.bytes += state.index.bytesOf(offset)
    if (pull.consumer !== undefined) pull.consumer.turn = this.nextTurn()
    if (pull.consumer?.room) pull.consumer.room--
    this.#leader.throttle.onLent(offset, pull)
    return true
  }

  #answer(pull: Pull): void {
    const { request, consumer, offsets, result, timer, isReady } = pull
    const { holder, number } = request
    this.#waiting.delete(pull)
    timer?.cancel()
    if (consumer !== undefined) consumer.roomUntil = this.#leader.steadyNow + limits.queueImmediateMs
    if (offsets.length > 0) this.bundler.onDelivered()
    else if (request.seat === undefined) setRecent(this.#emptyPolls, holder, true, limits.queueEmptyPollsMax)
    result.resolve(offsets.length === 0 ? { ...none, isReady } : this.#deliver(holder, number, offsets, pull))
  }

  /** A repeated delivery has no `pull`. */
  async #deliver(holder: Holder, number: number, offsets: readonly number[], pull?: Pull): Promise<Messages> {
    const leader = this.#leader
    const { state, loans, reader } = leader
    const isOurs = (offset: number) => {
      const note = state.index.noteOf(offset)
      return note?.holder === holder && note.number === number
    }
    await state.store.saved()
    // A commit can take long, and so can the repeat of a request. A message that has expired since then stays here.
    const expiredBy = leader.logs.clock.now() - limits.queueImmediateMs
    const isDue = (offset: number): boolean => isOurs(offset) && state.index.expiryOf(offset) > expiredBy
    let packed: readonly number[] = []
    try {
      const found = await reader.pack(offsets.values().filter(isDue), (offset) => state.index.noteOf(offset))
      packed = found.offsets
      return found.messages
    } finally {
      leader.act(() => {
        if (pull !== undefined) leader.throttle.onAnswered(pull)
        let next = 0
        for (const offset of offsets) {
          const isPacked = packed[next] === offset
          if (isPacked) next++
          if (!isOurs(offset)) continue
          if (isPacked) loans.start(offset)
          else loans.unlend(offset)
        }
      })
    }
  }
}

function hasRoom({ offsets, request, bytes }: Pull): boolean {
  return offsets.length < request.max && bytes < limits.queueResponseBytes
}

function isComplete({ offsets, isHurried, isReady, selection }: Pull): boolean {
  return offsets.length > 0 || isReady || (isHurried && selection !== undefined)
}
