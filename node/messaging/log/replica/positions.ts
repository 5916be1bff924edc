/** Compares this peer's replicas with those of other peers, before this peer relies on its own replicas alone. */
import { z } from 'zod'
import { within } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Subject } from '../../../cluster/members/calls.ts'
import { topicsOf } from '../catalog/entries.ts'
import { beginning, isLater, type Position } from '../consensus/position.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { Partition } from './partition.ts'

const heldCalls: Subject<string, Position> = {
  name: 'log-held',
  request: z.string(),
  answer: z.object({ term: z.int(), seq: z.int() }),
}
const atOnce = 100

export class Positions {
  readonly #logs: ReplicatedLogs
  readonly #options: LogsOptions

  constructor(logs: ReplicatedLogs, options: LogsOptions) {
    this.#logs = logs
    this.#options = options
    options.calls.serve(heldCalls, (topic) => this.#heldOf(topic as TopicName))
  }

  /** Resolves with false unless this peer now holds every partition as far as the other peer did at the call. */
  async fetchAll(peer: PeerId): Promise<boolean> {
    const { entries, replicas } = this.#logs
    const topics = entries.all().flatMap(topicsOf)
    const fetch = async (topic: TopicName): Promise<boolean> => this.fetch(peer, await replicas.open(topic))
    for (let from = 0; from < topics.length; from += atOnce) {
      const fetched = await Promise.all(topics.slice(from, from + atOnce).map(fetch))
      if (fetched.includes(false)) return false
    }
    return true
  }

  /** Like `fetchAll`, for one partition. */
  async fetch(peer: PeerId, partition: Partition): Promise<boolean> {
    const { calls, clock, sync } = this.#options
    const { topic } = partition
    const held = await within(clock, limits.dialTimeoutMs, (signal) => calls.call(peer, heldCalls, topic, signal))
    if (held === undefined) return false
    const hasAll = (): boolean => !isLater(held, partition.stored.chain.held)
    if (!hasAll()) await sync.settled(topic, limits.logKnownMs, 'level')
    return this.#logs.waits.until(hasAll, limits.logKnownMs)
  }

  async #heldOf(topic: TopicName): Promise<Position> {
    const { replicas } = this.#logs
    const isStored = replicas.partitions.has(topic) || this.#options.store.topics().includes(topic)
    return isStored && !replicas.wasShed(topic) ? (await replicas.open(topic)).stored.chain.held : beginning
  }
}
