/** Sends the messages of applications and of bound logs through an exchange. Gateways use `broker/producer.ts`. */

import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { routingHeaders } from '../../base/message/headers.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { PublishOptions, Routed, RouteOptions, TopicName } from '../../base/types.ts'
import { confirmOptionsOf } from '../../base/validate.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { headersOf, headersToResend } from '../lending/headers.ts'
import type { Letter } from '../queue/intake.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import { Admissions } from './admissions.ts'
import type { Destination } from './entries.ts'
import { Rerouting } from './rerouting.ts'
import type { RoutingOptions } from './routing.ts'
import { checkRouteOptions, noExchange } from './settings.ts'
import type { SubjectCopy } from './subject-copies.ts'
import type { Reached, RoutingTable } from './table.ts'
import type { Sent, TemporaryBindings } from './temporary-bindings.ts'

export interface PublishingOptions extends Omit<RoutingOptions, 'temporary'> {
  table(): RoutingTable
  temporary: TemporaryBindings
}

/** A message on its way through an exchange. */
interface Message {
  readonly exchange: TopicName
  readonly bytes: Uint8Array
  readonly options: RouteOptions
  readonly checked: ReturnType<typeof checkRouteOptions>
}

export class Publishing {
  readonly #options: PublishingOptions
  readonly #rerouting: Rerouting
  readonly #admissions: Admissions

  constructor(options: PublishingOptions) {
    this.#options = options
    this.#rerouting = new Rerouting(options.view)
    this.#admissions = new Admissions(options.rules)
  }

  async publish(exchange: TopicName, codec: Codec, value: unknown, options: RouteOptions = {}): Promise<Routed> {
    const { heldSends, view, topics } = this.#options
    const checked = checkRouteOptions(options)
    this.#requireExchange(exchange)
    const encoded = codec.encode(value)
    const mustHold = !heldSends.isFetching && heldSends.mustHold(options)
    // The application may reuse its buffer and its options while the message waits or is routed again.
    const isKept = mustHold || view.isStrict || topics.gate.required.size > 0
    if (!isKept) return this.#send({ exchange, bytes: encoded, options, checked })
    const bytes = new Uint8Array(encoded)
    const own = { ...options, headers: { ...options.headers } }
    const send = (given: RouteOptions) =>
      this.#sendIfFits({ exchange, bytes, options: given, checked: checkRouteOptions(given) })
    if (!mustHold) return send(own)
    return heldSends.hold(bytes.length, confirmOptionsOf(own, undefined), (timeoutMs) => send({ ...own, timeoutMs }))
  }

