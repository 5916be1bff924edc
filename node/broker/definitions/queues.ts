/** The definitions of durable queues, and of their policies. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { GroupSettings, QueueOptions, TopicName } from '../../base/types.ts'
import { NamePattern } from '../../base/wire/name-pattern.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { queueGroup } from '../../messaging/group/settings.ts'
import { attributesOf } from '../../messaging/queue/headers.ts'
import { policyTargets, storedPolicy } from '../../messaging/queue/policies.ts'
import { changedRetention } from '../../messaging/queue/retention.ts'
import { deadLetterRouteOf, groupSettingsOf, type Rules, storedRules } from '../../messaging/queue/rules.ts'
import { checkQueueOptions, defaultSettingsOf } from '../../messaging/queue/settings.ts'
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
const options = z.object({
  fifo: flag,
  quorum: flag,
  visibilityMs: z.number().optional(),
  keepInFlight: flag,
  keepDropped: flag,
  strictPriority: flag,
})
const deadLetter = z
  .union([
    z.literal('drop'),
    z.strictObject({ exchange: text.optional(), route: z.string().optional(), onlyPersistent: flag }),
  ])
  .optional()
const queue = z.strictObject({
  ...inNamespace,
  ...storedRules.shape,
  name: text,
  engine: z.enum(['classic', 'log']).optional(),
  ...options.shape,
  deadLetter,
  deadLetterQueue: text.optional(),
  paused: flag,
  protocols: z.partialRecord(z.enum(protocols), z.record(z.string(), z.json())).optional(),
})
type Queue = z.output<typeof queue>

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
      // As in RabbitMQ and SQS, no message becomes a dead letter by default.
      defaults: { maxReceives: 0, keepPlace: true, locked: true },
      fixed: ({ engine }) => (engine === 'log' ? ['engine', 'fifo'] : ['engine', 'fifo', 'quorum']),
      list: () => Promise.all(queues.rules.catalog.names().map((stored) => definitionOf(parts, stored))),
      // An export leaves out the options that follow from the defaults, the engine or a rule.
      find: async ({ visibilityMs, quorum, strictPriority }, listed) =>
        listed && {
          engine: 'classic' as const,
          ...(visibilityMs === limits.queueVisibilityMs && { visibilityMs }),
          ...withoutUndefined(listed),
          ...(listed.engine === 'log' && { quorum }),
          ...(listed.maxPriority !== undefined && { strictPriority }),
        },
      check(wanted, current, _, changed) {
        const stale = changed.find((field) => mirrored.includes(field))
        if (current?.protocols && !current.locked && stale !== undefined && !changed.includes('protocols'))
          throw conflict(stale, 'a client has declared the queue with another value: use a policy, or that protocol')
        const stored = storedOf(wanted.namespace, wanted.name)
        if (temporary.has(stored)) throw optionError('name', 'a temporary queue has this name')
        checkQueueOptions(stored, { ...optionsOf(wanted), deadLetter: 'unused' })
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

async function settingsOf({ queues, groups }: DefinitionParts, stored: TopicName): Promise<GroupSettings | undefined> {
  const known = queues.engines.logs.open(stored)?.settings ?? queues.memberOf(stored)?.options.settings
  if (known !== undefined || !queues.rules.isOpened(stored)) return known
  return (await groups.summary(stored, queueGroup, attributesOf))?.settings
}

/** An option that has the same meaning as a rule is written as that rule. */
async function definitionOf(parts: DefinitionParts, stored: TopicName): Promise<Queue> {
  const { catalog } = parts.queues.rules
  const { engines } = parts.queues
  const isOnLog = engines.logs.has(stored)
  const usual: Record<string, unknown> = {
    ...defaultSettingsOf(stored),
    ...groupSettingsOf(stored, (each) => catalog.rulesOf(each)),
  }
  const settings = Object.entries((await settingsOf(parts, stored)) ?? {})
  const isOwn = ([name, value]: [string, unknown]) => (value || 0) !== (usual[name] || 0)
  const own: Partial<GroupSettings> = Object.fromEntries(settings.filter(isOwn))
  const { maxReceives, keepPlace, maxLength, maxBytes } = own
  const deadLetterQueue = own.deadLetter as TopicName | undefined
  const rules: Rules = {
    ...{ maxReceives: defaultSettingsOf(stored).maxReceives, keepPlace: false, locked: false },
    ...((maxReceives ?? catalog.ownRulesOf(stored)?.maxReceives) === undefined && { hasDefaultReceives: true }),
    ...withoutUndefined({ maxReceives, keepPlace, maxLength, maxBytes, deadLetterQueue }),
    ...(own.dropDead && { deadLetter: 'drop' }),
    ...catalog.ownRulesOf(stored),
  }
  const isFifo = own.type === 'key-shared'
  const kept = protocols.flatMap((protocol) => {
    const text = catalog.settingsOf(stored, protocol)
    return text === undefined ? [] : [[protocol, JSON.parse(text)]]
  })
  const isChosen =
    engines.defaultOf(namespaceOf(stored)) ?? (!rules.locked && kept.length === 0 && (isFifo || own.quorum))
  return {
    namespace: namespaceOf(stored),
    name: catalog.nameOf(stored),
    // Without an engine, the quorum queue of a lone peer gets a log in a cluster of three.
    engine: isOnLog ? 'log' : isChosen ? 'classic' : undefined,
    ...options.parse({ ...own, fifo: isFifo || undefined, quorum: isOnLog ? undefined : own.quorum }),
    ...withExchange(storedRules.omit({ name: true }).parse(rules), (exchange) => parts.routing.nameOf(exchange)),
    deadLetterQueue: rules.deadLetterQueue && catalog.nameOf(rules.deadLetterQueue),
    paused: catalog.isPaused(stored) || undefined,
    protocols: kept.length > 0 ? Object.fromEntries(kept) : undefined,
  }
}

