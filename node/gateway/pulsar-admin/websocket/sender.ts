/** Does the work of a client library's producer: it chooses a partition for each message, and numbers the messages. */
import { limits } from '../../../base/limits.ts'
import { type EntryMetadata, encodeEntry } from '../../../base/wire/pulsar-entry.ts'
import { Steps } from '../../kit/steps.ts'
import { fail } from '../../pulsar/errors.ts'
import { Producer } from '../../pulsar/producer.ts'
import { reporting } from '../../pulsar/session.ts'
import { type Line, partitionNamesOf, sessionFor } from './endpoint.ts'
import type { WebId } from './ids.ts'

export interface SenderOptions {
  readonly topic: string
  readonly name?: string | undefined
  /** The sequence id that precedes the first message. By default, the highest id that the topic has stored. */
  readonly sequenceId?: number | undefined
  /** Returns the partition for a message, or any number whose remainder is the partition. */
  route(key: string | undefined): number
}

export type Outgoing = Omit<EntryMetadata, 'producerName' | 'sequenceId' | 'publishTime'>

interface Outlet {
  readonly producer: Producer
  readonly name: string
  sequenceId: bigint
  /** The messages that wait for their receipts, by sequence id. */
  readonly waiting: Map<bigint, PromiseWithResolvers<WebId>>
}

export class Sender {
  readonly #line: Line
  readonly #options: SenderOptions
  readonly #steps: Steps
  readonly #producers = new Set<Producer>()
  readonly #outlets = new Map<number, Outlet>()
  /** Where the sequence ids of a lost producer continue, so that a new message is never taken for a duplicate. */
  readonly #sequenceIds = new Map<number, bigint>()
  #partitions: readonly string[] = []
  #isClosed = false

  constructor(line: Line, options: SenderOptions) {
    this.#line = line
    this.#options = options
    this.#steps = new Steps(line.session.client.budget, line.fail)
  }

  /** Without this call, each partition's producer is created for its first message. */
  async open(): Promise<void> {
    this.#partitions = await partitionNamesOf(this.#line, this.#options.topic)
    await Promise.all(this.#partitions.map((_, at) => this.#connect(at)))
  }

  /** Takes up new partitions. */
  async renew(): Promise<void> {
    if (this.#partitions[0] === this.#options.topic) return
    const found = await partitionNamesOf(this.#line, this.#options.topic, false).catch(
      reporting(this.#line.session, 'look for new partitions'),
    )
    if (found !== undefined && found.length > this.#partitions.length) this.#partitions = found
  }

  /** Resolves when the message is stored. Messages are stored in the order of the calls. */
  send(metadata: Outgoing, payload: Buffer): Promise<WebId> {
    const receipt = Promise.withResolvers<WebId>()
    const write = (outlet: Outlet) => {
      const sequenceId = outlet.sequenceId + 1n
      const own = { producerName: outlet.name, sequenceId, publishTime: this.#line.session.client.clock.now() }
      const entry = encodeEntry({ uncompressedSize: payload.length, ...metadata, ...own }, payload)
      const { messageBytesMax } = this.#line.session
      if (entry.length > messageBytesMax + limits.pulsarFramePaddingBytes || payload.length > messageBytesMax)
        return receipt.reject(new Error(`a message may have ${messageBytesMax} bytes`))
      outlet.sequenceId = sequenceId
      outlet.waiting.set(sequenceId, receipt)
      outlet.producer.onSend({ producerId: 0, sequenceId }, { rest: entry, hasRoom: false })
    }
    const route = () => {
      const at = this.#options.route(metadata.key) % this.#partitions.length
      const outlet = this.#outlets.get(at)
      return outlet === undefined ? this.#connect(at).then(write, receipt.reject) : write(outlet)
    }
    this.#steps.run(payload.length, () =>
      this.#partitions.length > 0 ? route() : this.open().then(route, receipt.reject),
    )
    return receipt.promise
  }

  /** Messages that the client has already sent are still stored. Never rejects. */
  async close(): Promise<void> {
    await new Promise<void>((resolve) => this.#steps.run(0, resolve))
    this.#isClosed = true
    await Promise.all([...this.#producers].map((producer) => producer.close()))
  }

  async #connect(at: number): Promise<Outlet> {
    if (this.#isClosed) fail('ServiceNotReady', 'the producer was closed')
    const waiting: Outlet['waiting'] = new Map()
    const take = (sequenceId: number | bigint) => {
      const receipt = waiting.get(BigInt(sequenceId))
      waiting.delete(BigInt(sequenceId))
      return receipt
    }
    const [topic, partition] = [this.#partitions[at] as string, this.#partitions[at] === this.#options.topic ? -1 : at]
    let outlet: Outlet | undefined
    const session = sessionFor(this.#line, {
      producerSuccess: ({ name, lastSequenceId = -1 }) => {
        const sequenceId = this.#sequenceIds.get(at) ?? BigInt(this.#options.sequenceId ?? lastSequenceId)
        outlet = { producer, name, waiting, sequenceId }
        this.#outlets.set(at, outlet)
      },
      sendReceipt: ({ sequenceId, id = { ledgerId: -1, entryId: -1 } }) =>
        take(sequenceId)?.resolve({ ...id, partition }),
      sendError: ({ sequenceId, message }) => take(sequenceId)?.reject(new Error(message)),
      closeProducer: () => {
        if (outlet !== undefined) this.#sequenceIds.set(at, outlet.sequenceId)
        this.#outlets.delete(at)
        for (const { reject } of waiting.values()) reject(new Error('the topic has not confirmed the message'))
      },
    })
    const request = { topic, name: this.#options.name, producerId: 0, requestId: 0 }
    const producer: Producer = new Producer(session, request, () => this.#producers.delete(producer))
    this.#producers.add(producer)
    await producer.open().catch(async (error) => {
      await producer.close()
      throw error
    })
    return this.#outlets.get(at) ?? fail('ServiceNotReady', 'the producer has lost its place')
  }
}
