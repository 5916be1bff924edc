/**
 * Opens, lists and deletes the consumer groups of topics. A group is a hidden queue, which its leader fills from the
 * topic. See docs/internals/queues.md, "Groups".
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { awaitedElsewhere, expecting, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { Group, GroupOptions, GroupPosition, GroupSummary } from '../../base/types/group.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import { beginCall, groupCountCall } from '../lending/calls.ts'
import type { GroupEntry } from '../lending/catalog.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import type { Start } from '../lending/feeder/start.ts'
import { startAt } from '../lending/feeder/start.ts'
import type { StoredQueues } from '../queue/catalog.ts'
import type { Queues } from '../queue/queues.ts'
import type { Codec } from '../topic/codec.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { Topics } from '../topic/topics.ts'
import { PublicGroup } from './group.ts'
import { queueNameOf } from './name.ts'
import type { CheckedGroupOptions } from './settings.ts'
import { checkFixed, checkGroupOptions } from './settings.ts'

export interface GroupsOptions {
  topics: Topics
  placement: ReplicaPlacement
  topicRegistry: TopicRegistry
  queues: Queues
  clock: Clock
  stored: Pick<StoredQueues, 'hasGroups' | 'importGroups'>
}

export class Groups {
  readonly options: GroupsOptions
  /** The groups that are known to have a start position. */
  readonly #begun = new WeakSet<LogQueue>()
  /** For each group that this peer is opening, the first of those calls. Its start position applies. */
  readonly #beginning = new Map<TopicName, Promise<LogQueue>>()

  constructor(options: GroupsOptions) {
    this.options = options
  }

  /** Returns the `Group` object that applications use. Throws `InvalidOption`, `InvalidTopic` or `GroupConflict`. */
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown> {
    const checked = checkGroupOptions(topic, name, options)
    const { queues, clock } = this.options
    const known = queues.ready(queueNameOf(topic, name))
    if (known !== undefined) checkFixed({ topic, group: name }, checked, known.settings)
    if (known !== undefined)
      queues.apply(known, checked.asked)?.catch(clock.tasks.reporting('change a group', operatingErrors))
    return new PublicGroup(this, { topic, name, checked, codec })
  }

  /** Creates the group unless it exists, and applies the options. Rejects with `GroupConflict` or `NoMajority`. */
  async open(topic: TopicName, name: string, checked: CheckedGroupOptions): Promise<LogQueue> {
    const { queues } = this.options
    const key = queueNameOf(topic, name)
    let queue = queues.ready(key)
    if (queue === undefined || !this.#begun.has(queue))
      queue = await getOrAdd(this.#beginning, key, () =>
        this.#begin(topic, name, checked).finally(() => this.#beginning.delete(key)),
      )
    checkFixed({ topic, group: name }, checked, queue.settings)
    await queues.apply(queue, checked.asked)
    return queue
  }

  /** Call this before the first `await`, so that `latest` includes what this peer publishes afterwards. */
  prepareStart(topic: TopicName): (position: GroupPosition) => Promise<Start> {
    const { topics, placement } = this.options
    const latest = topics.latest(topic)
    return (position) =>
      startAt(position, async (cursor) => {
        const log = await placement.carry(topic, 'subscribed')
        await latest(log, cursor).finally(() => placement.drop(topic, 'subscribed'))
      })
  }

  /** Returns at most `limits.groupsListedMax` summaries. Without a leader, the counts of a group are unknown. */
  async list(only?: TopicName): Promise<GroupSummary[]> {
    const { queues, stored, clock } = this.options
    await waitAtMost(clock, limits.queueCountMs, stored.importGroups())
    const logs = only === undefined ? queues.logs.catalog.allGroups() : queues.logs.catalog.groupsOf(only)
    const groups = logs.flatMap(({ name }) => queues.logs.open(name) ?? [])
    const nameOf = ({ log: { group } }: LogQueue): string => `${group?.topic}.${group?.name}`
    groups.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
    const summaryOf = async (queue: LogQueue): Promise<GroupSummary> => {
      const { topic, name } = queue.log.group as GroupEntry
      const counts = await queue.ask(groupCountCall, {}, limits.queueCountMs).catch(expecting(...operatingErrors))
      const { members = [], lag, inFlight = 0, delayed = 0, redelivered = 0, skipped = 0 } = counts ?? {}
      return { topic, name, settings: queue.settings, members, lag, inFlight, delayed, redelivered, skipped }
    }
    return Promise.all(groups.slice(0, limits.groupsListedMax).map(summaryOf))
  }

  /** Rejects with the same errors as `TopicRegistry.delete`. */
  delete(topic: TopicName, name: string): Promise<void> {
    return this.options.topicRegistry.delete(queueNameOf(topic, name))
  }

  async #begin(
    topic: TopicName,
    name: string,
    { type = 'shared', where, from }: CheckedGroupOptions,
  ): Promise<LogQueue> {
    const { queues, topicRegistry } = this.options
    const key = queueNameOf(topic, name)
    const prepared = this.prepareStart(topic)
    const findStart = async (): Promise<Start> => prepared(typeof from === 'function' ? await from() : from)
    // Creating the log takes a while, and `latest` must not skip what other peers publish meanwhile.
    const finding = queues.logs.has(key) ? undefined : findStart()
    finding?.catch(awaitedElsewhere)
    await topicRegistry.use(topic)
    const queue = await queues.create(key, { group: { topic, name, type, where } })
    topicRegistry.setParent(key, topic)
    if (finding !== undefined || !(await queue.ask(beginCall, {})).hasBegun)
      await queue.ask(beginCall, { start: await (finding ?? findStart()) })
    this.#begun.add(queue)
    return queue
  }
}
