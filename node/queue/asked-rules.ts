/**
 * When an application opens a queue with explicit settings, this file copies those settings into the queue's rules.
 * That is necessary because the settings are derived from the rules again whenever a rule changes. The old rules would
 * then overwrite the application's settings.
 */
import type { GroupChange } from '../group/settings.ts'
import { parseTopic } from '../wire/topic.ts'
import type { Rules } from './rules.ts'

/**
 * Returns the rules with the requested settings (`asked`) merged in, or undefined if the rules need no change.
 * `current` holds the settings that result from `rules` and the defaults.
 */
export function rulesWith(rules: Rules, current: GroupChange, asked: GroupChange): Rules | undefined {
  const changed = <N extends keyof GroupChange>(name: N) => (asked[name] === current[name] ? undefined : asked[name])
  const [maxLength, maxBytes, overflow] = [changed('maxLength'), changed('maxBytes'), changed('overflow')]
  const [maxReceives, keepPlace] = [changed('maxReceives'), changed('keepPlace')]
  const hasTarget = (rules.deadLetter ?? rules.deadLetterQueue) !== undefined
  const [deadLetterQueue, dropDead] = hasTarget ? [changed('deadLetter'), changed('dropDead')] : []
  const changes: Rules = {
    // In the settings, 0 means "no limit". In the rules, 0 would be a real limit, so remove the rule instead.
    ...(maxLength !== undefined && { maxLength: maxLength || undefined }),
    ...(maxBytes !== undefined && { maxBytes: maxBytes || undefined }),
    ...(overflow !== undefined && { overflow }),
    ...(maxReceives !== undefined && rules.maxReceives !== undefined && { maxReceives }),
    ...(keepPlace !== undefined && rules.keepPlace !== undefined && { keepPlace }),
    ...(deadLetterQueue !== undefined && { deadLetterQueue: parseTopic(deadLetterQueue), deadLetter: undefined }),
    ...(dropDead !== undefined && { deadLetter: dropDead ? 'drop' : undefined }),
  }
  return Object.keys(changes).length === 0 ? undefined : { ...rules, ...changes }
}
