/** Keeps the first batches of a term until this peer has opened its replica. Fetching them takes three round trips. */
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { setBounded } from '../../../base/wire/maps.ts'

export class EarlyBatches {
  readonly #batches = new Map<TopicName, Batch[]>()

  /** Returns false, and keeps nothing, unless the batch is an opening, or follows the batches that are kept. */
  add(batch: Batch): boolean {
    const { topic, seq } = batch.head.fields
    const earlier = seq === 1 ? [] : (this.#batches.get(topic) ?? [])
    const isNext = seq === earlier.length + 1 && (earlier[0] ?? batch).head.feed === batch.head.feed
    if (!isNext || seq > limits.logEarlyBatchesMax || batch.body.length > limits.logEarlyBatchBytesMax) return false
    setBounded(this.#batches, topic, earlier.concat(batch), limits.logPartitionsMax)
    return true
  }

  has(topic: TopicName): boolean {
    return this.#batches.has(topic)
  }

  take(topic: TopicName): Batch[] {
    const batches = this.#batches.get(topic) ?? []
    this.#batches.delete(topic)
    return batches
  }
}
