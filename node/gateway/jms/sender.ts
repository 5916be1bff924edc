/** Sends one client's messages in order, and tells the caller when each message is stored. */

import { limits } from '../../base/limits.ts'
import type { Envelope } from '../../broker/envelope.ts'
import type { Producer } from '../../broker/producer.ts'
import type { Scope } from '../../broker/scope.ts'
import type { ClientConnection } from '../kit/connection.ts'
import { Steps } from '../kit/steps.ts'
import { type Destination, isTopic, partsOf } from './destination.ts'
import { type Destinations, missing } from './destinations.ts'
import { JmsError, jmsErrorOf, Unroutable } from './errors.ts'
import { contentOf, optionsIn, scheduleOf } from './message.ts'
import { queueNameOf, subjectOf } from './names.ts'
import { checkOptions, messageProperties } from './options.ts'
import type { JmsMessage, SendOptions } from './types.ts'

/** A message for one part of a destination. */
export interface Send {
  readonly destination: Destination
  readonly envelope: Envelope
  readonly body: Uint8Array
}

export interface SenderParts {
  scope: Scope
  destinations: Destinations
  /** Identifies the client to subscriptions with `noLocal`. */
  origin(): string
  connection: Pick<ClientConnection, 'hold' | 'admit'>
}

/** A call of `send` that has not been answered yet. */
interface Call {
  /** The number of queues that have not stored the message, plus one while it is being routed. */
  left: number
  resolve(): void
  reject(error: JmsError): void
}

export class Sender {
  readonly #parts: SenderParts
  readonly #producer: Producer
  readonly #steps: Steps
  /** The messages that are being stored, by tag. `queues` counts the outcomes that are still to come. */
  readonly #storing = new Map<number, { call: Call; queues: number }>()
  #routing: Call | undefined
  #lastTag = 0
  #willFlush = false

