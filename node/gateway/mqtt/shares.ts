/**
 * A shared subscription, `$share/GROUP/FILTER`, is a durable queue of that name, bound to the filter. The core deletes
 * the queue when its last session has unsubscribed or ended.
 */
import { createHash } from 'node:crypto'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Headers } from '../../base/types.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { Consumer, Sink } from '../../broker/consumer.ts'
import { BrokerError, brokerErrors } from '../../broker/errors.ts'
import { sharePrefix } from '../../broker/guard.ts'
import type { Qos } from '../../broker/subjects.ts'
import { filterOfRoute } from '../../broker/topic-exchange.ts'
import type { Deliveries } from './deliveries.ts'
import { MqttError, reasonOf, reasons } from './errors.ts'
import type { Link, StoredState } from './state.ts'

interface Share {
  qos: Qos
  tag: number
  consumer: Consumer | undefined
  /** Undefined while the user lacks the permissions for a subscription of a resumed session. */
  starting?: Promise<void> | undefined
}

export function isShared(topic: string): boolean {
  return topic.startsWith(sharePrefix)
}

export class Shares {
  readonly #link: Link
  readonly #deliveries: Deliveries
  readonly #shares: Map<string, Share>
  #isClosed = false

  constructor(link: Link, deliveries: Deliveries, stored: StoredState['shares']) {
    this.#link = link
    this.#deliveries = deliveries
    this.#shares = new Map(stored.map(({ topic, qos, tag }) => [topic, { qos, tag, consumer: undefined }]))
  }

  stored(): StoredState['shares'] {
    return Array.from(this.#shares, ([topic, { qos, tag }]) => ({ topic, qos, tag }))
  }

  /** Starts the consumers of a resumed session. A forbidden subscription must not lock the client out. */
  async start(): Promise<void> {
    const unlessForbidden = (error: unknown) => {
      if (reasonOf(error) !== reasons.notAuthorized) throw error
    }
    await Promise.all(Array.from(this.#shares, ([topic, share]) => this.#start(topic, share).catch(unlessForbidden)))
  }

  async add(topic: string, qos: Qos, tag: number): Promise<void> {
    const { scope, session } = this.#link
    const known = this.#shares.get(topic)
    scope.subjects.requireReadable(filterIn(topic))
    if (known !== undefined) return this.#start(topic, Object.assign(known, { qos, tag }))
    if (this.#shares.size >= limits.mqttSharesMax)
      throw new MqttError('quota', 'the client has too many shared subscriptions')
    const share: Share = { qos, tag, consumer: undefined }
    this.#shares.set(topic, share)
    try {
      const joining = session.joinQueue(scope.subjects.storedNameOf(queueNameOf(topic)))
      share.starting = joining.then(() => this.#consume(topic, share))
      await share.starting
    } catch (error) {
      await this.delete(topic)
      throw error
    }
  }

  async delete(topic: string): Promise<boolean> {
    const { scope, session } = this.#link
    const share = this.#shares.get(topic)
    if (!this.#shares.delete(topic)) return false
    await share?.consumer?.close()
    await session.leaveQueue(scope.subjects.storedNameOf(queueNameOf(topic)))
    return true
  }

  resume(): void {
    for (const { consumer } of this.#shares.values()) consumer?.resume()
  }

  close(): void {
    this.#isClosed = true
    for (const { consumer } of this.#shares.values())
      consumer?.close().catch(this.#link.scope.clock.tasks.reporting('close a consumer', brokerErrors))
  }

  #start(topic: string, share: Share): Promise<void> {
    share.starting ??= this.#consume(topic, share).catch((error) => {
      share.starting = undefined
      throw error
    })
    return share.starting
  }

  /** A peer that has not heard of this subscription yet can delete the queue as unused at any step. */
  async #consume(topic: string, share: Share, attempt = 1): Promise<void> {
    try {
      await this.#attach(topic, share)
    } catch (error) {
      const isGone = error instanceof BrokerError ? error.refusal === 'not-found' : isError(error, 'TopicDeleted')
      if (!isGone || attempt >= limits.mqttShareAttemptsMax) throw error
      await this.#consume(topic, share, attempt + 1)
    }
  }

  async #attach(topic: string, share: Share): Promise<void> {
    const { scope, fail } = this.#link
    const [name, filter] = [queueNameOf(topic), filterIn(topic)]
    const isWanted = () => !this.#isClosed && this.#shares.get(topic) === share
    const rules = { deadLetter: 'drop', keepPlace: true, maxReceives: 0 } as const
    const { queue } = await scope.queues.declare(name, {
      kind: 'durable',
      rules,
      protocol: 'mqtt',
      settings: {},
    })
    // An existing queue may have the default limit on deliveries, but MQTT has no limit.
    await queue.addRules({}, { maxReceives: 0 })
    await scope.subjects.bind(name, { filter })
    const twin = this.#link.exchange && filterOfRoute(filter)
    if (twin !== undefined) await scope.subjects.bind(name, { filter: twin })
    // A message that was sent directly to the queue has no subject.
    const subjectOf = (headers: Headers) => headers[subjectHeaders.name] ?? filter
    const sink: Sink = {
      holding: () => {
        const [{ client, clientId }, { shareCredit, count }] = [this.#link, this.#deliveries]
        return { connection: client, name: clientId, prefetch: shareCredit, unacknowledged: count }
      },
      hasRoom: () => this.#deliveries.hasRoom(),
      mayRead: (headers) => scope.subjects.mayRead(subjectOf(headers)),
      onDelivery: (delivery) => {
        const { qos, tag } = share
        this.#deliveries.onShared(subjectOf(delivery.headers), delivery, delivery.settlement, { filter, qos, tag })
      },
      // The queue can be deleted by an operator, or by a peer that had not yet heard of this subscription.
      onCancelled: () => {
        if (isWanted()) this.#consume(topic, share).catch(fail)
      },
    }
    share.consumer = await queue.consume(
      { credit: this.#deliveries.shareCredit, isExclusive: false, priority: 0 },
      sink,
    )
    if (!isWanted()) await share.consumer.close()
  }
}

function filterIn(topic: string): string {
  const filter = /^\$share\/[^/+#]+\/(.+)$/s.exec(topic)?.[1]
  if (filter === undefined) throw new MqttError('invalidFilter', 'a shared subscription needs a group and a filter')
  return filter
}

function queueNameOf(topic: string): string {
  if (Buffer.byteLength(topic) <= limits.routeBytesMax) return topic
  return `${sharePrefix}${createHash('sha256').update(topic).digest('hex')}`
}
