/** Knows which durable queues exist, and stores their settings: one registry entry for each queue and group. */

import { awaitedElsewhere } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types/common.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { forwardingQueue, nameOf } from '../../base/wire/namespace.ts'
import { isOwn, schedulesTopic } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import type { QueueRegistry, TopicKind } from '../../cluster/registry/queues.ts'
import type { GroupEntry, QueueKind, QueueLog } from '../lending/catalog.ts'
import type { Rules } from '../lending/rules.ts'
import { storedRules } from '../lending/rules.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'

export interface CatalogOptions extends Pick<RuleKeepingOptions, 'policies' | 'logEngine' | 'stored'> {
  registry: QueueRegistry
  onRules(queue: TopicName): void
}

/** The queues and groups that a data directory had before they got logs. See `node/upgrade`. */
export interface StoredQueues {
  /** Returns the rules of a queue that has no entry `settings`, and when they were written. */
  rulesOf(queue: TopicName): { rules: Rules; time: number } | undefined
  withRules(): TopicName[]
  /** Whether the queue still waits for its import. */
  has(queue: TopicName): boolean
  names(): TopicName[]
  /** Call this before a deletion of the queue. */
  forget(queue: TopicName): Promise<void>
  /** Whether the topic has groups that wait for their import. */
  hasGroups(topic: TopicName): boolean
  importGroups(): Promise<void>
  /** Reads what the log of a queue or group must be created with. Resolves with undefined for a new one. */
  describe(name: TopicName, group: GroupEntry | undefined): Promise<{ kind: QueueKind; rules: Rules } | undefined>
}

const settingsEntry = 'settings'
const protocolEntries = ['amqp', 'sqs']
const schedulesRules: Rules = { maxReceives: 0, deadLetter: 'drop' }

export class Catalog {
  /** A counter that increases whenever a queue is declared or changed. */
  changes = 0
  readonly #options: CatalogOptions
  readonly #parsed = new WeakMap<Entry, Rules | undefined>()
  /** Stands for the rules of each queue that has none. A policy's result is cached by this object. */
  readonly #empty = new WeakMap<QueueLog, Rules>()
  /** For each queue whose rules are being written, the write that is in progress. */
  readonly #writes = new Map<TopicName, Promise<void>>()

  constructor(options: CatalogOptions) {
    this.#options = options
    options.registry.expect(settingsEntry, storedRules)
  }

  has(queue: TopicName): boolean {
    const { logEngine, stored } = this.#options
    return logEngine().has(queue) || this.isDeclared(queue) || stored().has(queue)
  }

  kindsOf(topic: TopicName): TopicKind[] {
    const kinds: TopicKind[] = this.has(topic) ? ['queue'] : []
    return this.#options.registry.hasKind(topic, 'dead-letters') ? [...kinds, 'dead-letters'] : kinds
  }

  onDeadLetter(queue: TopicName): void {
    this.#options.registry.addKind(queue, 'dead-letters')
  }

  /** Whether the queue has settings. */
  isDeclared(queue: TopicName): boolean {
    return this.ownRulesOf(queue) !== undefined || this.isOfProtocol(queue)
  }

  /** Whether a declaration has won the queue's name, and its settings have yet to arrive. */
  awaitsSettings(queue: TopicName): boolean {
    const protocol = this.#options.logEngine().catalog.find(queue)?.declaredBy
    return protocol !== undefined && !this.isOfProtocol(queue) && this.settingsOf(queue, protocol) === undefined
  }

