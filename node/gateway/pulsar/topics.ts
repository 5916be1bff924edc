/** Finds and creates the logs that store Pulsar's topics, for one user. */
import { awaitedElsewhere } from '../../base/tasks.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { namespaceRefusal } from '../../broker/errors.ts'
import type { BrokerLog, BrokerPartition, LogStoredSettings } from '../../broker/logs.ts'
import { anybody, type Right, type User } from '../../broker/permissions.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import { fail } from './errors.ts'
import {
  parseTopicName,
  pulsarNamespaceOf,
  splitPartition,
  type TopicName,
  topicNameOf,
  withPartition,
} from './names.ts'
import { pulsarSettingsOf, withPulsarSettings } from './policies.ts'

/** A topic without partitions, or one partition of a partitioned topic. */
export interface Topic {
  readonly name: TopicName
  readonly scope: Scope
  readonly log: BrokerLog
  readonly partition: BrokerPartition
  /** The number of the partition, or -1 if the topic is not partitioned. */
  readonly index: number
}

/**
 * Pulsar removes an acknowledged message only with its whole ledger, which it closes after 4 hours. Programs rely on
 * that, for example when they start a reader or a subscription at the earliest message.
 */
const persistentSettings: LogStoredSettings = { inherits: { acknowledged: { maxAgeMs: 4 * 3_600_000 } } }
/** These times let connected consumers survive the failure of a peer without missing a message. */
const nonPersistentSettings: LogStoredSettings = {
  acknowledged: { maxAgeMs: 30_000 },
  ttlMs: 60_000,
  // Quotas without a limit exempt the topic from the quotas of its namespace.
  backlog: { action: 'evict' },
  ageBacklog: { action: 'evict' },
}

/** The topics that each server is creating. Many claims on one name would delay each other until they time out. */
const creations = new WeakMap<Broker, Map<string, Promise<unknown>>>()

export function isPartitioned(log: BrokerLog): boolean {
  return log.partitions > 1 || pulsarSettingsOf(log.settings).isPartitioned === true
}

/** Returns the topic itself if it is not partitioned, and otherwise its partitions. */
export function topicsIn(scope: Scope, log: BrokerLog): Topic[] {
  const hasPartitions = isPartitioned(log)
  return Array.from({ length: log.partitions }, (_, at) => ({
    name: topicNameOf(scope.namespace, hasPartitions ? withPartition(log.name, at) : log.name),
    scope,
    log,
    partition: log.partition(at) as BrokerPartition,
    index: hasPartitions ? at : -1,
  }))
}

/** The methods throw `PulsarError`, or the errors of the core. */
export class Topics {
  readonly #broker: Broker
  readonly #user: User
  readonly #mayEnter: (namespace: string) => boolean

  /** A login names no namespace, so a connection passes a `mayEnter` that reports a refusal. */
  constructor(broker: Broker, user: User, mayEnter = (namespace: string): boolean => user.mayEnter(namespace)) {
    this.#mayEnter = mayEnter
    this.#broker = broker
    this.#user = user
  }

