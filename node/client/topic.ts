/** Implements a topic over the local API. */
import { z } from 'zod'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type {
  GroupOptions,
  Outgoing,
  PublishManyOptions,
  PublishManyResult,
  PublishOptions,
  Receipt,
  RequestHandler,
  Responder,
  RespondOptions,
  Table,
  Topic,
  TopicChange,
  TopicName,
  TopicSettings,
} from '../base/types.ts'
import {
  checkConcurrency,
  checkFunction,
  checkNames,
  checkObject,
  checkSignal,
  checkTexts,
  checkValues,
  confirmOptionsOf,
  invalidArgument,
} from '../base/validate.ts'
import { type RecordInput, recordSize } from '../base/wire/body.ts'
import { parseTopic } from '../base/wire/topic.ts'
import type { Channel } from '../gateway/http/channel.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { packOutgoing, parseJson } from '../gateway/http/frame.ts'
import { checkGroupOptions } from '../messaging/group/settings.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { openTable } from '../messaging/topic/table.ts'
import type { InternalSubscribeOptions } from '../messaging/topic/topic.ts'
import { RemoteGroup } from './group.ts'
import type { ConfirmOptions, RemoteOwner } from './owner.ts'
import { RemoteResponder } from './responder.ts'
import type { SendingRule } from './sender.ts'
import { connectionLost } from './socket.ts'
import { RemoteSubscription } from './subscription.ts'
import { runTask } from './tasks.ts'

export interface PublishingOptions extends ConfirmOptions {
  readonly isQueue?: true
}

export const publishing: SendingRule<PublishingOptions, Receipt> = {
  path: '/v1/publish?batches',
  field: 'topic',
  isLike: (a, b) => a.confirm === b.confirm && a.timeoutMs === b.timeoutMs && a.isQueue === b.isQueue,
  receiptAt: (first, places) => ({ ...first, index: first.index + places }),
  isRepeatable: ({ isQueue }) => isQueue === true,
  mayShare: ({ isQueue }) => isQueue === true,
}