  isOfProtocol(queue: TopicName): boolean {
    return protocolEntries.some((about) => this.#options.registry.entry(queue, about) !== undefined)
  }

  /** Returns the time at which the queue was last declared or changed, in ms. */
  declaredAt(queue: TopicName): number | undefined {
    const { registry, stored } = this.#options
    return (registry.entry(queue, settingsEntry) ?? stored().rulesOf(queue))?.time
  }

  /** Returns the name of the queue within its namespace. */
  nameOf(queue: TopicName): string {
    return this.ownRulesOf(queue)?.name ?? nameOf(queue)
  }

  /** Returns the protocol-specific settings of the queue, or undefined if `protocol` has not declared the queue. */
  settingsOf(queue: TopicName, protocol: string): string | undefined {
    return this.#options.registry.get(queue, protocol)
  }

  /** Whether an AMQP client has declared the queue with RabbitMQ's type `quorum`. */
  isQuorum(queue: TopicName): boolean {
    return Object(jsonOf(this.settingsOf(queue, 'amqp'))).arguments?.['x-queue-type'] === 'quorum'
  }

  /** Returns the names of all durable queues, sorted. */
  names(): TopicName[] {
    const { logEngine, stored } = this.#options
    const names = new Set([...logEngine().names(), ...this.declared(), ...stored().names()])
    return [...names].filter((name) => name !== forwardingQueue).sort()
  }

  /** Returns the queues that count towards a quota. An implicit `NAME.dead` counts only if it is declared. */
  counted(): TopicName[] {
    const isImplicit = (name: TopicName) => name.endsWith('.dead') && this.kindsOf(name).includes('dead-letters')
    return this.names().filter((name) => this.isDeclared(name) || !isImplicit(name))
  }

  declared(): TopicName[] {
    const { registry, stored } = this.#options
    const names = [settingsEntry, ...protocolEntries].flatMap((about) => registry.names(about))
    return [...new Set([...names, ...stored().withRules()])].filter((name) => !isOwn(name))
  }

  /**
   * Returns the rules of the queue merged with the rules of its policy, or undefined if there is no such queue. Returns
   * the same object until the rules change, so callers can compare by identity.
   */
  rulesOf(queue: TopicName): Rules | undefined {
    const own = this.ownRulesOf(queue) ?? this.#emptyOf(queue)
    return own === undefined || isOwn(queue) ? own : this.#options.policies.applyTo(queue, own)
  }

  ownRulesOf(queue: TopicName): Rules | undefined {
    if (queue === schedulesTopic) return schedulesRules
    const entry = this.#options.registry.entry(queue, settingsEntry)
    if (entry === undefined) return this.#options.stored().rulesOf(queue)?.rules
    return getOrAdd(this.#parsed, entry, () => parseValue(storedRules, entry.value))
  }

  /**
   * Replaces the queue's rules. `settings` holds the queue's protocol-specific settings, which only the gateway for
   * `protocol` interprets. Rejects with `RegistryFull` if the registry has no room.
   */
  async declare(queue: TopicName, rules: Rules, protocol: string, settings: string): Promise<void> {
    // The rules come last, because `RuleDeriver` replaces rules that are older than the settings.
    await this.#options.registry.set(queue, protocol, settings, [settingsEntry, JSON.stringify(rules)])
  }

  /**
   * Calls `change` with the queue's own rules, which exclude the defaults from a policy. Stores the result as the new
   * rules, unless it is undefined. Rejects with `RegistryFull` if the registry has no room.
   */
  async changeRules(queue: TopicName, change: (own: Rules | undefined) => Rules | undefined): Promise<void> {
    // Wait for any earlier write, because a write is not visible at once. Otherwise this change would start from the
    // old rules, and undo the earlier change.
    while (this.#writes.has(queue)) await this.#writes.get(queue)?.catch(awaitedElsewhere)
    const rules = change(this.ownRulesOf(queue))
    if (rules === undefined) return
    const written = this.#options.registry.set(queue, settingsEntry, JSON.stringify(rules))
    const ended = written.finally(() => this.#writes.delete(queue))
    this.#writes.set(queue, ended)
    await ended
  }

  onSetting(queue: TopicName, about: string): void {
    this.changes++
    if (!about.startsWith('kind.')) this.#options.onRules(queue)
  }

  #emptyOf(queue: TopicName): Rules | undefined {
    const log = this.#options.logEngine().catalog.find(queue)
    return log && getOrAdd(this.#empty, log, () => ({}))
  }
}
