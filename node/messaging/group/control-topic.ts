/** Builds and parses the names of control topics, which have the form `$groups.TOPIC.GROUP`. */
import type { TopicName } from '../../base/types.ts'
import { passingTopicOf } from '../../base/wire/topic.ts'

export const controlPrefix = '$groups.'

export interface GroupPlace {
  control: TopicName
  topic: TopicName
  group: string
}

/** Returns the name of a group's control topic. The name is unambiguous, because group names contain no dots. */
export function controlOf(topic: TopicName, group: string): TopicName {
  return passingTopicOf(controlPrefix, `${topic}.${group}`)
}

/**
 * Extracts the topic and the group from the name of a control topic. Returns undefined for any other name, and for a
 * control topic that is named by a hash.
 */
export function placeOf(control: TopicName): GroupPlace | undefined {
  const dot = control.lastIndexOf('.')
  if (!control.startsWith(controlPrefix) || dot < controlPrefix.length) return undefined
  return { control, topic: control.slice(controlPrefix.length, dot) as TopicName, group: control.slice(dot + 1) }
}
