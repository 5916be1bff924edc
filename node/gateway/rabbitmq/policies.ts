/** Converts between RabbitMQ policies and the core's policies, which are default rules for queues. */
import { z } from 'zod'
import { NamePattern } from '../../base/wire/name-pattern.ts'
import type { Policy } from '../../broker/broker.ts'
import { checkArguments, rulesOf } from '../amqp091/arguments.ts'
import { AmqpError } from '../amqp091/errors.ts'

export const policyBody = z.object({
  pattern: z.string(),
  definition: z.record(z.string(), z.json()),
  priority: z.coerce.number().int().default(0),
  'apply-to': z.string().default('all'),
})
export type DefinedPolicy = z.output<typeof policyBody> & { vhost: string; name: string }

/** The supported policy keys. Each key has the same meaning as the queue argument `x-KEY`. */
const keys = [
  'message-ttl',
  'expires',
  'max-length',
  'max-length-bytes',
  'overflow',
  'dead-letter-exchange',
  'dead-letter-routing-key',
  'dead-letter-strategy',
  'delivery-limit',
]

/** Converts a policy. `lost` lists its unsupported keys. Throws `AmqpError` if the policy cannot be used at all. */
export function policyOf({ vhost, name, ...source }: DefinedPolicy): { policy: Policy; lost: string[] } {
  const { pattern, definition, priority, 'apply-to': target } = source
  const refuse = (why: string) => new AmqpError('PRECONDITION_FAILED', `policy '${name}' ${why}`)
  if (target !== 'all' && target !== 'queues')
    throw refuse(`applies to ${target}, but only 'all' and 'queues' are supported`)
  try {
    new NamePattern(pattern)
  } catch (error) {
    throw refuse(`has a pattern that cannot be used: ${(error as Error).message}`)
  }
  const given = Object.fromEntries(
    keys.flatMap((key) => (key in definition ? [[`x-${key}`, definition[key] ?? null]] : [])),
  )
  checkArguments(given, `matching ${pattern}`, vhost)
  const all = rulesOf(vhost, { durable: true, exclusive: false, autoDelete: false, arguments: given })
  const { expiresMs, maxLength, maxBytes, overflow, unusedMs, keepsDeadLetters } = all
  const maxReceives = all.maxReceives || undefined
  const deadLetter = all.deadLetter === 'drop' ? undefined : all.deadLetter
  const rules = { expiresMs, maxLength, maxBytes, overflow, unusedMs, maxReceives, deadLetter, keepsDeadLetters }
  return {
    policy: { namespace: vhost, name, pattern, priority, rules, source },
    lost: Object.keys(definition).filter((key) => !keys.includes(key)),
  }
}

export function describePolicy({ namespace, name, source }: Policy): { vhost: string; name: string } {
  return { vhost: namespace, name, ...source }
}
