/** Serves the `receive()` calls of a queue. See docs/internals/queues.md, "Receiving and requests". */

import { raceSignal, sleep, waitAtMost } from '../../../base/async.ts'
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { Settling } from '../../../base/types.ts'
import { parseReceipt, receiptOf, Settlement } from '../../group/delivery/delivered-record.ts'
import type { AckHandler, Delivery, LoadedRecord } from '../../group/delivery/delivery.ts'
import type { Dispatcher } from '../../group/delivery/dispatcher.ts'
import type { LocalConsumer } from '../../group/delivery/local-consumers.ts'
import type { Member } from '../../group/member.ts'
import type { PickedRecord } from '../../group/picking/candidate.ts'
import type { Picking } from '../../group/picking/pickers.ts'
import { ReadyCount } from '../ready-count.ts'
import { LateSettler } from './late-settler.ts'

/**
 * A `receive()` call can reach the end of its wait time while records are still being loaded or borrowed. The call then
 * polls for them at this interval.
 */
const pollMs = 5
const firstReadMs = 500
/**
 * If a `receive()` call times out while slots are moving between members, the call keeps waiting for up to this long.
 * The value is an estimate.
 */
const handoverMs = 1_000
/**
 * An idle receiver leaves the group after this time. The next `receive()` call is then slower, because the receiver
 * must join again. The receiver stays if the whole group is resting (idle, with no heartbeats), because membership then
 * costs nothing.
 */
const standbyMs = 300_000

export interface ReceivedRecord {
  loaded: LoadedRecord
  settler: AckHandler
}

interface Wanted {
  max: number
  /** Whether the call accepts several consecutive records of one key. See `ReceiveOptions.runs`. */
  runs: boolean
  selector?: Selector | undefined
}

interface PendingReceive extends Wanted {
  records: ReceivedRecord[]
  /** Set if the call has a selector, or if the queue has message groups. */
  picking?: Picking | undefined
  end(error?: unknown): void
}

export class Receiver implements LocalConsumer {
  readonly polls = true
  readonly readyCount: ReadyCount
  readonly #member: Member
  readonly #clock: Clock
  readonly #calls = new Set<PendingReceive>()
  readonly #unsettled = new Set<Delivery>()
  readonly #receipts = new Map<string, { settlement: Settling; delivery: Delivery; holder: object | undefined }>()
  /** When `#receipts` grows beyond this size, the receipts of settled records are removed. */
  #receiptsMax: number = limits.queueReceiptsMax
  #ready: LoadedRecord[] = []
  readonly #borrowed: LoadedRecord[] = []
  #borrowing = false
  /**
   * True while the records that are being loaded or borrowed are meant for a call with the `runs` option. Such a call
   * accepts several consecutive records of one key.
   */
  #isRun = false
  #idleSince: number | undefined
  /** The last time at which this receiver had to stay in the group even if idle. `#isNeeded` lists the reasons. */
  #neededAt = 0
  #joined: Promise<Dispatcher | undefined> | undefined
  #dispatcher: Dispatcher | undefined
  #failure: unknown
  #ended = false

  constructor(member: Member, clock: Clock) {
    this.#member = member
    this.#clock = clock
    this.readyCount = new ReadyCount(clock)
  }

