/**
 * The attributes that are rules of the queue, and so hold for the senders of all protocols. The default retention of
 * four days is no rule: it holds only for messages that are sent through SQS.
 */
import type { Rules } from '../../broker/queue-catalog.ts'
import type { Attributes } from './attributes.ts'

const rulesByAttribute = [
  ['DelaySeconds', 'delayMs'],
  ['MessageRetentionPeriod', 'expiresMs'],
] as const

/** An empty attribute removes its rule. */
export function rulesOf(attributes: Attributes): Rules {
  const rules: { delayMs?: number | undefined; expiresMs?: number | undefined } = {}
  for (const [attribute, rule] of rulesByAttribute) {
    const seconds = attributes[attribute]
    if (seconds !== undefined) rules[rule] = seconds === '' ? undefined : Number(seconds) * 1_000
  }
  return rules
}

/** `stored` with the values that the rules have now, since another protocol may have changed them. */
export function withRules(stored: Attributes, rules: Rules): Attributes {
  const attributes = { ...stored }
  for (const [attribute, rule] of rulesByAttribute) {
    const ms = rules[rule]
    if (ms === undefined) delete attributes[attribute]
    else attributes[attribute] = String(Math.ceil(ms / 1_000))
  }
  return attributes
}
