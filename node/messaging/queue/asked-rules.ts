/**
 * When an application opens a queue with explicit settings, this file copies those settings into the queue's rules.
 * Whenever a rule changes, the queue recomputes its settings from the rules. Without the copy, that step would discard
 * the application's settings.
 */

import { parseTopic } from '../../base/wire/topic.ts'
import type { GroupChange } from '../group/settings.ts'
import type { Rules } from './rules.ts'

/**
 * Returns `rules` with the requested settings (`asked`) merged in, or undefined if no rule needs to change. `current`
 * holds the settings that the existing rules produce, including defaults.
 */
export function rulesWith(rules: Rules, current: GroupChange, asked: GroupChange): Rules | undefined {
  const changed = <N extends keyof GroupChange>(name: N) => (asked[name] === current[name] ? undefined : asked[name])
  const [maxLength, maxBytes, overflow] = [changed('maxLength'), changed('maxBytes'), changed('overflow')]
  const [maxReceives, keepPlace] = [changed('maxReceives'), changed('keepPlace')]
  const hasTarget = (rules.deadLetter ?? rules.deadLetterQueue) !== undefined
  const [deadLetterQueue, dropDead] = hasTarget ? [changed('deadLetter'), changed('dropDead')] : []
  const changes: Rules = {
    // A setting of 0 means "no limit", but a rule of 0 is a real limit. So convert 0 to undefined, which removes the
    // rule.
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
