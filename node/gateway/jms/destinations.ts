/** Finds, creates and deletes the queues behind one client's destinations. Calls reject with errors of the core. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { brokerErrors } from '../../broker/errors.ts'
import { defaultExchangeName, Guard } from '../../broker/guard.ts'
import type { Right, User } from '../../broker/permissions.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Declaration, Rules } from '../../broker/queue-catalog.ts'
import type { Scope } from '../../broker/scope.ts'
import {
  type Destination,
  deadLetterQueue,
  destinationOf,
  hasWildcard,
  isTemporary,
  isTopic,
  textOf,
  virtualTopicOf,
} from './destination.ts'
import { JmsError } from './errors.ts'
import { queueNameOf, subjectOf } from './names.ts'

export const protocol = 'jms'

/** Clients redeliver messages themselves and say when they give up, so the queue counts no attempts. */
const lastRules: Rules = { maxReceives: 0, keepPlace: true, maxPriority: 9, deadLetter: 'drop' }
const rules: Rules = { ...lastRules, deadLetter: { route: deadLetterQueue.name, onlyPersistent: true } }

const temporarySettings = z.object({ temporary: z.string(), user: z.string() })

export function declarationOf(settings: object, more: Rules = {}): Declaration {
  return { kind: 'durable', rules: { ...rules, ...more }, protocol, settings, hasFixedDeadLetter: true }
}

export class Destinations {
  readonly #scope: Scope
  readonly #guard: Guard
  /** The client's temporary destinations, by their qualified names. */
  readonly #own = new Map<string, BrokerQueue>()

  constructor(scope: Scope, user: User) {
    this.#scope = scope
    this.#guard = new Guard(user, scope.namespace)
  }

  may(right: Right, destination: Destination): boolean {
    const name = isTopic(destination) ? subjectOf(destination) : queueNameOf(destination)
    return this.#guard.may(right, name)
  }

  require(right: Right, destination: Destination): void {
    if (this.may(right, destination)) return
    const isForAll = right === 'write' && !isTopic(destination)
    if (isForAll && this.#guard.may(right, defaultExchangeName)) return
    throw new JmsError(
      'forbidden',
      `user ${this.#guard.user.name} is not authorized to ${right} ${textOf(destination)}`,
    )
  }

  /** Makes sure that the destination can take messages. Returns a promise only if that needs other peers. */
  prepare(destination: Destination): Promise<unknown> | undefined {
    if (hasWildcard(destination))
      throw new JmsError('invalid-destination', `cannot send to ${textOf(destination)}, which has a wildcard`)
    this.require('write', destination)
    if (destination.kind === 'topic' || this.#scope.queues.knows(queueNameOf(destination))) return undefined
    return this.open(destination)
  }

  /** Returns the destination's queue. A queue that is not temporary is created if it does not exist. */
  async open(destination: Destination): Promise<BrokerQueue> {
    const name = queueNameOf(destination)
    const found = await this.#scope.queues.find(name)
    if (found === undefined && isTemporary(destination)) throw missing(destination)
    const mayUse = this.#guard.may('read', name) || this.#guard.maySend({ exchange: undefined, routes: [name] })
    if (name === deadLetterQueue.name && found === undefined && (mayUse || this.#guard.may('configure', name))) {
      await this.provideDeadLetters()
      return this.open(destination)
    }
    // An operator may have deleted the dead-letter queue. A failure to create it must not keep clients from this queue.
    if (found !== undefined && mayUse && !isTemporary(destination))
      await this.provideDeadLetters()?.catch(
        this.#scope.clock.tasks.reporting('create the dead-letter queue', brokerErrors),
      )
    const queue = found ?? (await this.declare(name, declarationOf({})))
    const topic = virtualTopicOf(name)
    if (topic === undefined) return queue
    // A user's binding passes only what that user may read, so each user with the permissions adds one.
    const bindings = await this.#scope.subjects.bindings(name)
    const mayBind = this.may('read', topic) && (this.may('write', destination) || this.may('read', destination))
    if (bindings.every(({ user }) => mayBind && user !== undefined))
      await this.#scope.subjects.bind(name, { filter: subjectOf(topic) })
    return queue
  }

  async declare(name: string, declaration: Declaration): Promise<BrokerQueue> {
    this.#guard.require('configure', 'queue', name)
    await this.provideDeadLetters()
    // ActiveMQ delivers by priority only on request.
    const rules = { ...declaration.rules, ...(this.#scope.unmet.isStrict && { ignorePriority: true }) }
    return (await this.#scope.queues.declare(name, { ...declaration, rules })).queue
  }

  /** Creates `ActiveMQ.DLQ`, because the core drops a dead letter whose queue does not exist. */
  provideDeadLetters(): Promise<unknown> | undefined {
    const { queues } = this.#scope
    if (queues.knows(deadLetterQueue.name)) return undefined
    return queues.unguarded.declare(deadLetterQueue.name, { kind: 'durable', rules: lastRules, protocol, settings: {} })
  }

  /** Returns the queue of one of the client's temporary destinations. */
  own(destination: Destination): BrokerQueue {
    const name = textOf(destination)
    const queue = this.#own.get(name)
    if (queue !== undefined) return queue
    if (!this.#scope.queues.knows(name)) throw missing(destination)
    throw new JmsError('invalid-destination', `${name} belongs to another connection`)
  }

  async createTemporary(kind: 'temp-queue' | 'temp-topic', chosen: string | undefined): Promise<Destination> {
    const { queues } = this.#scope
    const name = textOf({ kind, name: chosen ?? '' })
    if (this.#own.has(name)) return destinationOf(name)
    if (this.#own.size >= limits.jmsTemporariesMax)
      throw new JmsError('limit', `a connection can have at most ${limits.jmsTemporariesMax} temporary destinations`)
    const user = this.#guard.user.name
    const owner = jsonOf(queues.temporarySettings(name), temporarySettings)?.user ?? user
    if (owner !== user) throw new JmsError('forbidden', `${name} belongs to another user`)
    const declaration = { ...declarationOf({ temporary: name, user }), kind: 'exclusive' } as const
    const queue = await (chosen === undefined
      ? queues.generate(name, declaration)
      : queues.declareUnique(name, declaration))
    this.#own.set(queue.name, queue)
    return destinationOf(queue.name)
  }

  /** Reports the temporary destinations with chosen names on all peers, until the returned function is called. */
  watchTemporary(listener: (destination: Destination, exists: boolean) => void): () => void {
    return this.#scope.queues.watchTemporary((text, exists) => {
      const settings = jsonOf(text, temporarySettings)
      if (settings !== undefined) listener(destinationOf(settings.temporary), exists)
    })
  }

  /** Does nothing for a topic, because a topic is only a name. */
  async delete(destination: Destination): Promise<void> {
    if (destination.kind === 'topic') return
    const name = queueNameOf(destination)
    if (isTemporary(destination) && !this.#own.has(name) && !this.#scope.queues.knows(name)) return
    const queue = isTemporary(destination) ? this.own(destination) : await this.#scope.queues.find(name)
    await queue?.delete({ ifUnused: true })
    this.#own.delete(name)
  }
}

export function missing(destination: Destination): JmsError {
  return new JmsError('not-found', `${textOf(destination)} does not exist`)
}
