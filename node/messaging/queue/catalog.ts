import { awaitedElsewhere } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { forwardingQueue, nameOf } from '../../base/wire/namespace.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import type { QueueRegistry, TopicKind } from '../../cluster/registry/queues.ts'
import { placeOf } from '../group/control-topic.ts'
import type { AttributesOf } from '../group/delivery/send-attributes.ts'
import { type GroupChange, queueGroup } from '../group/settings.ts'
import { attributesUnder } from './headers.ts'
import { longestRetention, type Retention } from './retention.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'
import { type Rules, storedRules } from './rules.ts'
import { storedOptions } from './settings.ts'

export interface CatalogOptions extends Pick<RuleKeepingOptions, 'policies'> {
  registry: QueueRegistry
  /** True if this peer has opened the queue, or if any peer stores the queue's control topic. */
  isOpened(queue: TopicName): boolean
  /** Returns the topics of the cluster, and the queues that are open on this peer. */
  known(): { topics: ReadonlySet<TopicName>; open: Iterable<TopicName> }
  /** See `Reach`. Increase `changes` when the result changes. */
  isInformed(): boolean
  onRules(queue: TopicName): void
  onResumed(queue: TopicName): void
}

const rulesEntry = 'rules'
/** A queue on a log has no group that could store its options. */
const optionsEntry = 'options'
const pausedEntry = 'paused'
/** A queue counts as declared if it has any of these registry entries. */
const declaringEntries = [rulesEntry, 'amqp', 'sqs']

export class Catalog {
  /** A counter that increases whenever a queue is declared or changed. */
  changes = 0
  readonly #options: CatalogOptions
  readonly #parsed = new WeakMap<Entry, Rules | undefined>()
  /** For each queue whose rules are being written, the write that is in progress. */
  readonly #writes = new Map<TopicName, Promise<void>>()
  /** Saves a lookup for each delivery of all other queues. */
  readonly #everPaused: Set<TopicName>

  constructor(options: CatalogOptions) {
    this.#options = options
    options.registry.expect(rulesEntry, storedRules)
    options.registry.expect(optionsEntry, storedOptions)
    this.#everPaused = new Set(options.registry.names(pausedEntry))
  }

  /** Whether the kind of the queue is decided. Sending to a queue leaves that to the first client that opens it. */
  isSettled(queue: TopicName): boolean {
    return this.isDeclared(queue) || this.#options.isOpened(queue)
  }

  has(queue: TopicName): boolean {
    const { registry, isOpened } = this.#options
    if (this.isDeclared(queue) || registry.hasKind(queue, 'queue') || registry.entry(queue, optionsEntry)) return true
    return isOpened(queue) && !registry.isDeleted(queue)
  }

  kindsOf(topic: TopicName): TopicKind[] {
    const kinds: TopicKind[] = this.has(topic) ? ['queue'] : []
    return this.#options.registry.hasKind(topic, 'dead-letters') ? [...kinds, 'dead-letters'] : kinds
  }

  /** A declared queue needs no second entry to say that it is a queue. */
  addKind(topic: TopicName, kind: TopicKind): void {
    if (kind !== 'queue' || !this.isDeclared(topic)) this.#options.registry.addKind(topic, kind)
  }

