/** Follows the copies that one compaction has published, until enough peers have confirmed them. */
import type { FeedId, Receipt } from '../types.ts'

export class SentCopies {
  /** By feed, the index up to which all copies are confirmed. */
  readonly safe: Record<FeedId, number> = {}
  readonly #pending: Promise<Receipt | undefined>[] = []
  #hasFailed = false

  get pending(): number {
    return this.#pending.length
  }

  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** Handles a rejection at once, because the caller waits for the disk before it calls `settle`. */
  add(published: Promise<Receipt>): void {
    this.#pending.push(
      published.catch(() => {
        this.#hasFailed = true
        return undefined
      }),
    )
  }

  /** Waits for all pending copies. If one has failed, none of them counts as safe. */
  async settle(): Promise<void> {
    const receipts = await Promise.all(this.#pending.splice(0))
    if (this.#hasFailed) return
    for (const { feed, index } of receipts as Receipt[]) this.safe[feed] = Math.max(index, this.safe[feed] ?? 0)
  }
}
