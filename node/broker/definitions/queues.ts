/** The definitions of durable queues, and of their policies. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { NamePattern } from '../../base/wire/name-pattern.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { changedRetention } from '../../messaging/lending/retention.ts'
import { deadLetterRouteOf, type Rules, storedRules } from '../../messaging/lending/rules.ts'
import { policyTargets, storedPolicy } from '../../messaging/queue/policies.ts'
import {
  conflict,
  type DefinitionParts,
  flag,
  inNamespace,
  type Kind,
  kindOf,
  storedOf,
  text,
  withoutUndefined,
} from './kind.ts'

/** The registry entries that gateways keep for a queue. */
const protocols = ['amqp', 'jms', 'mqtt', 'sqs', 'sqs-tags'] as const
/** The settings that such an entry repeats, so that its clients would go on seeing the old value. */
const mirrored = `expiresMs delayMs maxLength maxBytes overflow maxPriority maxReceives deadLetter deadLetterQueue
  unusedMs autoDelete singleActive visibilityMs`.split(/\s+/)
const deadLetter = z
  .union([
    z.literal('drop'),
    z.strictObject({ exchange: text.optional(), route: z.string().optional(), onlyPersistent: flag }),
  ])
  .optional()
const exported = z.strictObject({
  ...inNamespace,
  ...storedRules.shape,
  name: text,
  deadLetter,
  deadLetterQueue: text.optional(),
  protocols: z.partialRecord(z.enum(protocols), z.record(z.string(), z.json())).optional(),
})
type Queue = z.output<typeof exported>

/** A file may also name the place of dead letters as `peer.queue()` does. */
const queue = exported
  .extend({
    deadLetter: z.union([deadLetter, text]),
    dropDead: flag,
    deadLetterExchange: text.optional(),
    deadLetterRoute: z.string().optional(),
  })
  .transform(({ deadLetter, dropDead, deadLetterExchange: exchange, deadLetterRoute: route, ...rest }): Queue => {
    const isQueue = typeof deadLetter === 'string' && deadLetter !== 'drop'
    const named = isQueue ? { ...rest, deadLetterQueue: deadLetter } : ({ ...rest, deadLetter } as Queue)
    if (dropDead) return { ...named, deadLetter: 'drop' }
    return (exchange ?? route) === undefined ? named : { ...named, deadLetter: withoutUndefined({ exchange, route }) }
  })

const policy = z.strictObject({
  ...inNamespace,
  name: text,
  operator: flag,
  pattern: z.string(),
  priority: z.int().optional(),
  target: z.enum(policyTargets).optional(),
  alternate: text.optional(),
  ...storedPolicy.shape.rules.shape,
  deadLetter,
  source: storedPolicy.shape.source.optional(),
})

export function queueKinds(parts: DefinitionParts): Record<string, Kind> {
  const { queues, policies, routing, temporary } = parts
  return {
    policies: kindOf(policy, {
      id: ['namespace', 'name', 'operator'],
      defaults: { priority: 0, operator: false, source: {} },
      list: () =>
        policies.list().map(({ isOperator: operator, alternate, rules, ...rest }) => ({
          ...rest,
          operator,
          alternate: alternate && routing.nameOf(alternate),
          ...withExchange(rules, (stored) => routing.nameOf(stored)),
        })),
      check({ namespace, pattern, alternate = 'none', deadLetter }) {
        try {
          new NamePattern(pattern)
        } catch (error) {
          throw optionError('pattern', `it is not a supported regular expression: ${(error as Error).message}`)
        }
        storedOf(namespace, alternate, 'alternate')
        withExchange({ deadLetter }, (name) => storedOf(namespace, name, 'deadLetter'))
      },
      put({ namespace, name, operator, pattern, priority = 0, target, alternate, source = {}, ...rules }) {
        const isOperator = operator || undefined
        return queues.rules.setPolicy(
          namespace,
          name,
          {
            ...{ namespace, name, pattern, priority, target, isOperator, source },
            alternate: alternate && storedOf(namespace, alternate),
            rules: withExchange(rules, (name) => storedOf(namespace, name)),
          },
          isOperator,
        )
      },
    }),
    queues: kindOf(queue, {
      id: ['namespace', 'name'],
      defaults: { locked: true },
      fixed: () => ['fifo'],
      list: () => queues.rules.catalog.names().map((stored) => definitionOf(parts, stored)),
      // An export leaves out the settings that follow from a default or from another rule.
      find: async ({ visibilityMs, strictPriority }, listed) =>
        listed && {
          ...(visibilityMs === limits.queueVisibilityMs && { visibilityMs }),
          ...withoutUndefined(listed),
          ...(listed.maxPriority !== undefined && { strictPriority }),
        },
      check(wanted, current, _, changed) {
        const stale = changed.find((field) => mirrored.includes(field))
        if (current?.protocols && !current.locked && stale !== undefined && !changed.includes('protocols'))
          throw conflict(stale, 'a client has declared the queue with another value: use a policy, or that protocol')
        const stored = storedOf(wanted.namespace, wanted.name)
        if (temporary.has(stored)) throw optionError('name', 'a temporary queue has this name')
        if (rulesOf(wanted).deadLetterQueue === stored) throw optionError('deadLetterQueue', 'it is the queue itself')
      },
      put: (wanted, current, changed) => put(parts, wanted, current, changed),
    }),
  }
}

