/** Reads one queue for a subscription. The source stands by while another consumer has the queue exclusively. */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Headers } from '../../base/types.ts'
import type { Consumer, Sink, StreamStart } from '../../broker/consumer.ts'
import { BrokerError } from '../../broker/errors.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Timer } from '../contract.ts'
import type { Destination } from './destination.ts'
import { jmsErrors } from './errors.ts'
import type { Exclusives, Ticket } from './exclusives.ts'
import type { Source, Subscription } from './subscription.ts'

export interface QueueSourceParts {
  subscription: Subscription
  exclusives: Exclusives
  queue: BrokerQueue
  selector: Selector | undefined
  isExclusive: boolean
  priority: number
  isShared?: boolean | undefined
  /** Set for a stream. */
  from?: StreamStart | undefined
  /** Returns undefined for a message that the client may not see. Only a shared subscription keeps that message. */
  destinationOf(headers: Headers): Destination | undefined
  /** Resolves when the messages that the client has returned are back in their queues. */
  settled(): Promise<void> | undefined
  onGone(): void
}

/** The interval at which `drained` counts the queue's messages. */
const countMs = 10

export class QueueSource implements Source {
  readonly #parts: QueueSourceParts
  readonly #unwatch: () => void
  #ticket: Ticket | undefined
  #consumer: Consumer | undefined
  #updating: Promise<unknown> = Promise.resolve()
  #retry: Timer | undefined
  #isClosed = false

  constructor(parts: QueueSourceParts) {
    this.#parts = parts
    this.#unwatch = parts.exclusives.watch(parts.queue.name, () => this.#updateSoon())
  }

  /** Resolves when the source reads the queue or stands by. The caller must close the source even if this rejects. */
  open(): Promise<void> {
    const { exclusives, queue, isExclusive, priority } = this.#parts
    const opening = this.#updating.then(async () => {
      if (isExclusive) this.#ticket = await exclusives.enter(queue.name, priority)
      await this.#update()
    })
    this.#updating = opening.catch(awaitedElsewhere)
    return opening
  }

  resume(): void {
    const { credit } = this.#parts.subscription
    // A consumer without prefetch has no credit between its pulls, and must leave the next message to other consumers.
    this.#consumer?.grant(credit, credit === 0)
    this.#consumer?.resume()
  }

  async drained(): Promise<void> {
    const { subscription, queue, selector } = this.#parts
    const { clock } = subscription
    await sleep(clock, 0)
    await this.#consumer?.offered?.(() => !subscription.hasRoom())
    if (queue.isStream) return
    // The count includes the messages that a selector leaves out, so such a consumer could wait in vain every time.
    const end = clock.now() + (selector === undefined ? limits.jmsDrainMs : limits.jmsLookMs)
    while (this.#consumer !== undefined && subscription.hasRoom() && clock.now() < end) {
      const ready = (await queue.ready().catch(this.#reporting('count a queue'))) ?? 0
      // Wait after the last count as well, because a message that has left the queue may still be on its way here.
      await sleep(clock, countMs)
      if (ready === 0) return
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#unwatch()
    this.#retry?.cancel()
    await Promise.all([this.#detach(), this.#updating])
    if (this.#ticket === undefined) return
    // The next exclusive consumer must find the returned messages at the head of the queue.
    await this.#parts.settled()
    await this.#ticket.withdraw().catch(this.#reporting('give up an exclusive queue'))
  }

  get #isWanted(): boolean {
    return !this.#isClosed && this.#parts.exclusives.isTurnOf(this.#parts.queue.name, this.#ticket)
  }

  #updateSoon(): void {
    if (this.#isClosed) return
    this.#updating = this.#updating.then(() => this.#update()).catch((error) => this.#onFailed(error))
  }

  #onFailed(error: unknown): void {
    this.#reporting('consume from a queue')(error)
    if (this.#isClosed) return
    if (error instanceof BrokerError) this.#parts.onGone()
    else this.#retryLater()
  }

  async #update(): Promise<void> {
    if (this.#isWanted && this.#consumer === undefined) await this.#attach()
    if (!this.#isWanted) await this.#detach()
  }

  async #attach(): Promise<void> {
    const { subscription, queue, selector, isExclusive, priority, destinationOf, from } = this.#parts
    let consumer: Consumer | undefined
    const sink: Sink = {
      holding: () => subscription.holding(),
      hasRoom: () => subscription.hasRoom() && consumer !== undefined && consumer === this.#consumer,
      mayRead: (headers) => !this.#parts.isShared || destinationOf(headers) !== undefined,
      onDelivery: (record) => {
        const destination = destinationOf(record.headers)
        if (destination !== undefined) subscription.deliver(record, destination, queue.name)
        else Promise.resolve(record.ackPatiently()).catch(this.#reporting('skip a forbidden message'))
      },
      onCancelled: () => {
        if (consumer === this.#consumer) this.#consumer = undefined
        // A second consumer would read the stream again from its start.
        if (queue.isStream) this.#parts.onGone()
        else this.#retryLater()
      },
    }
    try {
      consumer = await queue.consume({ credit: subscription.credit, isExclusive, priority, selector, from }, sink)
    } catch (error) {
      if (!(error instanceof BrokerError) || error.refusal !== 'exclusive-consumer') throw error
      return this.#retryLater()
    }
    this.#consumer = consumer
    if (this.#isWanted) this.resume()
  }

  async #detach(): Promise<void> {
    const consumer = this.#consumer
    this.#consumer = undefined
    await consumer?.close().catch(this.#reporting('close a consumer'))
  }

  #reporting(task: string): (error: unknown) => undefined {
    return this.#parts.subscription.clock.tasks.reporting(task, jmsErrors)
  }

  #retryLater(): void {
    if (this.#isClosed) return
    this.#retry?.cancel()
    this.#retry = this.#parts.subscription.clock.after(limits.jmsLookMs, () => this.#updateSoon())
  }
}
