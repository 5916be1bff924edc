/** Creates, finds, lists and deletes durable queues, and stores the settings that applications ask for. */

import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, expecting, operatingErrors } from '../../base/tasks.ts'
import type { CodecName, TopicName } from '../../base/types/common.ts'
import type { GroupSettings } from '../../base/types/group.ts'
import type { Queue, QueueOptions, QueueRules, QueueRulesChange, QueueSummary } from '../../base/types/queue.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { QueueKind, QueueLog } from '../lending/catalog.ts'
import type { LogCounts, LogQueue } from '../lending/client/queue.ts'
import type { LogQueues } from '../lending/log-queues.ts'
import { noRules, settingsOf } from '../lending/rules.ts'
import { queueGroup } from '../lending/settings.ts'
import type { Codec } from '../topic/codec.ts'
import { codecOf } from '../topic/codec.ts'
import { findRecord } from '../topic/find.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { RecordWriter } from '../topic/publisher.ts'
import type { SchemaGate } from '../topic/schema-gate.ts'
import type { Sender } from '../topic/sender.ts'
import { controlTopicOf } from '../topic/subscription-start.ts'
import type { Topics } from '../topic/topics.ts'
import { DeadCounts } from './dead-counts.ts'
import type { HeldSends } from './held-sends.ts'
import type { Bindings, QueuePushes } from './queue.ts'
import { PublicQueue } from './queue.ts'
import type { RedriveParts } from './redrive.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'
import { RuleKeeping } from './rule-keeping.ts'
import { changedRules } from './rules-change.ts'
import { checkQueueOptions } from './settings.ts'

export interface QueuesOptions extends Omit<RuleKeepingOptions, 'queues'> {
  topics: Topics
  placement: ReplicaPlacement
  topicRegistry: TopicRegistry
  bindings: Bindings
  heldSends: HeldSends
  warn(event: { type: 'topic-taken'; topic: TopicName; reason: string }): void
  isTemporary(name: string): boolean
  hasExchange(name: TopicName): Promise<boolean>
  /** Whether an exchange routes to the queue. */
  isBound(queue: TopicName): boolean
  /** Resolves when a peer that has just started knows the queues of its cluster. */
  registryFetched(): Promise<void>
  pushes(): QueuePushes
}

export type DeclaredKind = Partial<Pick<QueueKind, 'isFifo'>> & { readonly declaredBy: string }

const lookMs = 10

/** What applications on this peer last asked of a queue or group. Only a new value is a change. */
interface Asked {
  readonly values: QueueRulesChange
  storing: Promise<void> | undefined
}

export class Queues {
  readonly rules: RuleKeeping
  readonly #options: QueuesOptions
  readonly #creating = new Map<TopicName, Promise<LogQueue>>()
  readonly #asked = new WeakMap<LogQueue, Asked>()
  readonly #settings = new WeakMap<QueueLog, { changes: number; settings: GroupSettings }>()

  constructor(options: QueuesOptions) {
    this.#options = options
    this.rules = new RuleKeeping({ ...options, queues: this })
  }

  get logs(): LogQueues {
    return this.#options.logEngine()
  }

