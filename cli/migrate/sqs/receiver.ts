/** Takes the messages of one SQS queue, for the forwarder, and keeps them invisible until they are deleted. */
import type { Message } from '@aws-sdk/client-sqs'
import { Wakeup } from '../../../node/base/async.ts'
import { blocked } from '../queues/mover.ts'
import type { Taken, Taker } from '../queues/system.ts'
import type { Endpoint } from './endpoint.ts'

/** Its `origin` is the receive that returned it. The messages of one FIFO group share an origin. */
export interface Received extends Taken {
  readonly message: Message
}

const batchMax = 10
const receivesMax = 10
/** After a kill, the held messages return after this time. */
const visibilitySeconds = 30
const renewMs = 10_000
const waitSeconds = 5

function chunksOf<T>(all: readonly T[]): T[][] {
  const length = Math.ceil(all.length / batchMax)
  return Array.from({ length }, (_, at) => all.slice(at * batchMax, (at + 1) * batchMax))
}

const entriesOf = (chunk: readonly Received[]) =>
  chunk.map(({ message }, at) => ({ Id: String(at), ReceiptHandle: message.ReceiptHandle }))

export class Receiver implements Taker<Received> {
  readonly held = new Set<Received>()
  /** Whether the last long poll was empty. Unlike Amazon's counts, that proves that no message was ready. */
  isDrained = false
  readonly #source: Endpoint
  readonly #url: string
  readonly #isFifo: boolean
  readonly #changed = new Wakeup()
  readonly #renewal: NodeJS.Timeout
  #receives = 0
  #pending = 0
  #wasFull = false
  #isEnding = false

  constructor(source: Endpoint, queue: string) {
    this.#source = source
    this.#url = source.urlOf(queue)
    this.#isFifo = queue.endsWith('.fifo')
    this.#renewal = setInterval(() => {
      // A failed renewal can only make a message arrive twice.
      this.#hide(visibilitySeconds).catch(() => undefined)
    }, renewMs)
  }

  async take(max: number): Promise<Received[]> {
    // A FIFO queue returns nothing more of a group while some of its messages are in flight.
    while (this.#isEnding || (this.#isFifo && this.held.size > 0)) await this.#changed.next()
    const length = this.#wasFull ? Math.min(receivesMax, Math.ceil(max / batchMax)) : 1
    const seconds = this.#wasFull ? 0 : waitSeconds
    const results = await Promise.allSettled(Array.from({ length }, () => this.#receive(seconds)))
    const failure = results.find((result) => result.status === 'rejected')
    const received = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
    if (failure !== undefined && received.length === 0) throw blocked(failure.reason)
    this.isDrained = seconds > 0 && received.length === 0
    this.#wasFull = received.length >= batchMax
    return received
  }

  async ack(messages: readonly Received[]): Promise<void> {
    const remove = async (chunk: Received[]) => {
      const batch = { QueueUrl: this.#url, Entries: entriesOf(chunk) }
      const { Failed: [failed] = [] } = await this.#source.call((sqs) => sqs.deleteMessageBatch(batch))
      if (failed !== undefined) throw new Error(`${this.#source.name} cannot delete a message: ${failed.Message}`)
      for (const each of chunk) this.held.delete(each)
      this.#changed.wake()
    }
    await Promise.all(chunksOf(messages).map(remove)).catch((error) => Promise.reject(blocked(error)))
  }

  reject(): Promise<never> {
    return Promise.reject(new Error('a migration makes no dead letters'))
  }

  async finish(): Promise<void> {
    this.#isEnding = true
    while (this.#pending > 0 || this.held.size > 0) await this.#changed.next()
  }

  async close(): Promise<void> {
    this.#isEnding = true
    clearInterval(this.#renewal)
    while (this.#pending > 0) await this.#changed.next()
    // If this fails, the messages return after their visibility timeout.
    await Promise.allSettled([this.#hide(0)])
    this.held.clear()
    this.#changed.wake()
  }

  async #receive(seconds: number): Promise<Received[]> {
    const origin = String(this.#receives++)
    this.#pending++
    try {
      const { Messages = [] } = await this.#source.call((sqs) =>
        sqs.receiveMessage({
          QueueUrl: this.#url,
          MaxNumberOfMessages: batchMax,
          WaitTimeSeconds: seconds,
          VisibilityTimeout: visibilitySeconds,
          MessageAttributeNames: ['All'],
          MessageSystemAttributeNames: ['All'],
        }),
      )
      const received = Messages.map((message, position) => {
        const id = this.#isFifo ? message.MessageId : undefined
        return { message, origin, position, id, value: Buffer.from(message.Body ?? ''), headers: {}, mayExpire: false }
      })
      for (const each of received) this.held.add(each)
      return received
    } finally {
      this.#pending--
      this.#changed.wake()
    }
  }

  async #hide(seconds: number): Promise<void> {
    const change = (chunk: Received[]) => {
      const Entries = entriesOf(chunk).map((entry) => ({ ...entry, VisibilityTimeout: seconds }))
      return this.#source.sqs.changeMessageVisibilityBatch({ QueueUrl: this.#url, Entries })
    }
    await Promise.all(chunksOf([...this.held]).map(change))
  }
}
