/** Serves the requests for messages. A message leaves only after its loan is committed. */
import { limits } from '../../../../base/limits.ts'
import type { Timer } from '../../../../base/ports.ts'
import { setRecent } from '../../../../base/wire/maps.ts'
import type { Lane } from '../../../group/index/page.ts'
import type { Selection } from '../../../group/index/queue-index.ts'
import { type Holder, type Messages, processOf, type Taken, type TakeRequest } from '../calls.ts'
import type { Seat } from './consumer-registry.ts'
import type { QueueLeader } from './leader.ts'
import type { Note } from './queue-state.ts'

interface Taker {
  readonly request: TakeRequest
  readonly seat: Seat | undefined
  /** The end of the log when the request arrived. */
  readonly end: number
  readonly offsets: number[]
  readonly result: PromiseWithResolvers<Messages>
  readonly timer: Timer | undefined
  selection: Selection | undefined
  note: Note | undefined
  bytes: number
  isHurried: boolean
}

const none: Messages = { runs: [] }

export class Takers {
  readonly #leader: QueueLeader
  /** The request that has waited longest comes first. */
  readonly #waiting = new Map<Holder, Taker>()
  /** The consumer that last had each sticky group. */
  readonly #owners = new Map<string, Holder>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  get holders(): Iterable<Holder> {
    return this.#waiting.keys()
  }

  /** How many more messages the consumers accept. Messages that nobody may take now never count as deliverable. */
  get credit(): number {
    const { seats, steadyNow, isPaused, book } = this.#leader
    if (isPaused || book.index.lanes > 0) return 0
    let credit = 0
    for (const [holder, { room, roomUntil }] of seats.all)
      if (roomUntil > steadyNow && seats.isActive(holder)) credit += room
    return credit
  }

  async take(request: TakeRequest, arrivedAt: number): Promise<Taken> {
    const leader = this.#leader
    const seat = request.seat && leader.seats.enter(request.holder, request.seat.isExclusive, request.seat.priority)
    const answer =
      typeof seat === 'string'
        ? { ...none, rival: processOf(seat).peer }
        : await leader.act(() => this.#repeat(request) ?? this.#wait(request, seat))
    if (request.seat?.isExclusive && request.max === 0) await leader.book.ledger.saved()
    const asOf = request.sentAt + leader.logs.steady.now() - arrivedAt
    return { ...answer, asOf, visibilityMs: leader.settings.visibilityMs, inFlight: leader.book.index.counts.lent }
  }

  hurry(holder: Holder, number: number): void {
    const taker = this.#waiting.get(holder)
    if (taker?.request.number === number) taker.isHurried = true
  }

  dismiss(holder: Holder): void {
    const taker = this.#waiting.get(holder)
    if (taker !== undefined) this.#answer(taker)
  }

  /** Divides the ready messages among the waiting requests, and returns the requests that are complete. */
  lend(): Taker[] {
    const { selections, seats, isPaused, isServing, book } = this.#leader
    const all = [...this.#waiting.values()]
    for (const taker of all) taker.selection = selections.of(taker.request.where, taker.end)
    const mayLend = isServing && !isPaused && book.index.counts.ready > 0
    const takers = mayLend ? all.filter(({ seat, request }) => !seat || seats.isActive(request.holder)) : []
    for (const taker of takers) for (const lane of taker.seat?.lanes ?? []) this.#continue(taker, lane)
    for (const taker of takers) this.#giveReserved(taker)
    const ranks = Map.groupBy(takers, ({ seat }) => seat?.priority ?? 0)
    for (const [priority, equals] of [...ranks].sort(([a], [b]) => b - a)) {
      let left = seats.isOutranked(priority) ? equals.filter(({ seat }) => seat === undefined) : equals
      while (left.length > 0) left = left.filter((taker) => this.#takeTurn(taker))
    }
    return all.filter(({ offsets, isHurried, selection }) => offsets.length > 0 || (isHurried && selection))
  }

  answer(takers: readonly Taker[]): void {
    for (const taker of takers) this.#answer(taker)
  }

  close(): void {
    for (const { timer } of this.#waiting.values()) timer?.cancel()
  }

  #repeat({ holder, number, isRepeat }: TakeRequest): Promise<Messages> | undefined {
    const { held, index, ledger } = this.#leader.book
    const known = this.#waiting.get(holder)
    if (known?.request.number === number) return known.result.promise
    if (known !== undefined && known.request.number > number) return Promise.resolve(none)
    const [attempt] = /~.*/.exec(holder) ?? []
    const first = (attempt && held.keys().find((each) => each.endsWith(attempt))) || holder
    const offsets =
      isRepeat || attempt ? [...(held.get(first) ?? [])].filter((at) => index.noteOf(at)?.number === number) : []
    if (offsets.length === 0) return undefined
    // A leader that has been replaced must not repeat its loans, so prove the leadership with a commit.
    ledger.onChanged()
    return this.#deliver(first, number, offsets)
  }

  #wait(request: TakeRequest, seat: Seat | undefined): Promise<Messages> {
    const leader = this.#leader
    const { holder, number, waitMs, where } = request
    this.dismiss(holder)
    const isHurried = waitMs <= 0
    const hurry = () => leader.act(() => this.hurry(holder, number))
    const timer = isHurried ? undefined : leader.logs.steady.after(Math.min(waitMs, limits.queuePollMs), hurry)
    const [result, end] = [Promise.withResolvers<Messages>(), leader.committedEnd]
    const taken = { offsets: [], bytes: 0, note: undefined, selection: undefined }
    this.#waiting.set(holder, { request, seat, end, result, timer, isHurried, ...taken })
    if (seat !== undefined) {
      seat.room = where === undefined ? (request.seat?.room ?? 0) : 0
      seat.roomUntil = Number.POSITIVE_INFINITY
    }
    return result.promise
  }

  /** A consumer gets one message in each turn, and a poll gets all that it wants. Returns whether to go on. */
  #takeTurn(taker: Taker): boolean {
    const { book, settings, isFifo } = this.#leader
    do {
      const offset = hasRoom(taker) ? taker.selection?.ready.take(settings.strictPriority === true) : undefined
      if (offset === undefined) return false
      const lane = book.index.laneOf(offset)
      const owner = (lane && this.#ownerOf(lane, offset)) ?? taker
      if ('reserved' in owner) {
        owner.reserved.add(offset)
        continue
      }
      if (!this.#give(owner, offset) || lane === undefined) continue
      if (isFifo && taker.request.runs) this.#continue(taker, lane)
      if (!isFifo && owner.seat !== undefined) this.#keep(owner, owner.seat, lane)
    } while (taker.seat === undefined)
    return true
  }

  /** Returns the request of the group's consumer, or its seat if the message must wait until the consumer has room. */
  #ownerOf({ key }: Lane, offset: number): Taker | Seat | undefined {
    const holder = this.#owners.get(key)
    const [seat, owner] = holder === undefined ? [] : [this.#leader.seats.keeperOf(holder), this.#waiting.get(holder)]
    if (seat === undefined || owner?.selection?.has(offset) === false) return undefined
    return owner?.selection && hasRoom(owner) ? owner : seat
  }

  #giveReserved(taker: Taker): void {
    const { index } = this.#leader.book
    const { seat, selection } = taker
    if (seat === undefined || selection === undefined) return
    for (const offset of seat.reserved) {
      if (!hasRoom(taker)) return
      seat.reserved.delete(offset)
      const lane = index.laneOf(offset)
      if (!selection.has(offset)) index.reoffer(offset)
      else if (lane && index.isOffered(offset) && this.#give(taker, offset)) this.#keep(taker, seat, lane)
    }
  }

  #keep(taker: Taker, seat: Seat, lane: Lane): void {
    setRecent(this.#owners, lane.key, taker.request.holder, limits.queueGroupOwnersMax)
    seat.lanes.add(lane)
    this.#continue(taker, lane)
  }

  /** Lends the next messages of a group whose earlier messages the taker has. */
  #continue(taker: Taker, lane: Lane): void {
    const { index } = this.#leader.book
    const { holder } = taker.request
    if (lane.lent === 0 || (this.#owners.get(lane.key) ?? holder) !== holder) taker.seat?.lanes.delete(lane)
    else
      for (const offset of index.offsetsOf(lane)) {
        if (index.noteOf(offset)?.holder === holder) continue
        if (!hasRoom(taker) || index.standingOf(offset) !== 'ready' || !taker.selection?.has(offset)) return
        this.#give(taker, offset)
      }
  }

  #give(taker: Taker, offset: number): boolean {
    const { loans, book } = this.#leader
    taker.note = loans.lend(offset, taker.request.holder, taker.request.number, taker.note)
    if (taker.note === undefined) return false
    taker.offsets.push(offset)
    taker.bytes += book.index.bytesOf(offset)
    if (taker.seat?.room) taker.seat.room--
    return true
  }

  #answer({ request: { holder, number }, seat, offsets, result, timer }: Taker): void {
    this.#waiting.delete(holder)
    timer?.cancel()
    if (seat !== undefined) seat.roomUntil = this.#leader.steadyNow + limits.queueImmediateMs
    result.resolve(offsets.length === 0 ? none : this.#deliver(holder, number, offsets))
  }

  async #deliver(holder: Holder, number: number, offsets: readonly number[]): Promise<Messages> {
    const leader = this.#leader
    const { book, loans, reader } = leader
    const isOurs = (offset: number) => {
      const note = book.index.noteOf(offset)
      return note?.holder === holder && note.number === number
    }
    await book.ledger.saved()
    let packed = new Set<number>()
    try {
      const found = await reader.pack(offsets.values().filter(isOurs), (offset) => book.index.noteOf(offset))
      packed = found.offsets
      return found.messages
    } finally {
      leader.act(() => {
        for (const offset of offsets.filter(isOurs)) {
          if (packed.has(offset)) loans.start(offset)
          else loans.unlend(offset)
        }
      })
    }
  }
}

function hasRoom({ offsets, request, bytes }: Taker): boolean {
  return offsets.length < request.max && bytes < limits.queueResponseBytes
}
