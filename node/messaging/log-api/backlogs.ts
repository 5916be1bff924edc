/**
 * Connects the backlog of each partition (`unacknowledged.ts`) to the settings of the log and of its namespace, and to
 * the groups whose progress is stored elsewhere. It also measures and terminates partitions.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { bisect } from '../../base/wire/bisect.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { isOwn, logTopicOf } from '../../base/wire/topic.ts'
import type { BacklogRules, StoredSettings } from '../../cluster/registry/topics.ts'
import { partitionKeyOf } from '../coordinator/member.ts'
import { type LogEntry, partitionOf, topicsOf } from '../log/catalog/entries.ts'
import { inherit } from '../log/catalog/inheritance.ts'
import type { NamespaceDefaults } from '../log/catalog/namespace-defaults.ts'
import { terminatedRegister } from '../log/replica/admission.ts'
import type { LeaderCall } from '../log/transport/leader-calls.ts'
import { groupsIn } from '../log-progress/members.ts'
import { progressPrefix } from '../log-progress/progress.ts'
import type { Logs } from './logs.ts'

export interface PartitionSizes {
  /** The size on disk of the records that can be read, and of the backlog. */
  readonly bytes: number
  readonly backlogBytes: number
  /** What the leader now does with new records, if the backlog is above its quota. */
  readonly blockage?: 'refuse' | 'hold' | undefined
  /** Set while the partition refuses records, because its peers are low on disk. */
  readonly lacksDisks?: boolean
}

const groupsCall: LeaderCall<object, { groups: string[] }> = { name: 'member-groups' }
const sizesCall: LeaderCall<{ lastBytes?: number }, PartitionSizes & { startOfLast?: number }> = { name: 'sizes' }

export class Backlogs {
  readonly #logs: Logs
  readonly defaults: NamespaceDefaults

  constructor(logs: Logs, defaults: NamespaceDefaults) {
    this.#logs = logs
    this.defaults = defaults
    logs.calls.serve(groupsCall, ({ stored }) => ({ groups: groupsIn(stored.registers.names()) }))
    logs.calls.serve(sizesCall, (partition, { lastBytes }) => {
      if (lastBytes === undefined) return partition.sizes
      const isBefore = (offset: number) => partition.bytesFrom(offset) > lastBytes
      return { ...partition.sizes, startOfLast: bisect(partition.start, partition.stored.stableEnd, isBefore) }
    })
  }

  /** Returns a log's settings, completed by those of its namespace. */
  settingsOf(entry: LogEntry): StoredSettings {
    const own = this.#logs.settings(entry)
    if (entry.queue || isOwn(entry.name)) return own
    return inherit(own, this.defaults.of(namespaceOf(entry.name)))
  }

  rulesOf(entry: LogEntry): BacklogRules | undefined {
    const settings = this.settingsOf(entry)
    const { acknowledged, backlog, ageBacklog, ttlMs } = settings
    return (acknowledged ?? backlog ?? ageBacklog ?? ttlMs) === undefined ? undefined : settings
  }

  /** See `BacklogSources.neededElsewhere`. */
  async neededElsewhere(entry: LogEntry, topic: TopicName): Promise<number> {
    const { calls, coordination } = this.#logs
    const number = partitionOf(topic)
    // The first partition lists the groups. A group that has not reached this partition yet may need all its records.
    const { groups: joined } = await calls.ask(logTopicOf(entry.id, 0), groupsCall, {}, limits.logKnownMs)
    const registers = this.#logs.partition(topic)?.stored.registers
    if (joined.some((group) => registers?.committed(progressPrefix + group) === undefined)) return 0
    if (!coordination.exists) return Number.POSITIVE_INFINITY
    const { groups } = await coordination.ask('groupsOn', { log: entry.id }, limits.logKnownMs)
    // A list of the greatest length may lack groups.
    if (groups.length >= limits.logGroupsListedMax) return 0
    const key = partitionKeyOf(entry.id, number)
    return Math.min(...groups.map(({ offsets }) => offsets.find(({ partition }) => partition === key)?.offset ?? 0))
  }

  sizes(topic: TopicName): Promise<PartitionSizes> {
    return this.#logs.calls.ask(topic, sizesCall, {}, limits.coordinatorCallMs)
  }

  /** Finds where the newest records begin that take at most `bytes` on disk. An earlier release responds with 0. */
  async startOfLast(topic: TopicName, bytes: number): Promise<number> {
    return (
      (await this.#logs.calls.ask(topic, sizesCall, { lastBytes: bytes }, limits.coordinatorCallMs)).startOfLast ?? 0
    )
  }

  /** Makes all partitions refuse further records, and resolves with their end offsets. Can be repeated. */
  async terminate(entry: LogEntry): Promise<number[]> {
    const ends = await Promise.all(topicsOf(entry).map((topic) => this.#terminate(entry, topic)))
    await this.#logs.store(entry, { ...this.#logs.settings(entry), terminatedAt: ends })
    return ends
  }

  async #terminate({ name }: LogEntry, topic: TopicName): Promise<number> {
    const request = { name: terminatedRegister, expect: 0, value: Uint8Array.of(1) }
    const { register } = await this.#logs.setRegister(topic, request)
    if (register !== undefined) return (await this.#logs.blocks.bounds(topic, limits.confirmTimeoutMs, true)).end
    const sentence = `log ${name} has too many groups to store that it is terminated: delete a group first`
    throw new GrapevineError('InvalidOption', sentence, { option: 'group' })
  }
}
