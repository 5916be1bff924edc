/** Opens the subscriptions of one client, and chooses the sources that each destination needs. */

import { limits } from '../../base/limits.ts'
import { convertingPrefix, parseSelector, type Selector } from '../../base/message/selector/selector.ts'
import type { Headers } from '../../base/types.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { ClientConnection } from '../kit/connection.ts'
import {
  type Destination,
  hasWildcard,
  isTemporary,
  isTopic,
  matches,
  optionsOf,
  partsOf,
  textOf,
  virtualTopicOf,
} from './destination.ts'
import type { Destinations } from './destinations.ts'
import { JmsError } from './errors.ts'
import { Exclusives } from './exclusives.ts'
import type { Holdings } from './holdings.ts'
import type { NamedSubscriptions } from './named.ts'
import { isOwnQueue, subjectOf, topicOf } from './names.ts'
import { checkOptions, consumerOptions, withPrefix } from './options.ts'
import { QueueSource, type QueueSourceParts } from './queue-source.ts'
import { browserSource, topicSource, wildcardSource } from './sources.ts'
import { Subscription } from './subscription.ts'
import type { JmsSink, NamedSubscription, SubscribeOptions } from './types.ts'

export interface SubscriptionsParts {
  scope: Scope
  connection: ClientConnection
  destinations: Destinations
  named: NamedSubscriptions
  holdings: Holdings
  origin(): string
  newId(): string
}

/** A subscription, and its options after those in the destination's name have been applied. */
interface Request {
  readonly subscription: Subscription
  readonly selector: Selector | undefined
  readonly noLocal: boolean
  readonly isExclusive: boolean
  readonly priority: number
  readonly isRetroactive: boolean
  readonly isShared?: boolean | undefined
  readonly from?: SubscribeOptions['from']
}

export class Subscriptions {
  readonly #parts: SubscriptionsParts
  readonly #exclusives: Exclusives
  /** For each subscription, the temporary destinations and the unshared subscription that it keeps in use. */
  readonly #open = new Map<Subscription, readonly string[]>()
  #selectorPasses = 0

  constructor(parts: SubscriptionsParts) {
    this.#parts = parts
    this.#exclusives = new Exclusives(parts.scope, parts.newId)
  }

