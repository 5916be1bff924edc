/**
 * Release 0.1.0 stored only the AMQP or SQS settings of a queue, and no rules. This file derives the rules from those
 * settings when the protocol's gateway starts, and when a late member brings such settings.
 */
import type { Clock } from '../base/ports.ts'
import { operatingErrors } from '../base/tasks.ts'
import type { TopicName } from '../base/types.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { View } from '../cluster/registry/view.ts'
import { type RuleDeriver, type Rules, type RulesReader, storedRules } from '../messaging/lending/rules.ts'
import type { Catalog } from '../messaging/queue/catalog.ts'

export interface QueueRuleUpgradeOptions {
  registry: QueueRegistry
  catalog: Catalog
  view: Pick<View, 'refresh'>
  clock: Clock
}

export class QueueRuleUpgrade implements RuleDeriver {
  readonly #options: QueueRuleUpgradeOptions
  readonly #readers = new Map<string, RulesReader>()

  constructor(options: QueueRuleUpgradeOptions) {
    this.#options = options
  }

  addReader(protocol: string, reader: RulesReader): void {
    if (this.#readers.has(protocol)) return
    this.#readers.set(protocol, reader)
    for (const queue of this.#options.registry.names(protocol)) this.#deriveSoon(queue)
  }

  onSetting(queue: TopicName, about: string): void {
    if (this.#readers.has(about)) this.#deriveSoon(queue)
  }

  async derive(queue: TopicName): Promise<void> {
    const { view, catalog } = this.#options
    if (this.#missingRules(queue) === undefined) return
    // The queue may have been deleted while this peer was offline.
    await view.refresh()
    await catalog.changeRules(queue, () => this.#missingRules(queue))
  }

  /** After a failure, the next use of the queue tries again. */
  #deriveSoon(queue: TopicName): void {
    this.#options.clock.tasks.run('derive rules', this.derive(queue), operatingErrors)
  }

  /** Later releases write the rules after the settings, so settings that are newer than the rules are from 0.1.0. */
  #missingRules(queue: TopicName): Rules | undefined {
    const { registry, catalog } = this.#options
    const declaredAt = catalog.declaredAt(queue)
    for (const [protocol, reader] of this.#readers) {
      const entry = registry.entry(queue, protocol)
      if (entry === undefined || (declaredAt !== undefined && entry.time <= declaredAt)) continue
      const own = catalog.ownRulesOf(queue)
      const rules = { ...own, ...reader(queue, entry.value) }
      if (JSON.stringify(storedRules.parse(rules)) !== JSON.stringify(own)) return rules
    }
    return undefined
  }
}