  /** Sends a record of a log. Rejects with `QueueTooLong` if the destination is a queue that refuses messages. */
  async sendTo({ to, name }: Destination, letter: Letter, route: string): Promise<void> {
    const { value, key, headers } = letter
    const { intake } = this.#options.rules()
    if (to === 'exchange') {
      await this.publish(name, codecOf('bytes'), value, { route, key, groupId: key, headers })
      return
    }
    await this.#ifFits(name, letter, () =>
      this.#store(name, value, { key, headers: { ...headers, ...intake.headersFor(name, {}) } }),
    )
  }

  /** A message that does not fit the schema of one queue reaches none of its queues. */
  async #sendIfFits(message: Message): Promise<Routed> {
    const { gate } = this.#options.topics
    if (gate.required.size === 0) return this.#send(message)
    const { exchange, bytes, options } = message
    const { queues } = this.#route(message)
    const check = () => gate.check([...queues], bytes, options.headers ?? {})
    return gate.pass(exchange, bytes.length, check, () => this.#send(message))
  }

  async #send(message: Message): Promise<Routed> {
    const { view, topics } = this.#options
    const { exchange, checked } = message
    this.#requireExchange(exchange)
    // Earlier messages must reach a new queue first. None of them makes this wait.
    this.#rerouting.update()?.catch(this.#options.clock.tasks.reporting('route messages again'))
    const found = this.#route(message)
    const sent = this.#sendToAll(message, found)
    if (view.isStrict && checked.sending.confirm !== 0) await this.#keepRouting(message, found, sent)
    topics.traffic.of('exchange', exchange).onPublished(sent.length, checked.mandatory)
    if (sent.length > 0) return outcomeOf(exchange, sent)
    if (!checked.mandatory) return { queues: 0, copies: 0 }
    const { route } = checked
    const sentence = `no queue is bound to exchange ${exchange} for routing key ${JSON.stringify(route)}, so the message was discarded`
    throw new GrapevineError('NoRoute', sentence, { exchange, route })
  }

  /** Adds the sends to newly bound queues to `sent`, until the message may be confirmed. */
  async #keepRouting(message: Message, first: Reached, sent: Sent[]): Promise<void> {
    const { view } = this.#options
    let earlier = first
    const unconfirmed = {
      routeAgain: () => {
        earlier = this.#route(message, earlier)
        const more = this.#sendToAll(message, earlier, sent)
        for (const { copies } of more) copies.catch(awaitedElsewhere)
        sent.push(...more)
        return undefined
      },
    }
    const ticket = view.ticket()
    this.#rerouting.add(unconfirmed, view.changes)
    try {
      const results = await Promise.allSettled(sent.map(({ copies }) => copies))
      if (results.every(({ status }) => status === 'fulfilled')) await this.#rerouting.check(ticket)
    } catch (error) {
      if (!isError(error, 'NoMajority') || sent.length === 0) throw error
      const sentence = `the message is stored, but ${error.message}`
      const data = { wanted: 1, copies: 0, timeoutMs: limits.barrierTimeoutMs, feed: '', seq: 0 }
      throw new GrapevineError('ConfirmTimeout', sentence, data, error)
    } finally {
      this.#rerouting.delete(unconfirmed)
    }
  }

  #route({ exchange, options, checked: { route, key } }: Message, earlier?: Reached): Reached {
    return this.#options.table().route(exchange, [{ route, key, headers: options.headers ?? {} }], false, earlier)
  }

  /** `before` has the sends of earlier routings. With it, the queues' schemas have not been checked yet. */
  #sendToAll({ exchange, bytes, options, checked }: Message, found: Reached, before?: readonly Sent[]): Sent[] {
    const { clock, temporary, subjectCopies } = this.#options
    const { route, sending } = checked
    const { groupId, headers: given, confirm, timeoutMs, expiresMs, dedupId } = sending
    const common: Record<string, string> = given === undefined ? {} : headersToResend(given, options.priority)
    common[routingHeaders.exchange] = exchange
    if (route !== '') common[routingHeaders.route] = route
    const settings: PublishOptions = {}
    if (groupId !== undefined) settings.key = groupId
    if (confirm !== undefined) settings.confirm = confirm
    if (timeoutMs !== undefined) settings.timeoutMs = timeoutMs
    const { intake } = this.#options.rules()
    const { delayMs } = options
    const wishes = { ...sending, delayMs }
    const passing = { namespace: namespaceOf(exchange), passed: found.passed, routes: [route], value: bytes }
    const copies = subjectCopies({ ...passing, headers: common, key: groupId, expiresMs, dedupId, delayMs })
    const sent = Array.from(found.queues, (queue): Sent => {
      const all = { ...settings, headers: { ...common, ...intake.headersFor(queue, wishes) } }
      const letter = { value: bytes, headers: all.headers, key: groupId }
      const store = () => this.#store(queue, bytes, all)
      return { queue, copies: before ? this.#ifFits(queue, letter, store) : store() }
    })
    for (const copy of copies)
      if (!found.queues.has(copy.topic) && !before?.some(({ queue }) => queue === copy.topic))
        sent.push(this.#sendCopy(copy, settings))
    if (found.temporary.length === 0) return sent
    // Copy the bytes, because temporary queues keep them and the application may reuse its buffer.
    const headers = { ...common, ...headersOf(sending, clock.now()) }
    return [...sent, ...temporary.send(found, new Uint8Array(bytes), { ...settings, headers, expiresMs })]
  }

  #sendCopy(copy: SubjectCopy, settings: PublishOptions): Sent {
    const { topic, value, key, headers } = copy
    const store = () => this.#store(topic, value, { ...settings, key, headers })
    return { queue: topic, copies: this.#ifFits(topic, copy, store) }
  }

  async #ifFits<R>(queue: TopicName, { value, headers }: Letter, store: () => Promise<R>): Promise<R> {
    const { gate } = this.#options.topics
    return gate.guards(queue)
      ? gate.pass(queue, value.length, () => gate.check([queue], value, headers), store)
      : store()
  }

  #store(queue: TopicName, value: Uint8Array, options: PublishOptions): Promise<number> {
    const letter = { value, key: options.key, headers: options.headers ?? {} }
    const store = async (own: Uint8Array) => (await this.#options.senderTo(queue).publish(own, options)).copies
    return this.#admissions.admit(queue, letter, store)
  }

  #requireExchange(exchange: TopicName): void {
    if (this.#options.table().settings(exchange) === undefined) throw noExchange(exchange)
  }
}

async function outcomeOf(exchange: TopicName, sent: readonly Sent[]): Promise<Routed> {
  const [only] = sent
  if (sent.length === 1 && only !== undefined) return { queues: 1, copies: await only.copies }
  const results = await Promise.allSettled(sent.map(({ copies }) => copies))
  const failed = sent.filter((_, at) => results[at]?.status === 'rejected').map(({ queue }) => queue)
  const stored = sent.filter((_, at) => results[at]?.status === 'fulfilled').map(({ queue }) => queue)
  if (failed.length === 0) {
    const copies = results.map((result) => (result.status === 'fulfilled' ? result.value : 0))
    return { queues: sent.length, copies: copies.reduce((least, each) => Math.min(least, each)) }
  }
  const cause = results.find((result) => result.status === 'rejected')?.reason
  if (stored.length === 0) throw cause
  const sentence = `${stored.length} of ${sent.length} queues stored the message, but queue ${failed[0]} did not: ${cause?.message}`
  throw new GrapevineError('PartlyPublished', sentence, { exchange, stored, failed }, cause)
}
