/**
 * Sends one consumer's acknowledgements and returns to the leader, in order. One call is in flight at a time, and the
 * settlements that arrive meanwhile share the next call.
 */
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import type { AcksInTransaction, Return, Settlements } from './calls.ts'

class Round {
  readonly acks = new OffsetSet()
  readonly transaction: AcksInTransaction | undefined
  readonly outcome = Promise.withResolvers<void>()
  returns: Return[] = []
  returnedRanges = 0

  constructor(transaction: AcksInTransaction | undefined) {
    this.transaction = transaction
    // Callers that want no confirmation ignore the promise.
    this.outcome.promise.catch(() => undefined)
  }

  get isFull(): boolean {
    return this.acks.rangeCount + this.returnedRanges >= limits.logUnackedMax
  }
}

export class Settler {
  /** Calls the leader, possibly several times, and reads the settlements anew each time. */
  readonly #send: (settlements: () => Settlements) => Promise<void>
  /** The first round is in flight. */
  readonly #rounds: Round[] = []
  #isSending = false

  constructor(send: (settlements: () => Settlements) => Promise<void>) {
    this.#send = send
  }

  /** The offsets whose settlement the leader has not confirmed. A new leader must not lend them to anybody else. */
  get unconfirmed(): OffsetRange[] {
    return this.#rounds.flatMap(({ acks, returns }) => [...acks.ranges(), ...returns.flatMap(({ ranges }) => ranges)])
  }

  ack(ranges: readonly OffsetRange[], transaction?: AcksInTransaction): Promise<void> {
    const round = this.#roundFor(transaction)
    for (const [from, to] of ranges) round.acks.add(from, to)
    return round.outcome.promise
  }

  giveBack(returned: Return): Promise<void> {
    const round = this.#roundFor(undefined)
    round.returns.push(returned)
    round.returnedRanges += returned.ranges.length
    return round.outcome.promise
  }

  dropReturns(): void {
    for (const round of this.#rounds) round.returns = []
  }

  /** Resolves when all settlements so far have been confirmed or have failed. */
  async done(): Promise<void> {
    await this.#rounds.at(-1)?.outcome.promise.catch(awaitedElsewhere)
  }

  #roundFor(transaction: AcksInTransaction | undefined): Round {
    const last = this.#rounds.at(-1)
    const isSame =
      last?.transaction?.producer === transaction?.producer &&
      last?.transaction?.transaction === transaction?.transaction &&
      last?.transaction?.isCumulative === transaction?.isCumulative
    if (last !== undefined && isSame && !last.isFull && (this.#rounds.length > 1 || !this.#isSending)) return last
    const round = new Round(transaction)
    if (this.#rounds.push(round) === 1) queueMicrotask(() => void this.#sendAll().catch(round.outcome.reject))
    return round
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    for (let round = this.#rounds[0]; round !== undefined; round = this.#rounds[0]) {
      const current = round
      const { acks, transaction, outcome } = current
      const sending = this.#send(() => ({ acks: acks.ranges(), returns: current.returns, transaction }))
      const failure = await sending.then(
        () => undefined,
        (error: unknown) => ({ error }),
      )
      this.#rounds.shift()
      if (failure === undefined) outcome.resolve()
      else outcome.reject(failure.error)
    }
    this.#isSending = false
  }
}
