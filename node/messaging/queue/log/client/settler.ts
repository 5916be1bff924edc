/**
 * Sends this peer's settlements for one queue to the leader, in order. One call is in flight at a time. Without a
 * leader, the callers get `NoMajority`, but their settlements are still sent when a leader is back.
 */
import { GrapevineError, isError } from '../../../../base/errors.ts'
import { limits } from '../../../../base/limits.ts'
import { awaitedElsewhere } from '../../../../base/tasks.ts'
import { type Act, type Holder, type Lost, settleCall } from '../calls.ts'
import type { LogQueue } from './queue.ts'

class Round {
  readonly acts: Act[] = []
  readonly hurried: [Holder, number][] = []
  readonly left: Holder[] = []
  readonly outcome = Promise.withResolvers<void>()
  readonly ended = this.outcome.promise.catch(awaitedElsewhere)
  readonly lost = new Map<string, Lost>()
  isPatient = true
  isOpen = true
  sends = 0
}

export class Settler {
  readonly #queue: LogQueue
  readonly #rounds: Round[] = []
  #lastReturn: Round | undefined
  #acts = 0

  constructor(queue: LogQueue) {
    this.#queue = queue
  }

  /** Resolves when the act is committed, or with the reason why its delivery had ended. */
  async settle(act: Act): Promise<Lost | undefined> {
    const round = this.#add(act)
    const key = `${round.acts.length - 1}/${act[1]}`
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

  /** Resolves when all settlements so far have been confirmed or have failed. */
  done(): Promise<void> | undefined {
    return this.#rounds.at(-1)?.ended
  }

  /** Like `done`, for the messages that were given back. Later messages must not overtake them. */
  returned(): Promise<void> | undefined {
    return this.#lastReturn?.ended
  }

  #add(act: Act): Round {
    if (this.#acts >= limits.queueSettlementsMax) {
      const message = `too many acknowledgements are waiting for the leader of queue ${this.#queue.name}: try again later`
      throw new GrapevineError('QueueFull', message, { limitBytes: 0 })
    }
    const round = this.#open()
    const last = round.acts.at(-1)
    const [verb, offset, , token, ms, evenIfReturned] = act
    const isAlike = last?.[0] === verb && last[3] === token && last[4] === ms && last[5] === evenIfReturned
    if (isAlike && last[1] + last[2] === offset) last[2]++
    else {
      round.acts.push(act)
      this.#acts++
    }
    if (verb === 'nack' || verb === 'unused') this.#lastReturn = round
    return round
  }

  #open(): Round {
    const last = this.#rounds.at(-1)
    if (last?.isOpen && last.acts.length < limits.logLoansMax) return last
    const round = new Round()
    if (this.#rounds.push(round) === 1) queueMicrotask(() => void this.#sendAll().catch(round.outcome.reject))
    return round
  }

  async #sendAll(): Promise<void> {
    for (let round = this.#rounds[0]; round !== undefined; round = this.#rounds[0]) {
      try {
        await this.#send(round)
      } catch (error) {
        for (const each of this.#rounds) {
          each.isOpen = false
          each.outcome.reject(error)
        }
        if (isError(error, 'NoMajority')) continue
      }
      this.#rounds.shift()
      this.#acts -= round.acts.length
      if (this.#lastReturn === round) this.#lastReturn = undefined
      round.outcome.resolve()
    }
  }

  async #send(round: Round): Promise<void> {
    const { acts, hurried, left } = round
    const isPatient =
      round.isPatient && round !== this.#lastReturn && left.length === 0 && this.#queue.consumers.size > 0
    round.isOpen = false
    const request = () => ({ acts, hurried, left, isPatient, isRepeat: round.sends++ > 0 })
    const { lost, inFlight } = await this.#queue.ask(settleCall, request)
    this.#queue.onInFlight(inFlight)
    for (const [act, offset, reason] of lost) round.lost.set(`${act}/${offset}`, reason)
  }
}
