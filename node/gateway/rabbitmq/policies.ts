/** Converts between RabbitMQ policies and the core's policies, which are default rules for queues. */
import { z } from 'zod'
import { NamePattern } from '../../base/wire/name-pattern.ts'
import { nameOf, storedNameOf } from '../../base/wire/namespace.ts'
import { type Policy, policyTargets } from '../../broker/broker.ts'
import type { Scope } from '../../broker/scope.ts'
import { checkArguments, checkOptions, rulesOf } from '../amqp091/arguments.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { policyKeys } from '../amqp091/options.ts'
import { ageMsOf, intervalOf } from '../amqp091/streams.ts'

export const policyBody = z.object({
  pattern: z.string(),
  definition: z.record(z.string(), z.json()),
  priority: z.coerce.number().int().default(0),
  'apply-to': z.string().default('all'),
})
export type DefinedPolicy = z.output<typeof policyBody> & { vhost: string; name: string; isOperator?: boolean }

export const operatorComponent = 'operator_policy'
const operatorKeys =
  /^(expires|message-ttl|max-(length|in-memory).*|delivery-limit|overflow|queue-version|target-group-size)$/

/** Converts a policy. `lost` lists its unsupported keys. Throws `AmqpError` if the policy cannot be used at all. */
export function policyOf(
  { vhost, name, isOperator, ...source }: DefinedPolicy,
  scope: Scope,
): { policy: Policy; lost: string[] } {
  const { pattern, definition, priority } = source
  const target = policyTargets.find((each) => each === source['apply-to'])
  const refuse = (why: string) => new AmqpError('PRECONDITION_FAILED', `policy '${name}' ${why}`)
  if (target === undefined) throw refuse(`must apply to one of ${policyTargets.join(', ')}`)
  try {
    new NamePattern(pattern)
  } catch (error) {
    throw refuse(`has a pattern that cannot be used: ${(error as Error).message}`)
  }
  const { kept = [], lost = [] } = Object.groupBy(Object.entries(definition), ([key, value]) => {
    const option = isOperator && !operatorKeys.test(key) ? undefined : policyKeys.find(key)
    return option !== undefined && (option.treatment !== 'refused' || option.isNeutral?.(value)) ? 'kept' : 'lost'
  })
  const given = Object.fromEntries(kept.map(([key, value]) => [`x-${key}`, value]))
  checkArguments(given, `matching ${pattern}`, scope)
  checkOptions(policyKeys, Object.fromEntries(kept), `policy '${name}'`, scope)
  const alternate = storedNameOf(vhost, policyKeys.read(definition, 'alternate-exchange') ?? '')
  const all = rulesOf(vhost, { durable: true, exclusive: false, autoDelete: false, arguments: given })
  const { expiresMs, maxLength, maxBytes, overflow, unusedMs, keepsDeadLetters } = all
  const maxReceives = 'delivery-limit' in definition ? all.maxReceives : undefined
  const deadLetter = all.deadLetter === 'drop' ? undefined : all.deadLetter
  const rules = { expiresMs, maxLength, maxBytes, overflow, unusedMs, maxReceives, deadLetter, keepsDeadLetters }
  return {
    policy: {
      namespace: vhost,
      name,
      pattern,
      priority,
      target,
      alternate,
      rules: { ...rules, maxAgeMs: ageMsOf(given['x-max-age']) },
      source,
      ...(isOperator && { isOperator }),
    },
    lost: lost.map(([key]) => key),
  }
}

export function describePolicy(policy: Policy): { vhost: string; name: string } {
  const { namespace: vhost, name, source, pattern, priority, target = 'queues' } = policy
  const settings = { pattern, definition: definitionOf(policy), priority, 'apply-to': target }
  return { vhost, name, ...source, ...settings }
}

/** A file of definitions can create or change a policy without RabbitMQ's keys, so the rules take precedence. */
function definitionOf({ namespace, source, rules, alternate }: Policy): Record<string, unknown> {
  const given = Object(source.definition)
  const route = typeof rules.deadLetter === 'object' ? rules.deadLetter : undefined
  const { maxReceives = 0, maxAgeMs } = rules
  // A limit above the highest is stored as the highest.
  const isExact = maxReceives > 0 && !(maxReceives === 1_000 && given['delivery-limit'] > maxReceives - 1)
  const named = (key: string, stored: string | undefined) => {
    const isGiven = typeof given[key] === 'string' && storedNameOf(namespace, given[key]) === stored
    return [key, isGiven ? given[key] : stored && nameOf(stored)]
  }
  const derived = [
    ['message-ttl', rules.expiresMs],
    ['max-length', rules.maxLength],
    ['max-length-bytes', rules.maxBytes],
    ['max-age', maxAgeMs === undefined || maxAgeMs === ageMsOf(given['max-age']) ? undefined : intervalOf(maxAgeMs)],
    ['overflow', rules.overflow],
    ['expires', rules.unusedMs],
    ['delivery-limit', isExact ? maxReceives - 1 : undefined],
    named('dead-letter-exchange', route && (route.exchange ?? '')),
    ['dead-letter-routing-key', route?.route],
    named('alternate-exchange', alternate),
  ]
  return { ...given, ...Object.fromEntries(derived.filter(([, value]) => value !== undefined)) }
}

/** Of two numbers the lower applies. Otherwise the operator's value applies. */
export function effectiveDefinitionOf(policy: Policy | undefined, operators: Policy | undefined): object {
  const merged = Object(policy && definitionOf(policy))
  for (const [key, value] of Object.entries<number>(Object(operators && definitionOf(operators))))
    if (!(merged[key] >= 0 && merged[key] < value)) merged[key] = value
  return merged
}
