/** The life of one message on the leader: it is lent, and then acknowledged, returned or given up. */

import { limits } from '../../../base/limits.ts'
import type { DeadReason } from '../../../base/types.ts'
import { type Act, type ClientDefaults, type CommitRequest, isMover, type Lost, type TakeRequest } from '../calls.ts'
import { isKept } from '../dead-letter.ts'
import type { Indexed } from '../index/queue-index.ts'
import { backoffMsOf } from '../rules.ts'
import { receivesMaxOf } from '../settings.ts'
import type { Ending } from './jobs.ts'
import type { QueueLeader } from './leader.ts'
import type { Note, QueueState } from './queue-state.ts'

const undelivered: Note = { state: 'returned', attempt: 0, token: 0, firstAt: 0, until: 0 }
/** Smaller corrections of the clock are not worth a pass over the loans. */
const clockStepMsMin = 1_000

const completed: Ending = { state: 'completed' }

export class Loans {
  readonly #leader: QueueLeader
  readonly #state: QueueState
  #last = undelivered
  /** The offset after the last message that a consumer may have seen. */
  #seenEnd = 0

  constructor(leader: QueueLeader) {
    this.#leader = leader
    this.#state = leader.state
  }

  /** Adds a message to the index, in the state that its note describes. */
  add(offset: number, message: Indexed, notBefore: number, note: Note | undefined): void {
    const { index } = this.#state
    const { now, settings, deadLetters } = this.#leader
    const { state, until } = note ?? undelivered
    // A consumer could not extend its visibility timeouts while the queue had no leader.
    const earliest = settings.keepInFlight ? 0 : now + limits.logLeaseMs
    const from = Math.max(until, notBefore)
    if (state === 'lent') index.add(offset, message, 'lent', Math.max(until, earliest))
    else if (state !== 'lapsed' && state !== 'returned') {
      index.add(offset, message, 'dying')
      deadLetters.add(offset)
    } else if (from > now) index.add(offset, message, 'delayed', from)
    else index.add(offset, message, 'ready')
    if (note !== undefined) this.#state.restore(offset, note)
  }

  /** Call this when the index is complete. A finished message counts as seen. */
  onLoaded(): void {
    const { index } = this.#state
    let end = this.#leader.committedEnd
    while (index.standingOf(end - 1) !== undefined && !index.noteOf(end - 1)?.attempt) end--
    this.#seenEnd = end
  }

