/** Counts the dead letters of one queue in a dead-letter queue that other queues or groups use too. */

import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types/common.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { DeadSummary } from '../lending/calls.ts'
import type { Queues } from './queues.ts'

/** Serves one listing, and asks each dead-letter queue at most once. */
export class DeadCounts {
  readonly #queues: Queues
  readonly #summaries = new Map<TopicName, Promise<DeadSummary | undefined>>()
  /** The queues and groups, by their dead-letter queue. */
  #sources: Map<string, TopicName[]> | undefined

  constructor(queues: Queues) {
    this.#queues = queues
  }

  /** `all` is the backlog of the dead-letter queue. Resolves with undefined if the queue's share is unknown. */
  async of(queue: TopicName, all: number | undefined): Promise<number | undefined> {
    const deadLetter = this.#deadLetterOf(queue)
    if (!all || !this.#isShared(deadLetter)) return all
    const summary = await getOrAdd(this.#summaries, deadLetter, async () =>
      this.#queues.logs
        .open(deadLetter)
        ?.deadSummary(limits.queueCountMs)
        .catch(expecting(...operatingErrors)),
    )
    if (!summary?.isComplete) return undefined
    const own = summary.groups.filter(({ source, group }) => source === queue && group === undefined)
    return own.reduce((sum, { count }) => sum + count, 0)
  }

  #isShared(deadLetter: TopicName): boolean {
    if (this.#queues.isBound(deadLetter)) return true
    const { rules, logs } = this.#queues
    const names = (): TopicName[] => [...rules.catalog.names(), ...logs.catalog.allGroups().map(({ name }) => name)]
    this.#sources ??= Map.groupBy(names(), (name) => this.#deadLetterOf(name))
    return (this.#sources.get(deadLetter)?.length ?? 0) > 1
  }

  #deadLetterOf(name: TopicName): TopicName {
    const queues = this.#queues
    const log = queues.logs.catalog.find(name)
    return (log === undefined ? queues.settingsNamed(name) : queues.settingsOf(log)).deadLetter as TopicName
  }
}
