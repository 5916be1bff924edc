/** One SUBSCRIBE: sends its messages as MESSAGE frames, and keeps them until the client acknowledges them. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../contract.ts'
import { type Destination, isTopic } from '../jms/destination.ts'
import { JmsError } from '../jms/errors.ts'
import { checkOptions, messageProperties, withPrefix } from '../jms/options.ts'
import type { Held, JmsClient, JmsDelivery, JmsSink, JmsSubscription, SubscribeOptions } from '../jms/types.ts'
import { type Tagged, Unsettled } from '../kit/unsettled.ts'
import type { Frame, HeaderList, Version } from './frames.ts'
import { contentOf, integerHeader } from './message.ts'
import type { Names } from './names.ts'
import type { RabbitDialect } from './rabbit.ts'

export interface Output {
  readonly version: Version
  readonly isOpen: boolean
  write(command: string, headers: HeaderList, body?: Uint8Array): void
}

export interface Pending extends Tagged {
  readonly subscription: Subscription
  /** The text by which ACK and NACK name the message. */
  readonly key: string
  readonly held: Held
}

export interface SubscriptionParts {
  readonly clock: Clock
  readonly output: Output
  readonly names: Names
  readonly rabbit: RabbitDialect | undefined
  /** Distinguishes the subscription from all others that the connection has had. */
  readonly number: number
  /** The messages of all the connection's subscriptions that can be acknowledged now, by their keys. */
  readonly pending: Map<string, Pending>
}

/** Returns the number of the subscription that has made the `ack` header of STOMP 1.2. */
export function subscriptionNumberIn(key: string): number | undefined {
  return /^[1-9]\d*\.\d+$/.test(key) ? Number.parseInt(key, 10) : undefined
}

export class Subscription implements JmsSink {
  readonly id: string | undefined
  readonly number: number
  readonly destinationText: string
  readonly durableName: string | undefined
  readonly #parts: SubscriptionParts
  readonly #mode: string
  readonly #unsettled: Unsettled<Pending>
  #source: JmsSubscription | undefined
  #prefetch = 0
  #inTransactions = 0
  #isClosed = false

  constructor(parts: SubscriptionParts, { headers }: Frame) {
    this.#parts = parts
    this.#unsettled = new Unsettled(parts.clock)
    this.id = headers.get('id')
    this.number = parts.number
    this.destinationText = headers.get('destination') ?? ''
    // ActiveMQ accepted the second spelling before it corrected the name.
    this.durableName = headers.get('activemq.subscriptionName') ?? headers.get('activemq.subcriptionName')
    this.#mode = headers.get('ack') ?? 'auto'
    // ActiveMQ takes any other text for `auto`. A typing error would then lose messages.
    if (!['auto', 'client', 'client-individual'].includes(this.#mode))
      throw new JmsError('illegal-state', 'the header ack must be auto, client or client-individual')
  }

  async open(jms: JmsClient, destination: Destination, frame: Frame): Promise<void> {
    const { headers } = frame
    const name = this.durableName
    if (name !== undefined && destination.kind !== 'topic')
      throw new JmsError('invalid-destination', 'only a subscription to a topic can be durable')
    checkOptions(messageProperties, { transformation: headers.get('transformation') }, jms)
    const usual = isTopic(destination) && name === undefined ? limits.stompTopicPrefetch : limits.stompQueuePrefetch
    // STOMP has no frame that asks for a message, so with a prefetch of 0 the client would never get one.
    const credit = Math.max(1, integerHeader(frame, 'activemq.prefetchSize') ?? usual)
    const options = {
      destination,
      credit,
      selector: headers.get('selector')?.trim() || undefined,
      convertsText: true,
      isBrowser: headers.get('browser') === 'true',
      more: { ...withPrefix('activemq.', headers), priority: integerHeader(frame, 'activemq.priority') },
      named: name === undefined ? undefined : { name, isDurable: true, isShared: false },
    }
    await this.read(jms, options)
  }

  async read(jms: JmsClient, options: SubscribeOptions): Promise<void> {
    this.#prefetch = options.credit
    this.#source = await jms.subscribe(options, this)
  }

  start(): void {
    if (!this.#isClosed) this.#source?.start()
  }

  hasRoom(): boolean {
    return this.#parts.output.isOpen && !this.#isClosed
  }

  onDelivery(delivery: JmsDelivery): void {
    const { output, names, number, pending, rabbit } = this.#parts
    const { headers, body } = rabbit?.contentOf(delivery) ?? contentOf(delivery, names)
    const tag = this.#unsettled.nextTag()
    const unique = `${number}.${tag}`
    let id = delivery.message.id ?? unique
    if (this.#mode !== 'auto') {
      // Before 1.2, the message id names the delivery. If two deliveries have the same id, the second gets a suffix.
      if (output.version !== '1.2' && (pending.has(id) || id.length > limits.stompIdCharsMax))
        id = `${id.slice(0, limits.stompIdCharsMax)}#${unique}`
      const key = output.version === '1.2' ? unique : id
      const entry: Pending = { subscription: this, key, tag, since: 0, held: delivery.held }
      this.#unsettled.add(entry)
      pending.set(key, entry)
      if (output.version === '1.2') headers.set('ack', key)
    }
    output.write('MESSAGE', [['subscription', this.id], ['message-id', id], ...headers], body)
    if (this.#mode === 'auto') delivery.held.ack('patiently')
  }

  onEnded(reason: 'browsed' | 'gone'): void {
    const { output } = this.#parts
    const about = { subscription: this.id, destination: this.destinationText }
    if (reason === 'browsed') output.write('MESSAGE', Object.entries({ ...about, 'message-id': '0', browser: 'end' }))
    else
      output.write(
        'ERROR',
        Object.entries({
          ...about,
          message: 'the destination was deleted or has failed, or the user may no longer read it',
        }),
      )
  }

  /** Removes the messages that an ACK or NACK covers. ActiveMQ's NACK is never cumulative. */
  take({ tag }: Pending, command: 'ACK' | 'NACK'): Pending[] {
    const taken =
      this.#unsettled.take(tag, (command === 'ACK' || this.#parts.rabbit !== undefined) && this.#mode === 'client') ??
      []
    for (const { key } of taken) this.#parts.pending.delete(key)
    return taken
  }

  /** Messages in an open transaction do not count towards the prefetch, or a long transaction could never end. */
  addInTransactions(count: number): void {
    this.#inTransactions += count
    if (!this.#isClosed) this.#source?.grant(this.#prefetch + this.#inTransactions)
  }

  /** Lets the client acknowledge messages again, after their transaction was aborted. */
  restore(entries: readonly Pending[]): void {
    const { pending } = this.#parts
    const restored: Pending[] = []
    for (const entry of entries) {
      if (this.#isClosed || pending.has(entry.key)) entry.held.release()
      else {
        pending.set(entry.key, entry)
        restored.push(entry)
      }
    }
    this.#unsettled.restore(restored)
  }

  /** Returns the unacknowledged messages to their queue. */
  async close(): Promise<void> {
    this.#isClosed = true
    const closed = this.#source?.close()
    for (const { key, held } of this.#unsettled.take(0, true) ?? []) {
      this.#parts.pending.delete(key)
      held.release()
    }
    await closed
  }
}
