/**
 * Forwards dead letters. A dead letter goes to the dead-letter exchange if its queue has one, and otherwise to the
 * dead-letter queue or topic of its group. The peer on which a message becomes a dead letter does this, even if that
 * peer runs no gateway. See docs/internals/queues.md, "Dead letters".
 */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { isCycle, withDeath } from '../../base/message/deaths.ts'
import { deadLetterHeaders, deathsHeader, jmsHeaders, routingHeaders, sendHeaders } from '../../base/message/headers.ts'
import type { Clock } from '../../base/ports.ts'
import type { DeadReason, GroupSettings, Headers, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { forwardingQueue, nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { View } from '../../cluster/registry/view.ts'
import { appendDeadLetter } from '../lending/dead-letter.ts'
import { headersWithoutTimes } from '../lending/headers.ts'
import { deadLetterQueueOf, deadLetterRouteOf, hasNoRoom, isRefusing, type Rules } from '../lending/rules.ts'
import type { Letter } from '../queue/intake.ts'
import type { Queues } from '../queue/queues.ts'
import type { Topics } from '../topic/topics.ts'
import { exchangeDelayMsOf } from './delay.ts'
import type { Address, Route, Routing } from './routing.ts'
import type { SubjectCopies, SubjectCopy } from './subject-copies.ts'

export interface DeadLettersOptions {
  view: View
  topics: Topics
  queues: Queues
  routing: Routing
  clock: Clock
  subjectCopies: SubjectCopies
  /** Stores a message that a delayed exchange routes later. A callback, because the broker is built on this module. */
  delay(address: Address & { exchange: TopicName }, letter: Letter, delayMs: number): Promise<void>
}

interface Source {
  readonly topic: TopicName
  readonly settings: GroupSettings
  readonly rules: Rules | undefined
}

/** A dead letter with the headers that its destinations get. */
interface Dead {
  readonly queue: string
  readonly rules: Rules
  readonly letter: Letter
}

interface Progress {
  /** The durable destinations that have taken the dead letter. */
  readonly done: string[]
  /** Whether temporary queues have had their copies. */
  isRetry: boolean
  hasDestination: boolean
  reached?: Address['earlier']
}

/** A copy, and the text that stands for it in `Progress.done`. */
type MarkedCopy = [mark: string, copy: SubjectCopy]

export class DeadLetters {
  readonly #options: DeadLettersOptions
  #registryFetched: Promise<void> | undefined
  /** For each dead letter that only some of its destinations have taken, those destinations. A retry skips them. */
  readonly #reached = new Map<string, string[]>()

  constructor(options: DeadLettersOptions) {
    this.#options = options
  }

  /** Forwards a dead letter of a consumer group or a durable queue. Rejects if the dead letter could not be stored. */
  sendOf(
    { topic, settings, rules }: Source,
    { value, key, headers = {} }: RecordInput,
    reason: DeadReason,
  ): Promise<void> {
    // Use the dead-letter exchange only if no application has set a different `deadLetter` queue in the meantime.
    const isRouted =
      rules !== undefined &&
      deadLetterRouteOf(rules) !== undefined &&
      [forwardingQueue, deadLetterQueueOf(topic, rules)].includes(settings.deadLetter as TopicName)
    // A queue with a length limit of 0 gives each message a short time to reach a consumer. If such a message expires,
    // the real cause is the length limit, so report `maxlen`.
    if (isRouted)
      return this.send(
        topic,
        rules,
        { value, key, headers },
        reason === 'expired' && hasNoRoom(rules) ? 'maxlen' : reason,
      )
    const hasHistory = headers[deathsHeader] !== undefined
    const history = hasHistory && {
      [deathsHeader]: this.#historyOf(rules?.name ?? nameOf(topic), headers, reason),
    }
    return this.#append(settings.deadLetter as TopicName, { value, key, headers: { ...headers, ...history } }, {})
  }

  /**
   * Routes a dead letter through the queue's dead-letter exchange. Resolves when the durable destination queues have
   * stored it. Dead letters that are sent in the same turn of the event loop keep their order.
   */
  async send(queue: string, rules: Rules, letter: Letter, reason: DeadReason): Promise<void> {
    const route = deadLetterRouteOf(rules)
    if (route === undefined || (route.onlyPersistent && letter.headers[jmsHeaders.isTransient] !== undefined)) return
    const { view } = this.#options
    // Fetch the latest registry once, because a peer that has just started may not know the bindings yet.
    this.#registryFetched ??= Promise.resolve(view.refresh())
    await this.#registryFetched
    const name = rules.name ?? nameOf(queue)
    const routes = route.route === undefined ? routesOf(name, letter.headers) : [route.route]
    const exchange = route.exchange as TopicName | undefined
    const headers = {
      ...keptHeaders(letter.headers, rules),
      ...routingHeadersOf(exchange, routes),
      [deadLetterHeaders.reason]: reason,
      [deadLetterHeaders.topic]: queue,
      [deathsHeader]: this.#historyOf(name, letter.headers, reason),
    }
    const dead = { queue, rules, letter: { ...letter, headers } }
    const address = { exchange, namespace: namespaceOf(queue), routes }
    const index = letter.headers[deadLetterHeaders.index]
    const key = `${queue} ${letter.headers[deadLetterHeaders.feed]} ${index}`
    const earlier = this.#reached.get(key)
    const progress: Progress = { done: [...(earlier ?? [])], isRetry: earlier !== undefined, hasDestination: false }
    try {
      await view.route(() => this.#sendToAll(dead, address, progress))
      this.#reached.delete(key)
    } catch (error) {
      if (index !== undefined && progress.hasDestination)
        setBounded(this.#reached, key, progress.done, limits.queuePartlyDeadMax)
      throw error
    }
    if (progress.hasDestination || !mustArrive(rules)) return
    const message = `no queue takes the dead letters of ${name}, so they stay there`
    throw new GrapevineError('NoExchange', message, { exchange: exchange ?? '' })
  }

  async #sendToAll({ rules, letter }: Dead, address: Address, progress: Progress): Promise<void> {
    const { topics, queues, routing } = this.#options
    const [{ headers }, { done }] = [letter, progress]
    const delayMs = exchangeDelayMsOf(headers)
    const { delayed = [], ...found } = routing.route({ ...address, earlier: progress.reached }, headers, delayMs > 0)
    // Ignore failures of temporary queues, because a full temporary queue is meant to drop the dead letter.
    const sendToOthers = progress.isRetry ? undefined : found.sendToOthers
    const others = sendToOthers?.(new Uint8Array(letter.value), { headers }).filter((sent) => sent !== 'stored') ?? []
    const targets = [...found.queues].filter((target) => !isCycle(headers, queues.rules.catalog.nameOf(target)))
    progress.reached = found.reached
    progress.hasDestination ||= targets.length + delayed.length > 0 || found.sendToOthers !== undefined
    // A subject may have no subscriber, so it does not count for a dead letter that must arrive.
    const copies = progress.hasDestination || !mustArrive(rules) ? this.#copiesOf(letter, address, found) : []
    progress.hasDestination ||= copies.length > 0
    // Without an exchange, a second routing would name the same temporary queue again.
    progress.isRetry ||= found.reached === undefined && found.sendToOthers !== undefined
    const how = { isForced: !mustArrive(rules) }
    const append = (target: TopicName) => this.#append(target, letter, how).then(() => done.push(target))
    // An exchange and a queue can have the same name.
    const markOf = (target: TopicName) => `exchange ${target}`
    const delay = (target: TopicName) =>
      this.#options.delay({ ...address, exchange: target }, letter, delayMs).then(() => done.push(markOf(target)))
    const copy = ([mark, each]: MarkedCopy) =>
      appendDeadLetter(topics, each.topic, each, how).then(() => done.push(mark))
    const results = await Promise.allSettled([
      Promise.allSettled(others),
      ...targets.filter((target) => !done.includes(target)).map(append),
      ...delayed.filter((target) => !done.includes(markOf(target))).map(delay),
      ...copies.filter(([mark]) => !done.includes(mark)).map(copy),
    ])
    const failed = results.find((result) => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  #copiesOf(letter: Letter, { namespace, routes }: Address, { reached, queues }: Route): MarkedCopy[] {
    if (reached === undefined) return []
    const { catalog } = this.#options.queues.rules
    const copies = this.#options.subjectCopies({ ...letter, namespace, routes, passed: reached.passed })
    const fresh = copies.filter(({ topic }) => !queues.has(topic) && !isCycle(letter.headers, catalog.nameOf(topic)))
    // A queue gets one copy, even if it is bound to the subjects of several routing keys.
    return [...new Map(fresh.map((copy) => [catalog.has(copy.topic) ? copy.topic : `${copy.topic} ${copy.key}`, copy]))]
  }

  async #append(queue: TopicName, letter: Letter, how: Parameters<typeof appendDeadLetter>[3]): Promise<void> {
    const { topics, queues } = this.#options
    const headers = queues.rules.intake.headersOfDead(queue, letter.headers)
    await appendDeadLetter(topics, parseTopic(queue), { value: letter.value, key: letter.key, headers }, how)
    queues.rules.catalog.onDeadLetter(queue)
  }

  #historyOf(queue: string, headers: Headers, reason: DeadReason): string {
    const [route = ''] = routesOf(queue, headers)
    const exchange = this.#options.routing.nameOf(headers[routingHeaders.exchange] ?? '')
    return withDeath(headers, {
      queue,
      exchange,
      route,
      reason,
      time: Math.floor(this.#options.clock.now()),
    })
  }
}

/** As in RabbitMQ, the rule applies only to a quorum queue that refuses messages when it is full. */
function mustArrive(rules: Rules): boolean {
  return rules.keepsDeadLetters === true && isRefusing(rules)
}

/** Returns the headers that record the exchange and the routing keys to which a message was published. */
export function routingHeadersOf(exchange: TopicName | undefined, routes: readonly string[]): Headers {
  const [route = '', ...more] = routes
  return {
    ...(exchange !== undefined && { [routingHeaders.exchange]: exchange }),
    ...(exchange !== undefined && route !== '' && { [routingHeaders.route]: route }),
    ...(exchange !== undefined && more.length > 0 && { [routingHeaders.moreRoutes]: JSON.stringify(more) }),
  }
}

/** Returns the routing keys with which a message reached its queue. */
function routesOf(queue: string, headers: Headers): string[] {
  if (headers[routingHeaders.exchange] === undefined) return [queue]
  const first = headers[routingHeaders.route] ?? ''
  const more = jsonOf(headers[routingHeaders.moreRoutes])
  return [first, ...(Array.isArray(more) ? more.filter((route) => typeof route === 'string') : [])]
}

/** Returns a dead letter's headers, without the headers that its last queue and exchange added. */
function keptHeaders(headers: Headers, { maxPriority, hasTwoPriorities }: Rules): Headers {
  const ended: string[] = [...Object.values(routingHeaders), sendHeaders.level]
  if (maxPriority !== undefined || hasTwoPriorities) ended.push(sendHeaders.priority)
  return Object.fromEntries(Object.entries(headersWithoutTimes(headers)).filter(([name]) => !ended.includes(name)))
}
