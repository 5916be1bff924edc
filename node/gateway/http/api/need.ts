/**
 * What a route demands of its caller. A rule reads the request before its shape is checked, so a name that is missing
 * or is no text is refused. See docs/reference/http-api.md, "Permissions".
 */
import { defaultNamespace, namespaceOf } from '../../../base/wire/namespace.ts'
import { ownerOf } from '../../../base/wire/schema.ts'
import type { Right } from '../../../broker/permissions.ts'

/** Each level includes those before it. `token` is for what would let a user act as a peer. */
export const levels = ['nothing', 'login', 'read-only', 'administrator', 'token'] as const
export type Level = (typeof levels)[number]

/** `see` covers settings and figures. It needs the read-only role, or any permission in the namespace. */
export type Permission = Right | 'see'

/** The methods that return nothing throw `ApiFailed` with status 403. */
export interface Permit {
  has(level: Level): boolean
  sees(namespace: string): boolean
  /** `stored` is the stored name of a topic, queue, exchange or log, or a pattern of topics. */
  require(permission: Permission, stored: unknown): void
  requireIn(permission: Permission, namespace: unknown, name: unknown): void
  /** For requests that can reach names that they do not spell out. */
  requireReadingAll(namespace: unknown): void
  /** Applies RabbitMQ's topic permissions. */
  requireRoute(right: 'write' | 'read', exchange: unknown, route: unknown): void
  /** For a request that passes messages on to an exchange. Without `route`, they keep their own routing keys. */
  requireForwarding(exchange: unknown, route?: unknown): void
  /** Applies them to a subject or a filter. */
  requireSubjectRoute(right: 'write' | 'read', namespace: unknown, name: unknown): void
  /** Counts the request against the namespace's quotas of storage and rate. Throws with status 507 or 429. */
  spend(namespace: unknown): void
  /** For a request that opens a queue. A new queue needs `configure`, and is refused with status 507 at the quota. */
  requireQueue(stored: unknown, how?: { mayBeTemporary: boolean }): void
  /** For a request that creates a plain topic by using it. A new topic is refused with status 507 at the quota. */
  requireTopic(stored: unknown): void
  /** Like `requireQueue`, for a queue that gets messages later. A new queue is created when the request succeeds. */
  requireTarget(stored: unknown): void
  /** For the topic or queue that takes the dead letters of `source`. Only the implicit `NAME.dead` is free. */
  requireDeadLetters(stored: unknown, source: unknown): void
  /** For a request that publishes to an exchange. */
  requireExchange(stored: unknown, route: unknown): void
  deadLetterExchangeOf(queue: unknown): string | undefined
  /** Whether the queue is new, or has other settings than these. */
  wouldChange(queue: unknown, settings: object): boolean
  /** `partition` is `LOG_ID.NUMBER`. */
  logNameOf(partition: unknown): string | undefined
}

type Fields = Readonly<Record<string, unknown>>
export type Rule = (input: Fields, permit: Permit) => void
export type Need = Level | Rule

export function fieldsOf(value: unknown): Fields {
  return Object(value)
}

export function isEmpty(value: unknown): boolean {
  return Object.keys(fieldsOf(value)).length === 0
}

export function all(...rules: Rule[]): Rule {
  return (input, permit) => {
    for (const rule of rules) rule(input, permit)
  }
}

/** Demands a permission on the stored name in `field`. */
export function on(permission: Permission, field: string): Rule {
  return (input, permit) => permit.require(permission, input[field])
}

/** Like `on`, for a request that creates the topic if necessary. */
export function onTopic(permission: Permission): Rule {
  return all(on(permission, 'topic'), ({ topic }, permit) => permit.requireTopic(topic))
}

/** For a request that stores messages in the topic, queue or log in `field`. */
export function sendsTo(field: string): Rule {
  return all(field === 'topic' ? onTopic('write') : on('write', field), (input, permit) =>
    permit.spend(namespaceOf(String(input[field]))),
  )
}

/** Like `on`, for a field that may be missing, and that may be inside the object `within`. */
export function onAny(permission: Permission, field: string, within?: string): Rule {
  return (input, permit) => {
    const name = (within === undefined ? input : fieldsOf(input[within]))[field]
    if (name !== undefined && name !== null) permit.require(permission, name)
  }
}

