/**
 * Up to release 0.4.0, a queue's settings were in its control topic and in the registry entries `rules`, `options` and
 * `paused`. This file converts them into the rules that the entry `settings` holds.
 */

import { limits } from '../base/limits.ts'
import type { TopicName } from '../base/types/common.ts'
import { jsonOf } from '../base/wire/json.ts'
import { forwardingQueue } from '../base/wire/namespace.ts'
import type { Entry } from '../cluster/registry/entry.ts'
import { parseValue } from '../cluster/registry/kind.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { Rules } from '../messaging/lending/rules.ts'
import { deadLetterRouteOf, noRules, storedRules } from '../messaging/lending/rules.ts'
import type { StoredSettings } from './control-messages.ts'

const entries = ['rules', 'options', 'paused']
/** A group's default `leaseMs`, which was also its time to acknowledge a record. */
const usualLeaseMs = 5_000

export class StoredRules {
  readonly #registry: QueueRegistry
  readonly #known = new Map<TopicName, { sources: (Entry | undefined)[]; rules: Rules; time: number }>()

  constructor(registry: QueueRegistry) {
    this.#registry = registry
    registry.expect('rules', storedRules)
  }

  names(): TopicName[] {
    return entries.flatMap((about) => this.#registry.names(about))
  }

  /** Returns the same object until one of the entries changes. */
  of(queue: TopicName): { rules: Rules; time: number } | undefined {
    const sources = entries.map((about) => this.#registry.entry(queue, about))
    const [rules, options, paused] = sources
    if ((rules ?? options ?? paused) === undefined) return undefined
    const known = this.#known.get(queue)
    if (known?.sources.every((source, at) => source === sources[at])) return known
    const own = (rules && parseValue(storedRules, rules.value)) ?? noRules
    const given = rulesOfSettings(Object(jsonOf(options?.value)), own)
    const all = { ...given, ...(paused?.value === 'true' && { paused: true }), ...own }
    const found = { sources, rules: all, time: rules?.time ?? 0 }
    this.#known.set(queue, found)
    return found
  }
}

/**
 * Converts what a control topic says. A default that nobody has asked for stays a default. `ruled` are the rules that
 * the queue has already, with those of its policy, because the control topic repeated them.
 */
export function rulesOfControl(settings: StoredSettings, { source, ruled, isGroup }: ControlOwner): Rules {
  const { visibilityMs, maxReceives, deadLetter } = settings
  const isUsualTarget = deadLetter === `${source}.dead` || deadLetter === forwardingQueue
  return rulesOfSettings(
    {
      ...settings,
      visibilityMs: visibilityMs === (isGroup ? usualLeaseMs : limits.queueVisibilityMs) ? undefined : visibilityMs,
      maxReceives: maxReceives === limits.queueReceives && isUsualTarget ? undefined : maxReceives,
      deadLetter: isUsualTarget ? undefined : (deadLetter as TopicName | undefined),
    },
    ruled,
  )
}

interface ControlOwner {
  readonly source: TopicName
  readonly ruled: Rules
  readonly isGroup: boolean
}

/** Rules took precedence over these settings. */
function rulesOfSettings(settings: StoredSettings, ruled: Rules): Rules {
  const { visibilityMs, maxReceives, keepInFlight, keepPlace, deadLetter, dropDead, overflow } = settings
  const isRouted = deadLetterRouteOf(ruled) !== undefined
  const all: Rules = {
    visibilityMs,
    maxReceives,
    keepInFlight,
    keepPlace,
    keepDropped: (!isRouted && settings.keepDropped) || undefined,
    strictPriority: (ruled.maxPriority === undefined && settings.strictPriority) || undefined,
    maxLength: settings.maxLength || undefined,
    maxBytes: settings.maxBytes || undefined,
    overflow: overflow === 'drop-head' ? undefined : overflow,
    deadLetterQueue: isRouted ? undefined : (deadLetter as TopicName | undefined),
    deadLetter: dropDead && ruled.deadLetterQueue === undefined ? 'drop' : undefined,
  }
  const isOwn = ([name, value]: [string, unknown]): boolean =>
    value !== undefined && ruled[name as keyof Rules] === undefined
  return Object.fromEntries(Object.entries(all).filter(isOwn))
}
