/** Turns an envelope into the records to store, after checking permissions and applying the rules of each queue. */

import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { sendHeaders } from '../base/message/headers.ts'
import type { Headers, TopicName } from '../base/types.ts'
import { schedulesTopic } from '../base/wire/topic.ts'
import { Work } from '../base/wire/work.ts'
import { routingHeadersOf } from '../messaging/routing/dead-letters.ts'
import { exchangeDelayMsOf } from '../messaging/routing/delay.ts'
import type { Route } from '../messaging/routing/routing.ts'
import type { PassedMessage, SubjectCopy } from '../messaging/routing/subject-copies.ts'
import { withoutDeliveryHeaders } from '../messaging/subject/message.ts'
import type { Flow } from '../messaging/topic/traffic.ts'
import type { Envelope } from './envelope.ts'
import { defaultExchangeName, Guard, requireRoutes } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import { firstOccurrence, type Occurrence, prefixOf } from './scheduled.ts'
import { requirePublishable } from './subjects.ts'
import { routeOfSubject, subjectsFedBy, topicExchange } from './topic-exchange.ts'

/** The minimum memory overhead of a record that is waiting to be written to disk. */
const recordBytes = 16

export interface Target {
  readonly name: TopicName
  readonly key: string | undefined
  /** The headers to store in this topic. Undefined if there are none. */
  readonly headers: Headers | undefined
  /** The bytes to store in front of the body. */
  readonly prefix: Uint8Array | undefined
  /** The bytes of memory that a message needs in addition to its body. */
  readonly overhead: number
  readonly mustAdmit: boolean
}

export interface Destination {
  readonly envelope: Envelope
  readonly headers: Headers
  readonly targets: readonly Target[]
  /** The queues whose schemas the message must fit. Undefined if there are none. */
  readonly guarded?: readonly TopicName[] | undefined
  readonly sendToOthers: Route['sendToOthers']
  /** False if the exchange or queue is unknown here. It may exist anyway, because our copy of the registry can lag. */
  readonly isFound: boolean
  /** A scheduled message has an id of its own, so its destination serves only once. */
  readonly isScheduled?: boolean
  /** The statistics of the exchange. */
  readonly flow?: Flow | undefined
  /** The value of `View.changes` when the message was routed. Undefined if no binding can add a destination. */
  readonly changes?: number | undefined
  /** For an exchange: the destinations of this and all earlier routings. */
  readonly reached?: Route['reached']
  readonly hasSubjects?: boolean
  /** For a subject: the topics of all earlier routings. */
  readonly before?: ReadonlySet<TopicName>
}

export class Destinations {
  readonly #parts: BrokerParts
  readonly #guard: Guard
  #defaultExchange: TopicName | undefined

  constructor(parts: BrokerParts, guard: Guard) {
    this.#parts = parts
    this.#guard = guard
  }