  isDeclared(queue: TopicName): boolean {
    return declaringEntries.some((about) => this.#options.registry.entry(queue, about) !== undefined)
  }

  /** Returns the time at which the queue was last declared or changed, in ms. */
  declaredAt(queue: TopicName): number | undefined {
    return this.#options.registry.entry(queue, rulesEntry)?.time
  }

  /** Returns the name of the queue within its namespace. */
  nameOf(queue: TopicName): string {
    return this.rulesOf(queue)?.name ?? nameOf(queue)
  }

  /** Returns the protocol-specific settings of the queue, or undefined if `protocol` has not declared the queue. */
  settingsOf(queue: TopicName, protocol: string): string | undefined {
    return this.#options.registry.get(queue, protocol)
  }

  /** Returns the names of all durable queues, sorted. */
  names(): TopicName[] {
    const { registry, known } = this.#options
    const { topics, open } = known()
    const stored = registry.names('kind.queue').filter((name) => registry.hasKind(name, 'queue'))
    const names = new Set([...open, ...stored, ...registry.names(optionsEntry), ...this.declared()])
    for (const topic of topics) {
      const place = placeOf(topic)
      if (place?.group === queueGroup) names.add(place.topic)
    }
    return [...names].filter((name) => name !== forwardingQueue && !registry.isDeleted(name)).sort()
  }

  /** Returns the queues that count towards a quota. An implicit `NAME.dead` counts only if it is declared. */
  counted(): TopicName[] {
    const isImplicit = (name: TopicName) => name.endsWith('.dead') && this.kindsOf(name).includes('dead-letters')
    const isCounted = (name: TopicName) => !isOwn(name) && !isImplicit(name)
    return [...new Set([...this.declared(), ...this.names().filter(isCounted)])]
  }

  declared(): TopicName[] {
    return [...new Set(declaringEntries.flatMap((about) => this.#options.registry.names(about)))]
  }

  /**
   * Returns the rules of the queue merged with the rules of its policy, or undefined if the queue is not declared.
   * Returns the same object until the rules change, so callers can compare by identity.
   */
  rulesOf(queue: TopicName): Rules | undefined {
    const own = this.ownRulesOf(queue)
    return own && this.#options.policies.applyTo(queue, own)
  }

  ownRulesOf(queue: TopicName): Rules | undefined {
    const entry = this.#options.registry.entry(queue, rulesEntry)
    if (entry === undefined) return undefined
    if (!this.#parsed.has(entry)) this.#parsed.set(entry, parseValue(storedRules, entry.value))
    return this.#parsed.get(entry)
  }

  /** Returns the function that reads the send attributes of the queue's records. */
  attributesFor(queue: TopicName): AttributesOf {
    let [changes, retention] = [this.changes, this.#retentionOf(queue)]
    return attributesUnder(() => {
      if (changes !== this.changes) [changes, retention] = [this.changes, this.#retentionOf(queue)]
      return retention
    })
  }

  #retentionOf(queue: TopicName): Retention | undefined {
    const { retention, expiresMs } = this.ownRulesOf(queue) ?? {}
    const mayHaveChanged = !this.#options.isInformed() && this.settingsOf(queue, 'sqs') !== undefined
    return mayHaveChanged ? longestRetention(retention, expiresMs) : retention
  }

  optionsOf(queue: TopicName): GroupChange {
    return JSON.parse(this.#options.registry.get(queue, optionsEntry) ?? '{}')
  }

  async changeOptions(queue: TopicName, change: GroupChange): Promise<void> {
    const { registry } = this.#options
    const text = JSON.stringify({ ...this.optionsOf(queue), ...change })
    if (text !== registry.get(queue, optionsEntry)) await registry.set(queue, optionsEntry, text)
  }

  isPaused(queue: TopicName): boolean {
    return this.#everPaused.has(queue) && this.#options.registry.get(queue, pausedEntry) === 'true'
  }

  setPaused(queue: TopicName, isPaused: boolean): Promise<void> {
    return this.#options.registry.set(queue, pausedEntry, String(isPaused))
  }

  /**
   * Creates the queue, or replaces its rules. `settings` holds the queue's protocol-specific settings, which only the
   * gateway for `protocol` interprets. Rejects with `RegistryFull` if the registry has no room.
   */
  async declare(queue: TopicName, rules: Rules, protocol: string, settings: string): Promise<void> {
    // The rules come last, because `RuleDeriver` replaces rules that are older than the settings.
    await this.#options.registry.set(queue, protocol, settings, [rulesEntry, JSON.stringify(rules)])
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
    const written = this.#options.registry.set(queue, rulesEntry, JSON.stringify(rules))
    const ended = written.finally(() => this.#writes.delete(queue))
    this.#writes.set(queue, ended)
    await ended
  }

  onSetting(queue: TopicName, about: string): void {
    this.changes++
    if (about === pausedEntry) this.#everPaused.add(queue)
    if (about === pausedEntry && !this.isPaused(queue)) {
      this.#everPaused.delete(queue)
      this.#options.onResumed(queue)
    }
    if (about === rulesEntry) this.#options.onRules(queue)
  }
}
