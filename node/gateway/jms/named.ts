/**
 * Durable and shared subscriptions. Each is a durable queue that is bound to the subscription's topics, so its messages
 * are acknowledged, redelivered and dead-lettered like those of any queue. The queue's settings name the topics.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { SubjectFilter } from '../../broker/subjects.ts'
import { type Destination, destinationOf, partsOf } from './destination.ts'
import { type Destinations, declarationOf, protocol } from './destinations.ts'
import { JmsError } from './errors.ts'
import { ownQueueName } from './names.ts'
import type { JmsClient, NamedSubscription } from './types.ts'

const shape = z.object({ topic: z.string(), selector: z.string(), noLocal: z.boolean(), isShared: z.boolean() })
export type NamedSettings = z.infer<typeof shape>
type Name = Pick<NamedSubscription, 'name' | 'isGlobal'>

export class NamedSubscriptions {
  readonly #scope: Scope
  readonly #destinations: Destinations
  clientId: string | undefined

  constructor(scope: Scope, destinations: Destinations) {
    this.#scope = scope
    this.#destinations = destinations
  }

  /** Throws `JmsError` if the subscription needs a client id. */
  queueNameOf({ name, isGlobal }: Name, isDurable = true): string {
    if (!isGlobal && this.clientId === undefined)
      throw new JmsError('illegal-state', `subscription ${name} needs a connection with a client id`)
    return ownQueueName(isDurable ? 'subscription' : 'shared', isGlobal ? '' : (this.clientId as string), name)
  }

  /** Returns the subscription's queue. As JMS requires, a subscription with other settings is deleted first. */
  async open(named: NamedSubscription, settings: NamedSettings, filters: SubjectFilter[]): Promise<BrokerQueue> {
    const { queues, subjects } = this.#scope
    const name = this.queueNameOf(named, named.isDurable)
    const found = await queues.find(name)
    if (found !== undefined && !isSame(settingsOf(found), settings)) await this.#delete(found, named)
    // `unusedMs` removes a subscription whose last consumer was on a peer that has died.
    const rules = named.isDurable ? {} : { autoDelete: true, unusedMs: limits.jmsSharedUnusedMs }
    const queue = await this.#destinations.declare(name, declarationOf(settings, rules))
    // Without a client id, `notFrom` differs for each connection, and each would add a binding.
    const [first] = await subjects.bindings(name)
    for (const filter of filters) await subjects.bind(name, { ...filter, notFrom: (first ?? filter).notFrom })
    return queue
  }

  async find(named: Name): ReturnType<JmsClient['findDurable']> {
    const queue = await this.#scope.queues.find(this.queueNameOf(named))
    const settings = queue && settingsOf(queue)
    if (settings === undefined) return undefined
    const { topic, selector, noLocal, isShared } = settings
    const destination = this.#readable(topic)
    return { destination, selector: selector || undefined, noLocal, named: { ...named, isDurable: true, isShared } }
  }

  async unsubscribe(named: Name): Promise<void> {
    const queue = await this.#scope.queues.find(this.queueNameOf(named))
    if (queue === undefined) throw new JmsError('not-found', `no durable subscription exists for ${named.name}`)
    await this.#delete(queue, named)
  }

  async #delete(queue: BrokerQueue, { name }: Name): Promise<void> {
    const topic = settingsOf(queue)?.topic
    if (topic !== undefined) this.#readable(topic)
    if ((await queue.consumers()) > 0) throw new JmsError('in-use', `subscription ${name} is in use`)
    await queue.delete({ ifUnused: true })
  }

  /** Any user can choose any client id, so the rights for the topic are what protects a subscription. */
  #readable(topic: string): Destination {
    const destination = destinationOf(topic)
    for (const part of partsOf(destination)) this.#destinations.require('read', part)
    return destination
  }
}

function settingsOf(queue: BrokerQueue): NamedSettings | undefined {
  return jsonOf(queue.settings(protocol), shape)
}

function isSame(a: NamedSettings | undefined, b: NamedSettings): boolean {
  return a?.topic === b.topic && a.selector === b.selector && a.noLocal === b.noLocal && a.isShared === b.isShared
}
