/** The settings and checks that queues and groups share. */

import { GrapevineError } from '../../base/errors.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { GroupSettings } from '../../base/types/group.ts'
import { invalidOption } from '../../base/validate.ts'
import { hasWildcard, parseTopic } from '../../base/wire/topic.ts'

/** Stands for the group in the places that name a queue's messages, such as dead letters and errors. */
export const queueGroup = '_queue'

/** Whether a group delivers all records in order. */
export function isOrdered({ type }: Pick<GroupSettings, 'type'>): boolean {
  return type === 'exclusive' || type === 'failover'
}

export function receivesMaxOf({ maxReceives }: Pick<GroupSettings, 'maxReceives'>): number {
  return maxReceives === 0 ? Number.POSITIVE_INFINITY : maxReceives
}

export function checkDeadLetter(topic: TopicName, asked: string | undefined): TopicName {
  // If `topic` is a wildcard pattern, skip `parseTopic`, which would reject the wildcard. Each topic that matches the
  // pattern gets its own dead-letter topic.
  if (asked === undefined && hasWildcard(topic)) return `${topic}.dead` as TopicName
  const deadLetter = parseTopic(asked ?? `${topic}.dead`)
  if (deadLetter !== topic) return deadLetter
  throw invalidOption(
    'deadLetter',
    'is the source itself, so dead letters would be redelivered for ever: choose another queue',
  )
}

export function stoppedByFull(queue: string, moved: number): GrapevineError<'QueueTooLong'> {
  const sentence = `queue ${queue} is full, so the redrive stopped after ${moved} of the dead letters: redrive the others when consumers have made room`
  return new GrapevineError('QueueTooLong', sentence, { queue, moved })
}

export function tooLong(queue: TopicName): GrapevineError<'QueueTooLong'> {
  const sentence = `queue ${queue} has reached its length limit or the peer's size limit: send again after consumers have received some messages`
  return new GrapevineError('QueueTooLong', sentence, { queue })
}