/** Demands a permission on the name in `field`, which belongs to the request's `namespace`. */
export function onNamed(permission: Permission, field: string): Rule {
  return (input, permit) => permit.requireIn(permission, input.namespace ?? defaultNamespace, input[field])
}

export const seesNamespace: Rule = ({ namespace = defaultNamespace }, permit) => permit.requireIn('see', namespace, '')

/** These options cannot change a queue or group that exists. The core only compares them. */
const comparedOptions = new Set(['codec', 'fifo', 'type', 'from', 'where'])

function hasSettings(options: unknown): boolean {
  return Object.keys(fieldsOf(options)).some((name) => !comparedOptions.has(name))
}

/** A request may create the queue, and applies the settings in `options`. Repeating a setting needs no permission. */
export function onQueue(permission: Permission, field = 'queue'): Rule {
  const choosesOwn = choosesDeadLetters(field)
  return all(on(permission, field), (input, permit) => {
    const { codec: _, ...options } = fieldsOf(input.options)
    const isChange = !isEmpty(options) && permit.wouldChange(input[field], options)
    if (isChange && (permission === 'see' || hasSettings(options))) permit.require('configure', input[field])
    if (isChange || permission !== 'see') permit.requireQueue(input[field])
    if (isChange) choosesOwn(input, permit)
  })
}

/** Dead letters carry messages from the queue or topic in `field` to another place. */
export function choosesDeadLetters(field: string, within = 'options'): Rule {
  return (input, permit) => {
    const { deadLetter, deadLetterExchange: given, deadLetterRoute: route } = fieldsOf(input[within])
    if (deadLetter !== undefined && deadLetter !== null) {
      permit.require('read', input[field])
      permit.require('write', deadLetter)
      permit.requireDeadLetters(deadLetter, input[field])
    }
    // A new routing key alone can change where dead letters end up.
    if (given === null || (given === undefined && route === undefined)) return
    const exchange = given ?? permit.deadLetterExchangeOf(input[field])
    if (exchange === undefined) return
    permit.require('read', input[field])
    permit.requireForwarding(exchange, route)
  }
}

/** For a `GroupOpening`. The readers of a topic or log choose the settings of their groups. */
export function onGroup(permission: Permission): Rule {
  const ofQueue = onQueue(permission, 'topic')
  const ofGroup = all(onTopic(permission), choosesDeadLetters('topic'))
  return (input, permit) => {
    if (input.queue) return ofQueue(input, permit)
    ofGroup(input, permit)
    if (hasSettings(input.options)) permit.require('read', input.topic)
  }
}

/** The permissions on NAME apply to the subjects `NAME-value` and `NAME-key`, as in the schema registry's API. */
export function onSchema(permission: Permission): Rule {
  return ({ namespace = defaultNamespace, subject = '$schemas' }, permit) =>
    permit.requireIn(permission, namespace, typeof subject === 'string' ? ownerOf(subject) : subject)
}

/** A durable subscriber's `name` can be that of any session, whatever its filters. */
export const readsSubjects: Rule = ({ namespace = defaultNamespace, filter, name }, permit) => {
  if (name === undefined && !/[+#]/.test(String(filter))) permit.requireIn('read', namespace, filter)
  else permit.requireReadingAll(namespace)
  // A durable subscription can have other filters already.
  permit.requireSubjectRoute('read', namespace, name === undefined ? (filter ?? '#') : '#')
}

export const writesSubject: Rule = ({ namespace = defaultNamespace, subject }, permit) => {
  permit.requireIn('write', namespace, subject)
  permit.requireSubjectRoute('write', namespace, subject)
}

/** For an `AddressedMessage`. */
export const sendsMessage: Rule = ({ queue, exchange, route, subject }, permit) => {
  if (subject !== undefined) writesSubject({ subject }, permit)
  if (exchange !== undefined) permit.requireExchange(exchange, route)
  if (queue !== undefined || (subject ?? exchange) === undefined) {
    permit.require('write', queue)
    permit.requireQueue(queue, { mayBeTemporary: true })
  }
  permit.spend(namespaceOf(String(queue ?? exchange ?? '')))
}

/** Keeps the entries of a list whose stored name, in `field`, is in a namespace that the caller sees. */
export function seenBy<K extends string>(field: K) {
  return <T extends Record<K, string>>(list: readonly T[], permit: Permit): T[] =>
    list.filter((each) => permit.sees(namespaceOf(each[field])))
}