  async subscribe(options: SubscribeOptions, sink: JmsSink): Promise<Subscription> {
    const { connection, holdings, destinations, newId } = this.#parts
    const { named, isBrowser, credit } = options
    const parts = partsOf(options.destination)
    const chosen = optionsIn(options, this.#parts.scope)
    if (this.#open.size >= limits.jmsSubscriptionsMax)
      throw new JmsError('limit', `a connection can have at most ${limits.jmsSubscriptionsMax} consumers`)
    const passes = (chosen.selector?.passes ?? 0) * parts.length
    if (this.#selectorPasses + passes > limits.connectionSelectorPassesMax)
      throw new JmsError(
        'limit',
        'the selectors of this connection are too complex: simplify them, or close a consumer',
      )
    const { route } = options.destination
    for (const part of route === undefined ? parts : []) {
      if (isTemporary(part)) destinations.own(part)
      else if (!isQueuePattern(part)) destinations.require('read', part)
    }
    const uses = [...parts.filter(isTemporary).map(textOf), ...this.#usesOf(named)]
    const onClosed = () => {
      if (this.#open.delete(subscription)) this.#selectorPasses -= passes
      connection.served.wait(-1)
    }
    const subscription: Subscription = new Subscription({ connection, holdings, sink, credit, newId, onClosed })
    const request = { ...chosen, subscription }
    this.#open.set(subscription, uses)
    this.#selectorPasses += passes
    connection.served.wait(1)
    try {
      if (route !== undefined) await this.#readRouted(request, await route.open(), options)
      else if (isBrowser) await this.#browse(request, parts)
      else if (named !== undefined && parts.some(isTopic)) await this.#readNamed(request, parts, named)
      else await this.#read(request, parts)
      return subscription
    } catch (error) {
      await subscription.close()
      throw error
    }
  }

  isInUse(name: string): boolean {
    for (const [subscription, uses] of this.#open) if (!subscription.isClosed && uses.includes(name)) return true
    return false
  }

  /** Resolves when the subscriptions that have been closed have left their queues. */
  async left(): Promise<void> {
    await Promise.all([...this.#open.keys()].filter((each) => each.isClosed).map((each) => each.close()))
  }

  resume(): void {
    for (const subscription of this.#open.keys()) subscription.resume()
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#open.keys(), (subscription) => subscription.close()))
    this.#exclusives.close()
  }

  #usesOf(named: NamedSubscription | undefined): string[] {
    if (named === undefined || named.isShared) return []
    const name = this.#parts.named.queueNameOf(named, named.isDurable)
    if (this.isInUse(name)) throw new JmsError('in-use', `durable subscription ${named.name} is in use`)
    return [name]
  }

  #readRouted(request: Request, queue: BrokerQueue, { destination, from }: SubscribeOptions): Promise<void> {
    const start = queue.isStream ? (from ?? 'latest') : undefined
    return this.#readQueue(
      { ...request, from: start },
      queue,
      () => destination,
      () => request.subscription.end('gone'),
    )
  }

  async #browse({ subscription, selector }: Request, parts: Destination[]): Promise<void> {
    if (parts.some(isTopic)) throw new JmsError('invalid-destination', 'only a queue can be browsed')
    const queues: BrokerQueue[] = []
    for (const part of parts)
      for (const each of isQueuePattern(part) ? await this.#matching([part]) : [part])
        queues.push(await this.#parts.destinations.open(each))
    subscription.add(browserSource(subscription, queues, selector))
  }

  async #readNamed(request: Request, parts: Destination[], named: NamedSubscription): Promise<void> {
    const { selector, noLocal, subscription } = request
    if (parts.some(({ kind }) => kind !== 'topic'))
      throw new JmsError('invalid-destination', 'a durable or shared subscription needs topics that are not temporary')
    const topic = parts.map(textOf).join(',')
    const settings = { topic, selector: selector?.text ?? '', noLocal, isShared: named.isShared }
    await this.left()
    const queue = await this.#parts.named.open(named, settings, this.#filtersOf(request, parts))
    // The queue can have messages that another user has subscribed to.
    const destinationOf = (headers: Headers) => {
      const subject = headers[subjectHeaders.name]
      if (subject === undefined) return parts[0]
      return this.#parts.scope.subjects.mayRead(subject) ? topicOf(subject) : undefined
    }
    // The binding applies the selector, so the queue has only matching messages.
    const plain = { ...request, selector: undefined, isExclusive: false, isShared: named.isShared }
    await this.#readQueue(plain, queue, destinationOf, () => subscription.end('gone'))
  }

  async #read(request: Request, parts: Destination[]): Promise<void> {
    const { scope, destinations } = this.#parts
    const { subscription } = request
    const [topics, patterns] = [parts.filter(isTopic), parts.filter(isQueuePattern)]
    const queues = parts.filter((part) => !isTopic(part) && !isQueuePattern(part))
    if (topics.length > 0)
      subscription.add(await topicSource(scope, subscription, this.#filtersOf(request, topics), request.isRetroactive))
    for (const part of queues)
      await this.#readQueue(
        request,
        await destinations.open(part),
        () => part,
        () => subscription.end('gone'),
      )
    if (patterns.length === 0) return
    const look = () => this.#readMatching(request, patterns, reading)
    const reading = new Set(queues.map(({ name }) => name))
    await look()
    subscription.add(wildcardSource(scope, look))
  }

  /** Starts to read the queues that match a pattern, except those in `reading`. */
  async #readMatching(request: Request, patterns: Destination[], reading: Set<string>): Promise<void> {
    for (const part of await this.#matching(patterns)) {
      if (reading.has(part.name) || reading.size >= limits.jmsWildcardQueuesMax) continue
      const queue = await this.#parts.scope.queues.find(part.name)
      if (queue === undefined) continue
      await this.#readQueue(
        request,
        queue,
        () => part,
        () => reading.delete(part.name),
      )
      reading.add(part.name)
    }
  }

  async #matching(patterns: Destination[]): Promise<Destination[]> {
    const { scope, destinations } = this.#parts
    return (await scope.queues.names())
      .filter((name) => !isOwnQueue(name) && patterns.some((pattern) => matches(pattern.name, name)))
      .map((name): Destination => ({ kind: 'queue', name }))
      .filter((queue) => destinations.may('read', queue))
  }

  async #readQueue(
    request: Request,
    queue: BrokerQueue,
    destinationOf: QueueSourceParts['destinationOf'],
    onGone: () => void,
  ): Promise<void> {
    const { subscription } = request
    if (subscription.isClosed) return
    const leave = () => source.close().then(() => subscription.remove(source))
    const source: QueueSource = new QueueSource({
      ...request,
      exclusives: this.#exclusives,
      queue,
      destinationOf,
      settled: () => this.#parts.holdings.parts.pending.done(),
      onGone: () => void leave().then(onGone, onGone),
    })
    subscription.add(source)
    await source.open().catch(async (error) => {
      await leave()
      throw error
    })
  }

  #filtersOf({ selector, noLocal }: Request, topics: Destination[]) {
    const notFrom = noLocal ? this.#parts.origin() : undefined
    return topics.map((topic) => ({ filter: subjectOf(topic), selector, notFrom }))
  }
}

/** `Consumer.A.VirtualTopic.>` is no pattern. It is one queue, which receives the messages of many topics. */
function isQueuePattern(destination: Destination): boolean {
  if (destination.kind !== 'queue' || !hasWildcard(destination)) return false
  return virtualTopicOf(destination.name) === undefined || /^Consumer\.[*>]\./.test(destination.name)
}

/** Throws `InvalidSelector` or `JmsError`. */
function optionsIn(options: SubscribeOptions, scope: Scope): Omit<Request, 'subscription'> {
  const { selector, noLocal, more, destination } = options
  const given = { selector, noLocal, ...more, ...withPrefix('consumer.', optionsOf(destination)) }
  checkOptions(consumerOptions, given, scope)
  const flag = (name: 'noLocal' | 'exclusive' | 'retroactive') => consumerOptions.read(given, name) === true
  const text = consumerOptions.read(given, 'selector') ?? ''
  const isConverting = options.convertsText && !text.startsWith(convertingPrefix)
  return {
    selector: text.trim() === '' ? undefined : parseSelector(isConverting ? convertingPrefix + text : text),
    noLocal: flag('noLocal'),
    isExclusive: flag('exclusive'),
    isRetroactive: flag('retroactive'),
    priority: consumerOptions.read(given, 'priority') ?? 0,
  }
}
