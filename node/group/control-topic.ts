/** The names of control topics: `$groups.TOPIC.GROUP`. */
import { limits } from '../limits.ts'
import type { TopicName } from '../types.ts'
import { passingTopicOf } from '../wire/topic.ts'
import { groupNameMax } from './settings.ts'

export const controlPrefix = '$groups.'
/** With a longer topic name, a control topic may have a hash instead of the two names. */
export const readableTopicMax = limits.topicBytesMax - controlPrefix.length - '.'.length - groupNameMax

export interface GroupPlace {
  control: TopicName
  topic: TopicName
  group: string
}

/** Unique: the name of a group has no dots, so the last dot ends the name of the topic. */
export function controlOf(topic: TopicName, group: string): TopicName {
  return passingTopicOf(controlPrefix, `${topic}.${group}`)
}

/** Undefined if it is no control topic, or the names were too long to be in it. */
export function placeOf(control: TopicName): GroupPlace | undefined {
  const dot = control.lastIndexOf('.')
  if (!control.startsWith(controlPrefix) || dot < controlPrefix.length) return undefined
  return { control, topic: control.slice(controlPrefix.length, dot) as TopicName, group: control.slice(dot + 1) }
}
