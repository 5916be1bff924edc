/**
 * Sends this peer's settlements for one queue to the leader, in order. One call is in flight at a time. Without a
 * leader, the callers get `NoMajority`, but their settlements are still sent when a leader is back.
 */

import { GrapevineError, isError } from '../../../../base/errors.ts'
import { limits } from '../../../../base/limits.ts'
import { Round, Rounds } from '../../../log-progress/rounds.ts'
import { type Act, encodeAct, type Holder, type Lost, settleCall } from '../calls.ts'
import type { LogQueue } from './queue.ts'

class QueueRound extends Round {
  readonly acts: Act[] = []
  readonly hurried: [Holder, number][] = []
  readonly left: Holder[] = []
  readonly lost = new Map<string, Lost>()
  /** Unlike `ended`, this waits through the times without a leader. */
  readonly sent = Promise.withResolvers<void>()
  isPatient = true
  sends = 0
}

export class Settler extends Rounds<QueueRound> {
  readonly #queue: LogQueue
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
    await round.outcome.promise
    return round.lost.get(key)
  }

  /** For callers that do not ask whether the delivery had ended. */
  settlePatiently(act: Act): Promise<void> {
    return this.#add(act).outcome.promise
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
      const message = `too many acknowledgements are waiting for the leader of queue ${this.#queue.name}: try again later`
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
    for (;;) {
      try {
        await this.#ask(round)
      } catch (error) {
        for (const each of this.rounds) {
          each.isOpen = false
          each.outcome.reject(error)
        }
        if (isError(error, 'NoMajority')) continue
      }
      this.#acts -= round.acts.length
      if (this.#lastReturn === round) this.#lastReturn = undefined
      round.sent.resolve()
      return
    }
  }

  async #ask(round: QueueRound): Promise<void> {
    const { acts, hurried, left } = round
    const isPatient =
      round.isPatient && round !== this.#lastReturn && left.length === 0 && this.#queue.consumers.size > 0
    const request = () => ({ acts: acts.map(encodeAct), hurried, left, isPatient, isRepeat: round.sends++ > 0 })
    const { lost, inFlight } = await this.#queue.ask(settleCall, request)
    this.#queue.onInFlight(inFlight)
    for (const [act, offset, reason] of lost) round.lost.set(`${act}/${offset}`, reason)
  }
}
