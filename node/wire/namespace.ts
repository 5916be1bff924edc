/**
 * The stored names of queues and exchanges. A name of the default namespace is stored as it is. Other namespaces have
 * a prefix, and so have names that a topic cannot have: `my queue` is stored as `vhost-_2f.my_20queue`. If that is
 * too long, a hash stands for the name, and the rules of the queue or the flags of the exchange have the name itself.
 */
import { limits } from '../limits.ts'
import type { TopicName } from '../types.ts'
import { sha256 } from './bytes.ts'
import { isTopicName } from './topic.ts'

export const defaultNamespace = '/'
/** Peers of version 0.1.0 put dead letters for exchanges into this queue. No protocol reaches it. */
export const forwardingQueue = 'amqp-dead-letters' as TopicName

const prefix = 'vhost-'

/** An escape has two hexadecimal digits, so no escaped name begins like this. */
const hashMark = '_-'

/** Undefined for an empty name, a name of more than 255 bytes, and a namespace that is too long. */
export function storedNameOf(namespace: string, name: string): TopicName | undefined {
  const isReserved = name.startsWith(prefix) || name.startsWith('$') || name === forwardingQueue
  if (namespace === defaultNamespace && !isReserved && isTopicName(name)) return name
  if (name === '' || Buffer.byteLength(name) > limits.routeBytesMax) return undefined
  const inNamespace = prefixOf(namespace)
  // Dots stay where a topic may have them.
  const readable = `${inNamespace}${escaped(name, /[^A-Za-z0-9.-]|\.(?=\.)|^\.|\.$/gu)}`
  if (isTopicName(readable)) return readable
  const hashed = `${inNamespace}${hashMark}${Buffer.from(sha256(Buffer.from(name))).toString('hex', 0, 16)}`
  return isTopicName(hashed) ? hashed : undefined
}

/** A pattern of topics that matches only inside the namespace. */
export function storedPatternOf(namespace: string, pattern: string): string {
  return namespace === defaultNamespace ? pattern : `${prefixOf(namespace)}${escaped(pattern, /[^A-Za-z0-9.*#-]/gu)}`
}

/** The name inside its namespace. Of a name that is stored as a hash, the hash. */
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