  /** Throws `BrokerError`, or `InvalidOption` for an invalid schedule. */
  of(envelope: Envelope): Destination {
    this.#guard.requireStorage()
    const { schedule, expiresMs } = envelope
    if (schedule === undefined) return this.#now(envelope, undefined)
    const { delayMs, repeat = 0, cron, id } = schedule
    const occurrence = firstOccurrence(schedule, this.#parts.clock.now())
    const direct = this.#now(envelope, delayMs)
    // A durable queue can delay a message by itself, unless the time to live must begin at the end of the delay.
    const isOnlyDelayed =
      repeat === 0 && (cron ?? id ?? direct.hasSubjects ?? expiresMs ?? direct.sendToOthers) === undefined
    if (isOnlyDelayed || !direct.isFound) return { ...direct, isScheduled: true, changes: undefined }
    const target = this.#scheduled(envelope, schedule, occurrence)
    return {
      ...direct,
      headers: target.headers ?? {},
      targets: [target],
      sendToOthers: undefined,
      isScheduled: true,
      changes: undefined,
    }
  }

  /** Routes a message again, and returns only the destinations that it has not reached. Throws `BrokerError`. */
  again(earlier: Destination): Destination {
    const destination = this.#now(earlier.envelope, undefined, earlier.reached)
    if (!destination.hasSubjects) return destination
    const before = new Set([...(earlier.before ?? []), ...earlier.targets.map(({ name }) => name)])
    const targets = destination.targets.filter(({ name }) => !before.has(name))
    return { ...destination, targets, before, guarded: this.#guardedOf(earlier.envelope, targets) }
  }

  /** Returns the records that publish a message to these subjects. */
  copiesFor(names: readonly string[], message: PassedMessage): SubjectCopy[] {
    const { key, expiresMs, delayMs, dedupId } = message
    const headers = withoutDeliveryHeaders(message.headers)
    const common = { exchange: undefined, routes: [], rank: 0, isExempt: true, headers, key, expiresMs, dedupId }
    const targets = names.flatMap((name) => {
      const envelope = { ...common, subject: { name } }
      if (!delayMs) return this.#direct(envelope, undefined, undefined, true).targets
      return this.#scheduled(envelope, { delayMs }, firstOccurrence({ delayMs }, this.#parts.clock.now()))
    })
    return targets.map((target) => {
      const value = valueFor(target, message.value)
      return { topic: target.name, value, key: target.key, headers: target.headers ?? {} }
    })
  }

  #scheduled(
    envelope: Envelope,
    {
      id,
      user,
      naming,
      delayMs,
      repeat = 0,
      periodMs,
      cron,
      timeZone,
      missed,
      name,
    }: NonNullable<Envelope['schedule']>,
    occurrence: Occurrence,
  ): Target {
    const prefix = prefixOf({
      id: id ?? Buffer.from(this.#parts.random.bytes(16)).toString('hex'),
      namespace: this.#guard.namespace,
      envelope: { ...envelope, dedupId: undefined, schedule: undefined },
      schedule: { delayMs, repeat, periodMs, cron, timeZone, missed, name },
      naming,
      occurrence,
      user: user ?? (repeat === 0 && cron === undefined ? undefined : this.#accountFor(envelope)),
    })
    const headers = { [sendHeaders.notBefore]: String(occurrence.at), ...dedupHeadersOf(envelope) }
    return { name: schedulesTopic, key: undefined, headers, prefix, overhead: prefix.length, mustAdmit: false }
  }

  /** A user from a users file may share its name with an account that has other permissions. */
  #accountFor(envelope: Envelope): string | undefined {
    const { user, namespace } = this.#guard
    const account = user.isUnrestricted ? undefined : this.#parts.users.accounts.find(user.name)
    return account && new Guard(account, namespace).maySend(envelope) ? user.name : undefined
  }

  /** Fetches the latest registry for a message whose destination was not found. */
  async lookUp(envelope: Envelope): Promise<void> {
    const { view, subjects } = this.#parts
    await (envelope.subject === undefined ? view.lookUp() : subjects.whenReady())
    await view.loading
  }

  /** Like `of`, but throws `BrokerError` if the exchange does not exist. */
  require(envelope: Envelope): Destination {
    const destination = this.of(envelope)
    if (destination.isFound || envelope.exchange === undefined || envelope.subject !== undefined) return destination
    throw this.#guard.refusal('not-found', 'exchange', envelope.exchange)
  }

  #now(envelope: Envelope, delayMs: number | undefined, earlier?: Route['reached']): Destination {
    const { subject, routes } = envelope
    const { namespace } = this.#guard
    const first = this.#direct(envelope, delayMs, earlier)
    if (subject?.isRouted) {
      // A will may be due after its namespace was emptied.
      if (this.#parts.routing.settings(this.#guard.storedName('exchange', topicExchange)) === undefined) return first
      const routed = {
        ...envelope,
        subject: undefined,
        exchange: topicExchange,
        routes: [routeOfSubject(subject.name)],
      }
      return { ...joined(this.#direct(routed, delayMs, earlier), first), envelope, isFound: first.isFound }
    }
    const names = first.reached ? subjectsFedBy(this.#parts.parameters, namespace, first.reached.passed, routes) : []
    return names.reduce(
      (all, name) => joined(all, this.#direct({ ...envelope, subject: { name } }, delayMs, undefined, true)),
      first,
    )
  }

  /** With `isPermitted`, the user's permission for an exchange also covers the subject. */
  #direct(
    envelope: Envelope,
    delayMs: number | undefined,
    earlier?: Route['reached'],
    isPermitted = false,
  ): Destination {
    const { routing, subjects, view } = this.#parts
    const { namespace } = this.#guard
    const { routes, rank, subject, dedupId } = envelope
    const exchange = subject === undefined ? this.#exchangeOf(envelope) : undefined
    const isPlain = exchange === undefined && rank === 0 && dedupId === undefined
    const headers = isPlain
      ? envelope.headers
      : {
          ...envelope.headers,
          ...routingHeadersOf(exchange, routes),
          ...(rank > 0 && { [sendHeaders.rank]: String(rank) }),
          ...dedupHeadersOf(envelope),
        }
    const work = envelope.isExempt ? undefined : new Work(limits.routingStepsMax, tooHardToRoute)
    if (subject !== undefined) {
      if (!isPermitted) requirePublishable(this.#parts, this.#guard, subject)
      // Others may depend on the binding of a user who has left the namespace, so that binding passes everything.
      const mayRead = (name: string) => {
        const user = this.#parts.users.accounts.find(name)
        return !user?.mayEnter(namespace) || user.may('read', namespace, subject.name)
      }
      const route = subjects.route(namespace, { subject, headers, expiresMs: envelope.expiresMs }, mayRead, work)
      const own = route.records.map(({ topic: name, key, headers }) => {
        return { name, key, headers, prefix: undefined, overhead: overheadOf(headers), mustAdmit: false }
      })
      const targets = [...own, ...this.#targetsOf(route.queues, { ...envelope, headers: route.headers }, delayMs)]
      return {
        envelope,
        headers: route.headers,
        targets,
        guarded: this.#guardedOf(envelope, targets),
        sendToOthers: undefined,
        isFound: !subjects.whenReady(),
        hasSubjects: true,
        changes: view.changes,
      }
    }
    const pauseMs = exchange === undefined ? 0 : exchangeDelayMsOf(envelope.headers)
    const address = { exchange, namespace, routes, work }
    const { queues, sendToOthers, delayed, reached } = routing.route({ ...address, earlier }, headers, pauseMs > 0)
    const targets =
      queues.size === 0 ? [] : this.#targetsOf(queues, isPlain ? envelope : { ...envelope, headers }, delayMs)
    const isFound =
      exchange === undefined
        ? targets.length > 0 || sendToOthers !== undefined
        : routing.settings(exchange) !== undefined
    const flow = envelope.isExempt || (exchange && !isFound) ? undefined : this.#flowOf(exchange)
    const destination = {
      envelope,
      headers,
      targets,
      guarded: this.#guardedOf(envelope, targets),
      sendToOthers,
      isFound,
      flow,
      reached,
      changes: reached && view.changes,
    }
    if (!delayed?.length) return destination
    const occurrence = { at: Math.ceil(this.#parts.clock.now() + pauseMs), number: 0, left: 0 }
    for (const name of delayed)
      targets.push(this.#scheduled({ ...envelope, exchange: routing.nameOf(name) }, { delayMs: pauseMs }, occurrence))
    // No schema may refuse the message later, so it must fit the queues that it would reach now.
    const later = Array.from(routing.route(address, headers).queues, (name) => ({ name }))
    return { ...destination, guarded: this.#guardedOf(envelope, later), isScheduled: true }
  }

  #flowOf(exchange: TopicName | undefined): Flow {
    this.#defaultExchange ??= this.#guard.storedName('exchange', defaultExchangeName)
    return this.#parts.topics.traffic.of('exchange', exchange ?? this.#defaultExchange)
  }

  #guardedOf({ isExempt }: Envelope, targets: readonly Pick<Target, 'name'>[]): TopicName[] | undefined {
    const { gate } = this.#parts.topics
    if (gate.required.size === 0 || isExempt) return undefined
    const names = targets.map(({ name }) => name).filter((name) => gate.guards(name))
    return names.length > 0 ? names : undefined
  }

  #targetsOf(names: Iterable<TopicName>, envelope: Envelope, delayMs: number | undefined): Target[] {
    const { intake } = this.#parts.queues.rules
    const { expiresMs, rank, key, headers } = envelope
    const overhead = overheadOf(headers)
    return Array.from(names, (name) => {
      const ruled = intake.headersFor(name, { expiresMs, rank, delayMs })
      const all = isEmpty(ruled) ? headers : { ...headers, ...ruled }
      const mustAdmit = intake.mustAdmit(name, expiresMs)
      return { name, key, headers: isEmpty(all) ? undefined : all, prefix: undefined, overhead, mustAdmit }
    })
  }

  #exchangeOf({ exchange: name, routes, isExempt }: Envelope): TopicName | undefined {
    const guard = this.#guard
    if (name === undefined) {
      if (!guard.maySend({ exchange: undefined, routes })) throw guard.denial('write', 'exchange', defaultExchangeName)
      return undefined
    }
    guard.require('write', 'exchange', name)
    const exchange = guard.storedName('exchange', name)
    if (this.#parts.routing.flags(exchange)?.isInternal && !isExempt)
      throw guard.refusal('internal-exchange', 'exchange', name)
    requireRoutes(this.#parts, guard, 'write', { exchange, routes })
    return exchange
  }
}

/** Adds the targets of a subject to those of an exchange. A queue that is bound to both gets one copy. */
function joined(routed: Destination, { targets, guarded }: Destination): Destination {
  const more = targets.filter(({ name, key }) => !routed.targets.some((each) => each.name === name && each.key === key))
  return {
    ...routed,
    targets: [...routed.targets, ...more],
    guarded: guarded === undefined ? routed.guarded : [...(routed.guarded ?? []), ...guarded],
    hasSubjects: true,
  }
}

function tooHardToRoute(): GrapevineError<'RecordTooLarge'> {
  const sentence = 'the message takes too long to compare with the bindings: use fewer routing keys or shorter headers'
  const limitBytes = limits.headerBytesMax
  return new GrapevineError('RecordTooLarge', sentence, { bytes: limitBytes, limitBytes })
}

export function valueFor({ prefix }: Target, body: Uint8Array): Uint8Array {
  return prefix === undefined ? body : Buffer.concat([prefix, body])
}

export function overheadOf(headers: Headers): number {
  let bytes = recordBytes
  for (const name in headers) bytes += name.length + (headers[name]?.length ?? 0)
  return bytes
}

function dedupHeadersOf({ dedupId }: Envelope): Headers {
  return dedupId === undefined ? {} : { [sendHeaders.dedup]: dedupId }
}

function isEmpty(headers: Headers): boolean {
  for (const _ in headers) return false
  return true
}
