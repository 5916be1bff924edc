/** Finds the settings for the backlog of each partition (`unacknowledged.ts`). Measures and terminates partitions. */

import { optionError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import { namespaceOf } from '../../../base/wire/namespace.ts'
import { isOwn } from '../../../base/wire/topic.ts'
import type { BacklogRules, StoredSettings } from '../../../cluster/registry/topics.ts'
import { type LogEntry, topicsOf } from '../catalog/entries.ts'
import { inherit } from '../catalog/inheritance.ts'
import type { NamespaceDefaults } from '../catalog/namespace-defaults.ts'
import type { LeaderCall } from '../contract.ts'
import { terminatedRegister } from '../replica/admission.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { PartitionSizes } from './unacknowledged.ts'

const sizesCall: LeaderCall<
  { lastBytes?: number; from?: number },
  PartitionSizes & { startOfLast?: number; bytesFrom?: number }
> = { name: 'sizes' }

export class Backlogs {
  readonly #logs: ReplicatedLogs
  readonly defaults: NamespaceDefaults

  constructor(logs: ReplicatedLogs, defaults: NamespaceDefaults) {
    this.#logs = logs
    this.defaults = defaults
    logs.calls.serve(sizesCall, (partition, { lastBytes, from }) => {
      if (from !== undefined)
        return { ...partition.sizes, bytesFrom: partition.bytesFrom(Math.max(from, partition.start)) }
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

  sizes(topic: TopicName): Promise<PartitionSizes> {
    return this.#logs.calls.ask(topic, sizesCall, {}, limits.coordinatorCallMs)
  }

  /** Returns the size on disk of the records from an offset on. */
  async bytesFrom(topic: TopicName, from: number): Promise<number> {
    return (await this.#logs.calls.ask(topic, sizesCall, { from }, limits.coordinatorCallMs)).bytesFrom ?? 0
  }

  /** Finds where the newest records begin that take at most `bytes` on disk. */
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
    throw optionError('group', `log ${name} has too many groups to store that it is terminated: delete a group first`)
  }
}