const resultShape = z.object({ published: z.number(), confirmed: z.number(), copies: z.number() })
const peerMessage = z.discriminatedUnion('type', [
  z.object({ type: z.literal('progress'), result: resultShape }),
  z.object({ type: z.literal('done'), result: resultShape }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])

export class RemoteTopic<T> implements Topic<T> {
  readonly name: TopicName
  readonly #codec: Codec
  readonly #owner: RemoteOwner

  constructor(owner: RemoteOwner, name: TopicName, codec: Codec) {
    this.#owner = owner
    this.name = name
    this.#codec = codec
  }

  async publish(value: T, options: PublishOptions = {}): Promise<Receipt> {
    this.#owner.assertOpen()
    checkNames('publish', options)
    const { key, headers } = options
    // Validate here, because the peer would respond to invalid options by closing a connection that other topics share.
    const { confirm, timeoutMs } = confirmOptionsOf(options, undefined)
    const record = copyOf(recordOf(this.#codec, { value, key, headers }))
    return this.#owner.publisher.send(this.name, record, { confirm, timeoutMs })
  }

  async publishMany(
    values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
    options: PublishManyOptions = {},
  ): Promise<PublishManyResult> {
    this.#owner.assertOpen()
    checkNames('publishMany', options)
    checkValues(values)
    const { onProgress } = options
    const { confirm, timeoutMs } = confirmOptionsOf(options, undefined)
    const answer = Promise.withResolvers<PublishManyResult>()
    let refused = false
    // The peer can fail the call while we are still reading `values`. The caller gets the error below.
    answer.promise.catch(() => {
      refused = true
    })
    const channel = await this.#owner.link.open('/v1/publish', {
      onText: (text) => {
        const message = parseJson(text, peerMessage)
        try {
          if (message.type === 'progress') onProgress?.(message.result)
        } catch (error) {
          // If the callback's error propagated, the channel would treat it as a malformed message from the peer.
          answer.reject(error)
        }
        if (message.type === 'done') answer.resolve(message.result)
        if (message.type === 'error') answer.reject(errorOf(message, 500))
      },
      onFrame: () => {},
      onClose: () => answer.reject(connectionLost()),
    })
    channel.send({ topic: this.name, many: { confirm, timeoutMs } })
    // Race against `answer`, so that a failure is reported immediately, even while `values` yields nothing.
    const sent = this.#sendAll(channel, values, () => refused).then(() => answer.promise)
    const work = Promise.race([sent, answer.promise]).finally(() => channel.close())
    return this.#owner.track(work, () => channel.close())
  }

  /** Sends the records in batches. A batch is sent when it is full, or when `values` has no further record ready. */
  async #sendAll(
    channel: Channel,
    values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
    refused: () => boolean,
  ): Promise<void> {
    let records: RecordInput[] = []
    let bytes = 0
    let flush: NodeJS.Immediate | undefined
    let room: Promise<void> = Promise.resolve()
    const send = () => {
      clearImmediate(flush)
      flush = undefined
      if (records.length > 0) room = channel.sendFrame(packOutgoing({}, records))
      records = []
      bytes = 0
    }
    try {
      for await (const outgoing of values) {
        if (refused()) return
        if (records.length === 0) await room
        const record = copyOf(recordOf(this.#codec, outgoing))
        records.push(record)
        bytes += recordSize(record)
        flush ??= setImmediate(send)
        if (bytes < limits.apiFrameBytes && records.length < limits.batchRecordsMax) continue
        send()
        await room
      }
    } finally {
      // Even if `values` or the codec throws, publish the earlier records, as an embedded peer does.
      send()
    }
    channel.send({ type: 'end' })
  }

  group(name: string, options: GroupOptions = {}): RemoteGroup<T> {
    this.#owner.assertOpen()
    checkObject('options', options)
    if (typeof name !== 'string') throw invalidArgument('name', name, 'a text')
    checkGroupOptions(this.name, name, options)
    const { from } = options
    // Copy the Date, because the caller may modify it later.
    const kept = { ...options, ...(from instanceof Date && { from: new Date(from) }) }
    return new RemoteGroup<T>(this.#owner, this.#codec, { topic: this.name, group: name, options: kept })
  }

  respond(handler: RequestHandler<T>, options: RespondOptions = {}): Responder {
    this.#owner.assertOpen()
    checkNames('respond', options)
    checkFunction('handler', handler)
    parseTopic(this.name)
    const { concurrency } = options
    if (concurrency !== undefined) checkConcurrency(concurrency)
    const parts = {
      link: this.#owner.link,
      topic: this.name,
      codec: this.#codec,
      handler: handler as RequestHandler,
    }
    const responder = new RemoteResponder(parts, options)
    const open = this.#owner.adopt({ close: () => responder.abandon(), drain: () => responder.close() })
    responder.ended.catch(awaitedElsewhere).finally(() => this.#owner.release(open))
    return responder
  }

  async configure(settings: TopicChange = {}): Promise<TopicSettings> {
    this.#owner.assertOpen()
    const { name: codec } = this.#codec
    // Only compaction needs the codec.
    const body = { topic: this.name, settings, ...(codec !== 'json' && settings.compact && { codec }) }
    return this.#owner.track(this.#owner.link.ask('POST /v1/topic/configure', body))
  }

  async settings(): Promise<TopicSettings> {
    this.#owner.assertOpen()
    return this.#owner.link.ask('POST /v1/topic/settings', { topic: this.name })
  }

  async delete(): Promise<void> {
    await this.#owner.askOpen('POST /v1/topic/delete', { topic: this.name })
  }

  async deleteSubscription(name: string): Promise<void> {
    await this.#owner.askOpen('POST /v1/subscription/delete', { topic: this.name, name })
  }

  async table(): Promise<Table<T>> {
    parseTopic(this.name)
    const subscription = this.subscribe({ from: 'earliest', marksEnd: true })
    return openTable({ subscription, codec: this.#codec.name, isInterrupted: () => !subscription.isFilled })
  }

  subscribe(options: InternalSubscribeOptions = {}): RemoteSubscription<T> {
    this.#owner.assertOpen()
    checkNames('subscribe', options)
    checkSignal(options.signal)
    const subscription = new RemoteSubscription<T>(this.#owner.link, this.name, this.#codec, options)
    runTask(
      'release a subscription',
      subscription.ended.then(() => this.#owner.release(subscription)),
    )
    return this.#owner.adopt(subscription)
  }
}

/** Copies a record, because the caller may reuse its buffer before the record is sent. */
export function copyOf({ value, key, headers }: RecordInput): RecordInput {
  // `Buffer.from` is fast for small values, because it allocates from Node's buffer pool.
  return { value: Buffer.from(value), key, headers: { ...headers } }
}

/** Encodes a record. Throws `CodecFailed`, or `RecordTooLarge` if the record exceeds the API's size limit. */
export function recordOf(codec: Codec, { value, key, headers }: Outgoing<unknown>): RecordInput {
  checkTexts({ key, headers })
  const record = { value: codec.encode(value), key, headers }
  const bytes = recordSize(record)
  if (record.value.length <= limits.recordBytesMax && bytes <= limits.bodyBytesMax) return record
  const limitBytes = limits.recordBytesMax
  throw new GrapevineError(
    'RecordTooLarge',
    `the record has ${bytes} bytes, the limit is ${limitBytes}: publish it in pieces`,
    {
      bytes,
      limitBytes,
    },
  )
}
