/** Applies the writes and acknowledgements of a commit. Applying them again has no further effect. */
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import { awaitedElsewhere, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import { parseReceipt } from '../group/delivery/delivered-record.ts'
import type { Receipts } from '../group/delivery/receipts.ts'
import { codecOf } from '../topic/codec.ts'
import type { PublicTopic } from '../topic/topic.ts'
import type { Topics } from '../topic/topics.ts'
import type { QueueReceipt, Write } from './format.ts'

export interface EffectsOptions {
  topics: Topics
  registry: Pick<TopicRegistry, 'deletedAt'>
  /** Returns the object that settles the queue's receipts, or undefined if the queue no longer exists. */
  openQueue(name: TopicName): Promise<Receipts | undefined>
}

export class Effects {
  readonly #options: EffectsOptions

  constructor(options: EffectsOptions) {
    this.#options = options
  }

  topic(name: TopicName): PublicTopic<Uint8Array> {
    return this.#options.topics.own<Uint8Array>(name, codecOf('bytes'))
  }

  /** Resolves when all writes are confirmed. */
  async write(writes: readonly Write[]): Promise<void> {
    const running: Promise<unknown>[] = []
    let bytes = 0
    for (const [topic, some] of Map.groupBy(writes, (write) => write.topic)) {
      const publishing = this.topic(topic).publishMany(some)
      running.push(publishing)
      publishing.catch(awaitedElsewhere)
      for (const { value } of some) bytes += value.length
      // Limit the memory that the copies of large messages take.
      if (bytes < limits.fanOutBytesMax) continue
      bytes = 0
      await Promise.all(running.splice(0))
    }
    await Promise.all(running)
  }

  /** Acknowledges the messages, even if they have been requeued or redelivered in the meantime. */
  async acknowledge(acks: readonly QueueReceipt[]): Promise<void> {
    for (const [name, some] of Map.groupBy(acks, ({ queue }) => queue)) {
      const receipts = await this.#options.openQueue(name)
      await Promise.all(
        some.map(async ({ receipt }) => {
          try {
            const delivery = parseReceipt(receipt)
            const found = delivery && (await receipts?.latestOf(delivery))
            if (found !== undefined) await receipts?.ack(found.latest)
          } catch (error) {
            if (!isError(error, 'LeaseLost') || error.data.reason !== 'settled') throw error
          }
        }),
      )
    }
  }

  /**
   * Returns the writes that are not in their topics yet. Deduplication ids expire after minutes, so they alone would
   * not prevent duplicates after a long outage. `since` is the time of the earliest commit that the writes belong to.
   */
  async missing(writes: readonly Write[], since: number): Promise<Write[]> {
    const missing: Write[] = []
    for (const [topic, some] of Map.groupBy(writes, (write) => write.topic)) {
      if (this.#options.registry.deletedAt(topic) > since) continue
      const left = new Map(some.map((write) => [write.headers[sendHeaders.dedup], write]))
      // If a peer that stores the topic does not answer, a duplicate is better than an unfinished commit.
      await this.#dropStored(topic, left, since).catch(expecting('ReadTimeout'))
      for (const write of left.values()) missing.push(write)
    }
    return missing
  }

  async #dropStored(topic: TopicName, left: Map<string | undefined, Write>, since: number): Promise<void> {
    const from = new Date(Math.max(0, since - limits.clockAheadMsMax))
    for await (const batch of this.topic(topic).subscribe({ from, marksEnd: true, keepsOffsets: false }).batches()) {
      for (const { headers } of batch) left.delete(headers[sendHeaders.dedup])
      if (batch.length === 0 || left.size === 0) return
    }
  }
}
