/** The `Topic` object that applications use. `sender.ts` has its methods for publishing. */

import type {
  CodecName,
  Group,
  GroupOptions,
  Message,
  RequestHandler,
  Responder,
  RespondOptions,
  SubscribeOptions,
  Subscription,
  Table,
  Topic,
  TopicChange,
  TopicSettings,
} from '../../base/types.ts'
import { checkFunction, checkNames, checkObject, checkSignal, invalidOption } from '../../base/validate.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { Codec } from './codec.ts'
import { Sender, type SenderParts } from './sender.ts'
import { openTable } from './table.ts'

/** Subscription options for callers inside `node/`. Applications use `SubscribeOptions`. */
export interface InternalSubscribeOptions extends SubscribeOptions {
  /** Set it to false if no reader will resume at a saved offset, so the log need not be kept here. Default: true. */
  keepsOffsets?: boolean
  /** For a pattern: the last records that a client received before it reconnected, newest first for each topic. */
  points?: readonly DeliveredPoint[]
  /** If true, `batches()` yields one empty batch after everything that this peer and its friends have now. */
  marksEnd?: boolean
}

export type DeliveredPoint = Pick<Message<unknown>, 'topic' | 'feed' | 'index' | 'offset'>

export interface TopicParts extends SenderParts {
  subscribe(options: InternalSubscribeOptions, codec: Codec): Subscription<unknown>
  group(name: string, options: GroupOptions, codec: Codec): Group<unknown>
  respond(handler: RequestHandler, options: RespondOptions): Responder
  configure(change: TopicChange, codec: CodecName): Promise<TopicSettings>
  delete(): Promise<void>
  deleteSubscription(name: string): Promise<void>
}

export class PublicTopic<T> extends Sender<T> implements Topic<T> {
  readonly #parts: TopicParts

  constructor(parts: TopicParts) {
    super(parts)
    this.#parts = parts
  }

  subscribe(options: InternalSubscribeOptions = {}): Subscription<T> {
    this.#parts.assertOpen()
    checkNames('subscribe', options)
    const { name, signal } = options
    if (name !== undefined && typeof name !== 'string') throw invalidOption('name', 'must be a string, or be left out')
    checkSignal(signal)
    return this.#parts.subscribe(withOwnDate(options), this.#parts.codec) as Subscription<T>
  }

  async table(): Promise<Table<T>> {
    this.#parts.assertOpen()
    // Throws for a pattern, because different topics may use the same keys.
    parseTopic(this.name, { own: true })
    const subscription = this.subscribe({ from: 'earliest', marksEnd: true })
    return openTable({ subscription, codec: this.#parts.codec.name, breathe: this.#parts.breathe })
  }

  group(name: string, options: GroupOptions = {}): Group<T> {
    this.#parts.assertOpen()
    checkObject('options', options)
    return this.#parts.group(name, withOwnDate(options), this.#parts.codec) as Group<T>
  }

  respond(handler: RequestHandler<T>, options: RespondOptions = {}): Responder {
    this.#parts.assertOpen()
    checkNames('respond', options)
    checkFunction('handler', handler)
    return this.#parts.respond(handler as RequestHandler, options)
  }

  /** `codec` is the caller's codec, for callers whose codec differs from this topic object's. */
  async configure(change: TopicChange = {}, codec: CodecName = this.#parts.codec.name): Promise<TopicSettings> {
    this.#parts.assertOpen()
    return this.#parts.configure(change, codec)
  }

  async settings(): Promise<TopicSettings> {
    return this.#parts.settings()
  }

  async delete(): Promise<void> {
    this.#parts.assertOpen()
    await this.#parts.delete()
  }

  async deleteSubscription(name: string): Promise<void> {
    this.#parts.assertOpen()
    await this.#parts.deleteSubscription(name)
  }
}

/** Copies a `Date` in `from`, because the caller could modify it before it is read. */
function withOwnDate<O extends SubscribeOptions | GroupOptions>(options: O): O {
  return options.from instanceof Date ? { ...options, from: new Date(options.from) } : options
}
