/**
 * A stream is a queue that lends no messages. Routing, confirmations and limits are those of the queue, and
 * each consumer reads this peer's replica of the log from an offset of its own.
 */
import { Wakeup } from '../base/async.ts'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TopicName } from '../base/types.ts'
import type { Partition } from '../messaging/log/replica/partition.ts'
import type { LogPart } from '../messaging/log/state/log-part.ts'
import type { ConsumeOptions, Consumer, Delivery, Settleable, Sink } from './consumer.ts'
import { brokerErrors } from './errors.ts'
import type { BrokerParts } from './parts.ts'

/** Settling a message of a stream only frees the consumer's credit, which the gateway counts. */
const settlement: Settleable = {
  visibilityMs: undefined,
  queueReceipt: undefined,
  isHeld: () => true,
  extend() {},
  ack() {},
  ackPatiently() {},
  nack() {},
  returnUnused() {},
  reject() {},
}

/** Rejects with `TopicDeleted`, `ReadTimeout` or `NoMajority`. */
export async function readStream(
  parts: BrokerParts,
  name: TopicName,
  { from = 'latest', selector }: ConsumeOptions,
  sink: Sink,
): Promise<Consumer> {
  const { logs, queues, view } = parts
  if (!logs.queues.has(name)) await view.lookUp()
  const topic = logs.queues.catalog.find(name)?.topic
  if (topic === undefined) throw new GrapevineError('TopicDeleted', `stream ${name} was deleted`, { topic: name })
  // The leader's answer includes every message that was confirmed before this call, through any peer.
  const [partition, { end }] = await Promise.all([
    logs.copyOf(topic),
    logs.blocks.bounds(topic, limits.confirmTimeoutMs),
  ])
  logs.reads.onCommitted(topic, end)
  const next = await logs.reads.startOf(partition, from === 'last' ? Math.max(0, end - 1) : from)
  const seat = queues.rules.consumers.enter(name, false)
  const reader = new StreamReader({ parts, name, partition, sink, selector, leave: () => seat.leave() }, next)
  await seat.admitted?.catch(async (error) => {
    await reader.close()
    throw error
  })
  return reader
}

interface ReaderParts extends Pick<ConsumeOptions, 'selector'> {
  parts: BrokerParts
  name: TopicName
  partition: Partition
  sink: Sink
  leave(): Promise<void>
}

class StreamReader implements Consumer {
  readonly #parts: ReaderParts
  readonly #changes = new Wakeup()
  readonly #idle = new Wakeup()
  readonly #unwatch: (() => void)[]
  #next: number
  #isClosed = false

  constructor(own: ReaderParts, next: number) {
    const { parts, partition, sink } = own
    this.#parts = own
    this.#next = next
    const wake = () => this.#changes.wake()
    this.#unwatch = [parts.logs.onChange(partition.topic, wake), parts.logs.entries.onChange(wake)]
    const reading = this.#read().finally(() => {
      if (!this.#isClosed) sink.onCancelled()
      return this.close()
    })
    parts.clock.tasks.run('read a stream', reading, brokerErrors)
  }

  grant(): void {
    this.#changes.wake()
  }

  resume(): void {
    this.#changes.wake()
  }

  async offered(): Promise<void> {
    if (this.#isClosed) return
    const idle = this.#idle.next()
    this.#changes.wake()
    await idle
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const unwatch of this.#unwatch) unwatch()
    this.#changes.wake()
    this.#idle.wake()
    await this.#parts.leave()
  }

  get #isOver(): boolean {
    const { parts, name, partition } = this.#parts
    return this.#isClosed || parts.logs.isClosed || parts.logs.queues.catalog.find(name)?.topic !== partition.topic
  }

  /** A waiting reader keeps no records in memory, so it reads them again when its client has room. */
  async #read(): Promise<void> {
    const { partition, sink, parts } = this.#parts
    while (!this.#isOver) {
      let hasChanged = false
      const changed = this.#changes.next().then(() => {
        hasChanged = true
      })
      // As in RabbitMQ, a consumer skips the messages that the stream's limits have removed.
      const before = Math.max(this.#next, partition.start)
      this.#next = before
      if (sink.hasRoom()) this.#deliver(await partition.read(before))
      if (this.#next === before && !hasChanged) this.#idle.wake()
      await (this.#next === before ? changed : parts.clock.breathe())
    }
  }

  #deliver(part: LogPart | undefined): void {
    if (part === undefined) return
    const { partition, sink, selector } = this.#parts
    const { committedEnd } = partition.stored.chain
    for (let at = part.indexFrom(this.#next); at < part.count; at++) {
      const streamOffset = part.offsetOf(at)
      if (this.#isClosed || streamOffset >= committedEnd || !sink.hasRoom()) return
      this.#next = streamOffset + 1
      const message = { value: part.records.value(at), headers: part.records.headers(at), time: part.timeOf(at) }
      const delivery: Delivery = { ...settlement, ...message, attempt: 1, settlement, streamOffset }
      if (selector?.matches(message) !== false) sink.onDelivery(delivery)
    }
    this.#next = Math.max(this.#next, Math.min(part.next, committedEnd))
  }
}