function withExchange<R extends Rules>(rules: R, convert: (exchange: string) => string): R {
  const route = deadLetterRouteOf(rules)
  return route?.exchange === undefined
    ? rules
    : { ...rules, deadLetter: { ...route, exchange: convert(route.exchange) } }
}

function definitionOf({ queues, routing }: DefinitionParts, stored: TopicName): Queue {
  const { catalog } = queues.rules
  const rules: Rules = { locked: false, ...catalog.ownRulesOf(stored) }
  const kept = protocols.flatMap((protocol) => {
    const text = catalog.settingsOf(stored, protocol)
    return text === undefined ? [] : [[protocol, JSON.parse(text)]]
  })
  return {
    namespace: namespaceOf(stored),
    name: catalog.nameOf(stored),
    ...withExchange(storedRules.omit({ name: true }).parse(rules), (exchange) => routing.nameOf(exchange)),
    fifo: queues.settingsNamed(stored).type === 'key-shared' || undefined,
    deadLetterQueue: rules.deadLetterQueue && catalog.nameOf(rules.deadLetterQueue),
    protocols: kept.length > 0 ? Object.fromEntries(kept) : undefined,
  }
}

function rulesOf({ namespace, name, deadLetterQueue, ...rest }: Queue): Rules {
  return {
    ...withExchange(storedRules.parse(rest), (exchange) => storedOf(namespace, exchange, 'deadLetter')),
    ...(deadLetterQueue !== undefined && { deadLetterQueue: storedOf(namespace, deadLetterQueue, 'deadLetterQueue') }),
    ...(nameOf(storedOf(namespace, name)) !== name && { name }),
  }
}

async function put(
  { queues, queueRegistry, clock }: DefinitionParts,
  wanted: Queue,
  current: Queue | undefined,
  changed: readonly string[],
): Promise<void> {
  const { catalog, usage } = queues.rules
  const stored = storedOf(wanted.namespace, wanted.name)
  const rules = { ...rulesOf(wanted) }
  const isAlone = (field: string, other: string) => current && changed.includes(field) && !changed.includes(other)
  if (isAlone('maxReceives', 'hasDefaultReceives')) rules.hasDefaultReceives = undefined
  if (isAlone('expiresMs', 'retention') && rules.retention && rules.expiresMs) {
    const change = { ms: rules.expiresMs, beforeMs: current?.expiresMs, now: Math.floor(clock.now()) }
    rules.retention = changedRetention(rules.retention, change)
  }
  await queues.create(stored, { isFifo: wanted.fifo === true })
  // The rules come last, because rules that are older than a protocol's settings are derived from those.
  for (const [protocol, settings] of changed.includes('protocols') ? Object.entries(wanted.protocols ?? {}) : [])
    await (protocol === 'sqs-tags'
      ? queueRegistry.set(stored, protocol, JSON.stringify(settings))
      : catalog.declare(stored, rules, protocol, JSON.stringify(settings)))
  await catalog.changeRules(stored, () => rules)
  usage.touch(stored)
}
