/**
 * Sends this peer's settlements for one queue to the leader, in order. One call is in flight at a time, apart from
 * acknowledgements that nobody awaits: those linger at the leader until its next write. Without a leader, the callers
 * get `NoMajority`, but their settlements are still sent when a leader is back.
 */

import { lingering } from '../../../base/async.ts'
import { GrapevineError, isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { awaitedElsewhere } from '../../../base/tasks.ts'
import { Round, Rounds } from '../../log-progress/rounds.ts'
import { type Act, encodeAct, type Holder, type Lost, settleCall } from '../calls.ts'
import { titleOf } from '../catalog.ts'
import type { LogQueue } from './queue.ts'

class QueueRound extends Round {
  readonly acts: Act[] = []
  readonly hurried: [Holder, number][] = []
  readonly left: Holder[] = []
  readonly lost = new Map<string, Lost>()
  /** Unlike `ended`, this waits through the times without a leader. */
  readonly sent = Promise.withResolvers<void>()
  /** The outcome of the acts. A lingering round ends, and lets the next round go, before this is known. */
  readonly committed = Promise.withResolvers<void>()
  readonly isOver = this.committed.promise.catch(awaitedElsewhere)
  isPatient = true
  sends = 0
}

/** A consumer that acknowledges faster than its leader writes has its acknowledgements written together. */
const lingeringMax = 2

export class Settler extends Rounds<QueueRound> {
  readonly #queue: LogQueue
  readonly #lingering = new Set<QueueRound>()
  readonly #flush = (): unknown => this.done()
  #lastReturn: QueueRound | undefined
  #acts = 0

  constructor(queue: LogQueue) {
    super()
    this.#queue = queue
  }

  /** Resolves when the act is committed, or with the reason why its delivery had ended. */
  async settle(act: Act): Promise<Lost | undefined> {
    const round = this.#add(act)
    const key = `${round.acts.length - 1}/${act.offset}`
    round.isPatient = false
    await round.committed.promise
    return round.lost.get(key)
  }

  /** For callers that do not ask whether the delivery had ended. */
  settlePatiently(act: Act): Promise<void> {
    return lingering(this.#add(act).committed.promise, this.#flush)
  }

  override done(): Promise<void> | undefined {
    for (const round of this.rounds) round.isPatient = false
    if (this.#lingering.size === 0) return super.done()
    // Any request that is not patient makes the leader write.
    if (!this.rounds.at(-1)?.isOpen) this.#open().isPatient = false
    return Promise.all([super.done(), ...Array.from(this.#lingering, ({ isOver }) => isOver)]).then(() => undefined)
  }

  hurry(holder: Holder, number: number): void {
    this.#open().hurried.push([holder, number])
  }

  leave(holder: Holder): Promise<void> {
    const round = this.#open()
    round.left.push(holder)
    return round.ended
  }

  /** Resolves when the messages that were given back are in place again. Later messages must not overtake them. */
  returned(): Promise<void> | undefined {
    return this.#lastReturn?.sent.promise
  }

  #add(act: Act): QueueRound {
    if (this.#acts >= limits.queueSettlementsMax) {
      const message = `too many acknowledgements are waiting for the leader of ${titleOf(this.#queue.log)}: try again later`
      throw new GrapevineError('QueueFull', message, { limitBytes: 0 })
    }
    const round = this.#open()
    const last = round.acts.at(-1)
    const { verb, offset, token, ms, evenIfReturned } = act
    const isAlike = last?.verb === verb && last.token === token && last.ms === ms
    if (isAlike && last.evenIfReturned === evenIfReturned && last.offset + last.count === offset) last.count++
    else {
      round.acts.push(act)
      this.#acts++
    }
    if (verb === 'nack' || verb === 'unused') this.#lastReturn = round
    return round
  }

  #open(): QueueRound {
    const last = this.rounds.at(-1)
    return last?.isOpen && last.acts.length < limits.logLoansMax ? last : this.begin(new QueueRound())
  }

  protected async send(round: QueueRound): Promise<void> {
    const { acts, hurried, left } = round
    const isOnlyAcks = round !== this.#lastReturn && left.length + hurried.length === 0 && acts.length > 0
    round.isPatient &&= isOnlyAcks && this.#queue.consumers.size > 0
    if (!round.isPatient || this.#lingering.size >= lingeringMax) return this.#sendUntilAnswered(round, false)
    this.#lingering.add(round)
    this.#queue.logs.clock.tasks.run('acknowledge messages', this.#sendUntilAnswered(round, true))
  }

  async #sendUntilAnswered(round: QueueRound, lingers: boolean): Promise<void> {
    for (;;) {
      try {
        await this.#ask(round, lingers)
        round.committed.resolve()
      } catch (error) {
        round.committed.reject(error)
        for (const each of lingers ? [] : this.rounds) {
          each.isOpen = false
          each.outcome.reject(error)
          each.committed.reject(error)
        }
        if (isError(error, 'NoMajority')) continue
      }
      this.#acts -= round.acts.length
      this.#lingering.delete(round)
      if (this.#lastReturn === round) this.#lastReturn = undefined
      round.sent.resolve()
      return
    }
  }

  async #ask(round: QueueRound, lingers: boolean): Promise<void> {
    const { acts, hurried, left } = round
    const request = () => {
      const isRepeat = round.sends++ > 0
      // Whoever has asked for haste may have asked the previous leader.
      return {
        acts: acts.map(encodeAct),
        hurried,
        left,
        isPatient: round.isPatient,
        lingers: lingers && !isRepeat,
        isRepeat,
      }
    }
    const { lost, inFlight } = await this.#queue.ask(settleCall, request)
    this.#queue.onInFlight(inFlight)
    for (const [act, offset, reason] of lost) round.lost.set(`${act}/${offset}`, reason)
  }
}
