/** Shows the groups of Kafka clients, which the coordinator manages, like the other groups of a log. */
import { GrapevineError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { LogGroupStatus, PeerId } from '../../types.ts'
import { namespaceOf } from '../../wire/namespace.ts'
import { coordinatedNameOf } from '../coordination/coordination.ts'
import { partitionKeyOf, placeOf } from '../coordination/member.ts'
import { CoordinatorRefused } from '../coordination/refusal.ts'
import type { GroupOnLog } from '../coordination/state.ts'
import { type LogEntry, topicsOf } from '../entries.ts'
import type { Logs } from '../logs.ts'
import { coordinatedPrefix } from './settings.ts'

export class CoordinatedGroups {
  readonly #logs: Logs
  readonly #entry: LogEntry

  constructor(logs: Logs, entry: LogEntry) {
    this.#logs = logs
    this.#entry = entry
  }

  /** Returns no names if the coordinator does not respond. */
  async names(): Promise<string[]> {
    const groups = await this.#all(limits.logKnownMs).catch(() => [])
    return groups.map(({ group }) => coordinatedPrefix + group.slice(group.indexOf('/') + 1))
  }

  async status(name: string): Promise<LogGroupStatus> {
    const views = Promise.all(topicsOf(this.#entry).map((topic) => this.#logs.view(topic)))
    const [all, ends] = await Promise.all([this.#all(limits.confirmTimeoutMs), views])
    const { members = [], offsets = [] } = all.find(({ group }) => group === this.#nameOf(name)) ?? {}
    const holders = members.map(({ peer, partitions }) => {
      return { peer: peer as PeerId, partitions: partitions.map((key) => placeOf(key).partition) }
    })
    const committed = new Map(offsets.map(({ partition, offset }) => [placeOf(partition).partition, offset]))
    const partitions = ends.map((view, partition) => {
      const [next, end] = [committed.get(partition), view?.end ?? 0]
      const holder = holders.find(({ partitions }) => partitions.includes(partition))?.peer
      return { partition, holder, next, end, lag: Math.max(0, end - (next ?? end)), missed: 0 }
    })
    const lag = partitions.reduce((sum, { lag }) => sum + lag, 0)
    return { log: this.#entry.name, name, members: holders, partitions, lag }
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

  async #all(timeoutMs: number): Promise<readonly GroupOnLog[]> {
    const { coordination } = this.#logs
    return coordination.exists ? (await coordination.ask('groupsOn', { log: this.#entry.id }, timeoutMs)).groups : []
  }

  #nameOf(name: string): string {
    return coordinatedNameOf(namespaceOf(this.#entry.name), name.slice(coordinatedPrefix.length))
  }
}

function inUse(name: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', `group ${name} has members: stop its consumers first`, { option: 'group' })
}
