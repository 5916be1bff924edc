/**
 * Finds, creates and deletes the hidden logs of queues and groups. The claim on the log's name, `$queues.HASH`, decides
 * who creates it. The log's registry entry names the queue, and is never rewritten. A group's queue has the name that
 * `group/name.ts` builds.
 */
import { hash } from 'node:crypto'
import { GrapevineError, isError } from '../../base/errors.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { logTopicOf, queueLogPrefix } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { QueueRef } from './messages.ts'

export type GroupEntry = NonNullable<NonNullable<LogEntry['queue']>['group']>

/** What is fixed when a log is created. */
export interface QueueKind {
  /** The rule `fifo` overrides this. */
  readonly isFifo: boolean
  /** Set if the queue or group is imported. */
  readonly wasClassic: boolean
  /** Set if the queue's topic existed before the log. */
  readonly hadTopic?: true | undefined
  /** The protocol whose settings the log's creator stores next. */
  readonly declaredBy?: string | undefined
  readonly group?: GroupEntry | undefined
}

export interface QueueLog extends QueueRef, QueueKind {
  readonly entry: LogEntry
  /** The log's only partition. */
  readonly topic: TopicName
  /** When the log was created. */
  readonly since: number
}

export class QueueLogs {
  readonly byTopic = new Map<TopicName, QueueLog>()
  readonly #logs: LogContext
  readonly #registry: TopicRegistry
  /** Oldest first. A queue has several logs while a deletion spreads, or after two clusters have merged. */
  readonly #byName = new Map<TopicName, QueueLog[]>()
  /** The logs of each topic's groups. */
  readonly #bySource = new Map<TopicName, Set<QueueLog>>()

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

  /** Returns the logs that a deletion of this topic, queue or group also deletes. */
  under(name: TopicName): QueueLog[] {
    return [...this.allOf(name), ...(this.#bySource.get(name) ?? [])]
  }

  groupsOf(topic: TopicName): QueueLog[] {
    return [...(this.#bySource.get(topic) ?? [])].filter((log) => this.find(log.name) === log)
  }

  allGroups(): QueueLog[] {
    return [...this.#bySource.keys()].flatMap((topic) => this.groupsOf(topic))
  }

  /** Lists the present log of each queue and group. */
  all(): QueueLog[] {
    return [...this.#byName.keys()].flatMap((name) => this.find(name) ?? [])
  }

  /** A deletion names its logs. A time would also cover the logs of a cluster with which this one merges later. */
  isDeleted({ name, group, entry: { id } }: QueueLog): boolean {
    return this.#registry.deletesLog(name, id) || (group !== undefined && this.#registry.deletesLog(group.topic, id))
  }

  add(entry: LogEntry): QueueLog | undefined {
    const topic = logTopicOf(entry.id, 0)
    const { queue, id } = entry
    if (queue === undefined || this.byTopic.has(topic)) return undefined
    const log: QueueLog = { ...queue, entry, topic, feed: `${id}${id}` as FeedId }
    this.byTopic.set(topic, log)
    if (log.group !== undefined) getOrAdd(this.#bySource, log.group.topic, () => new Set()).add(log)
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
    const groups = log.group && this.#bySource.get(log.group.topic)
    groups?.delete(log)
    if (log.group !== undefined && groups?.size === 0) this.#bySource.delete(log.group.topic)
    if (others.length > 0) this.#byName.set(log.name, others)
    else this.#byName.delete(log.name)
    return log
  }

  isCreatedHere(name: TopicName): boolean {
    return this.find(name)?.entry.creator === this.#logs.me
  }

  /** Creates the queue's log, unless it exists. Rejects with `NoMajority`. */
  async create(name: TopicName, kind: QueueKind, replicas: 3 | 5): Promise<void> {
    const logs = this.#logs
    const logName = `${queueLogPrefix}${hash('sha256', name).slice(0, 32)}` as TopicName
    while (this.find(name) === undefined) {
      for (const { entry } of this.allOf(name)) await logs.delete(entry)
      const since = Math.floor(logs.clock.now())
      const settings = { partitions: 1, replicas, keyIndex: false, queue: { name, since, ...kind } } as const
      await logs.create(logName, { settings, isGiven: false, codec: 'bytes', change: {} }).catch((error) => {
        if (!isError(error, 'NoMajority')) throw error
        throw new GrapevineError(
          'NoMajority',
          error.message.replace(`log ${logName}`, titleOf({ name, ...kind })),
          error.data,
          error,
        )
      })
      await logs.clock.breathe()
    }
  }
}

/** Names a queue or group in a message to the user. */
export function titleOf({ name, group }: Pick<QueueLog, 'name' | 'group'>): string {
  return group === undefined ? `queue ${name}` : `group ${group.name} on ${group.topic}`
}
