/** Sends settlements to a leader in order. One round is in flight, and later settlements share the next round. */

import { awaitedElsewhere } from '../../base/tasks.ts'

export class Round {
  readonly outcome = Promise.withResolvers<void>()
  readonly ended = this.outcome.promise.catch(awaitedElsewhere)
  isOpen = true
}

export abstract class Rounds<R extends Round> {
  protected readonly rounds: R[] = []
  protected abstract send(round: R): Promise<void>

  /** Resolves when all settlements so far have been confirmed or have failed. */
  done(): Promise<void> | undefined {
    return this.rounds.at(-1)?.ended
  }

  protected begin(round: R): R {
    if (this.rounds.push(round) === 1) queueMicrotask(() => void this.#sendAll().catch(round.outcome.reject))
    return round
  }

  async #sendAll(): Promise<void> {
    for (let round = this.rounds[0]; round !== undefined; round = this.rounds[0]) {
      round.isOpen = false
      try {
        await this.send(round)
        round.outcome.resolve()
      } catch (error) {
        round.outcome.reject(error)
      }
      this.rounds.shift()
    }
  }
}
