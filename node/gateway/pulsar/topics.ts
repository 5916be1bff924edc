/** Finds and creates the logs that store Pulsar's topics, for one user. */
import type { BrokerLog, BrokerPartition } from '../../broker/logs.ts'
import type { Right, User } from '../../broker/permissions.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import { fail } from './errors.ts'
import { parseTopicName, splitPartition, type TopicName, topicNameOf, withPartition } from './names.ts'

/** A topic without partitions, or one partition of a partitioned topic. */
export interface Topic {
  readonly name: TopicName
  readonly scope: Scope
  readonly log: BrokerLog
  readonly partition: BrokerPartition
  /** The number of the partition, or -1 if the topic is not partitioned. */
  readonly index: number
}

/** Marks a partitioned topic. Without the mark, a log with one partition is a topic without partitions. */
const partitionedMark = 'pulsar.partitioned'

export function isPartitioned(log: BrokerLog): boolean {
  return log.partitions > 1 || log.settings.properties?.[partitionedMark] !== undefined
}

/** The methods throw `PulsarError`, or the errors of the core. */
export class Topics {
  readonly #broker: Broker
  readonly #user: User

  constructor(broker: Broker, user: User) {
    this.#broker = broker
    this.#user = user
  }

  /** Returns the number of partitions, or 0 for a topic that is not partitioned. Clients ask this before all else. */
  async partitionsOf(topic: string, { mayCreate = true } = {}): Promise<number> {
    const name = parseTopicName(topic)
    const scope = this.#enter(name.namespace)
    if (this.#findPartition(name, scope, 'see') !== undefined) return 0
    const log = scope.logs.find(name.log, 'see')
    if (log === undefined && !mayCreate) fail('TopicNotFound', `topic ${name.full} does not exist`)
    return log !== undefined && isPartitioned(log) ? log.partitions : 0
  }

  async open(topic: string, right: Right | 'see', { mayCreate = true } = {}): Promise<Topic> {
    const name = parseTopicName(topic)
    const scope = this.#enter(name.namespace)
    const found = this.#findPartition(name, scope, right)
    if (found !== undefined) return found
    if (mayCreate && scope.logs.find(name.log, right) === undefined) await this.create(name, 0)
    const log = scope.logs.find(name.log, right) ?? fail('TopicNotFound', `topic ${name.full} does not exist`)
    if (isPartitioned(log)) fail('NotAllowedError', `topic ${name.full} is partitioned: use one of its partitions`)
    return { name, scope, log, partition: log.partition(0) as BrokerPartition, index: -1 }
  }

  /** `partitions` is 0 for a topic that is not partitioned. Resolves with undefined if the topic exists. */
  create(name: TopicName, partitions: number): Promise<BrokerLog | undefined> {
    const settings = partitions > 0 ? { properties: { [partitionedMark]: '' } } : {}
    return this.#enter(name.namespace).logs.create(name.log, { partitions: partitions || 1, replicas: 3, settings })
  }

  /** Lists the topics of a namespace of the core. A partitioned topic is listed as its partitions. */
  async list(namespace: string): Promise<string[]> {
    return this.#enter(namespace)
      .logs.list()
      .flatMap((log) => {
        const { full } = topicNameOf(namespace, log.name)
        return isPartitioned(log) ? Array.from({ length: log.partitions }, (_, at) => withPartition(full, at)) : full
      })
  }

  #findPartition(name: TopicName, scope: Scope, right: Right | 'see'): Topic | undefined {
    const split = splitPartition(name.log)
    if (split === undefined || scope.logs.idOf(split.base) === undefined) return undefined
    const log = scope.logs.find(split.base, right)
    if (log === undefined || !isPartitioned(log)) return undefined
    const partition = log.partition(split.partition) ?? fail('TopicNotFound', `topic ${name.full} does not exist`)
    return { name, scope, log, partition, index: split.partition }
  }

  #enter(namespace: string): Scope {
    return this.#broker.enter(this.#user, namespace)
  }
}