  /** Stores the receipt of a received record. `holder` identifies the client that has the record, for `countHeld`. */
  remember({ loaded: { delivery }, settler }: ReceivedRecord, holder?: object): void {
    this.readyCount.onReceived()
    this.#receipts.set(receiptOf(delivery), { settlement: new Settlement(settler, delivery), delivery, holder })
    if (this.#receipts.size <= this.#receiptsMax) return
    for (const [receipt, { delivery }] of this.#receipts)
      if (!this.#isInFlight(delivery)) this.#receipts.delete(receipt)
    // Doubling the threshold keeps the amortised cost of this cleanup constant per record.
    this.#receiptsMax = Math.max(limits.queueReceiptsMax, 2 * this.#receipts.size)
  }

  /** Adds each client's number of in-flight records to the map `into`. In this method, `holder` means the client. */
  countHeld(into: Map<object, number>): void {
    for (const { delivery, holder } of this.#receipts.values())
      if (holder !== undefined && this.#isInFlight(delivery)) into.set(holder, (into.get(holder) ?? 0) + 1)
  }

  /** Returns an object that settles the record with this receipt, or undefined if the text is not a receipt. */
  byReceipt(receipt: string): Settling | undefined {
    const known = this.#receipts.get(receipt)?.settlement
    if (known !== undefined) return known
    const delivery = parseReceipt(receipt)
    return delivery && new Settlement(this.#member.receipts, delivery)
  }

  get hasEnded(): boolean {
    return this.#ended
  }

  /**
   * The maximum number of records that the dispatcher may assign to this receiver. While assigned records are still
   * loading, we accept no more. The waiting `receive()` calls will return as soon as the loading is done, so any extra
   * records would have no caller.
   */
  get concurrency(): number {
    const given = this.#dispatcher?.assignedCount(this) ?? 0
    if (given > this.#unsettled.size) return given
    let wanted = 0
    for (const { max, records } of this.#eligibleCalls()) wanted += max - records.length
    return this.#unsettled.size + Math.max(0, wanted)
  }

  get takesRuns(): boolean {
    return this.#unselective()[0]?.runs === true
  }

  onTaken(): void {
    this.#isRun = this.takesRuns || (this.#borrowing && this.#isRun)
  }

  /**
   * Returns the waiting `receive()` calls that may get the next records. A call with the option `runs` accepts several
   * consecutive records of one key. It is served alone, because splitting those records among calls could reorder them.
   */
  #eligibleCalls(): PendingReceive[] {
    const calls = this.#unselective()
    return calls[0]?.runs ? [calls[0]] : calls.filter(({ runs }) => !runs)
  }

  #unselective(): PendingReceive[] {
    return [...this.#calls].filter(({ selector }) => selector === undefined)
  }

  /**
   * Joins the group, and waits until every slot has a holder. The wait has a timeout, and `leftMs` in the result is how
   * much of the timeout is left. Rejects if `Member.join` rejects.
   */
  async #joinGroup(): Promise<{ dispatcher: Dispatcher; leftMs: number }> {
    if (this.#failure !== undefined) throw this.#failure
    this.#idleSince = undefined
    this.#member.wake(this)
    this.#joined ??= this.#member.join(this)
    const dispatcher = await this.#joined
    const began = this.#clock.now()
    const leftMs = this.#ended ? 0 : await this.#member.settled('named')
    if (this.#clock.now() > began) await this.#awaitFirstRead()
    if (this.#failure !== undefined) throw this.#failure
    if (dispatcher === undefined || this.#ended)
      throw new GrapevineError('PeerClosed', 'the queue is closed on this peer', {})
    this.#dispatcher = dispatcher
    return { dispatcher, leftMs }
  }

  /**
   * Waits briefly until the member has read the records of its new slots. Otherwise the first `receive()` call could
   * get too few records, or miss records with a higher priority.
   */
  async #awaitFirstRead(): Promise<void> {
    for (const end = this.#clock.now() + firstReadMs; this.#member.isReading && this.#clock.now() < end; )
      await sleep(this.#clock, 1)
  }

  /**
   * Resolves with up to `max` records as soon as any are available. Resolves with an empty list if no record arrives
   * within `waitMs`. Rejects if joining the group fails; see `Member.join` for the errors.
   */
  async ask({ max, runs, selector }: Wanted, waitMs: number, signal?: AbortSignal): Promise<ReceivedRecord[]> {
    const joining = raceSignal(this.#joinGroup(), signal)
    const joined = await (this.#member.isHeldBack
      ? waitAtMost(this.#clock, waitMs + limits.restoredAloneMs, joining)
      : joining)
    if (joined === undefined) return []
    const { dispatcher, leftMs } = joined
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const onAbort = () => call.end()
      const call: PendingReceive = {
        max,
        runs,
        selector,
        records: [],
        end: (error) => {
          if (!this.#calls.delete(call)) return
          timer?.cancel()
          call.picking?.leave()
          signal?.removeEventListener('abort', onAbort)
          if (error !== undefined) reject(error)
          else if (signal?.aborted && call.records.length === 0) reject(signal.reason)
          else resolve(call.records)
        },
      }
      signal?.addEventListener('abort', onAbort)
      this.#calls.add(call)
      const isOver = () => !this.#calls.has(call)
      timer = this.#clock.after(waitMs, () => {
        this.#confirmEmpty(dispatcher, leftMs, isOver)
          .then(() => call.picking?.settled())
          .then(() => call.end(), call.end)
      })
      dispatcher.serve()
      // Borrow from other members in a microtask, so that this member's own slots are tried first.
      queueMicrotask(() => this.onOffer())
    })
  }

  /**
   * Gives other members time to offer us their records, before `receive()` concludes that the queue is empty. The wait
   * ends early if `isOver` returns true.
   */
  async #confirmEmpty(dispatcher: Dispatcher, leftMs: number, isOver: () => boolean): Promise<void> {
    let left = await this.#member.settled('there', leftMs)
    const end = this.#clock.now() + handoverMs
    let ms = 0
    do {
      // Check the slot holders again, because a member may have left in the meantime.
      if (ms > 0) left = await this.#member.settled('there', Math.max(0, left))
      await this.#member.queue.othersOffered(isOver).catch(expecting(...operatingErrors))
      // Give records that have just arrived at this peer a moment to reach this receiver.
      do {
        await sleep(this.#clock, ms)
        ms = pollMs
      } while (this.#hasIncomingRecords(dispatcher) && !isOver())
    } while (!isOver() && this.#member.queue.isHandingOver && this.#clock.now() < end)
  }

  /**
   * Borrows records from another member. This happens only if `receive()` calls are waiting, and this member's own
   * slots have no records for them.
   */
  onOffer(): void {
    const dispatcher = this.#dispatcher
    for (const call of this.#calls) call.picking ??= this.#startPicking(call)
    if (dispatcher === undefined || this.#borrowing || dispatcher.assignedCount(this) > this.#unsettled.size) return
    let wanted = 0
    for (const { max, records } of this.#eligibleCalls()) if (records.length === 0) wanted += max
    const runs = this.takesRuns
    const borrowed =
      wanted > 0 ? this.#member.queue.borrow(Math.min(wanted, limits.groupConcurrencyMax), runs) : undefined
    if (borrowed === undefined) return
    this.#isRun = runs
    this.#borrowing = true
    const taken = borrowed.then((loaded) => {
      this.#borrowing = false
      this.#borrowed.push(...loaded)
      this.#serveCalls()
      const settler = this.#member.queue.borrowed
      for (const { delivery } of this.#borrowed.splice(0)) settler?.returnUnused(delivery)
      this.onOffer()
    })
    taken.catch(this.#member.tasks.reporting('borrow records'))
  }

  #startPicking(call: PendingReceive): Picking | undefined {
    const onPicked = (picked: readonly PickedRecord[]) => {
      for (const { loaded, handler } of picked)
        if (handler.deliver(loaded.delivery)) call.records.push(this.#received(loaded, handler))
      if (call.records.length > 0) call.end()
    }
    const taker = { keepsGroups: false, pickRoom: () => call.max, onPicked }
    return this.#member.pickersFor(call.selector)?.join(taker, call.selector ?? 'grouped')
  }

  push(loaded: LoadedRecord): void {
    this.#unsettled.add(loaded.delivery)
    this.#ready.push(loaded)
    // Serve the waiting calls in a microtask, so that a call gets all records that the dispatcher pushes in one go.
    if (this.#ready.length === 1) queueMicrotask(() => this.#onPushed())
  }

  onBeat(now: number): void {
    const isUsed = this.#calls.size + this.#unsettled.size > 0 || this.#member.queue.borrowed?.isIdle === false
    this.#idleSince = isUsed ? undefined : (this.#idleSince ?? now)
    if (this.#isNeeded) this.#neededAt = now
  }

  isStalled(since: number): boolean {
    if (this.#idleSince === undefined) return false
    if (this.#member.queue.holdsUpRecords(since) && !this.#member.options.settings.quorum)
      return this.#idleSince <= since
    return Math.max(this.#idleSince, this.#neededAt) <= since - standbyMs
  }

  takeBack(): LoadedRecord[] {
    this.#idleSince = undefined
    return this.#ready.splice(0)
  }

  onRevoked(delivery: Delivery): void {
    if (!this.#unsettled.delete(delivery)) return
    this.#ready = this.#ready.filter((loaded) => loaded.delivery !== delivery)
  }

  fail(error: unknown): void {
    this.#failure = error
    this.end()
  }

  end(): void {
    if (this.#ended) return
    this.#ended = true
    const error = this.#failure ?? new GrapevineError('PeerClosed', 'the queue is closed on this peer', {})
    for (const call of [...this.#calls]) call.end(error)
    this.#dispatcher?.leave(this, this.takeBack())
    this.#member.leave(this)
  }

  /**
   * Whether the receiver must stay in the group even while it is idle. There are two reasons to stay:
   * - The queue has delayed records. `stats()` gets the number of delayed records from the members' heartbeats, so it
   *   could not report that number if all members left.
   * - The queue has the option `quorum`, which makes the group's members its voters. If all members left, each side of
   *   a network partition could form its own majority.
   */
  get #isNeeded(): boolean {
    return this.#member.queue.counts().delayed > 0 || this.#member.options.settings.quorum
  }

  #isInFlight(delivery: Delivery): boolean {
    const isPicked = delivery.assignedTo !== undefined
    return this.#unsettled.has(delivery) || isPicked || this.#member.queue.borrowed?.isHeld(delivery) === true
  }

  #hasIncomingRecords(dispatcher: Dispatcher): boolean {
    return this.#borrowing || this.#member.isReading || dispatcher.assignedCount(this) > this.#unsettled.size
  }

  /**
   * Distributes newly arrived records among the waiting `receive()` calls. Surplus records go back to the dispatcher,
   * so that other peers can get them.
   */
  #onPushed(): void {
    this.#serveCalls()
    for (const { delivery } of this.#ready.splice(0)) this.#dispatcher?.returnUnused(delivery)
    if (this.#calls.size > 0) this.#dispatcher?.serve()
  }

  #serveCalls(): void {
    const waiting = this.#unselective()
    const calls = this.#isRun ? waiting.filter(({ runs }) => runs).slice(0, 1) : waiting
    for (const call of calls) {
      while (call.records.length < call.max) {
        const record = this.#next()
        if (record === undefined) break
        call.records.push(record)
      }
      if (call.records.length > 0) call.end()
    }
  }

  #next(): ReceivedRecord | undefined {
    for (let loaded = this.#ready.shift(); loaded !== undefined; loaded = this.#ready.shift())
      if (this.#dispatcher?.deliver(loaded.delivery)) return this.#received(loaded, this.#dispatcher)
    const { borrowed } = this.#member.queue
    for (let loaded = this.#borrowed.shift(); loaded && borrowed; loaded = this.#borrowed.shift())
      if (borrowed.deliver(loaded.delivery)) return this.#received(loaded, borrowed)
    return undefined
  }

  #received(loaded: LoadedRecord, handler: AckHandler): ReceivedRecord {
    return { loaded, settler: new LateSettler(handler, this.#member.receipts) }
  }
}
