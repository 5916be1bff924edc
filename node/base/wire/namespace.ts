/**
 * Maps the names of queues and exchanges to the names under which they are stored. A name in the default namespace is
 * stored unchanged if it is a valid topic name. Any other name is escaped and prefixed with its namespace: for example,
 * `my queue` is stored as `vhost-_2f.my_20queue`. If the result is too long, a hash replaces the name, and the full
 * name is kept in the queue's rules or the exchange's flags.
 */
import { limits } from '../limits.ts'
import type { TopicName } from '../types.ts'
import { sha256 } from './bytes.ts'
import { isTopicName } from './topic.ts'

export const defaultNamespace = '/'
/** The dead-letter queue that a group names if its dead letters go to an exchange. Clients cannot use it. */
export const forwardingQueue = 'amqp-dead-letters' as TopicName

const prefix = 'vhost-'

/** Marks a hashed name. No escaped name can begin with it, because an escape is `_` and two hexadecimal digits. */
const hashMark = '_-'

/** Returns undefined if the name is empty or longer than 255 bytes, or if the namespace is too long. */
export function storedNameOf(namespace: string, name: string): TopicName | undefined {
  const isReserved = name.startsWith(prefix) || name.startsWith('$') || name === forwardingQueue
  if (namespace === defaultNamespace && !isReserved && isTopicName(name)) return name
  if (name === '' || Buffer.byteLength(name) > limits.routeBytesMax) return undefined
  const inNamespace = prefixOf(namespace)
  // Dots are escaped only where a topic name does not allow them: at either end, or before another dot.
  const readable = `${inNamespace}${escaped(name, /[^A-Za-z0-9.-]|\.(?=\.)|^\.|\.$/gu)}`
  if (isTopicName(readable)) return readable
  const hashed = `${inNamespace}${hashMark}${Buffer.from(sha256(Buffer.from(name))).toString('hex', 0, 16)}`
  return isTopicName(hashed) ? hashed : undefined
}

/** Converts a topic pattern so that it matches only topics inside the namespace. */
export function storedPatternOf(namespace: string, pattern: string): string {
  return namespace === defaultNamespace ? pattern : `${prefixOf(namespace)}${escaped(pattern, /[^A-Za-z0-9.*#-]/gu)}`
}

/** Returns the name without its namespace prefix. For a name that is stored as a hash, returns the hash. */
export function nameOf(stored: string): string {
  return hasPrefix(stored) ? unescaped(stored.slice(stored.indexOf('.') + 1)) : stored
}

export function namespaceOf(stored: string): string {
  return hasPrefix(stored) ? unescaped(stored.slice(prefix.length, stored.indexOf('.'))) : defaultNamespace
}

function hasPrefix(stored: string): boolean {
  return stored.startsWith(prefix) && stored.includes('.')
}

function prefixOf(namespace: string): string {
  return `${prefix}${escaped(namespace, /[^A-Za-z0-9-]/gu)}.`
}

function escaped(text: string, characters: RegExp): string {
  return text.replace(characters, (character) => Buffer.from(character).toString('hex').replace(/../g, '_$&'))
}

function unescaped(text: string): string {
  return text.replace(/(?:_[0-9a-f]{2})+/g, (codes) => Buffer.from(codes.replaceAll('_', ''), 'hex').toString())
}