  /** Returns the number of partitions, or 0 for a topic that is not partitioned. Clients ask this before all else. */
  async partitionsOf(topic: string, { mayCreate = true } = {}): Promise<number> {
    const name = parseTopicName(topic)
    const scope = await this.#reach(name, 'see')
    if (this.#findPartition(name, scope, 'see') !== undefined) return 0
    if (scope.logs.find(name.log, 'see') === undefined) {
      const partitions = (mayCreate ? autoCreatedPartitions(name, scope) : undefined) ?? notFound(name)
      if (partitions > 0) await this.create(name, partitions, 'see')
    }
    const log = scope.logs.find(name.log, 'see')
    return log !== undefined && isPartitioned(log) ? log.partitions : 0
  }

  /** Creating a missing topic needs `configure`, unless the namespace's policy `autoTopicCreation` allows it. */
  async open(topic: string, right: Right | 'see', { mayCreate = true } = {}): Promise<Topic> {
    const name = parseTopicName(topic)
    const scope = await this.#reach(name, right)
    const found = this.#findPartition(name, scope, right)
    if (found !== undefined) return found
    if (mayCreate && scope.logs.find(name.log, right) === undefined)
      await this.create(name, autoCreatedPartitions(name, scope) ?? notFound(name), right)
    const log = scope.logs.find(name.log, right) ?? notFound(name)
    if (isPartitioned(log)) fail('NotAllowedError', `topic ${name.full} is partitioned: use one of its partitions`)
    return { name, scope, log, partition: log.partition(0) as BrokerPartition, index: -1 }
  }

  /** Like `open`, but returns the first partition of a partitioned topic, and creates no topic. */
  async openAny(topic: string, right: Right | 'see'): Promise<Topic> {
    const partitions = await this.partitionsOf(topic, { mayCreate: false })
    return this.open(partitions > 0 ? withPartition(topic, 0) : topic, right, { mayCreate: false })
  }

  /** `partitions` is 0 for a topic that is not partitioned. Resolves with undefined if the topic exists. */
  async create(
    name: TopicName,
    partitions: number,
    right?: Right | 'see',
    properties: Record<string, unknown> = {},
  ): Promise<BrokerLog | undefined> {
    const creating = getOrAdd(creations, this.#broker, () => new Map())
    if (creating.has(name.full)) await creating.get(name.full)
    this.#requireRoom(name, partitions || 1)
    const bare = name.isPersistent ? persistentSettings : nonPersistentSettings
    const usual = Object.keys(properties).length > 0 ? withPulsarSettings(bare, properties) : bare
    const settings = partitions > 0 ? withPulsarSettings(usual, { isPartitioned: true }) : usual
    const { logs } = this.#enter(name.namespace)
    if (!pulsarSettingsOf(logs.defaults).autoCreation?.isAllowed) logs.require(name.log, 'create')
    const created = logs.create(name.log, { partitions: partitions || 1, replicas: 3, settings }, right)
    const forget = () => creating.delete(name.full)
    if (!creating.has(name.full)) creating.set(name.full, created.catch(awaitedElsewhere).then(forget))
    return created
  }

  /** Lists the topics of a namespace of the core. A partitioned topic is listed as its partitions. */
  async list(namespace: string): Promise<string[]> {
    await this.requireNamespace(namespace)
    return this.known(namespace)
  }

  /** Lists the topics that this peer knows, without checking that the namespace exists. */
  known(namespace: string): string[] {
    const scope = this.#enter(namespace)
    return scope.logs.list().flatMap((log) => topicsIn(scope, log).map(({ name }) => name.full))
  }

  /** See `ScopeLogs.onChange`. */
  onChange(namespace: string, act: () => void): () => void {
    return this.#enter(namespace).logs.onChange(act)
  }

  /** Enters the topic's namespace. If the topic is unknown, first asks whether another peer has just created it. */
  async #reach(name: TopicName, right: Right | 'see'): Promise<Scope> {
    const scope = this.#enter(name.namespace)
    const split = splitPartition(name.log)
    const whole = split && scope.logs.idOf(split.base) !== undefined && scope.logs.find(split.base, right)
    if (whole ? split.partition < whole.partitions : scope.logs.find(name.log, right) !== undefined) return scope
    await this.#broker.view.lookUp()
    await this.requireNamespace(name.namespace)
    return scope
  }

  /** Checks the user's access first, so that the error does not reveal whether a foreign namespace exists. */
  async requireNamespace(namespace: string): Promise<void> {
    this.#enter(namespace)
    if (!(await this.#broker.hasNamespace(namespace)))
      fail('TopicNotFound', `Namespace not found: ${pulsarNamespaceOf(namespace)}`)
  }

  /** As in Pulsar, each partition counts as a topic. */
  #requireRoom({ namespace, log }: TopicName, partitions: number): void {
    const { logs } = this.#broker.enter(anybody, namespace)
    const { maxTopics } = pulsarSettingsOf(logs.defaults)
    if (!maxTopics || logs.idOf(log) !== undefined) return
    if (logs.list().reduce((sum, each) => sum + each.partitions, partitions) > maxTopics)
      fail('NotAllowedError', 'Exceed maximum number of topics in namespace')
  }

  #findPartition(name: TopicName, scope: Scope, right: Right | 'see'): Topic | undefined {
    const split = splitPartition(name.log)
    if (split === undefined || scope.logs.idOf(split.base) === undefined) return undefined
    const log = scope.logs.find(split.base, right)
    if (log === undefined || !isPartitioned(log)) return undefined
    const partition = log.partition(split.partition) ?? notFound(name)
    return { name, scope, log, partition, index: split.partition }
  }

  #enter(namespace: string): Scope {
    if (!this.#mayEnter(namespace)) throw namespaceRefusal(namespace)
    return this.#broker.enter(this.#user, namespace)
  }
}

/** Returns the partitions of a topic that is created on first use, or undefined if the namespace forbids that. */
function autoCreatedPartitions(name: TopicName, scope: Scope): number | undefined {
  const { isAllowed = true, partitions = 0 } = pulsarSettingsOf(scope.logs.defaults).autoCreation ?? {}
  if (!isAllowed) return undefined
  // As in Pulsar, the name of a partition and the topics of retries and dead letters get no partitions.
  return splitPartition(name.log) !== undefined || /-(DLQ|RETRY)$/.test(name.log) ? 0 : partitions
}

function notFound({ full }: TopicName): never {
  return fail('TopicNotFound', `topic ${full} does not exist`)
}
