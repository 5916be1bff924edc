/** The leader's responses that wait for a commit. */

import type { Invariants } from '../../../base/invariant.ts'
import type { OnOutcomes } from '../contract.ts'
import type { AppendOutcome } from '../transport/message.ts'

interface Answer {
  /** The response is sent when all records before this offset are committed. */
  readonly end: number
  readonly outcome: AppendOutcome
  readonly onOutcomes: OnOutcomes
}

export class Answers {
  readonly #invariants: Invariants
  /** Sorted by `end`. */
  #waiting: Answer[] = []

  constructor(invariants: Invariants) {
    this.#invariants = invariants
  }

  /** Adds the response for the log's newest record. */
  push(answer: Answer): void {
    this.#waiting.push(answer)
  }

  /** Adds a response that waits for an earlier record. */
  insert(answer: Answer): void {
    const before = this.#waiting.findLastIndex(({ end }) => end <= answer.end)
    this.#waiting.splice(before + 1, 0, answer)
  }

  clear(): void {
    this.#waiting = []
  }

  /** Sends the responses that are due. Returns false if an assertion has failed. */
  send(committedEnd: number): boolean {
    if ((this.#waiting[0]?.end ?? Number.POSITIVE_INFINITY) > committedEnd) return true
    const due = new Map<OnOutcomes, AppendOutcome[]>()
    let count = 0
    for (const { end, outcome, onOutcomes } of this.#waiting) {
      if (end > committedEnd) break
      const named = 'offset' in outcome ? outcome.offset : 'conflict' in outcome ? outcome.conflict : null
      const isCommitted = named === null || named < committedEnd
      if (!this.#invariants.check(isCommitted, 'election 8: an answer names a committed record')) return false
      count++
      const outcomes = due.get(onOutcomes)
      if (outcomes === undefined) due.set(onOutcomes, [outcome])
      else outcomes.push(outcome)
    }
    this.#waiting = this.#waiting.slice(count)
    for (const [onOutcomes, outcomes] of due) onOutcomes(outcomes)
    return true
  }
}