function optionsOf(wanted: Queue): QueueOptions {
  return withoutUndefined(options.parse(wanted)) as QueueOptions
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
  const asked = optionsOf(wanted)
  const rules = { ...rulesOf(wanted) }
  const isAlone = (field: string, other: string) => current && changed.includes(field) && !changed.includes(other)
  if (isAlone('maxReceives', 'hasDefaultReceives')) rules.hasDefaultReceives = undefined
  if (isAlone('expiresMs', 'retention') && rules.retention && rules.expiresMs) {
    const change = { ms: rules.expiresMs, beforeMs: current?.expiresMs, now: Math.floor(clock.now()) }
    rules.retention = changedRetention(rules.retention, change)
  }
  const { engine, fifo: isFifo = false, protocols: { amqp } = {} } = wanted
  const isStrict = Object(amqp?.arguments)['x-queue-type'] === 'quorum' || isFifo || wanted.quorum
  await queues.engines.prepare(stored, { engine, isFifo, isStrict })
  // Only a peer that has the queue open applies new rules to its group, and sends expired messages on in time.
  if (Object.keys(asked).length > 0) await queues.queue(stored, { ...asked, codec: 'bytes' }).configure()
  else if (queues.rules.isOpened(stored) || deadLetterRouteOf(rules)) await queues.openWithCurrentSettings(stored)
  // The rules come last, because rules that are older than a protocol's settings are derived from those.
  for (const [protocol, settings] of changed.includes('protocols') ? Object.entries(wanted.protocols ?? {}) : [])
    await (protocol === 'sqs-tags'
      ? queueRegistry.set(stored, protocol, JSON.stringify(settings))
      : catalog.declare(stored, rules, protocol, JSON.stringify(settings)))
  await catalog.changeRules(stored, () => rules)
  if (changed.includes('paused')) await catalog.setPaused(stored, wanted.paused === true)
  usage.touch(stored)
}
