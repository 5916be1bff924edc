/** Reads a lagging consumer's next blocks into the store's cache, while the consumer processes the previous ones. */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { blockHeaderOf } from '../../../base/wire/block.ts'
import type { Partition } from '../replica/partition.ts'
import { passingBlocksOf } from '../state/log-part.ts'

export class BlockPrefetch {
  readonly #clock: Clock
  /** The latest prefetch of each partition that has a share of the cache. */
  readonly #latest = new Map<TopicName, { at: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  begin(partition: Partition, offset: number, bytesMax: number): void {
    const own = { at: this.#clock.now() }
    for (const [topic, { at }] of this.#latest)
      if (topic === partition.topic || Math.abs(own.at - at) > limits.logPrefetchMs) this.#latest.delete(topic)
    if (this.#latest.size >= limits.logPrefetchesMax) return
    this.#latest.set(partition.topic, own)
    const reading = this.#read(partition, offset, Math.min(bytesMax, limits.logPrefetchBytesMax), own)
    this.#clock.tasks.run('prefetch blocks', reading, operatingErrors)
  }

  async #read(partition: Partition, offset: number, bytesMax: number, own: object): Promise<void> {
    // The response goes first.
    await this.#clock.tasks.sleep(0)
    let [next, bytes] = [offset, 0]
    for (let left = limits.logFetchBatchesMax; left > 0; left--) {
      if (bytes >= bytesMax || this.#latest.get(partition.topic) !== own) return
      const stored = next < partition.stored.chain.committedEnd ? await partition.batchAt(next) : undefined
      const blocks = stored && passingBlocksOf(stored.batch)
      if (stored === undefined || blocks === undefined) return
      bytes += stored.batch.body.length
      next = blocks.reduce((sum, block) => sum + blockHeaderOf(block).span, stored.offset)
    }
  }
}