  /** Throws `InvalidOption`, `InvalidTopic` or `GroupConflict`. */
  queue<T>(text: string, options: QueueOptions<CodecName> = {}): Queue<T> {
    const name = parseTopic(text)
    const { codec, asked } = checkQueueOptions(name, options)
    this.requireDurable(name)
    return new PublicQueue<T>({ ...this.#options, queues: this, name, asked, codec: codecOf(codec) })
  }

  isBound(queue: TopicName): boolean {
    return this.#options.isBound(queue)
  }

  requireDurable(name: TopicName): void {
    if (!this.rules.catalog.has(name) && this.#options.isTemporary(name)) throw inMemoryError(name)
  }

  /** Rejects with `InvalidOption` if a queue has the name, or a topic that a new queue would take over. */
  async requireUnused(name: TopicName): Promise<void> {
    const { topics, registryFetched, view, isTemporary } = this.#options
    await registryFetched()
    await view.lookUp()
    const isQueue = this.rules.catalog.has(name) || this.#creating.has(name) || isTemporary(name)
    const isTopic = this.#mayHaveRecords(name) || this.hasDurableReaders(name) || topics.readers.subscribed().has(name)
    if (isQueue || isTopic)
      throw optionError('queue', `the ${isQueue ? 'queue' : 'topic'} ${name} exists already: choose another name`)
  }

  /** Opens a queue with its existing settings, or with the defaults if it is new. */
  async openWithCurrentSettings(name: TopicName): Promise<PublicQueue<Uint8Array>> {
    const queue = new PublicQueue<Uint8Array>({
      ...this.#options,
      queues: this,
      name,
      asked: {},
      codec: codecOf('bytes'),
    })
    await queue.open()
    return queue
  }

  /** Like `openWithCurrentSettings`, but creates no queue. */
  async openIfThere(name: TopicName): Promise<PublicQueue<Uint8Array> | undefined> {
    return (await this.find(name)) && this.openWithCurrentSettings(name)
  }

  /** Resolves with undefined if there is no such queue. Rejects with `NoMajority` if that cannot be known. */
  async find(name: TopicName): Promise<LogQueue | undefined> {
    const { catalog } = this.rules
    const exists = (): boolean => catalog.has(name) || this.#creating.has(name)
    if (!exists()) await this.#options.registryFetched()
    if (!exists()) await this.#options.view.lookUp()
    return exists() ? this.create(name) : undefined
  }

  /** Returns the queue or group if it has its log, and this peer has finished creating that. */
  ready(name: TopicName): LogQueue | undefined {
    return this.#creating.has(name) ? undefined : this.logs.open(name)
  }

  /** Gives a queue or group its log, unless it has one. Rejects with `NoMajority`. */
  create(name: TopicName, wanted: Partial<Pick<QueueKind, 'isFifo' | 'group' | 'declaredBy'>> = {}): Promise<LogQueue> {
    const known = this.ready(name)
    if (known !== undefined) return Promise.resolve(known)
    return getOrAdd(this.#creating, name, () => this.#create(name, wanted).finally(() => this.#creating.delete(name)))
  }

  /**
   * Like `create`. Calls `storeSettings` once the name is decided, so that one sync stores the settings and the log's
   * entry. A peer that is the whole majority does not wait for the log's first batch, because a start would write it.
   * Resolves with false, and stores nothing, if another declaration has won.
   */
  async declare(name: TopicName, kind: DeclaredKind, storeSettings: () => Promise<void>): Promise<boolean> {
    const { view, clock } = this.#options
    const beganAt = clock.now()
    const isFirst = !this.#creating.has(name) && !this.logs.has(name)
    const named = Promise.withResolvers<void>()
    const off = this.logs.logListeners.add(name, named.resolve)
    const creating = this.create(name, kind)
    await Promise.race([creating, named.promise]).finally(off)
    if (!view.isStrict) clock.tasks.run('create a queue', creating, operatingErrors)
    // During the barrier, the followers learn that they are voters. Until then, they could elect no new leader.
    const founding = view.isStrict ? creating.then(() => view.barrier()) : this.logs.whenOpened(name)
    const settle = async (): Promise<boolean> => {
      if (!isFirst || !this.logs.catalog.isCreatedHere(name)) await this.#awaitSettings(name)
      // Another declaration may have taken over while this peer was paused.
      if (clock.now() - beganAt >= limits.nameRaceMs) await view.barrier()
      const { catalog } = this.rules
      if (this.logs.catalog.find(name)?.declaredBy !== undefined && !catalog.awaitsSettings(name)) return false
      await storeSettings()
      return true
    }
    const [, hasWon] = await Promise.all([founding, settle()])
    return hasWon
  }

  /** Gives up after `limits.nameRaceMs`, because the winner may have died before it stored anything. */
  async #awaitSettings(name: TopicName): Promise<void> {
    for (let ms = 0; ms < limits.nameRaceMs && this.rules.catalog.awaitsSettings(name); ms += lookMs)
      await this.#options.clock.tasks.sleep(lookMs)
  }

  /** Stores the settings that an application has given. Returns undefined if the queue has them already. */
  apply(queue: LogQueue, asked: QueueRulesChange): Promise<void> | undefined {
    const known = this.#asked.get(queue)
    const names = Object.keys(asked) as (keyof QueueRules)[]
    if (names.length === 0) return known?.storing?.catch(awaitedElsewhere)
    if (names.every((name) => asked[name] === known?.values[name])) return known?.storing
    const entry: Asked = { values: { ...known?.values, ...asked }, storing: undefined }
    const store = async (): Promise<void> => {
      await known?.storing?.catch(awaitedElsewhere)
      await this.change(queue, asked)
      entry.storing = undefined
    }
    const own = this.rules.catalog.ownRulesOf(queue.name) ?? noRules
    if (known?.storing !== undefined || changedRules(own, asked) !== undefined) entry.storing = store()
    // The caller gets the error, and the next caller tries again.
    entry.storing?.catch(() => this.#asked.delete(queue))
    this.#asked.set(queue, entry)
    return entry.storing
  }

  /** Rejects with `GroupConflict`, `InvalidOption`, `NoMajority` or `RegistryFull`. */
  async change(queue: LogQueue, change: QueueRulesChange): Promise<void> {
    const { name } = queue
    await (this.#options.view.current() ?? this.#options.view.refresh())
    this.checkFifo(queue, change)
    const becomesFifo = change.fifo === true && queue.settings.type !== 'key-shared'
    if (becomesFifo && (await queue.counts()).end !== 0) throw fifoConflict(queue)
    if (this.logs.open(name) !== queue) return
    const given = change.fifo === null ? { ...change, fifo: queue.settings.type === 'key-shared' } : change
    await this.rules.catalog.changeRules(name, (own = noRules) => changedRules(own, given))
  }

  /** A queue that was only opened without the setting may still become FIFO, until it gets its first message. */
  checkFifo(queue: LogQueue, { fifo }: QueueRulesChange): void {
    const { catalog } = this.rules
    if (typeof fifo !== 'boolean' || fifo === (queue.settings.type === 'key-shared')) return
    if (!fifo || catalog.ownRulesOf(queue.name)?.fifo === false || catalog.isOfProtocol(queue.name))
      throw fifoConflict(queue)
  }

  /** Calls `send` when `opening` has resolved, and after the queue's earlier sends. */
  async inTurn<R>(name: TopicName, opening: unknown, send: () => Promise<R>): Promise<R> {
    const { turns } = this.logs
    const turn = Promise.allSettled([opening, turns.get(name)]).then(([opened]) => opened)
    turns.set(name, turn)
    const opened = await turn
    if (turns.get(name) === turn) turns.delete(name)
    if (opened.status === 'rejected') throw opened.reason
    return send()
  }

  hasWaitingSends(name: TopicName): boolean {
    return this.logs.turns.has(name)
  }

  /** A message for a queue that was deleted meanwhile must not create it again. */
  senderTo<T = Uint8Array>(name: TopicName, codec: Codec = codecOf('bytes'), gate?: SchemaGate): Sender<T> {
    const { topics } = this.#options
    const writer = (): RecordWriter =>
      this.logs.writerOf(name, false) ??
      this.logs.writerOf(name, this.rules.catalog.has(name)) ??
      topics.publishers.of(name).publisher
    return topics.sender(name, codec, writer, gate)
  }

  /** Returns the settings in effect, with the defaults. */
  settingsOf(log: QueueLog): GroupSettings {
    const { catalog } = this.rules
    const known = this.#settings.get(log)
    if (known?.changes === catalog.changes) return known.settings
    const settings = settingsOf(log, (name) => catalog.rulesOf(name))
    this.#settings.set(log, { changes: catalog.changes, settings })
    return settings
  }

  /** Like `settingsOf`, for a queue that may have no log yet. */
  settingsNamed(name: TopicName): GroupSettings {
    return this.logs.open(name)?.settings ?? settingsOf({ name }, (each) => this.rules.catalog.rulesOf(each))
  }

  /** Deletes the queue if it exists, and also its topic, unless that is older or has subscriptions or groups. */
  async delete(name: TopicName): Promise<void> {
    const { topicRegistry, stored } = this.#options
    if (!this.rules.catalog.has(name) && (await this.find(name)) === undefined) return
    // A queue that has only settings has put no record into the topic.
    const hasForeignRecords = !this.logs.has(name) && !stored().has(name) && this.#mayHaveRecords(name)
    await stored().forget(name)
    if (!hasForeignRecords && !(await this.#hasReaders(name))) return topicRegistry.delete(name)
    const queue = this.logs.open(name)
    // The topic must have its copies of the last publishes.
    if (queue?.log.hadTopic) await queue.announceReader(true)
    await topicRegistry.deleteQueue(name)
  }

  /** Whether a consumer group or a named subscription reads the topic. */
  hasDurableReaders(name: TopicName): boolean {
    const { stored, placement } = this.#options
    return (
      this.logs.catalog.groupsOf(name).length > 0 || stored().hasGroups(name) || placement.has(controlTopicOf(name))
    )
  }

  /** Returns the end of a topic on this peer, -1 if only other peers have it, and undefined if there is none. */
  topicEndOf(name: TopicName): number | undefined {
    const { placement } = this.#options
    if (!placement.has(name)) return undefined
    return placement.openedLog(name)?.endOffset ?? -1
  }

  #mayHaveRecords(topic: TopicName): boolean {
    const { placement } = this.#options
    return placement.has(topic) && placement.openedLog(topic)?.records !== 0
  }

  /** Counts each client's unsettled messages. A client is the `holder` object that it has passed to `receive`. */
  held(): Map<object, number> {
    const held = new Map<object, number>()
    for (const queue of this.logs.opened()) queue.countHeld(held)
    return held
  }

  /** Like `held`, for each queue. */
  *heldByQueue(): Generator<[TopicName, Map<object, number>]> {
    for (const queue of this.logs.opened()) {
      const held = new Map<object, number>()
      queue.countHeld(held)
      yield [queue.name, held]
    }
  }

  /** Without a leader, the counts of a queue are unknown. */
  async list(isWanted = (_name: string): boolean => true): Promise<QueueSummary[]> {
    const countsOf = async (name: TopicName): Promise<Partial<LogCounts>> => {
      if (!this.rules.catalog.has(name)) return { records: 0 }
      const counting = this.logs.open(name)?.counts(limits.queueCountMs)
      return (await counting?.catch(expecting(...operatingErrors))) ?? {}
    }
    const deadCounts = new DeadCounts(this)
    const summaryOf = async (name: TopicName): Promise<QueueSummary> => {
      const settings = this.settingsNamed(name)
      const [counts, dead] = await Promise.all([countsOf(name), countsOf(settings.deadLetter as TopicName)])
      const { members = [], records, ready, inFlight = 0, delayed = 0 } = counts
      return {
        name,
        settings,
        members,
        records,
        ready,
        inFlight,
        delayed,
        dead: await deadCounts.of(name, dead.records),
      }
    }
    return Promise.all(this.rules.catalog.names().filter(isWanted).slice(0, limits.groupsListedMax).map(summaryOf))
  }

  /** Finds the record from which a dead letter was made. */
  readonly original: RedriveParts['original'] = async ({ name, feed, index }, isNeeded) => {
    const { topics, placement } = this.#options
    if (isNeeded) await topics.meet(name, 'level')
    const found = await findRecord(await placement.openLog(name), feed, index)
    if (found === undefined) return undefined
    const { records, at } = found
    return { value: records.value(at), key: records.key(at), headers: records.headers(at) }
  }

  async #create(name: TopicName, { isFifo = false, group, declaredBy }: Partial<QueueKind>): Promise<LogQueue> {
    const { view, stored, placement, topicRegistry } = this.#options
    await view.beforeBarrier()
    const earlier = this.logs.has(name) ? undefined : await stored().describe(name, group)
    // The settings come first, so that the leader never acts on the defaults.
    if (earlier !== undefined && Object.keys(earlier.rules).length > 0)
      await this.rules.catalog.changeRules(name, (own) => ({ ...earlier.rules, ...own }))
    const hadTopic = (group === undefined && placement.has(name)) || undefined
    const replicas = placement.keepOf(group?.topic ?? name) >= 5 ? 5 : 3
    const kind = earlier?.kind ?? { isFifo, wasClassic: false, hadTopic, group, declaredBy }
    for (;;) {
      const isNew = !this.logs.has(name)
      await this.logs.catalog.create(name, kind, replicas)
      await topicRegistry.use(name)
      if (isNew && hadTopic && earlier === undefined) this.#onTakenOver(name)
      const queue = this.logs.open(name)
      if (queue !== undefined) return queue
    }
  }

  #onTakenOver(name: TopicName): void {
    const { placement } = this.#options
    if (placement.openedLog(name)?.records === 0) return
    const reason = `The new queue ${name} has the name of a topic, and starts with a copy of its records. The topic keeps them. Later publishes to ${name} pass through the queue, and need a majority. To undo this, delete the queue`
    this.#options.warn({ type: 'topic-taken', topic: name, reason })
  }

  async #hasReaders(name: TopicName): Promise<boolean> {
    if (this.hasDurableReaders(name) || this.#options.topics.readers.subscribed().has(name)) return true
    const log = this.logs.catalog.find(name)
    if (log === undefined || this.topicEndOf(name) === undefined) return false
    if (log.hadTopic) return true
    const counting = this.logs.open(name)?.counts(limits.queueCountMs)
    return (await counting?.catch(expecting(...operatingErrors)))?.isRead !== false
  }
}

function fifoConflict({ name, settings: has }: LogQueue): GrapevineError<'GroupConflict'> {
  const isFifo = has.type === 'key-shared'
  const sentence = `queue ${name} exists ${isFifo ? 'with' : 'without'} \`fifo\`, which cannot change: leave the option out, or choose another name`
  const asked: GroupSettings = { ...has, type: isFifo ? 'shared' : 'key-shared' }
  return new GrapevineError('GroupConflict', sentence, { topic: name, group: queueGroup, has, asked })
}

function inMemoryError(topic: TopicName): GrapevineError<'InvalidTopic'> {
  const sentence = `${topic} is a temporary queue in memory that an AMQP client has declared: use it through AMQP or an exchange, or choose another name`
  return new GrapevineError('InvalidTopic', sentence, { topic })
}
