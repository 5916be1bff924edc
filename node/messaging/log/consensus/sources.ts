/**
 * Finds the replica whose peer published most of the recent records. That replica is the preferred leader, because
 * appending through a leader on the same peer saves a network round trip.
 */
import type { ReplicaId } from './replica-id.ts'

/**
 * No replica is preferred until at least `recordsMin` records have been counted. When the total exceeds `recordsMax`,
 * every replica's count is halved, so that recent records matter more than old records. Neither value has been tuned.
 */
const [recordsMin, recordsMax] = [200, 2_000]

export class RecordSources {
  readonly #counts = new Map<ReplicaId, number>()
  #total = 0

  add(source: ReplicaId, records: number): void {
    this.#counts.set(source, (this.#counts.get(source) ?? 0) + records)
    this.#total += records
    if (this.#total <= recordsMax) return
    this.#total = 0
    for (const [each, count] of this.#counts) {
      const half = Math.floor(count / 2)
      this.#total += half
      if (half > 0) this.#counts.set(each, half)
      else this.#counts.delete(each)
    }
  }

  /** The replica from which more than half of the recently appended records came, or undefined if there is none. */
  get main(): ReplicaId | undefined {
    if (this.#total < recordsMin) return undefined
    for (const [source, count] of this.#counts) if (count > this.#total / 2) return source
    return undefined
  }
}
