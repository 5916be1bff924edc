/** One client's access to the subjects of its namespace. To publish, use a `Producer` with `Envelope.subject`. */
import { closedError } from '../base/errors.ts'
import type { TopicName } from '../base/types.ts'
import { isSubjectFilter, isSubjectName } from '../base/wire/subject.ts'
import type { Qos, SubjectAddress, SubjectFilter } from '../messaging/subject/address.ts'
import type { StoredBinding } from '../messaging/subject/bindings.ts'
import { isExpired, qosOf, type SubjectMessage } from '../messaging/subject/message.ts'
import type { Session, SessionOptions } from '../messaging/subject/session.ts'
import { SessionReading } from '../messaging/subject/session-reading.ts'
import type { Will } from '../messaging/subject/session-table.ts'
import type { Space } from '../messaging/subject/space.ts'
import type { SubjectSink } from '../messaging/subject/subscriber.ts'
import { SubjectSubscription } from '../messaging/subject/subscription.ts'
import { brokerErrors } from './errors.ts'
import type { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import { mayRouteSubject } from './topic-exchange.ts'

export type {
  Qos,
  Session,
  SessionOptions,
  SessionReading,
  SubjectAddress,
  SubjectFilter,
  SubjectMessage,
  SubjectSink,
  Will,
}
export { isExpired, qosOf }

export interface SubjectConsumer {
  /** Call this when the sink has room again. */
  resume(): void
  close(): void
}

/** A filter to add to a session, and whether to deliver the retained values that it matches. */
export interface FilterRequest {
  readonly filter: SubjectFilter
  readonly retained: boolean
}

/** Throws `BrokerError` unless the name is a subject to which the user may publish. */
export function requirePublishable({ parameters }: BrokerParts, guard: Guard, { name }: SubjectAddress): void {
  if (!isSubjectName(name)) throw guard.refusal('invalid-name', 'subject', name)
  guard.require('write', 'subject', name)
  if (!mayRouteSubject(parameters, guard, 'write', name)) throw guard.denial('write', 'subject', name)
}

/** Calls throw or reject with `BrokerError`. Calls that read can also reject with `ReadTimeout`. */
export class ScopeSubjects {
  readonly #parts: BrokerParts
  readonly #guard: Guard
  #open: Set<SubjectSubscription> | undefined
  #hasEnded = false

  constructor(parts: BrokerParts, guard: Guard) {
    this.#parts = parts
    this.#guard = guard
  }

  get #space(): Space {
    return this.#parts.subjects.space(this.#guard.namespace)
  }

  /** A filter can match subjects that the permission's pattern does not, so each message is checked too. */
  readonly mayRead = (name: string): boolean =>
    this.#guard.may('read', name) && mayRouteSubject(this.#parts.parameters, this.#guard, 'read', name)

  /** Makes this peer store the namespace's sessions and messages, so that it has them before a client moves here. */
  prepare(): void {
    const space = this.#space
    // After a failure, the first client tries again.
    Promise.all([space.sessions(), space.readers('open')]).catch(
      this.#parts.clock.tasks.reporting('open the subjects', brokerErrors),
    )
  }

  requireReadable(filter: string): void {
    if (!isSubjectFilter(filter)) throw this.#guard.refusal('invalid-name', 'subject', filter)
    if (!this.mayRead(filter)) throw this.#guard.denial('read', 'subject', filter)
  }

  /**
   * Starts a subscription that ends with the scope. It receives each matching message that is published after the call
   * has resolved, and no message that was confirmed before the call. `sink` can be called before the call resolves.
   */
  async subscribe(
    filters: readonly SubjectFilter[],
    sink: SubjectSink,
    options: { retained?: boolean } = {},
  ): Promise<SubjectConsumer> {
    for (const { filter } of filters) this.requireReadable(filter)
    const space = this.#space
    const [readers, values] = await Promise.all([space.readers(), options.retained ? space.retained() : undefined])
    if (this.#hasEnded) throw closedError()
    const subscription = new SubjectSubscription({
      readers,
      sink,
      mayRead: this.mayRead,
      offset: readers.follower.offset,
    })
    for (const [at, filter] of filters.entries()) subscription.set(String(at), filter, values)
    this.#open ??= new Set()
    this.#open.add(subscription)
    subscription.resume()
    return {
      resume: () => subscription.resume(),
      close: () => {
        this.#open?.delete(subscription)
        subscription.close()
      },
    }
  }

  /** Yields the retained values that match the filter. */
  async *retained(filter: string): AsyncGenerator<SubjectMessage> {
    this.requireReadable(filter)
    const values = await this.#space.retained()
    for (const name of values.names(filter)) {
      const message = this.mayRead(name) ? await values.get(name) : undefined
      if (message !== undefined) yield message
    }
  }

  /**
   * Claims a session, which can outlive its connection. Resolves with undefined if another connection keeps it. The
   * caller must release the session. Deliveries begin with `reading.subscription.resume()`.
   */
  async session(
    key: string,
    sink: SubjectSink,
    options: SessionOptions,
  ): Promise<{ session: Session; reading: SessionReading } | undefined> {
    if (options.will !== undefined) requirePublishable(this.#parts, this.#guard, options.will.subject)
    const space = this.#space
    const [sessions, readers] = await Promise.all([space.sessions(), space.readers('open')])
    const { namespace, user } = this.#guard
    // A user from the users file of this peer may share its name with an account that has other permissions.
    const account = this.#parts.users.accounts.find(user.name)
    const isAccount = options.will && account?.may('write', namespace, options.will.subject.name)
    const will = options.will && isAccount ? { ...options.will, user: user.name } : options.will
    const check: SessionOptions['check'] = ({ user: owner = user.name, filters = [], queues = [] }) => {
      if (owner === user.name) return
      // A session leaves a forbidden shared subscription, whose queue is deleted with its last member.
      for (const queue of queues)
        for (const right of ['read', 'write', 'configure'] as const)
          this.#guard.require(right, 'queue', this.#parts.queues.rules.catalog.nameOf(queue as TopicName))
      if (!filters.every(({ filter }) => this.#mayTake(filter, owner)))
        throw this.#guard.refusal('forbidden', 'subject', key)
    }
    const session = await sessions.claim(namespace, key, { ...options, will, user: user.name, check })
    if (session === undefined) return undefined
    const { resumed } = session
    // The messages that were published while the session was offline must be here before it resumes.
    if (resumed !== undefined) await space.readers()
    const isOwing = resumed?.filters?.some(({ owesRetained }) => owesRetained)
    const retained = !isOwing
      ? undefined
      : await space.retained().catch(async (error) => {
          session.will = undefined
          await session.release()
          throw error
        })
    // The messages of a durable session stay stored, however far it is behind.
    const onMissed = () => {
      if (session.expiresMs === 0) sink.onMissed?.()
    }
    const reading = new SessionReading({
      space,
      readers,
      sink: { ...sink, onMissed },
      mayRead: this.mayRead,
      resumed,
      retained,
    })
    session.reading = reading
    if (session.ending !== undefined) reading.subscription.close()
    return { session, reading }
  }

  /** A session skips the messages that its user may not read, so the new user must be able to read as much. */
  #mayTake(filter: string, owner: string): boolean {
    const [{ user, namespace, mayReadAll }, { accounts }] = [this.#guard, this.#parts.users]
    if (!this.mayRead(filter)) return false
    if (mayReadAll || !/[+#]/.test(filter)) return true
    const account = accounts.find(owner)
    // A deleted owner loses nothing. An unknown owner comes from a users file, and may read everything.
    if (account === undefined) return accounts.changedAt(owner) > 0
    return account.readPattern(namespace) === user.readPattern?.(namespace)
  }

  /**
   * Waits until filters can be added to a session, and returns the function that adds a filter. That function throws
   * `BrokerError` or `QueueFull`.
   */
  async prepareFilters(reading: SessionReading, needsRetained: boolean): Promise<(request: FilterRequest) => void> {
    const space = this.#space
    const [, values] = await Promise.all([space.readers(), needsRetained ? space.retained() : undefined])
    return ({ filter, retained }) => {
      this.requireReadable(filter.filter)
      reading.set(filter, retained ? values : undefined)
    }
  }

  /** Returns the stored name of a queue, which `Session.joinQueue` needs. */
  storedNameOf(queue: string): TopicName {
    return this.#guard.storedName('queue', queue)
  }

  /** Leads the matching messages into a durable queue, until it is unbound or deleted. Rejects with `RegistryFull`. */
  async bind(queue: string, filter: SubjectFilter): Promise<void> {
    const { subjects, queues } = this.#parts
    const { user, namespace } = this.#guard
    const stored = this.storedNameOf(queue)
    this.requireReadable(filter.filter)
    // A reader may repeat a plain binding, so that it does not depend on another user's permissions.
    const bound = await this.bindings(queue)
    const isRepeat = bound.some((each) => each.filter === filter.filter && each.user && !each.selector && !each.notFrom)
    if (!isRepeat || !this.#guard.may('read', queue)) this.#guard.require('write', 'queue', queue)
    if (!queues.rules.catalog.has(stored)) throw this.#guard.refusal('not-found', 'queue', queue)
    const isLimited = user.namespaces.length > 0 && /[+#]/.test(filter.filter)
    await subjects.bindings.change('bind', namespace, stored, { ...filter, user: isLimited ? user.name : undefined })
  }

  async bindings(queue: string): Promise<Omit<StoredBinding, 'namespace'>[]> {
    const stored = this.storedNameOf(queue)
    await this.#parts.view.refresh()
    const own = this.#parts.subjects.bindings.list().filter((binding) => binding.queue === stored)
    return own.map(({ queue: _, namespace: __, ...binding }) => binding)
  }

  closeAll(): void {
    this.#hasEnded = true
    for (const subscription of this.#open ?? []) subscription.close()
    this.#open = undefined
  }
}
