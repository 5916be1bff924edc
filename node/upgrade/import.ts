/**
 * Imports the classic queues and the groups of releases up to 0.4.0. Such a queue kept its messages in its topic, and
 * both kept their progress in a control topic. No single disk need hold all of that, so the running cluster imports:
 *
 * 1. Any peer that finds such a queue or group stores its settings, and then creates its log.
 * 2. The leader reads the control topic, and takes over the open records, also those that a late member brings.
 * 3. Each peer removes the records of a queue's topic once the log has them.
 *
 * Each step can be repeated, and the control topics stay as they are, so a kill at any point loses nothing.
 */

import { inParallel } from '../base/async.ts'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Clock, Timer } from '../base/ports.ts'
import { operatingErrors } from '../base/tasks.ts'
import type { PeerId, TopicName } from '../base/types/common.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import { forwardingQueue } from '../base/wire/namespace.ts'
import { isLogTopic, isOwn, readableTopicMax, schedulesTopic } from '../base/wire/topic.ts'
import type { Members } from '../cluster/members/members.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { TopicRegistry } from '../cluster/registry/topics.ts'
import type { View } from '../cluster/registry/view.ts'
import { queueNameOf } from '../messaging/group/name.ts'
import { absorbedCall } from '../messaging/lending/calls.ts'
import type { GroupEntry, QueueKind, QueueLog } from '../messaging/lending/catalog.ts'
import { titleOf } from '../messaging/lending/catalog.ts'
import { parseReceipt } from '../messaging/lending/client/delivered-record.ts'
import type { ImportedProgress, Importer } from '../messaging/lending/host.ts'
import { noRules } from '../messaging/lending/rules.ts'
import { queueGroup } from '../messaging/lending/settings.ts'
import type { StoredQueues } from '../messaging/queue/catalog.ts'
import type { Queues } from '../messaging/queue/queues.ts'
import type { ReplicaPlacement } from '../messaging/topic/placement.ts'
import type { OnLimit } from '../messaging/topic/stall-alerts.ts'
import type { Topics } from '../messaging/topic/topics.ts'
import type { Store } from '../storage/store/store.ts'
import type { TopicLog } from '../storage/store/topic-log.ts'
import { controlMessagesIn } from './control-messages.ts'
import { acknowledgementOf, ControlState } from './control-state.ts'
import { rulesOfControl, StoredRules } from './queue-settings.ts'

export interface ImportOptions {
  me: PeerId
  topics: Topics
  placement: ReplicaPlacement
  topicRegistry: TopicRegistry
  queueRegistry: QueueRegistry
  members: Members
  view: Pick<View, 'current'>
  space: Pick<Store['space'], 'freeBytes' | 'freeBytesMin'>
  /** A monotonic clock. */
  clock: Clock
  onLimit: OnLimit
  onProgress(queue: TopicName, moved: number, isDone: boolean): void
  queues(): Queues
  /** Resolves when the commits that were open at the start have acknowledged their messages. */
  commitsRecovered(): Promise<void> | undefined
}

const sweepMs = 1_000
/** How long the other peers leave an import to the member that ranks first for it. */
const patienceMs = 10_000
const importsAtOnce = 8
/** The log's batches have larger headers than the topic's. */
const growth = 1.5

export class Import implements StoredQueues, Importer {
  readonly #options: ImportOptions
  readonly #rules: StoredRules
  /** The queues with a control topic, and the groups that have a control topic and no log, as of the last sweep. */
  #queues = new Set<TopicName>()
  #groups = new Map<TopicName, GroupEntry>()
  /** When each pending import was first seen. */
  readonly #seenAt = new Map<TopicName, number>()
  /** The control topics that describe no group, each with the end that it had then. */
  readonly #empty = new Map<TopicName, number | undefined>()
  /** The queues whose logs have all records that this peer had in their topics. */
  readonly #moved = new Set<TopicName>()
  readonly #endRoomWarnings = new Map<TopicName, () => void>()
  #reportedAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined
  #state: 'new' | 'idle' | 'sweeping' | 'outdated' | 'closed' = 'new'

  constructor(options: ImportOptions) {
    this.#options = options
    this.#rules = new StoredRules(options.queueRegistry)
  }

  /** Call this once the peer has opened its stored topics. */
  start(): void {
    this.#state = 'idle'
    this.#survey()
    this.lookSoon(0)
  }

