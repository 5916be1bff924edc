/**
 * Finds, creates and deletes the hidden logs of queues. The claim on the log's name, `$queues.HASH`, fixes a queue's
 * engine. The log's registry entry names the queue, and is never rewritten.
 */

import { hash } from 'node:crypto'
import { GrapevineError, isError } from '../../../base/errors.ts'
import type { FeedId, TopicName } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { logTopicOf, queueLogPrefix } from '../../../base/wire/topic.ts'
import type { TopicRegistry } from '../../../cluster/registry/topics.ts'
import type { LogEntry } from '../../log/catalog/entries.ts'
import type { LogContext } from '../../log/context.ts'
import type { QueueRef } from './messages.ts'

export interface QueueLog extends QueueRef {
  readonly entry: LogEntry
  /** The log's only partition. */
  readonly topic: TopicName
  readonly isFifo: boolean
  readonly wasClassic: boolean
  /** A deletion of the queue from this time on also deletes the log. */
  readonly since: number
}

export class QueueLogs {
  readonly byTopic = new Map<TopicName, QueueLog>()
  readonly #logs: LogContext
  readonly #registry: TopicRegistry
  /** Oldest first. A queue has several logs while a deletion spreads, or after two clusters have merged. */
  readonly #byName = new Map<TopicName, QueueLog[]>()

  constructor(logs: LogContext, registry: TopicRegistry) {
    this.#logs = logs
    this.#registry = registry
  }

  find(name: TopicName): QueueLog | undefined {
    return this.#byName.get(name)?.find((log) => !this.isDeleted(log))
  }

  allOf(name: TopicName): readonly QueueLog[] {
    return this.#byName.get(name) ?? []
  }

  isDeleted({ name, since }: QueueLog): boolean {
    return this.#registry.deletedAt(name) >= since
  }

  add(entry: LogEntry): QueueLog | undefined {
    const [topic, { queue, id }] = [logTopicOf(entry.id, 0), entry]
    if (queue === undefined || this.byTopic.has(topic)) return undefined
    const log: QueueLog = { ...queue, entry, topic, feed: `${id}${id}` as FeedId }
    this.byTopic.set(topic, log)
    const all = getOrAdd(this.#byName, log.name, () => [])
    all.push(log)
    all.sort(({ entry: a }, { entry: b }) => a.created - b.created || (a.id < b.id ? -1 : 1))
    return log
  }

  remove(id: string): QueueLog | undefined {
    const log = this.byTopic.get(logTopicOf(id, 0))
    if (log === undefined) return undefined
    const others = this.allOf(log.name).filter((each) => each !== log)
    this.byTopic.delete(log.topic)
    if (others.length > 0) this.#byName.set(log.name, others)
    else this.#byName.delete(log.name)
    return log
  }

  /** Creates the queue's log, unless it exists. Rejects with `NoMajority`. */
  async create(name: TopicName, kind: Pick<QueueLog, 'isFifo' | 'wasClassic'>): Promise<void> {
    const logs = this.#logs
    const logName = `${queueLogPrefix}${hash('sha256', name).slice(0, 32)}` as TopicName
    while (this.find(name) === undefined) {
      for (const { entry } of this.allOf(name)) await logs.delete(entry)
      const since = Math.max(Math.floor(logs.clock.now()), this.#registry.deletedAt(name) + 1)
      const settings = { partitions: 1, replicas: 3, keyIndex: false, queue: { name, since, ...kind } } as const
      await logs.create(logName, { settings, isGiven: false, codec: 'bytes', change: {} }).catch((error) => {
        if (!isError(error, 'NoMajority')) throw error
        throw new GrapevineError(
          'NoMajority',
          error.message.replace(`log ${logName}`, `queue ${name}`),
          error.data,
          error,
        )
      })
      await logs.clock.breathe()
    }
  }
}
