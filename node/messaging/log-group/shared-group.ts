/** Shows, moves and deletes a shared group in all partitions of a log, through their leaders. */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { LogGroupPartition, LogGroupStatus, PeerId, StartPosition, TopicName } from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import { type LogEntry, topicsOf } from '../log/catalog/entries.ts'
import { decodeMembers, memberPrefix } from '../log-progress/members.ts'
import { SharingRefused } from '../log-progress/refusal.ts'
import { type Call, createCall, deleteCall, describeCall, type Position, seekCall } from '../log-sharing/calls.ts'
import type { SharingContext } from '../log-sharing/sharing.ts'

export class SharedGroup {
  readonly #logs: SharingContext
  readonly #entry: LogEntry
  readonly #group: string

  constructor(logs: SharingContext, entry: LogEntry, group: string) {
    this.#logs = logs
    this.#entry = entry
    this.#group = group
  }

  /** Returns undefined unless the group exists and is shared. A Pulsar subscription may lack some partitions. */
  static async find(logs: SharingContext, entry: LogEntry, group: string): Promise<SharedGroup | undefined> {
    const request = { name: memberPrefix + group, value: new Uint8Array(0) }
    const listIn = async (topic: TopicName) => decodeMembers((await logs.setRegister(topic, request)).register)
    const [first, ...others] = topicsOf(entry)
    const list = await listIn(first as TopicName)
    const lists = list.version > 0 ? [list] : await Promise.all(others.map(listIn))
    return lists.some(({ mode }) => mode !== undefined) ? new SharedGroup(logs, entry, group) : undefined
  }

  async status(): Promise<LogGroupStatus> {
    const peers = new Map<PeerId, Set<number>>()
    const statusIn = async (topic: TopicName, partition: number): Promise<LogGroupPartition> => {
      const described = await this.#askIfExists(topic, describeCall, { group: this.#group })
      const { next, end = 0, lag = 0, missed = 0, consumers = [] } = described ?? {}
      for (const { peer, isActive } of consumers) {
        const partitions = peers.get(peer) ?? new Set()
        peers.set(peer, isActive ? partitions.add(partition) : partitions)
      }
      const hasRecords = lag > 0 && (await this.#logs.blocks.lagBetween(topic, next ?? 0, end)) > 0
      return { partition, holder: this.#logs.leaderOf(topic), next, end, lag: hasRecords ? lag : 0, missed }
    }
    const partitions = await Promise.all(topicsOf(this.#entry).map(statusIn))
    return {
      log: this.#entry.name,
      name: this.#group,
      members: [...peers].map(([peer, own]) => ({ peer, partitions: [...own].sort((a, b) => a - b) })),
      partitions,
      lag: partitions.reduce((sum, { lag }) => sum + lag, 0),
    }
  }

  async seek(partitions: readonly number[], to: Position): Promise<void> {
    const [topics, group] = [topicsOf(this.#entry), this.#group]
    const move = async (topic: TopicName) =>
      (await this.#askIfExists(topic, seekCall, { group, to })) ??
      this.#askIfExists(topic, createCall, { group, start: to })
    await Promise.all(partitions.map((number) => move(topics[number] as TopicName)))
  }

  async delete(): Promise<void> {
    const request = { group: this.#group, isForced: true }
    await Promise.all(topicsOf(this.#entry).map((topic) => this.#askIfExists(topic, deleteCall, request)))
  }

  #askIfExists<R, A extends object>(topic: TopicName, call: Call<R, A>, request: R): Promise<A | undefined> {
    return this.#logs.sharing.ask(topic, call, request, limits.confirmTimeoutMs).catch((error) => {
      if (error instanceof SharingRefused && error.refusal === 'no-group') return undefined
      throw publicErrorOf(error, this.#entry.name, this.#group)
    })
  }
}

export function positionOf(position: StartPosition): Position {
  if (position instanceof Date) return { time: position.getTime() }
  return typeof position === 'number' ? { offset: position } : position
}

/** Translates a leader's refusal into an error of the API. */
export function publicErrorOf(error: unknown, log: TopicName, group: string): unknown {
  if (!(error instanceof SharingRefused)) return error
  const which = `group ${group} on log ${log}`
  if (error.refusal === 'no-group')
    return new GrapevineError('GroupDeleted', `${which} was deleted`, { topic: log, group })
  if (error.refusal === 'busy')
    return invalidOption('mode', `is exclusive, and ${which} already has a consumer: use failover to stand by`)
  if (error.refusal === 'other-mode')
    return invalidOption('mode', `differs from the mode of ${which}: use the same mode, or another group`)
  const data = { topic: log, limit: limits.logGroupMembersMax }
  return new GrapevineError('TooManyRequests', `${which} refused the request: ${error.message}`, data)
}
