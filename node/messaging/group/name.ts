/** Builds the name of a group's hidden queue, which has the form `$groups.TOPIC.GROUP`, or is a hash. */
import type { TopicName } from '../../base/types/common.ts'
import { passingTopicOf } from '../../base/wire/topic.ts'

/** The name is unambiguous, because group names contain no dots. */
export function queueNameOf(topic: TopicName, group: string): TopicName {
  return passingTopicOf('$groups.', `${topic}.${group}`)
}
