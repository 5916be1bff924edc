/**
 * Serves the takers on this peer that have the same selector. In each round, the picker chooses candidates, requests
 * them from the holders of their slots, and divides the granted records among the takers.
 */

import { sleep } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { SteadyClock } from '../../../storage/feed/steady.ts'
import type { Delivery } from '../delivery/delivery.ts'
import { expiryOf } from '../delivery/queued-record.ts'
import { WakeTimer } from '../delivery/wake-timer.ts'
import type { Candidate, PickedRecord, Taker } from './candidate.ts'
import { Choice, type ChoiceInput, type Standing } from './choice.ts'
import type { Finder } from './finder.ts'
import { GroupOwners } from './group-owners.ts'

/** A candidate that was not requested after all has no entry. */
export type Answers = Map<Candidate, PickedRecord | 'refused'>

export interface PickerParts extends Pick<ChoiceInput, 'byKey' | 'isPreferred'> {
  clock: SteadyClock
  wallTime(): number
  /** Returns the standing of a candidate that is neither `gone` nor `ours`. */
  standingOf(candidate: Candidate): Standing
  /** Whether a picked record is still with its taker. */
  isHeld(delivery: Delivery): boolean
  /** Requests at most `max` of the candidates from each holder. Never rejects. */
  request(candidates: readonly Candidate[], max: number): Promise<Answers>
}

/** Where a picker's candidates are filed. */
export interface Source {
  readonly finder: Finder
  readonly key: string
}

export class Picker {
  /** The takers, in the order of their next turn. */
  readonly takers = new Set<Taker>()
  source: Source
  /** True if the last round stopped at a record whose slot is moving, or whose holder is slow to answer. */
  isHeldUp = false
  readonly #parts: PickerParts
  readonly #onFull: () => void
  readonly #owners = new GroupOwners()
  readonly #timer: WakeTimer
  #running: Promise<void> | undefined
  #again = false
  #hasBegun = false

  /** `onFull` is called when the takers need more candidates, but the finder has no room for more. */
  constructor(parts: PickerParts, source: Source, onFull: () => void) {
    this.#parts = parts
    this.source = source
    this.#onFull = onFull
    this.#timer = new WakeTimer(parts.clock, this.wake)
  }

  /** Resolves when the current scan or round has ended. Undefined if the picker is idle. */
  get busy(): Promise<void> | undefined {
    return this.#running ?? this.source.finder.scanning
  }

  readonly wake = (): void => {
    this.#again = true
    this.#running ??= this.#run()
  }

  remove(taker: Taker): void {
    this.takers.delete(taker)
    this.#owners.forget(taker)
    this.wake()
  }

  /** Called for each candidate that leaves the finder. */
  readonly onRemoved = (candidate: Candidate): void => {
    const { group, taken } = candidate
    const hasExpired = expiryOf(candidate) <= this.#parts.wallTime()
    if (group !== undefined && taken === undefined && !hasExpired) this.#disown(group)
  }

  close(): void {
    this.takers.clear()
    this.#timer.close()
    this.source.finder.unwant(this.source.key)
  }

  async #run(): Promise<void> {
    // The first round waits for the scan, which may find records of a higher priority. Later rounds wait only for a
    // microtask, so that one round serves many calls of `wake`.
    const { finder, key } = this.source
    if (!this.#hasBegun) finder.want(key, this.wake)
    await (this.#hasBegun ? undefined : finder.scanning)
    this.#hasBegun = true
    while (this.#again) {
      this.#again = false
      const rooms = this.#rooms()
      this.isHeldUp = false
      if (rooms.size === 0) continue
      const { chosen, examined, isHeldUp } = this.#choose(rooms)
      this.isHeldUp = isHeldUp
      // A long list of records that belong to other consumers must not be searched again for every new record.
      const pauseMs = chosen.length === 0 ? Math.floor(examined / limits.groupPickSearchedPerMs) : 0
      if (pauseMs > 0) await sleep(this.#parts.clock, pauseMs)
      if (chosen.length === 0) continue
      const room = [...rooms.values()].reduce((sum, each) => sum + each, 0)
      this.#divide(chosen, await this.#parts.request(chosen, Math.min(room, chosen.length)))
      this.#again = true
      await this.#parts.clock.breathe()
    }
    this.#running = undefined
  }

  #rooms(): Map<Taker, number> {
    const rooms = new Map<Taker, number>()
    for (const taker of this.takers) {
      const room = Math.min(taker.pickRoom(), limits.groupPickMax)
      if (room > 0) rooms.set(taker, room)
    }
    return rooms
  }

  #choose(rooms: Map<Taker, number>): Choice {
    const { clock, wallTime, isHeld, standingOf } = this.#parts
    const { finder, key } = this.source
    const wallNow = wallTime()
    const choice = new Choice({
      ...this.#parts,
      now: clock.now(),
      candidates: finder.listOf(key),
      rooms,
      owners: this.#owners,
      standingOf: (candidate) => {
        if (candidate.taken !== undefined && isHeld(candidate.taken.delivery)) return 'ours'
        if (!finder.isGone(candidate, wallNow)) return standingOf(candidate)
        this.onRemoved(candidate)
        return 'gone'
      },
    })
    finder.prune(key, choice.goneEnd)
    if (choice.nextAt < Number.POSITIVE_INFINITY) this.#timer.wakeAt(choice.nextAt)
    if (choice.isShort) finder.want(key, this.wake)
    if (choice.isShort && finder.isFull) this.#onFull()
    return choice
  }

