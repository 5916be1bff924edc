/** The newest batch of each feed that is waiting for its write. */
import type { FeedId } from '../../base/types.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'

export class PendingBatches {
  /** Most logs write one feed at a time, and a map rebuilds its table whenever it becomes empty. */
  #first: Batch | undefined
  #others: Map<FeedId, Batch> | undefined

  get isEmpty(): boolean {
    return this.#first === undefined && !this.#others?.size
  }

  get(feed: FeedId): Batch | undefined {
    return this.#first?.head.feed === feed ? this.#first : this.#others?.get(feed)
  }

  add(batch: Batch): void {
    const { feed } = batch.head
    const isFirst = this.#first === undefined ? !this.#others?.has(feed) : this.#first.head.feed === feed
    if (isFirst) this.#first = batch
    else {
      this.#others ??= new Map()
      this.#others.set(feed, batch)
    }
  }

  /** Call this when the batch is written or has failed. */
  end(head: SignedHead): void {
    if (this.#first?.head === head) this.#first = undefined
    else if (this.#others?.get(head.feed)?.head === head) this.#others.delete(head.feed)
  }
}