  constructor(parts: SenderParts) {
    this.#parts = parts
    this.#steps = new Steps(parts.connection, parts.scope.clock.tasks.reporting('send a message'))
    this.#producer = parts.scope.producer({
      hold: (bytes) => parts.connection.hold(bytes),
      outcomes: {
        isConfirmed: true,
        onRouted: (queues) => this.#onRouted(queues),
        onStored: (tag, count = 1) => {
          for (let each = tag; each < tag + count; each++) this.#onOutcome(each, true)
        },
        onFailed: (tag) => this.#onOutcome(tag, false),
      },
    })
  }

  /** Returns one send for each part of the destination. Throws `JmsError`. */
  sendsOf(to: Destination, message: JmsMessage, { isDeduplicated }: SendOptions = {}): Send[] {
    const { scope, origin } = this.#parts
    const { value: body, headers } = contentOf(message)
    const { id, expiration, timestamp } = message
    const given = { ...optionsIn(message.properties), JMSXGroupSeq: message.groupSequence }
    checkOptions(messageProperties, given, scope)
    const retain = messageProperties.read(given, 'ActiveMQ.Retain')
    const schedule = scheduleOf(message.properties)
    // As in ActiveMQ, the time to live of a scheduled message begins when the message is due.
    const from = schedule !== undefined && timestamp > 0 ? timestamp : scope.clock.now()
    const expiresMs = expiration > 0 && expiration < never ? Math.max(1, Math.ceil(expiration - from)) : undefined
    const rank = message.rank ?? Math.max(0, Math.min(message.priority, limits.queuePriorityMax))
    if (to.route !== undefined) {
      const { exchange, key, copies = [] } = to.route
      return [
        { destination: to, envelope: { exchange, routes: [key, ...copies], headers, expiresMs, rank, schedule }, body },
      ]
    }
    return partsOf(to).map((destination, at) => {
      const subject = isTopic(destination) ? { name: subjectOf(destination), origin: origin(), retain } : undefined
      const routes = subject === undefined ? [queueNameOf(destination)] : []
      const dedupId = isDeduplicated && id !== undefined ? `${id}${at === 0 ? '' : `/${at}`}` : undefined
      const envelope = { exchange: undefined, routes, headers, expiresMs, rank, subject, dedupId, schedule }
      return { destination, envelope, body }
    })
  }

  /** Makes sure that all destinations exist. Returns a promise only if that needs other peers. */
  prepare(sends: readonly Pick<Send, 'destination'>[]): Promise<unknown> | undefined {
    const { destinations } = this.#parts
    for (const [at, { destination }] of sends.entries()) {
      const preparing = destination.route ? destination.route.prepare() : destinations.prepare(destination)
      if (preparing !== undefined) return preparing.then(() => this.prepare(sends.slice(at + 1)))
    }
    return undefined
  }

  send(to: Destination, message: JmsMessage, options?: SendOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      const sends = this.sendsOf(to, message, options)
      const call = { left: 1, resolve, reject }
      this.#steps.run(bytesOf(sends), () => this.#send(sends, call, options?.isAwaited))
    })
  }

  /** Returns a promise while publishers are blocked. */
  admit(mayRefuse?: boolean): Promise<void> | undefined {
    return this.#parts.connection.admit(mayRefuse)
  }

  #send(sends: readonly Send[], call: Call, isAwaited: boolean | undefined): Promise<void> | undefined {
    const end = (error?: unknown) => {
      if (error !== undefined) call.reject(jmsErrorOf(error))
      this.#countDown(call)
    }
    this.#routing = call
    try {
      const preparing = this.admit(isAwaited)?.then(() => this.prepare(sends)) ?? this.prepare(sends)
      const routing = preparing === undefined ? this.#route(sends, 0) : preparing.then(() => this.#route(sends, 0))
      if (routing !== undefined) return routing.then(() => end(), end)
      end()
    } catch (error) {
      end(error)
    }
    return undefined
  }

  #route(sends: readonly Send[], first: number): Promise<void> | undefined {
    for (let at = first; at < sends.length; at++) {
      const { destination, envelope, body } = sends[at] as Send
      const [call, { route }] = [this.#routing, destination]
      // A queue may have been deleted since `prepare`. A topic without subscribers is no failure.
      const isMandatory = route === undefined ? !isTopic(destination) : route.isMandatory
      const onUnroutable = isMandatory ? () => call?.reject(route ? new Unroutable() : missing(destination)) : undefined
      const sending = this.#producer.send(envelope, body, onUnroutable)
      if (sending !== undefined) return sending.then(() => this.#route(sends, at + 1))
    }
    this.#flushSoon()
    return undefined
  }

  #flushSoon(): void {
    if (this.#willFlush) return
    this.#willFlush = true
    process.nextTick(() => {
      this.#willFlush = false
      this.#producer.flush()
    })
  }

  #onRouted(queues: number): number {
    const call = this.#routing as Call
    const tag = ++this.#lastTag
    call.left += queues
    if (queues > 0) this.#storing.set(tag, { call, queues })
    this.#flushSoon()
    return tag
  }

  #onOutcome(tag: number, isStored: boolean): void {
    const storing = this.#storing.get(tag)
    if (storing === undefined) return
    if (--storing.queues === 0) this.#storing.delete(tag)
    if (!isStored) storing.call.reject(new JmsError('failed', notStored))
    this.#countDown(storing.call)
  }

  #countDown(call: Call): void {
    if (--call.left === 0) call.resolve()
  }
}

/** An expiration from this time on, more than 3,000 years from now, means that the message does not expire. */
const never = 10 ** 14
const notStored = 'the message was not confirmed: its queue is full, or too few peers have stored it'

/** The memory that the sends of one message use. They share the body and the headers. */
export function bytesOf(sends: readonly Send[]): number {
  const [{ envelope, body }] = sends as [Send]
  let bytes = body.length + sends.length * limits.clientEntryBytes
  for (const name in envelope.headers) bytes += name.length + (envelope.headers[name]?.length ?? 0)
  return bytes
}
