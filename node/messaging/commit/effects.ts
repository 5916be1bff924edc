import { limits } from '../../base/limits.ts'
import { asChild, asParent } from '../../base/message/flow.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import { awaitedElsewhere, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { isLogFeed } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { CommitStep } from '../lending/calls.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import { codecOf } from '../topic/codec.ts'
import type { PublicTopic } from '../topic/topic.ts'
import type { Topics } from '../topic/topics.ts'
import { type CommitId, type QueueReceipt, textOf, type Write } from './format.ts'

export interface EffectsOptions {
  topics: Topics
  registry: Pick<TopicRegistry, 'queueDeletedAt'>
  /** Returns the object that settles the queue's receipts, or undefined if the queue no longer exists. */
  openQueue(name: TopicName): Promise<Pick<LogQueue, 'finish' | 'commit' | 'tellFamily'> | undefined>
  /** Acknowledges a message that was delivered before its queue had a log. */
  finishStored(queue: TopicName, receipt: string): Promise<void>
  isOnLog(name: TopicName): boolean
}

export class Effects {
  readonly #options: EffectsOptions

  constructor(options: EffectsOptions) {
    this.#options = options
  }

  topic(name: TopicName): PublicTopic<Uint8Array> {
    return this.#options.topics.own<Uint8Array>(name, codecOf('bytes'))
  }

  /**
   * Resolves when all writes are confirmed. Children follow their parent, so that no child reports to a queue that has
   * yet to get the parent. If the queue has dropped the parent as a duplicate, its children are left out.
   */
  async write(writes: readonly Write[]): Promise<void> {
    const families = Map.groupBy(writes, ({ headers }) => asChild(headers)?.family)
    const childrenOf = async ({ topic, headers }: Write): Promise<Write[]> => {
      const family = asParent(headers)?.family
      const children = family === undefined ? undefined : families.get(family)
      if (family === undefined || children === undefined) return []
      families.delete(family)
      const queue = await this.#options.openQueue(topic)
      return (await queue?.tellFamily({ family })) ? children : []
    }
    for (let level = families.get(undefined) ?? []; level.length > 0; ) {
      await this.#writeAtOnce(level)
      level = families.size === 1 ? [] : (await Promise.all(level.map(childrenOf))).flat()
    }
  }

  async #writeAtOnce(writes: readonly Write[]): Promise<void> {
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

  /**
   * Asks the leaders to reserve the messages, and resolves with whether the commit must be applied. Any number of peers
   * may do this at any time, because a refusal is final, and all peers reserve and acknowledge the queues in one order.
   */
  async reserve(id: CommitId, reserved: readonly QueueReceipt[]): Promise<boolean> {
    const queues = [...Map.groupBy(reserved, ({ queue }) => queue).values()]
    for (const [at, some] of queues.entries()) {
      if (await this.step(id, 'reserve', some)) continue
      // If the first queue refuses, either nothing was ever reserved, or only the last acknowledgements are missing.
      if (at === 0) for (const each of queues) await this.step(id, 'finish', each)
      else for (const each of queues.slice(0, at).reverse()) await this.step(id, 'release', each)
      return false
    }
    return true
  }

  /** The receipts must be of one queue. Resolves with false if its leader refuses the step. */
  async step(id: CommitId, step: CommitStep, some: readonly QueueReceipt[]): Promise<boolean> {
    const queue = some[0] && (await this.#options.openQueue(some[0].queue))
    const receipts = some.map(({ receipt }) => receipt)
    return queue?.commit(textOf(id), step, receipts) ?? true
  }

  /** Acknowledges the messages, even if they have been requeued or redelivered in the meantime. */
  async acknowledge(acks: readonly QueueReceipt[]): Promise<void> {
    for (const [name, some] of Map.groupBy(acks, ({ queue }) => queue)) {
      const { lent = [], stored = [] } = Object.groupBy(some, (each) => (isLent(each) ? 'lent' : 'stored'))
      await Promise.all(stored.map(({ receipt }) => this.#options.finishStored(name, receipt)))
      const queue = lent.length > 0 ? await this.#options.openQueue(name) : undefined
      await Promise.all(lent.map(({ receipt }) => queue?.finish(receipt)))
    }
  }

  /**
   * Returns the writes that are not in their topics yet. Deduplication ids expire after minutes, so they alone would
   * not prevent duplicates after a long outage. `since` is the time of the earliest commit that the writes belong to.
   */
  async missing(writes: readonly Write[], since: number): Promise<Write[]> {
    const missing: Write[] = []
    for (const [topic, some] of Map.groupBy(writes, (write) => write.topic)) {
      if (this.#options.registry.queueDeletedAt(topic) > since) continue
      const left = new Map(some.map((write) => [write.headers[sendHeaders.dedup], write]))
      // If a peer that stores the topic does not answer, a duplicate is better than an unfinished commit.
      // The leader of a log drops the duplicates itself.
      if (!this.#options.isOnLog(topic)) await this.#dropStored(topic, left, since).catch(expecting('ReadTimeout'))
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

/** Whether the leader of a log has issued the receipt. */
export function isLent({ receipt }: QueueReceipt): boolean {
  return isLogFeed(receipt.slice(0, 32))
}
