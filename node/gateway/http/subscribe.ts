/** Serves `/v1/subscribe`. See docs/internals/gateways.md, "Local API and client". */
import type { WebSocket } from 'ws'
import type { z } from 'zod'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Message, StartPosition, Subscription } from '../../base/types.ts'
import { Pending } from '../kit/pending.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { packDelivery } from './delivery-frame.ts'
import { badRequest, failureOf } from './failures.ts'
import { parseJson, subscribeOpening, subscriberMessage } from './frame.ts'

type Opening = z.infer<typeof subscribeOpening>

/**
 * Serves one subscription.
 *
 * Offsets are valid only in this peer's replica of the topic. If a client subscribes from an offset, the peer therefore
 * keeps the replica after the subscription ends, so that the client's saved offsets stay valid.
 *
 * The query flag `again` tells the peer that it need not keep the replica. For example, a client sets the flag if it
 * uses an offset only to resume after a lost connection.
 */
export function serveSubscribe(socket: WebSocket, broker: ApiBroker, query: object): void {
  new SubscriptionSession(socket, broker, 'again' in query)
}

class SubscriptionSession {
  readonly #channel: Channel
  readonly #broker: ApiBroker
  readonly #isResumed: boolean
  /** The `ack` function of each unacknowledged record, by delivery number. The records themselves are not kept. */
  readonly #unacked = new Map<number, () => Promise<void>>()
  readonly #pendingAcks = new Pending((error) => this.#fail(error))
  #subscription: Subscription<Uint8Array> | undefined
  #topic = ''
  #isNamed = false
  #sent = 0
  #unreadBytes = 0
  readonly #read = new Wakeup()
  #ending = false

  constructor(socket: WebSocket, broker: ApiBroker, isResumed: boolean) {
    this.#broker = broker
    this.#isResumed = isResumed
    this.#channel = new Channel(socket, {
      onText: (text) => this.#onText(text),
      onFrame: () => this.#fail(badRequest('a reader sends no records')),
      onClose: () => this.#end(),
    })
  }

  #onText(text: string): void {
    try {
      if (this.#subscription) this.#onMessage(parseJson(text, subscriberMessage))
      else this.#open(parseJson(text, subscribeOpening))
    } catch (error) {
      this.#fail(error)
    }
  }

  #open(opening: Opening): void {
    const topic = this.#broker.topic(opening.topic)
    this.#topic = opening.topic
    this.#isNamed = opening.name !== undefined
    this.#subscription = topic.subscribe({
      name: opening.name,
      from: startOf(opening.from),
      where: opening.where,
      keepsOffsets: !this.#isResumed,
      ...(opening.points && { points: opening.points }),
      ...(opening.marksEnd && { marksEnd: true }),
    })
    this.#subscription.ready.then(
      () => this.#channel.send({ type: 'ready' }),
      (error) => this.#fail(error),
    )
    this.#deliver(this.#subscription).catch((error) => this.#fail(error))
  }

  async #deliver(subscription: Subscription<Uint8Array>): Promise<void> {
    for await (const messages of subscription.batches()) {
      if (messages.length === 0) this.#channel.send({ type: 'filled' })
      for (const part of framesOf(messages)) await this.#send(part)
      if (this.#ending) break
    }
    await subscription.close()
    // The client is still waiting for the answers to its last acknowledgements.
    await this.#pendingAcks.done()
    this.#channel.send({ type: 'end' })
    this.#channel.close()
  }

  async #send(messages: Message<Uint8Array>[]): Promise<void> {
    while (!this.#ending && (this.#unreadBytes > limits.apiWindowBytes || this.#unacked.size > limits.unackedMax)) {
      await this.#read.next()
    }
    if (this.#ending) return
    const frame = packDelivery(messages, this.#sent, this.#topic)
    if (this.#isNamed) for (const [i, { ack }] of messages.entries()) this.#unacked.set(this.#sent + i, ack)
    this.#sent += messages.length
    this.#unreadBytes += frame.length
    await this.#channel.sendFrame(frame)
  }

  #onMessage(message: z.infer<typeof subscriberMessage>): void {
    switch (message.type) {
      case 'taken':
        this.#unreadBytes = Math.max(0, this.#unreadBytes - message.bytes)
        this.#read.wake()
        return
      case 'ack':
        this.#pendingAcks.add(this.#acknowledge(message.id, message.ranges))
        return
      case 'close':
        this.#end()
        return
      default:
        message satisfies never
    }
  }

  async #acknowledge(id: number, ranges: readonly (readonly [number, number])[]): Promise<void> {
    const acks: (() => Promise<void>)[] = []
    for (const [first, last] of ranges) {
      for (let number = first; number <= Math.min(last, this.#sent); number++) {
        const ack = this.#unacked.get(number)
        this.#unacked.delete(number)
        if (ack) acks.push(ack)
      }
    }
    this.#read.wake()
    try {
      await Promise.all(acks.map((ack) => ack()))
      this.#channel.send({ type: 'acked', id })
    } catch (error) {
      this.#channel.send({ type: 'unacked', id, failure: failureOf(error) })
    }
  }

  #fail(error: unknown): void {
    this.#channel.fail(error)
    this.#end()
  }

  #end(): void {
    this.#ending = true
    this.#read.wake()
    this.#subscription?.close().catch((error) => this.#channel.send({ type: 'error', ...failureOf(error) }))
  }
}

export function startOf(from: Opening['from']): StartPosition | undefined {
  if (typeof from !== 'object') return from
  return 'time' in from ? new Date(from.time) : from.offset
}

function* framesOf(messages: Message<Uint8Array>[]): Generator<Message<Uint8Array>[]> {
  let start = 0
  let bytes = 0
  for (const [at, message] of messages.entries()) {
    if (at > start && bytes + message.value.length > limits.apiFrameBytes) {
      yield messages.slice(start, at)
      start = at
      bytes = 0
    }
    bytes += message.value.length
  }
  if (start < messages.length) yield messages.slice(start)
}
