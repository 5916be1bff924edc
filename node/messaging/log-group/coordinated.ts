/** Shows the groups of Kafka clients, which the coordinator manages, like the other groups of a log. */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { LogGroupPartition, LogGroupStatus, PeerId, TopicName } from '../../base/types.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { type CoordinatorContext, coordinatedNameOf } from '../coordinator/coordination.ts'
import { partitionKeyOf, placeOf } from '../coordinator/member.ts'
import { CoordinatorRefused, coordinatorErrors } from '../coordinator/refusal.ts'
import type { GroupOnLog } from '../coordinator/state.ts'
import { type LogEntry, topicsOf } from '../log/catalog/entries.ts'
import { coordinatedPrefix } from './settings.ts'

interface Range {
  readonly start: number
  readonly end: number
}

export class CoordinatedGroups {
  readonly #logs: CoordinatorContext
  readonly #entry: LogEntry

  constructor(logs: CoordinatorContext, entry: LogEntry) {
    this.#logs = logs
    this.#entry = entry
  }

  /** Returns undefined if the coordinator does not respond. */
  async names(): Promise<string[] | undefined> {
    const groups = await this.#all(limits.logKnownMs).catch(expecting(...coordinatorErrors))
    return groups?.map(({ group }) => shownNameOf(group))
  }

  async status(name: string): Promise<LogGroupStatus> {
    const [all, ranges] = await Promise.all([this.#all(limits.confirmTimeoutMs), rangesOf(this.#logs, this.#entry)])
    const group = this.#nameOf(name)
    return statusOf(
      this.#logs,
      this.#entry,
      all.find((each) => each.group === group) ?? { group, members: [], offsets: [] },
      ranges,
    )
  }

  /** Sets the group's offsets. The group must have no members. */
  async seek(name: string, offsets: readonly (readonly [partition: number, offset: number])[]): Promise<void> {
    const committing = this.#logs.coordination.ask('commit', {
      group: this.#nameOf(name),
      member: { id: '', instance: null, generation: -1 },
      offsets: offsets.map(([at, offset]) => ({ partition: partitionKeyOf(this.#entry.id, at), offset, metadata: '' })),
    })
    await committing.catch((error) => {
      throw error instanceof CoordinatorRefused ? inUse(name) : error
    })
  }

  /** Deletes the group's offsets in this log. The group must have no members that read the log. */
  async delete(name: string): Promise<void> {
    const { id } = this.#entry
    const partitions = topicsOf(this.#entry).map((_, at) => partitionKeyOf(id, at))
    const deleting = this.#logs.coordination.ask('deleteOffsets', { group: this.#nameOf(name), partitions })
    const answer = await deleting.catch((error) => {
      if (!(error instanceof CoordinatorRefused)) throw error
      return { inUse: error.refusal === 'no-group' ? [] : [id] }
    })
    if (answer.inUse.includes(id)) throw inUse(name)
  }

  /** Calls `move`, which sets a share group's position in this log. The group must have no members. */
  async seekShared(name: string, move: () => Promise<void>): Promise<void> {
    const request = { group: this.#nameOf(name), logs: [this.#entry.id] }
    await this.#logs.coordination.ask('addShared', request).catch((error) => {
      if (!(error instanceof CoordinatorRefused)) throw error
      if (error.refusal === 'not-empty') throw inUse(name)
      throw new GrapevineError('InvalidOption', `cannot create group ${name}: ${error.message}`, { option: 'group' })
    })
    await move()
  }

  /** Calls `remove`, which deletes a share group's position in this log. The group ends with its last position. */
  async deleteShared(name: string, remove: () => Promise<void> | undefined): Promise<void> {
    const [{ coordination }, { id }, group] = [this.#logs, this.#entry, this.#nameOf(name)]
    const unlessMissing = (error: unknown) => {
      if (!(error instanceof CoordinatorRefused)) throw error
      if (error.refusal !== 'no-group') throw inUse(name)
    }
    const known = coordination.exists && (await coordination.ask('describeShare', { group }).catch(unlessMissing))
    if (known && known.members.length > 0) throw inUse(name)
    await remove()
    if (!known) return
    const isDeleted = known.logs.every((log) => log === id)
    await coordination.ask('forgetShared', { group, logs: [id], isDeleted }).catch(unlessMissing)
  }

  async #all(timeoutMs: number): Promise<readonly GroupOnLog[]> {
    const { coordination } = this.#logs
    return coordination.exists ? (await coordination.ask('groupsOn', { log: this.#entry.id }, timeoutMs)).groups : []
  }

  #nameOf(name: string): string {
    return coordinatedNameOf(namespaceOf(this.#entry.name), name.slice(name.indexOf(':') + 1))
  }
}

function rangesOf(logs: CoordinatorContext, entry: LogEntry): Promise<Range[]> {
  const startOf = (topic: TopicName) =>
    logs.partition(topic)?.start ??
    logs.blocks.bounds(topic, limits.logKnownMs).then(({ start }) => start, expecting(...operatingErrors))
  return Promise.all(
    topicsOf(entry).map(async (topic) => {
      const [start = 0, view] = await Promise.all([startOf(topic), logs.view(topic)])
      return { start, end: view?.end ?? 0 }
    }),
  )
}

async function statusOf(
  logs: CoordinatorContext,
  { id, name: log }: LogEntry,
  { group, members, offsets }: GroupOnLog,
  ranges: readonly Range[],
): Promise<LogGroupStatus> {
  const numbersIn = (keys: readonly string[]) =>
    keys.filter((key) => key.startsWith(id)).map((key) => placeOf(key).partition)
  const holders = members.map(({ peer, partitions }) => ({ peer: peer as PeerId, partitions: numbersIn(partitions) }))
  const committed = new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  const exists = members.length > 0 || offsets.length > 0
  const statusIn = async ({ start, end }: Range, partition: number): Promise<LogGroupPartition> => {
    const next = committed.get(partitionKeyOf(id, partition))
    const holder = holders.find(({ partitions }) => partitions.includes(partition))?.peer
    const lag = exists ? await logs.blocks.lagBetween(logTopicOf(id, partition), Math.max(start, next ?? 0), end) : 0
    const missed = Math.max(0, start - (next ?? start))
    return { partition, holder, next, end, lag, missed, ...(next === undefined && { hasNoCommit: true }) }
  }
  const partitions = await Promise.all(ranges.map(statusIn))
  const lag = partitions.reduce((sum, { lag }) => sum + lag, 0)
  return { log, name: shownNameOf(group), members: holders, partitions, lag }
}

export function shownNameOf(group: string): string {
  return coordinatedPrefix + group.slice(group.indexOf('/') + 1)
}

function inUse(name: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', `group ${name} has members: stop its consumers first`, { option: 'group' })
}
