/**
 * Implements a consumer group over the local API. Queues use this class too, for their built-in group. `drain()` ends
 * only this client's consumers.
 */

import type { Handler, Worker, WorkOptions } from '../base/types/job.ts'
import type {
  ConsumeOptions,
  Group,
  GroupEvent,
  GroupPosition,
  GroupStatus,
  Message,
  TopicName,
} from '../base/types.ts'
import { checkConcurrency, checkObject, checkSignal } from '../base/validate.ts'
import { parseTopic } from '../base/wire/topic.ts'
import { wireOptions, wirePosition } from '../gateway/http/frame.ts'
import type { DeadLettersJson } from '../gateway/http/record-json.ts'
import { checkPosition } from '../messaging/group/settings.ts'
import { RunningWorker } from '../messaging/job/worker.ts'
import { notReceived } from '../messaging/lending/client/delivery.ts'
import { browseMax } from '../messaging/queue/queue.ts'
import { checkIds, checkMax, type RedriveOptions } from '../messaging/queue/settings.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { processClock } from './clock.ts'
import { type GroupRef, RemoteConsumer } from './consumer.ts'
import { remoteEvents } from './events.ts'
import { RemoteMessage } from './message.ts'
import type { RemoteOwner } from './owner.ts'
import { SettingsSender } from './settings-sender.ts'
import { runTask } from './tasks.ts'

type Opening = Omit<GroupRef, 'options'> & { options: Record<string, unknown> }

export class RemoteGroup<T> implements Group<T> {
  readonly topic: TopicName
  readonly name: string
  readonly #owner: RemoteOwner
  readonly #codec: Codec
  readonly #ref: GroupRef
  readonly #settings: SettingsSender
  readonly #consumers = new Set<RemoteConsumer<T>>()

  constructor(owner: RemoteOwner, codec: Codec, ref: GroupRef) {
    this.topic = ref.topic
    this.name = ref.group
    this.#owner = owner
    this.#codec = codec
    this.#ref = ref
    this.#settings = new SettingsSender(owner, ref)
  }

  consume(options: ConsumeOptions = {}): RemoteConsumer<T> {
    this.#owner.assertOpen()
    checkObject('options', options)
    const { concurrency, signal } = options
    if (concurrency !== undefined) checkConcurrency(concurrency, 'unlimited')
    checkSignal(signal)
    const parts = { ...this.#ref, link: this.#owner.link, codec: this.#codec, optionsFor: this.#settings.forStream() }
    const consumer = this.#owner.adopt(new RemoteConsumer<T>(parts, options))
    this.#consumers.add(consumer)
    const release = () => {
      this.#consumers.delete(consumer)
      this.#owner.release(consumer)
    }
    runTask('release a consumer', consumer.ended.then(release))
    return consumer
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, processClock, handler, options)
  }

  async status(): Promise<GroupStatus> {
    this.#owner.assertOpen()
    return this.#ask((opening) => this.#owner.link.ask('POST /v1/group', opening))
  }

  async seek(to: GroupPosition): Promise<void> {
    this.#owner.assertOpen()
    const position = wirePosition(checkPosition(to))
    await this.#ask((opening) => this.#owner.link.ask('POST /v1/group/seek', { ...opening, to: position }))
  }

  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const max = Math.min(checkMax('browse', options, browseMax), Number.MAX_SAFE_INTEGER)
    this.#owner.assertOpen()
    const { records } = await this.#ask((opening) => this.#owner.link.ask('POST /v1/group/dead', { ...opening, max }))
    return lettersOf(records, this.#codec)
  }

  async redrive(options: RedriveOptions = {}): Promise<number> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    this.#owner.assertOpen()
    const asked = { ids: checkIds(options), ...(Number.isFinite(max) && { max }) }
    return (await this.#ask((opening) => this.#owner.link.ask('POST /v1/group/redrive', { ...opening, ...asked })))
      .count
  }

  async delete(): Promise<void> {
    this.#owner.assertOpen()
    await this.#ask((opening) => this.#owner.link.ask('POST /v1/group/delete', opening))
  }

  events(): AsyncIterable<GroupEvent> {
    this.#owner.assertOpen()
    const optionsFor = this.#settings.forStream()
    return remoteEvents(this.#owner, '/v1/group-events', async (isAgain) =>
      this.#openingWith(await optionsFor(isAgain)),
    )
  }

  async drain(): Promise<void> {
    await Promise.all([...this.#consumers].map((consumer) => consumer.drain()))
  }

  #ask<R>(ask: (opening: Opening) => Promise<R>): Promise<R> {
    return this.#settings.send((options) => ask(this.#openingWith(options)))
  }

  #openingWith(options: GroupRef['options']): Opening {
    return { ...this.#ref, options: wireOptions(options) }
  }
}

export function lettersOf<T>(records: DeadLettersJson['records'], codec: Codec): Message<T>[] {
  return records.map(({ value, topic: name, ...fields }) => {
    const topic = parseTopic(name)
    const bytes = Buffer.from(value, 'base64')
    return new RemoteMessage<T>({ ...fields, topic, bytes, codec }, () => Promise.reject(notReceived(topic)))
  })
}
