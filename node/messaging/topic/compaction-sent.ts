/** Tracks the copies that one compaction run has published, until enough peers have confirmed them. */
import type { FeedId, Receipt } from '../../base/types.ts'

export class SentCopies {
  /** For each feed, the record index up to which all copies are confirmed. */
  readonly safe: Record<FeedId, number> = {}
  readonly #pending: Promise<Receipt | undefined>[] = []
  #hasFailed = false

  get pending(): number {
    return this.#pending.length
  }

  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** Tracks a publish. Catches its rejection at once, because the caller awaits disk reads before it calls `settle`. */
  add(published: Promise<Receipt>): void {
    // After any failure the originals stay. The publisher reports an error of the write itself.
    this.#pending.push(
      published.catch(() => {
        this.#hasFailed = true
        return undefined
      }),
    )
  }

  /** Waits for all pending copies. If any copy has failed, none of the pending copies counts as safe. */
  async settle(): Promise<void> {
    const receipts = await Promise.all(this.#pending.splice(0))
    if (this.#hasFailed) return
    for (const { feed, index } of receipts as Receipt[]) this.safe[feed] = Math.max(index, this.safe[feed] ?? 0)
  }
}
