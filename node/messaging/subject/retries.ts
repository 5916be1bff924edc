/**
 * Remembers where the log has messages that were published again after a peer failed. The originals appear when that
 * peer returns, and can be far more than each subscriber remembers. See docs/internals/topics.md, "Exactly once".
 */
import { limits } from '../../base/limits.ts'
import { setBounded } from '../../base/wire/maps.ts'

export class Retries {
  /** The offset of the first retry with each deduplication id. */
  readonly #offsets = new Map<string, number>()

  add(id: string, offset: number): void {
    if (this.hasBefore(id, offset)) return
    setBounded(this.#offsets, id, offset, limits.subjectRetriesMax)
  }

  /** Subscribers read the log in order, so a subscriber at `offset` has already passed an earlier retry. */
  hasBefore(id: string, offset: number): boolean {
    return (this.#offsets.get(id) ?? offset) < offset
  }
}
