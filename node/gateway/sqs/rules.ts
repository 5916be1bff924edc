/**
 * Converts SQS attributes to queue rules. A rule applies to all messages of the queue, including messages that are sent
 * through other protocols.
 *
 * The default retention period of SQS, four days, is not converted to a rule. That default therefore applies only to
 * messages that are sent through SQS.
 */
import type { Rules } from '../../broker/queue-catalog.ts'
import type { Attributes } from './attributes.ts'

const rulesByAttribute = [
  ['DelaySeconds', 'delayMs'],
  ['MessageRetentionPeriod', 'expiresMs'],
] as const

/** Returns the rules for these attributes. An attribute with an empty value removes its rule. */
export function rulesOf(attributes: Attributes): Rules {
  const rules: { delayMs?: number | undefined; expiresMs?: number | undefined } = {}
  for (const [attribute, rule] of rulesByAttribute) {
    const seconds = attributes[attribute]
    if (seconds !== undefined) rules[rule] = seconds === '' ? undefined : Number(seconds) * 1_000
  }
  return rules
}

/**
 * Returns a copy of `stored` in which the delay and the retention period are taken from `rules`. The stored values may
 * be out of date, because the rules can also be changed through protocols other than SQS.
 */
export function withRules(stored: Attributes, rules: Rules): Attributes {
  const attributes = { ...stored }
  for (const [attribute, rule] of rulesByAttribute) {
    const ms = rules[rule]
    if (ms === undefined) delete attributes[attribute]
    else attributes[attribute] = String(Math.ceil(ms / 1_000))
  }
  return attributes
}
