/** Remembers the damaged offset ranges that a reader has skipped, so that it can read them after their repair. */
import type { StoredBatch, TopicLog } from '../../storage/store/topic-log.ts'

export class SkippedDamage {
  readonly #places = new Map<number, number>()

  add(from: number, to: number): void {
    this.#places.set(from, to)
  }

  async readRepaired(log: TopicLog, onBatch: (stored: StoredBatch) => void | Promise<void>): Promise<void> {
    for (const [from, to] of [...this.#places]) await this.#readPlace(log, from, to, onBatch)
  }

  async #readPlace(
    log: TopicLog,
    from: number,
    to: number,
    onBatch: (stored: StoredBatch) => void | Promise<void>,
  ): Promise<void> {
    for (let offset = from; offset < to; ) {
      const at = await log.at(offset)
      if (at === undefined || 'damaged' in at) return
      // The log has given up on the range, so this batch lies beyond it.
      if (at.offset >= to) break
      await onBatch(at)
      offset = at.nextOffset
    }
    this.#places.delete(from)
  }
}
