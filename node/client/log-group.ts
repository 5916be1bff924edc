/** Implements a consumer group on a log over the local API. Each consumer is a separate member of the group. */

import type { Handler, Worker, WorkOptions } from '../base/types/job.ts'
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
import { wirePosition } from '../gateway/http/frame.ts'
import { checkLogGroupOptions, checkSeek } from '../messaging/log-group/settings.ts'
import { browseMax } from '../messaging/queue/queue.ts'
import { checkIds, checkMax, type RedriveOptions } from '../messaging/queue/settings.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { remoteEvents } from './events.ts'
import { lettersOf, RemoteGroup } from './group.ts'
import type { RemoteOwner } from './owner.ts'
import type { RemoteRecord } from './record.ts'

export class RemoteLogGroup<T> implements LogGroup<T> {
  readonly log: TopicName
  readonly name: string
  readonly #owner: RemoteOwner
  readonly #codec: Codec
  readonly #options: LogGroupOptions
  /** Consuming works as for a group on a topic. */
  readonly #group: RemoteGroup<T>

  /** Throws `InvalidOption` if the name or the options are invalid. */
  constructor(owner: RemoteOwner, codec: Codec, log: TopicName, name: string, options: LogGroupOptions) {
    checkLogGroupOptions(log, name, options)
    this.#owner = owner
    this.#codec = codec
    this.log = log
    this.name = name
    this.#options = options
    this.#group = new RemoteGroup(owner, codec, { topic: log, group: name, options, log: true })
  }

  consume(options: ConsumeOptions = {}): AsyncIterable<LogGroupRecord<T>> {
    return this.#group.consume(options) as AsyncIterable<RemoteRecord<T> & { partition: number }>
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return this.#group.work(handler, options)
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

  async redrive(options: RedriveOptions = {}): Promise<number> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    const { deadLetter } = this.#options
    const asked = { deadLetter, ids: checkIds(options), ...(Number.isFinite(max) && { max }) }
    return (await this.#owner.askOpen('POST /v1/log/group/redrive', { ...this.#ref, ...asked })).count
  }

  events(): AsyncIterable<GroupEvent> {
    this.#owner.assertOpen()
    const { log: topic, name: group } = this
    return remoteEvents(this.#owner, '/v1/group-events', () => ({ topic, group, options: {}, log: true }))
  }

  async delete(): Promise<void> {
    await this.#owner.askOpen('POST /v1/log/group/delete', { ...this.#ref })
  }

  async drain(): Promise<void> {
    await this.#group.drain()
  }

  get #ref(): { log: string; group: string } {
    return { log: this.log, group: this.name }
  }
}
