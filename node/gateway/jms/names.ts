/** The names of the core's queues and subjects behind ActiveMQ's destinations. */

import { limits } from '../../base/limits.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import { fromDotted, toDotted } from '../../base/wire/subject.ts'
import type { User } from '../../broker/permissions.ts'
import { type Destination, destinationOf, textOf } from './destination.ts'
import { JmsError } from './errors.ts'

/** Matches the queues that the gateways make for themselves. */
const ownQueue = /^(?:temp-queue|temp-topic|subscription|shared|exclusive):\/\//
const temporarySubjects = '$temp/'

export function isOwnQueue(name: string): boolean {
  return ownQueue.test(name)
}

/** A temporary topic also has a queue. It stays empty, and shows all peers that the topic exists. */
export function queueNameOf(destination: Destination): string {
  if (destination.kind !== 'queue') return textOf(destination)
  if (isOwnQueue(destination.name)) throw reserved(destination)
  return destination.name
}

export function subjectOf(destination: Destination): string {
  if (destination.kind === 'temp-topic') return temporarySubjects + Buffer.from(destination.name).toString('base64url')
  const subject = fromDotted(destination.name)
  if (`${subject}/`.startsWith(temporarySubjects)) throw reserved(destination)
  return subject
}

export function topicOf(subject: string): Destination {
  if (!subject.startsWith(temporarySubjects)) return { kind: 'topic', name: toDotted(subject) }
  return { kind: 'temp-topic', name: Buffer.from(subject.slice(temporarySubjects.length), 'base64url').toString() }
}

/** Returns the `reply-to` header. For both kinds of queues, it is a name that other protocols can send to. */
export function replyToOf(destination: Destination): string {
  const isPlain = destination.kind === 'queue' && destinationOf(destination.name).name === destination.name
  return isPlain ? destination.name : textOf(destination)
}

/** Returns the name of a queue that the gateways make for themselves, such as `subscription://CLIENT/NAME`. */
export function ownQueueName(kind: 'subscription' | 'shared' | 'exclusive', ...parts: string[]): string {
  const path = parts.map((part) => part.replace(/[%/]/g, encodeURIComponent)).join('/')
  const name = `${kind}://${path}`
  if (Buffer.byteLength(name) <= limits.routeBytesMax) return name
  return `${kind}://${Buffer.from(sha256(Buffer.from(path))).toString('hex')}`
}

/**
 * Adds the rights for the gateways' own queues and subjects. As in ActiveMQ, every user may use temporary destinations.
 * A client cannot name the other queues, and needs the rights of the destination that such a queue stands for.
 */
export function withOwnRights(user: User): User {
  return {
    name: user.name,
    get namespaces() {
      return user.namespaces
    },
    mayEnter: (namespace) => user.mayEnter(namespace),
    ...(user.mayRoute && {
      mayRoute: (right, namespace, name, route) =>
        name.startsWith(temporarySubjects) || user.mayRoute?.(right, namespace, name, route),
    }),
    may: (right, namespace, name) =>
      user.may(right, namespace, name) || isOwnQueue(name) || name.startsWith(temporarySubjects),
  }
}

function reserved(destination: Destination): JmsError {
  return new JmsError('invalid-destination', `the name of ${textOf(destination)} is reserved`)
}
