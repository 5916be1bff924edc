/** Checks G3: the records of a feed arrive in the order in which they were published. */
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, givenUp, type Judge, nameOf, type Violation } from './judge.ts'

export class FeedOrder implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const gone = givenUp(this.#evidence)
    return this.#evidence.history.readings.map(({ peer, deliveries }) =>
      tally('G3', 'deliveries are in feed order', deliveries, ({ at }) =>
        gone.get(peer)?.some((when) => when <= at) ? 'a repair was given up' : undefined,
      ),
    )
  }

  verdict(): Violation[] {
    const { history } = this.#evidence
    const gone = givenUp(this.#evidence)
    const violations: Violation[] = []
    for (const reading of history.readings) {
      const last = new Map<string, number>()
      for (const { feed, index, id, at } of reading.deliveries) {
        const before = last.get(feed)
        // If a peer gave up on repairing damaged records and fetches them later, they arrive out of order.
        if (before !== undefined && index < before && !gone.get(reading.peer)?.some((when) => when <= at))
          violations.push({
            promise: 'G3',
            at,
            text: `${nameOf(reading)} got ${feed}/${index} after ${feed}/${before}`,
            ids: [id ?? -1, reading.number],
          })
        last.set(feed, Math.max(index, before ?? 0))
      }
    }
    return violations.slice(0, 10)
  }

  pending(): string[] {
    return []
  }
}