  #divide(chosen: readonly Candidate[], answers: Answers): void {
    const rooms = this.#rooms()
    const shares = new Map<Taker, PickedRecord[]>()
    /** The groups that miss a record. Their later records must go back. */
    const broken = new Set<string | undefined>()
    let isBlocked = false
    for (const candidate of chosen) {
      const { group } = candidate
      const answer = answers.get(candidate)
      if (answer === 'refused' && this.#onRefused(candidate) === 'blocking') isBlocked = true
      const isInOrder = !isBlocked && (group === undefined || !broken.has(group))
      const taker = typeof answer === 'object' && isInOrder ? this.#takerFor(group, rooms) : undefined
      if (typeof answer !== 'object' || taker === undefined) {
        broken.add(group)
        if (typeof answer === 'object') answer.handler.returnUnused(answer.loaded.delivery)
        continue
      }
      candidate.taken = { taker, delivery: answer.loaded.delivery }
      candidate.refusals = 0
      candidate.blocksUntil = undefined
      if (group !== undefined && taker.keepsGroups && !this.#parts.byKey) this.#owners.set(group, taker)
      else broken.add(group)
      const share = shares.get(taker) ?? []
      shares.set(taker, share)
      share.push(answer)
      this.#endTurn(taker, rooms)
    }
    for (const [taker, share] of shares) taker.onPicked(share)
  }

  #takerFor(group: string | undefined, rooms: Map<Taker, number>): Taker | undefined {
    const owner = group === undefined ? undefined : this.#owners.get(group)
    if (typeof owner === 'object') return rooms.has(owner) ? owner : undefined
    const loadOf = (taker: Taker) => (group === undefined ? 0 : this.#owners.countOf(taker))
    const isBefore = (a: Taker, b: Taker) => ((a.priority ?? 0) - (b.priority ?? 0) || loadOf(b) - loadOf(a)) > 0
    let best: Taker | undefined
    for (const taker of rooms.keys()) if (!taker.isOutranked && (!best || isBefore(taker, best))) best = taker
    return best
  }

  #endTurn(taker: Taker, rooms: Map<Taker, number>): void {
    const room = (rooms.get(taker) ?? 1) - 1
    rooms.delete(taker)
    if (room > 0) rooms.set(taker, room)
    this.takers.delete(taker)
    this.takers.add(taker)
  }

  /**
   * If no other consumer has the refused record, its holder is slow or has died. Later records then wait for a while,
   * so that they do not overtake the record.
   */
  #onRefused(candidate: Candidate): 'blocking' | 'skipped' {
    const { clock, wallTime, standingOf, byKey } = this.#parts
    const now = clock.now()
    const waitMs = Math.min(limits.groupPickRetryMsMin * 2 ** candidate.refusals++, limits.groupPickRetryMsMax)
    candidate.retryAt = now + waitMs
    candidate.taken = undefined
    if (byKey || this.source.finder.isGone(candidate, wallTime())) return 'skipped'
    if (['free', 'unheld'].includes(standingOf(candidate))) candidate.blocksUntil ??= now + limits.groupPickOrderMs
    else if (candidate.blocksUntil === undefined) return 'skipped'
    // The slow holder may have lent the record to us after all, in which case the record is on its way back.
    else candidate.blocksUntil = Math.min(candidate.blocksUntil, now + limits.groupLoanWaitMs)
    return candidate.blocksUntil > now ? 'blocking' : 'skipped'
  }

  #disown(group: string): void {
    if (!this.#parts.byKey) this.#owners.set(group, 'elsewhere')
  }
}