  /** Returns the note of a message that was delivered before it moved into the log. */
  noteOfMoved(attempts: number): Note | undefined {
    // The move may have cut the message's last delivery short, so one delivery always remains.
    const attempt = Math.min(attempts, receivesMaxOf(this.#leader.settings) - 1)
    return attempt > 0 ? this.#shared({ ...undelivered, attempt }) : undefined
  }

  /**
   * Lends a ready message, unless it has used up its deliveries. The visibility timeout starts later, with `start`, so
   * that a slow commit does not use it up. `like` is a note that the message may share.
   */
  lend(offset: number, { holder, number, defaults: asked }: TakeRequest, like: Note | undefined): Note | undefined {
    const { now, settings, partition } = this.#leader
    const before = this.#state.index.noteOf(offset) ?? undelivered
    // A move may leave the message here, which must not change its limit on deliveries.
    const defaults = isMover(holder) ? before.defaults : asked
    const isFree = this.#state.index.standingOf(offset) === 'ready' && before.state !== 'lent'
    if (!partition.invariants.check(isFree, 'loan: only a ready message without a holder is lent')) return undefined
    if (before.attempt >= this.#receivesMax(defaults ?? before.defaults)) {
      this.giveUp(offset, 'max-receives')
      return undefined
    }
    if (before.state === 'lapsed') this.#state.revoke(offset, before.token)
    const { remarks } = before
    const attempt = before.attempt + 1
    const firstAt = before.firstAt || now
    const until = now + settings.visibilityMs
    const token = Math.max(partition.registers.version + (this.#state.facts.tokenBase ?? 0), before.token) + 1
    const isOvertaken = (this.#isUnused(offset) && offset + 1 < this.#seenEnd) || undefined
    const lent: Note = { state: 'lent', attempt, token, firstAt, until, holder, number, isOvertaken, defaults, remarks }
    const note = this.#shared(lent, like)
    this.#seenEnd = Math.max(this.#seenEnd, offset + 1)
    this.#state.change(offset, 'lent', note, Number.POSITIVE_INFINITY)
    return note
  }

  start(offset: number): void {
    const isLent = this.#state.index.standingOf(offset) === 'lent'
    if (!this.#leader.partition.invariants.check(isLent, 'loan: only a lent message is delivered')) return
    this.#state.index.setDeadline(offset, this.#leader.now + this.#leader.settings.visibilityMs)
  }

  /** Applies an act to one of its messages. Returns the reason if the delivery has ended. */
  settle({ verb, token, ms, evenIfReturned, text }: Act, offset: number): Lost | undefined {
    const { index, purgedEnd } = this.#state
    const standing = index.standingOf(offset)
    const note = index.noteOf(offset)
    // A consumer cannot know about a purge, so it may settle a purged message.
    if (standing === undefined && (verb === 'finish' || offset < purgedEnd)) return undefined
    if (standing === undefined) return this.#state.isRevoked(offset, token) ? 'expired' : 'settled'
    if (verb === 'finish') {
      this.finish(offset, completed)
      return undefined
    }
    if (note?.token !== token) return 'expired'
    if (note.commit !== undefined) return verb === 'extend' ? undefined : 'settled'
    if (standing === 'dying') return note.state === verb ? undefined : 'expired'
    if (note.state === 'returned' && !evenIfReturned) return 'settled'
    // Other messages may have taken the place of one whose lease has lapsed.
    if (verb === 'extend' && standing !== 'lent' && !this.#leader.throttle.admits(offset)) return 'expired'
    if (verb === 'ack') this.finish(offset, text === undefined ? completed : { state: 'completed', result: text })
    else if (verb === 'unused' || verb === 'pause') this.unlend(offset)
    else if (verb === 'extend') this.#extend(offset, note, ms, text)
    else {
      if (text !== undefined) this.#addError(offset, note, text)
      if (verb === 'nack') this.takeBack(offset, 'returned', ms)
      else this.giveUp(offset, verb)
    }
    if (verb === 'pause') this.#leader.throttle.pause(ms)
    return undefined
  }

  /** Removes a message for good. */
  finish(offset: number, ending: Ending): void {
    this.#leader.jobs.onEnded(offset, ending)
    this.#state.finish(offset)
  }

  #extend(offset: number, note: Note, ms: number, progress: string | undefined): void {
    const isShown = progress !== undefined && this.#leader.jobs.has(offset)
    const remarks = isShown ? { ...note.remarks, progress } : note.remarks
    this.#state.change(offset, 'lent', this.#shared({ ...note, state: 'lent', until: this.#leader.now + ms, remarks }))
  }

  /** The caller must store the note, by changing the message's standing. A dead letter shows only the last error. */
  #addError(offset: number, note: Note, error: string): void {
    const kept = this.#leader.jobs.has(offset) ? limits.jobErrorsKept : 1
    const errors = [...(note.remarks?.errors ?? []), error].slice(-kept)
    this.#state.restore(offset, { ...note, remarks: { ...note.remarks, errors } })
  }

  /** Applies one step of a commit. Returns false, and changes nothing, if the step needs a delivery that has ended. */
  commit({ id, step, deliveries }: CommitRequest, isRepeat: boolean): boolean {
    const { index } = this.#state
    const isHeld = ([offset, token]: (typeof deliveries)[number]) => {
      const note = index.noteOf(offset)
      return note?.token === token && (note.state === 'lent' || note.state === 'lapsed') && (note.commit ?? id) === id
    }
    // The first copy of the request may have acknowledged the messages.
    if (step === 'ack' && isRepeat && deliveries.every(([at]) => index.standingOf(at) === undefined)) return true
    if (step === 'ack') return deliveries.every(isHeld)
    if (step === 'reserve' && !deliveries.every(isHeld)) return false
    const until = this.#leader.now + limits.commitReserveMs
    for (const [offset] of deliveries) {
      const note = index.noteOf(offset) as Note
      if (step === 'reserve')
        this.#state.change(offset, 'lent', this.#shared({ ...note, state: 'lent', until, commit: id }))
      else if (index.noteOf(offset)?.commit !== id) continue
      else if (step === 'finish') this.finish(offset, completed)
      else this.takeBack(offset, 'returned')
    }
    return true
  }

  /** Whether the message has been delivered before, and its next delivery is its last. */
  isLastTry(offset: number): boolean {
    const attempt = this.#state.index.noteOf(offset)?.attempt
    return attempt !== undefined && attempt > 0 && attempt + 1 === receivesMaxOf(this.#leader.settings)
  }

  isReserved(offset: number): boolean {
    return this.#state.index.noteOf(offset)?.commit !== undefined
  }

  /** Takes a message back after a failed delivery. */
  takeBack(offset: number, state: 'lapsed' | 'returned', delayMs = 0): void {
    if (!this.#checkReturn(offset)) return
    const { now, settings, rules, logs, jobs } = this.#leader
    const lent = this.#state.index.noteOf(offset) as Note
    if (state === 'lapsed' && isMover(lent.holder)) {
      this.#state.revoke(offset, lent.token)
      this.unlend(offset)
      return
    }
    if (state === 'lapsed' && jobs.has(offset))
      this.#addError(offset, this.#state.index.noteOf(offset) as Note, 'the worker or its peer stopped answering')
    const { attempt, token, firstAt, defaults, remarks } = this.#state.index.noteOf(offset) as Note
    const keepsPlace = this.#leader.isOrdered || (rules.keepPlace ?? defaults === 'keeps-place')
    if (attempt >= this.#receivesMax(defaults)) {
      if (state === 'lapsed') this.#state.revoke(offset, token)
      this.giveUp(offset, 'max-receives')
      return
    }
    const waitMs = delayMs || backoffMsOf(rules, attempt, logs.random)
    // As in SQS, a FIFO group whose message has timed out goes behind the other groups.
    if (state === 'returned' ? !keepsPlace : settings.keepInFlight && this.#leader.isFifo)
      this.#state.index.sendToBack(offset)
    const note = this.#shared({
      state,
      attempt,
      token,
      firstAt,
      defaults,
      remarks,
      until: waitMs > 0 ? now + waitMs : 0,
    })
    this.#state.change(offset, waitMs > 0 ? 'delayed' : 'ready', note)
  }

  /** Takes back a message that no application has seen. */
  unlend(offset: number): void {
    if (!this.#checkReturn(offset)) return
    const { attempt, token, firstAt, defaults, remarks } = this.#state.index.noteOf(offset) as Note
    const earlier = { ...undelivered, attempt: attempt - 1, token, firstAt, defaults, remarks }
    const note = attempt > 1 ? this.#shared(earlier) : undelivered
    this.#state.change(offset, 'ready', note)
    while (this.#isUnused(this.#seenEnd - 1)) this.#seenEnd--
  }

  /** Whether the message was lent, and has come back before any application saw it. */
  #isUnused(offset: number): boolean {
    return this.#state.index.noteOf(offset)?.attempt === 0
  }

  giveUp(offset: number, state: DeadReason): void {
    const { attempt, token, firstAt, remarks } = this.#state.index.noteOf(offset) ?? undelivered
    if (isKept(this.#leader.settings, state)) {
      this.#state.change(offset, 'dying', this.#shared({ state, attempt, token, firstAt, remarks, until: 0 }))
      this.#leader.deadLetters.add(offset)
    } else this.finish(offset, { state: 'failed', reason: state })
  }

  /** Gives up a message for a reason that no consumer has given. */
  fail(offset: number, error: string): void {
    this.#addError(offset, this.#state.index.noteOf(offset) ?? undelivered, error)
    this.giveUp(offset, 'rejected')
  }

  /** Call this when `maxReceives` has changed. */
  giveUpExhausted(): void {
    const { index } = this.#state
    for (const offset of index.offsets()) {
      const note = index.noteOf(offset)
      const isWaiting = note?.state === 'returned' || note?.state === 'lapsed'
      if (isWaiting && note.attempt >= this.#receivesMax(note.defaults)) this.giveUp(offset, 'max-receives')
    }
  }

  /** A visibility timeout keeps its length when the wall clock is set. */
  followClock(stepMs: number): void {
    if (Math.abs(stepMs) < clockStepMsMin) return
    for (const offsets of this.#state.held.values())
      for (const offset of offsets) this.#state.index.postpone(offset, stepMs)
  }

  #receivesMax(defaults: ClientDefaults | undefined): number {
    const { rules, settings } = this.#leader
    return defaults !== undefined && rules.maxReceives === undefined
      ? Number.POSITIVE_INFINITY
      : receivesMaxOf(settings)
  }

  #checkReturn(offset: number): boolean {
    const { index } = this.#state
    const mayReturn = index.noteOf(offset) !== undefined && index.standingOf(offset) !== 'dying'
    return this.#leader.partition.invariants.check(mayReturn, 'loan: a finished or dead message never returns')
  }

  /** Returns `like` if it equals `note`, so that the two messages are stored as one run. */
  #shared(note: Note, like = this.#last): Note {
    const isSameLoan = like.token === note.token && like.holder === note.holder && like.number === note.number
    const isSameTime = like.until === note.until && like.firstAt === note.firstAt
    const isSameState =
      like.state === note.state && like.commit === note.commit && like.isOvertaken === note.isOvertaken
    const isSameAttempt =
      like.attempt === note.attempt && like.defaults === note.defaults && like.remarks === note.remarks
    this.#last = isSameLoan && isSameTime && isSameState && isSameAttempt ? like : note
    return this.#last
  }
}
