/**
 * The one check of permissions and quotas. A `Scope` has a guard for its connection. SQS and the HTTP API name objects
 * in any namespace, so they make a guard for each name. See docs/operate/security.md.
 */
import type { Headers, TopicName } from '../base/types.ts'
import { namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { subjectHeaders } from '../base/wire/subject.ts'
import { isOwn } from '../base/wire/topic.ts'
import type { Envelope } from './envelope.ts'
import { BrokerError, type Refusal, type Subject } from './errors.ts'
import type { BrokerParts } from './parts.ts'
import { grantOn, type Right, type User } from './permissions.ts'
import { includes } from './tenancy.ts'
import type { Usage } from './usage.ts'

/** Write permission on this name allows a user to send to any queue in the namespace by the queue's name. */
export const defaultExchangeName = 'amq.default'

/** The name of an MQTT shared subscription's queue begins with this. */
export const sharePrefix = '$share/'

const isOfSubscription = (queue: string) => queue.startsWith(sharePrefix) || /^(subscription|shared):\/\//.test(queue)

/** Validates names and checks permissions for one user in one namespace. A failed check throws `BrokerError`. */
export class Guard {
  readonly user: User
  readonly namespace: string
  readonly #usage: Usage | undefined

  /** Without `usage`, the quota of storage does not apply. */
  constructor(user: User, namespace: string, usage?: Usage) {
    this.#usage = usage
    this.user = user
    this.namespace = namespace
  }

  storedName(kind: Subject['kind'], name: string): TopicName {
    const stored = storedNameOf(this.namespace, name)
    if (stored === undefined) throw this.refusal('invalid-name', kind, name)
    return stored
  }

  may(right: Right, name: string): boolean {
    return this.user.may(right, this.namespace, name)
  }

  /** Like `may`, for a log or its schemas, on which the user can also have a grant. */
  mayUseLog(right: Right, name: string, logs: Pick<BrokerParts['logs'], 'entries'>): boolean {
    if (this.may(right, name)) return true
    const id = logs.entries.find(storedNameOf(this.namespace, name) ?? '')?.id
    return id !== undefined && this.user.hasGrant?.(right, this.namespace, grantOn({ name, id })) === true
  }

  require(right: Right, kind: Subject['kind'], name: string): void {
    if (!this.may(right, name)) throw this.denial(right, kind, name)
  }

  /** For requests that can reach names that they do not spell out. */
  get mayReadAll(): boolean {
    return /^\^?\.[*+]\$?$/.test(this.user.readPattern?.(this.namespace) ?? '.*')
  }

  /** A user who may read the queue of a subscription gets only the subjects that the user may read. */
  mayReadSubjectIn(queue: string, headers: Headers): boolean {
    const subject = isOfSubscription(queue) ? headers[subjectHeaders.name] : undefined
    return subject === undefined || this.may('read', subject)
  }

  /** Whether the user may take the queue's messages without a check of each subject, as dead-lettering does. */
  mayRedirect(queue: string): boolean {
    return this.may('read', queue) && (!isOfSubscription(queue) || this.mayReadAll)
  }

  maySend({ subject, exchange, routes }: Pick<Envelope, 'subject' | 'exchange' | 'routes'>): boolean {
    const name = subject?.name ?? exchange
    if (name !== undefined) return this.may('write', name)
    return this.may('write', defaultExchangeName) || routes.every((queue) => this.may('write', queue))
  }

  /** Call this before storing a client's message. */
  requireStorage(): void {
    this.#usage?.requireStorage(this.namespace)
  }

  denial(right: Right, kind: Subject['kind'], name: string): BrokerError {
    const missing = { right, user: this.user.name }
    return new BrokerError('forbidden', { kind, namespace: this.namespace, name, missing })
  }

  refusal(refusal: Refusal, kind: Subject['kind'], name: string): BrokerError {
    return new BrokerError(refusal, { kind, namespace: this.namespace, name })
  }
}

/** Returns the queues and plain topics that count towards the quota of queues. */
export function countedNames(parts: Pick<BrokerParts, 'queues' | 'temporary' | 'placement'>): Set<string> {
  const { catalog } = parts.queues.rules
  const known = parts.placement.known()
  const isDeadLetters = (name: string) =>
    name.endsWith('.dead') && known.has(name.slice(0, -'.dead'.length) as TopicName)
  const topics = [...known].filter((name) => !isOwn(name) && !catalog.has(name) && !isDeadLetters(name))
  return new Set([...catalog.counted(), ...parts.temporary.names(), ...topics])
}

/**
 * Throws `BrokerError` if the namespace or its tenant has reached its quota of queues. `making` lists the queues that
 * are being created and are not in the catalog yet. They count towards the quota too.
 */
export function requireQueueQuota(parts: BrokerParts, guard: Guard, name: string, making: Iterable<string> = []): void {
  for (const allowance of parts.tenancy.allowances(guard.namespace, 'maxQueues')) {
    const names = new Set([...countedNames(parts), ...making])
    names.delete(storedNameOf(guard.namespace, name) ?? '')
    const count = [...names].filter((stored) => includes(allowance, namespaceOf(stored))).length
    if (count < allowance.max) continue
    const sentence = `the ${allowance.kind} ${JSON.stringify(allowance.name)} has reached its quota of ${allowance.max} queues and topics`
    throw new BrokerError('quota', { kind: 'queue', namespace: guard.namespace, name }, sentence)
  }
}

/** Throws `BrokerError` if the exchange is a topic exchange, and the user's topic permission forbids a routing key. */
export function requireRoutes(
  parts: BrokerParts,
  guard: Guard,
  right: 'write' | 'read',
  { exchange, routes }: { exchange: TopicName; routes: readonly string[] },
): void {
  const [{ routing, parameters }, { user, namespace }] = [parts, guard]
  if (user.isUnrestricted || routing.settings(exchange)?.type !== 'topic') return
  for (const route of routes)
    if (!parameters.mayRoute(right, [user, namespace, routing.nameOf(exchange)], route))
      throw guard.denial(right, 'topic', route)
}

/**
 * Throws `BrokerError` unless the user may pass messages on to an exchange, as dead letters, alternate exchanges and
 * bindings of exchanges do. Without `route`, the messages keep their own keys, so the user needs all keys.
 */
export function requireForwarding(parts: BrokerParts, guard: Guard, exchange: string, route?: string): void {
  const { user, namespace } = guard
  guard.require('write', 'exchange', exchange)
  // An exchange that does not exist yet may become a topic exchange.
  const type = parts.routing.settings(guard.storedName('exchange', exchange))?.type ?? 'topic'
  if (user.isUnrestricted || type !== 'topic') return
  if (parts.parameters.excludesRoute('write', [user, namespace, exchange], route))
    throw guard.denial('write', 'topic', route ?? '#')
}
