/** Implements a consumer group on a log over the local API. Each consumer is a separate member of the group. */

import type {
  ConsumeOptions,
  GroupEvent,
  LogGroup,
  LogGroupOptions,
  LogGroupRecord,
  LogGroupStatus,
  Message,
  StartPosition,
  TopicName,
} from '../base/types.ts'
import { checkConcurrency, checkObject, checkSignal } from '../base/validate.ts'
import { wirePosition } from '../gateway/http/frame.ts'
import { checkLogGroupOptions, checkSeek } from '../messaging/log/group/settings.ts'
import { browseMax } from '../messaging/queue/queue.ts'
import { checkMax } from '../messaging/queue/settings.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { RemoteConsumer } from './consumer.ts'
import { remoteEvents } from './events.ts'
import { lettersOf } from './group.ts'
import type { RemoteOwner } from './owner.ts'
import type { RemoteRecord } from './record.ts'

export class RemoteLogGroup<T> implements LogGroup<T> {
  readonly log: TopicName
  readonly name: string
  readonly #owner: RemoteOwner
  readonly #codec: Codec
  readonly #options: LogGroupOptions
  readonly #consumers = new Set<RemoteConsumer<T>>()

  /** Throws `InvalidOption` if the name or the options are invalid. */
  constructor(owner: RemoteOwner, codec: Codec, log: TopicName, name: string, options: LogGroupOptions) {
    checkLogGroupOptions(log, name, options)
    this.#owner = owner
    this.#codec = codec
    this.log = log
    this.name = name
    this.#options = options
  }

  consume(options: ConsumeOptions = {}): AsyncIterable<LogGroupRecord<T>> {
    this.#owner.assertOpen()
    checkObject('options', options)
    const { concurrency, signal } = options
    if (concurrency !== undefined) checkConcurrency(concurrency, 'unlimited')
    checkSignal(signal)
    const { log: topic, name: group } = this
    const parts = { topic, group, options: this.#options, log: true, link: this.#owner.link, codec: this.#codec }
    const consumer = this.#owner.adopt(new RemoteConsumer<T>(parts, options))
    this.#consumers.add(consumer)
    void consumer.ended.then(() => {
      this.#consumers.delete(consumer)
      this.#owner.release(consumer)
    })
    return withPartitions(consumer)
  }

  async status(): Promise<LogGroupStatus> {
    return this.#owner.ask('GET /v1/log/group', this.#ref)
  }

  async seek(to: StartPosition, options: { partition?: number } = {}): Promise<void> {
    const { to: position, partition } = checkSeek(to, options)
    await this.#owner.askOpen('POST /v1/log/group/seek', { ...this.#ref, to: wirePosition(position), partition })
  }

  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const max = Math.min(checkMax('browse', options, browseMax), Number.MAX_SAFE_INTEGER)
    const { deadLetter } = this.#options
    const { records } = await this.#owner.askOpen('POST /v1/log/group/dead', { ...this.#ref, deadLetter, max })
    return lettersOf(records, this.#codec)
  }

  async redrive(options: { max?: number } = {}): Promise<number> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    const { deadLetter } = this.#options
    const asked = { deadLetter, ...(Number.isFinite(max) && { max }) }
    return (await this.#owner.askOpen('POST /v1/log/group/redrive', { ...this.#ref, ...asked })).count
  }

  events(): AsyncIterable<GroupEvent> {
    this.#owner.assertOpen()
    const { log: topic, name: group } = this
    return remoteEvents(this.#owner, '/v1/group-events', { topic, group, options: {}, log: true })
  }

  async delete(): Promise<void> {
    await this.#owner.askOpen('POST /v1/log/group/delete', { ...this.#ref })
  }

  async drain(): Promise<void> {
    await Promise.all([...this.#consumers].map((consumer) => consumer.drain()))
  }

  get #ref(): { log: string; group: string } {
    return { log: this.log, group: this.name }
  }
}

/** Adds `partition` to each record. For logs, the API sends the partition number in the record's `feed` field. */
function withPartitions<T>(consumer: RemoteConsumer<T>): AsyncIterable<LogGroupRecord<T>> {
  const resultOf = ({ done, value }: IteratorResult<RemoteRecord<T>, undefined>) =>
    done ? { done, value } : { done: false as const, value: Object.assign(value, { partition: Number(value.feed) }) }
  return {
    [Symbol.asyncIterator]: () => ({
      next: async () => resultOf(await consumer.next()),
      return: async () => resultOf(await consumer.return()),
    }),
  }
}
