/** Validates topic names, and builds the names of Grapevine's internal topics. */
import { createHash } from 'node:crypto'
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { TopicName } from '../types.ts'
import { WireError } from './error.ts'
import { shown } from './given.ts'
import { interned, memoized } from './maps.ts'

/** No level may be empty, so a topic's directory is never named `.` or `..`. */
const shape = /^\$?[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)*$/

/** Validates a name from a user. `own` also allows internal names, which begin with `$`. Throws `InvalidTopic`. */
export function parseTopic(name: string, options: { own?: boolean } = {}): TopicName {
  const wrong = wrongWith(name, options.own === true)
  if (wrong === undefined) return name as TopicName
  throw new GrapevineError('InvalidTopic', `topic ${shown(name)} ${wrong}`, {
    topic: typeof name === 'string' ? name : shown(name),
  })
}

/** Validates a name from another peer. The `WireError` omits the untrusted name, since it may reach a terminal. */
export const readTopic: (name: string) => TopicName = memoized((name) => {
  if (isTopicName(name)) return interned(name)
  throw new WireError('not a topic name')
})

export function isTopicName(name: string): name is TopicName {
  return wrongWith(name, true) === undefined
}

/** Whether this is one of Grapevine's internal topics, which are hidden from users. */
export function isOwn(topic: TopicName): boolean {
  return topic.startsWith('$')
}

/**
 * The prefixes of transient topics, whose records soon become obsolete. Their segments are small, so that old records
 * can be removed promptly.
 */
const passing = ['$groups.', '$cursors.', '$requests.', '$replies.'] as const
export type PassingKind = (typeof passing)[number]

export function passingKindOf(topic: TopicName): PassingKind | undefined {
  return passing.find((prefix) => topic.startsWith(prefix))
}

/** Whether the topic holds requests, replies or the messages of temporary queues. */
export function isRequestTopic(topic: TopicName): boolean {
  const kind = passingKindOf(topic)
  return kind !== undefined && !isSummed(kind)
}

/** Whether old records of this kind of topic must be summarised in a newer record before they are removed. */
export function isSummed(kind: PassingKind): boolean {
  return kind === '$groups.' || kind === '$cursors.'
}

const logTopics = '$logs.'
/** The log that stores transactions and the groups of Kafka clients. */
export const coordinatorLog = '$coordinator' as TopicName
/** The name of a namespace's schema log is this prefix and the stored name of `log` in the namespace. */
export const schemaLogPrefix = '$schemas.'
/** The name of a queue's log is this prefix and a hash of the queue's name. */
export const queueLogPrefix = '$queues.'

/** The feed that stands for a queue's log consists of the log's id, twice. */
export function isLogFeed(feed: string): boolean {
  return feed.slice(0, 16) === feed.slice(16)
}

/** The journal of atomic commits, and the queue of scheduled messages. Retention does not apply to them. */
export const commitsTopic = '$commits' as TopicName
export const schedulesTopic = '$schedules' as TopicName

/** Returns the name that refers to all partitions of the log with this id. */
export function logNameOf(id: string): TopicName {
  return `${logTopics}${id}` as TopicName
}

/** Returns the topic that stores one partition of a log. */
export function logTopicOf(id: string, partition: number): TopicName {
  return interned(`${logNameOf(id)}.${partition}` as TopicName)
}

export function isLogTopic(topic: TopicName): boolean {
  return topic.startsWith(logTopics)
}

/** Returns the transient topic of this kind that belongs to `name`, which is a topic or a pattern. */
export function passingTopicOf(kind: PassingKind, name: string): TopicName {
  // `name` may itself be an internal topic, and `$` is allowed only as the first character.
  const full = `${kind}${name.replace('$', '-')}`
  const fits = full.length <= limits.topicBytesMax && !hasWildcard(name)
  return parseTopic(fits ? full : `${kind}${createHash('sha256').update(name).digest('hex')}`, { own: true })
}

/** Whether the name contains a wildcard, as in `orders.*`. Does not check that the pattern is valid. */
export function hasWildcard(name: string): boolean {
  return typeof name === 'string' && /[*#]/.test(name)
}

function wrongWith(name: string, own: boolean): string | undefined {
  if (typeof name !== 'string') return 'is not a string'
  if (name.length === 0) return 'is empty: give it a name such as orders.eu'
  if (name.length > limits.topicBytesMax) {
    return `is ${name.length} characters long: at most ${limits.topicBytesMax} are allowed`
  }
  if (name.startsWith('$') && !own) return 'begins with $: such names are reserved for Grapevine itself'
  if (shape.test(name)) return undefined
  if (hasWildcard(name)) return 'is a pattern, which only `subscribe` and `group` read: name one topic here'
  return 'is not allowed: use A-Z a-z 0-9 _ - in levels separated by single dots'
}

export const groupNameMax = 100
/** If a topic's name is longer than this, its control topics may be named by a hash instead of by topic and group. */
export const readableTopicMax = limits.topicBytesMax - '$groups.'.length - '.'.length - groupNameMax
