/** Takes the messages of one queue, for the forwarder. */
import type { ConsumeMessage } from 'amqplib'
import { Wakeup } from '../../../node/base/async.ts'
import { moverTag } from '../../../node/gateway/amqp091/moved.ts'
import { blocked } from '../queues/mover.ts'
import type { Taken, Taker } from '../queues/system.ts'
import type { OpenChannel } from './channels.ts'

export interface Delivery extends Taken {
  readonly message: ConsumeMessage
  readonly properties: Buffer
  /** When the message expires, if that is known. */
  readonly expiresAt: number | undefined
}

interface ConsumeOptions {
  readonly queue: string
  readonly prefetch: number
  readonly arguments: Record<string, unknown>
  deliveryOf(message: ConsumeMessage): Delivery
}

export class Consumer implements Taker<Delivery> {
  /** The number of messages that are delivered and not acknowledged. */
  held = 0
  readonly #opened: OpenChannel
  readonly #waiting: Delivery[] = []
  readonly #changed = new Wakeup()

  constructor(opened: OpenChannel) {
    this.#opened = opened
  }

  get isOpen(): boolean {
    return !this.#opened.closed.aborted
  }

  async start({ queue, prefetch, arguments: given, deliveryOf }: ConsumeOptions, run: AbortController): Promise<void> {
    const { channel, closed } = this.#opened
    closed.addEventListener('abort', () => {
      this.held = 0
      this.#changed.wake()
      run.abort(blocked(closed.reason))
    })
    const onMessage = (message: ConsumeMessage | null) => {
      if (message === null) return run.abort(blocked(new Error('the source has cancelled the consumer')))
      this.held++
      this.#waiting.push(deliveryOf(message))
      this.#changed.wake()
    }
    await channel.prefetch(prefetch)
    await channel.consume(queue, onMessage, { consumerTag: moverTag, arguments: given })
  }

  async take(max: number): Promise<Delivery[]> {
    while (this.#waiting.length === 0 && this.isOpen) await this.#changed.next()
    return this.#waiting.splice(0, max)
  }

  /** The forwarder acknowledges in the order of delivery. */
  async ack(deliveries: readonly Delivery[]): Promise<void> {
    const last = deliveries.at(-1)
    if (last === undefined || !this.isOpen) return
    this.#opened.channel.ack(last.message, true)
    this.held -= deliveries.length
    this.#changed.wake()
  }

  reject(): Promise<never> {
    return Promise.reject(new Error('a migration makes no dead letters'))
  }

  async finish(): Promise<void> {
    // A channel that closes meanwhile has no consumer either.
    await Promise.allSettled([this.#opened.channel.cancel(moverTag)])
    while (this.held > 0) await this.#changed.next()
  }

  async close(): Promise<void> {
    if (this.isOpen) await Promise.allSettled([this.#opened.channel.close()])
  }
}