  /** Call this when the topics of this peer or of another peer have changed. */
  lookSoon(ms = sweepMs): void {
    if (this.#state === 'sweeping') this.#state = 'outdated'
    if (this.#state !== 'idle') return
    this.#timer ??= this.#options.clock.after(ms, () => {
      this.#timer = undefined
      this.#options.clock.tasks.run('import queues and groups', this.#sweep())
    })
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  rulesOf(queue: TopicName): ReturnType<StoredQueues['rulesOf']> {
    return this.#rules.of(queue)
  }

  withRules(): TopicName[] {
    return this.#rules.names()
  }

  has(queue: TopicName): boolean {
    const { queueRegistry, placement } = this.#options
    if (this.#queues.has(queue) && placement.has(controlOf(queue))) return true
    return queueRegistry.hasKind(queue, 'queue') || queueRegistry.hasKind(queue, 'dead-letters')
  }

  names(): TopicName[] {
    const kinds = ['kind.queue', 'kind.dead-letters'].flatMap((about) => this.#options.queueRegistry.names(about))
    return [...this.#queues, ...kinds].filter((queue) => this.has(queue))
  }

  /** Whether the topic has groups that wait for their import. */
  hasGroups(topic: TopicName): boolean {
    return this.#groups.size > 0 && this.#groups.values().some((group) => group.topic === topic)
  }

  /** Whether the topic may have messages that its queue's log lacks. */
  holdsMessages(topic: TopicName): boolean {
    const { logs, rules } = this.#options.queues()
    const log = logs.catalog.find(topic)
    return log === undefined ? rules.catalog.has(topic) : log.wasClassic && !this.#moved.has(topic)
  }

  async describe(name: TopicName, group: GroupEntry | undefined): ReturnType<StoredQueues['describe']> {
    const { placement, queues } = this.#options
    const { catalog } = queues().rules
    const { settings } = (await this.#stateOf({ name, group }, true)) ?? {}
    const isStored = group === undefined && placement.has(name) && (catalog.has(name) || name === schedulesTopic)
    if (settings === undefined) return isStored ? { kind: this.#kindOf(name), rules: noRules } : undefined
    const { type = 'shared', where } = settings
    const owner = {
      source: group?.topic ?? name,
      ruled: catalog.rulesOf(name) ?? noRules,
      isGroup: group !== undefined,
    }
    const rules = name === schedulesTopic ? noRules : rulesOfControl(settings, owner)
    const kind = { isFifo: type === 'key-shared', wasClassic: true, group: group && { ...group, type, where } }
    return { kind, rules }
  }

  /** A queue whose topic stays must not be imported again. */
  async forget(queue: TopicName): Promise<void> {
    const { placement, topicRegistry } = this.#options
    if (placement.has(controlOf(queue))) await topicRegistry.delete(controlOf(queue))
  }

  /** Gives the waiting groups their logs. */
  async importGroups(): Promise<void> {
    this.#survey()
    await this.#importAll([...this.#groups.keys()])
  }

  /** Acknowledges a message for a commit that was open at the upgrade. */
  async finish(queue: TopicName, receipt: string): Promise<void> {
    const { topics, placement } = this.#options
    const delivery = parseReceipt(receipt)
    if (delivery === undefined || !placement.has(controlOf(queue))) return
    const wait = { confirm: 'auto', timeoutMs: limits.confirmTimeoutMs } as const
    await topics.append(controlOf(queue), { value: acknowledgementOf(delivery) }, wait)
  }

  async progressOf(log: QueueLog, isFirst: boolean): Promise<ImportedProgress | undefined> {
    if (isFirst && log.wasClassic) await this.#options.commitsRecovered()
    const state = await this.#stateOf(log, isFirst)
    if (state?.settings !== undefined) return state
    if (!isFirst || !log.wasClassic || log.group === undefined) return undefined
    const sentence = `no running peer has the progress of ${titleOf(log)}: start the missing members`
    throw new GrapevineError('ReadTimeout', sentence, { topic: log.group.topic, waitingFor: [] })
  }

  hasRoom({ topic, bytes }: TopicLog): boolean {
    const { space, onLimit } = this.#options
    const missing = growth * bytes + space.freeBytesMin - (space.freeBytes ?? Number.POSITIVE_INFINITY)
    if (missing <= 0 || bytes === 0) {
      this.#endRoomWarnings.get(topic)?.()
      this.#endRoomWarnings.delete(topic)
      return true
    }
    const reason = `Queue ${topic} waits for its import, which copies its messages. Free ${Math.ceil(missing / 2 ** 20)} MiB more on this peer's disk`
    getOrAdd(this.#endRoomWarnings, topic, () => onLimit('diskFreeBytesMin', reason, topic))
    return false
  }

  onProgress(queue: TopicName, moved: number, isDone: boolean): void {
    const now = this.#options.clock.now()
    if (moved === 0 || (!isDone && now - this.#reportedAt < sweepMs)) return
    this.#reportedAt = now
    this.#options.onProgress(queue, moved, isDone)
  }

  /** A queue that no peer had opened has no control topic. */
  #kindOf(name: TopicName): QueueKind {
    const isSqs = this.#options.queueRegistry.get(name, 'sqs') !== undefined
    return { isFifo: isSqs && name.endsWith('.fifo'), wasClassic: true }
  }

  /** The first reading waits for all peers that have the control topic. A later one can at worst repeat records. */
  async #stateOf(
    { name, group }: Pick<QueueLog, 'name' | 'group'>,
    isFirst: boolean,
  ): Promise<ControlState | undefined> {
    const { placement, topics, clock } = this.#options
    const control = group === undefined ? controlOf(name) : name
    if (!placement.has(control)) return undefined
    const log = await placement.carry(control, 'carried')
    try {
      await (isFirst ? topics.catchUp(control) : topics.meet(control, 'level'))
      return new ControlState(await controlMessagesIn(log, clock))
    } finally {
      placement.drop(control, 'carried')
    }
  }

  #survey(): void {
    const { placement, queues } = this.#options
    const known = placement.known((topic) => !isLogTopic(topic))
    this.#queues = new Set()
    this.#groups = new Map()
    for (const each of known) {
      // The control topic of a long name is named by a hash. A group with such a name is imported when it is opened.
      if (each.length > readableTopicMax && known.has(controlOf(each))) this.#queues.add(each)
      const [, topic, name = ''] = (each.startsWith('$groups.') && /^\$groups\.(.+)\.([^.]+)$/.exec(each)) || []
      if (topic === undefined) continue
      const isEmpty = this.#empty.has(each) && this.#empty.get(each) === queues().topicEndOf(each)
      if (name === queueGroup) this.#queues.add(topic as TopicName)
      else if (!name.startsWith('_') && !isEmpty && !queues().logs.has(each))
        this.#groups.set(each, { topic: topic as TopicName, name, type: 'shared' })
    }
  }

  async #sweep(): Promise<void> {
    const { me, members, clock, queues, placement } = this.#options
    const { logs, rules } = queues()
    this.#state = 'sweeping'
    this.#survey()
    const stored = [forwardingQueue, schedulesTopic].filter((name) => placement.has(name))
    const pending = [...rules.catalog.names(), ...stored, ...this.#groups.keys()].filter((name) => !logs.has(name))
    const isDue = (name: TopicName): boolean =>
      (members.ranked(name)[0] ?? me) === me ||
      clock.now() - getOrAdd(this.#seenAt, name, () => clock.now()) > patienceMs
    if (pending.length === 0) this.#seenAt.clear()
    await this.#importAll(pending.filter(isDue))
    const held = logs.catalog.all().filter(({ name, group }) => !group && placement.openedLog(name)?.records)
    const unmoved = held.filter(({ name }) => this.holdsMessages(name))
    await inParallel(unmoved, importsAtOnce, (log) =>
      this.#free(log.name).catch(clock.tasks.reporting('free a topic', operatingErrors)),
    )
    const state = this.#state as string
    if (state === 'closed') return
    this.#state = 'idle'
    if (state === 'outdated' || pending.length + unmoved.length > 0) this.lookSoon()
  }

  async #importAll(names: readonly TopicName[]): Promise<void> {
    const onFailed = this.#options.clock.tasks.reporting('import a queue or group', operatingErrors)
    await inParallel(names, importsAtOnce, (name) => this.#import(name).catch(onFailed))
  }

  async #import(name: TopicName): Promise<void> {
    const { queues, view, placement } = this.#options
    const group = this.#groups.get(name)
    if (this.#state === 'closed' || queues().logs.has(name)) return
    // The queue may have been deleted while this peer was away.
    await view.current()
    if (!(isOwn(name) || name === forwardingQueue ? placement.has(name) : queues().rules.catalog.has(name))) return
    if (group === undefined || (await this.describe(name, group)) !== undefined) await queues().create(name, { group })
    else this.#empty.set(name, queues().topicEndOf(name))
    this.#groups.delete(name)
  }

  async #free(name: TopicName): Promise<void> {
    const { placement, queues, topics, clock } = this.#options
    const answer = await queues().logs.open(name)?.ask(absorbedCall, {}, limits.queueCountMs)
    const log = placement.openedLog(name)
    if (answer === undefined || log === undefined) return
    if (log.feeds.entries().some(([feed, { nextIndex }]) => nextIndex > (answer.absorbed[feed] ?? 0))) return
    this.#moved.add(name)
    if (answer.isRead || queues().hasDurableReaders(name) || topics.readers.subscribed().has(name)) return
    const beforeOffset = log.endOffset
    await log.endSegment()
    await log.retain({ beforeOffset }, clock.now())
  }
}

function controlOf(queue: TopicName): TopicName {
  return queueNameOf(queue, queue === schedulesTopic ? '_schedule' : queueGroup)
}
