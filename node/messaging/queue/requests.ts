/** Implements request-reply on top of transient topics. See docs/internals/queues.md, "Receiving and requests". */
import { z } from 'zod'
import { closedError, GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { awaitedElsewhere, expecting, operatingErrors, sendErrors, settleErrors } from '../../base/tasks.ts'
import type {
  GroupSettings,
  Headers,
  PeerId,
  QueueRecord,
  RequestHandler,
  RequestOptions,
  Responder,
  RespondOptions,
  Subscription,
  Topic,
  TopicName,
} from '../../base/types.ts'
import { checkObject, checkOptions } from '../../base/validate.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { type PassingKind, parseTopic, passingTopicOf } from '../../base/wire/topic.ts'
import { Consumer } from '../group/delivery/consumer.ts'
import type { Member } from '../group/member.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import type { Topics } from '../topic/topics.ts'
import { attributesOf, headersOf } from './headers.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'
import { checkHeaders, givenHeaders } from './settings.ts'

const replyTo = 'grapevine-reply-to'
const request = 'grapevine-request'
const failed = 'grapevine-failed'

const requestShape = z.strictObject({
  timeoutMs: z.number().positive().default(limits.requestMs).describe('takes milliseconds above 0'),
  headers: givenHeaders,
  codec: z.enum(['json', 'text', 'bytes']).default('json').describe('takes one of json, text, bytes'),
})

export function checkRequestOptions(options: RequestOptions) {
  checkObject('options', options)
  checkHeaders(options.headers)
  return checkOptions(requestShape, options)
}

/** The settings of the responders' group. Requests expire and never become dead letters. */
const settings: GroupSettings = {
  type: 'shared',
  leaseMs: limits.groupLeaseMs,
  visibilityMs: limits.groupLeaseMs,
  maxReceives: 1_000,
  deadLetter: 'requests.dead',
  quorum: false,
}

/** The name of the responders' group. It is reserved, so it cannot collide with an application's group. */
const groupName = '_respond'
const bytes = codecOf('bytes')

export interface RequestsOptions extends Pick<RuleKeepingOptions, 'me' | 'groups' | 'clock' | 'random'> {
  topics: Topics
}

interface Answer {
  value: Uint8Array
  headers: Headers
  publisher: PeerId
}

interface ReplyReader {
  subscription: Subscription<Uint8Array>
  waiting: Map<string, (answer: Answer) => void>
  /** The number of requests in progress, including requests that are not published yet. */
  users: number
  idle?: Timer
}

export class Requests {
  readonly #options: RequestsOptions
  readonly #readers = new Map<TopicName, ReplyReader>()
  readonly #aborts = new Set<(error: unknown) => void>()
  #closed = false

  constructor(options: RequestsOptions) {
    this.#options = options
  }

  /** Implements `Peer.request`, which documents the errors. Bad arguments cause `InvalidTopic` or `InvalidOption`. */
  async request(name: string, value: unknown, options: RequestOptions = {}): Promise<unknown> {
    const topic = parseTopic(name)
    const { timeoutMs, headers, codec: codecName } = checkRequestOptions(options)
    const codec = codecOf(codecName)
    const encoded = codec.encode(value)
    // Copy the value, because the caller may reuse its buffer before the request is published.
    const body = encoded === value ? new Uint8Array(encoded) : encoded
    const own = { ...headers }
    if (this.#closed) throw closedError()
    const { clock, me, random } = this.#options
    const reader = this.#readers.get(topic) ?? this.#openReader(topic)
    reader.users++
    reader.idle?.cancel()
    const { waiting } = reader
    const end = clock.now() + timeoutMs
    const over = Promise.withResolvers<never>()
    over.promise.catch(awaitedElsewhere)
    this.#aborts.add(over.reject)
    // A single timer enforces the timeout of the whole request. A timer for each step would need the remaining time,
    // and a jump of the wall clock would make that value wrong.
    const timer = clock.after(timeoutMs, () => over.reject(timedOut(topic, timeoutMs)))
    const id = Buffer.from(random.bytes(8)).toString('hex')
    try {
      await this.#ready(topic, reader, over.promise)
      if (waiting.size >= limits.requestsMax) {
        const sentence = `${waiting.size} requests on ${topic} are waiting for a reply: let some finish before sending more`
        throw new GrapevineError('TooManyRequests', sentence, { topic, limit: limits.requestsMax })
      }
      const answered = Promise.withResolvers<Answer>()
      waiting.set(id, answered.resolve)
      const expiresMs = Math.min(timeoutMs, end - clock.now())
      const about = { ...own, ...headersOf({ expiresMs }, clock.now()), [replyTo]: me, [request]: id }
      const published = this.#topic(topic, '$requests.').publish(body, { headers: about, confirm: 0 })
      // Race the publish against the timeout, because the timeout may come before the request is written to disk.
      const answer = await Promise.race([over.promise, answered.promise, published.then(() => answered.promise)])
      const why = answer.headers[failed]
      if (why === undefined) return codec.decode(answer.value)
      throw new GrapevineError('RequestFailed', `${topic}: ${why}`, { topic, by: answer.publisher, reason: why })
    } finally {
      timer.cancel()
      this.#aborts.delete(over.reject)
      waiting.delete(id)
      if (--reader.users === 0 && !this.#closed)
        reader.idle = clock.after(idleMs, () => this.#closeReader(topic, reader))
    }
  }

  respond(topic: TopicName, codec: Codec, handler: RequestHandler, options: RespondOptions = {}): Responder {
    const { concurrency = respondConcurrency } = options
    const stop = new AbortController()
    const member = this.#member(topic)
    const consumer = new Consumer<Uint8Array>(member, bytes, { concurrency, signal: stop.signal })
    const working = new Set<Promise<void>>()
    const taking = (async () => {
      for await (const record of consumer) {
        // A failure is ignored, because an unacknowledged request is redelivered.
        const work = this.#answer(topic, codec, handler, record, stop.signal)
          .catch(this.#options.clock.tasks.reporting('answer a request', sendErrors))
          .finally(() => working.delete(work))
        working.add(work)
      }
    })()
    taking.catch(awaitedElsewhere)
    const serving = member.open().then(() => member.settled('named'))
    const ready = Promise.race([serving, taking]).then(() => undefined)
    ready.catch(awaitedElsewhere)
    const close = async () => {
      stop.abort()
      await taking
      await Promise.all(working)
    }
    return { ready, ended: taking, close, [Symbol.asyncDispose]: close }
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const end of this.#aborts) end(closedError())
    for (const { idle } of this.#readers.values()) idle?.cancel()
    await Promise.all([...this.#readers.values()].map(({ subscription }) => subscription.close()))
  }

  async #answer(
    topic: TopicName,
    codec: Codec,
    handler: RequestHandler,
    record: QueueRecord<Uint8Array>,
    stopped: AbortSignal,
  ): Promise<void> {
    const { clock, groups } = this.#options
    const { headers, publisher, time, attempt } = record
    const renewal = clock.every(settings.visibilityMs / 2, () => {
      // Whatever went wrong, the request is then redelivered, and the requester uses only the first answer.
      record.extend(settings.visibilityMs).catch(() => renewal.cancel())
    })
    const about: Headers = { [replyTo]: headers[replyTo] ?? '', [request]: headers[request] ?? '' }
    const replies = this.#topic(topic, '$replies.')
    try {
      const given = await handler(codec.decode(record.value) as never, { headers, publisher, time, attempt })
      const replying = replies.publish(codec.encode(given ?? null), { headers: about, confirm: 0 })
      // The handler has succeeded, so the requester must not get `RequestFailed`. It times out instead.
      await replying.catch(expecting('StorageFull', 'StorageFailed'))
    } catch (error) {
      // A `PeerClosed` error during our own shutdown is not the fault of the request. Requeue the request, so that
      // another responder answers it.
      const isEnding = stopped.aborted || groups.isDraining || this.#closed
      if (isEnding && isError(error, 'PeerClosed')) return await record.release().catch(expecting(...settleErrors))
      await replies
        .publish(new Uint8Array(0), { headers: { ...about, [failed]: reasonOf(error) }, confirm: 0 })
        .catch(expecting(...sendErrors))
    } finally {
      renewal.cancel()
    }
    // Ignore a failed acknowledgement. If we have lost the lease, another responder answers the request again. That is
    // harmless, because the requester uses only the first answer.
    await record.ack().catch(expecting(...settleErrors))
  }

  async #ready(topic: TopicName, { subscription }: ReplyReader, over: Promise<never>): Promise<void> {
    const [isAnswered] = await Promise.race([
      Promise.all([this.#member(topic).hasAnyMember(), subscription.ready]),
      over,
    ])
    if (isAnswered) return
    throw new GrapevineError(
      'NoResponders',
      `no responder is listening on ${topic}: start a responder, and try again`,
      {
        topic,
      },
    )
  }

  #openReader(topic: TopicName): ReplyReader {
    const subscription = this.#topic(topic, '$replies.').subscribe({ from: 'latest' })
    const reader: ReplyReader = { subscription, waiting: new Map(), users: 0 }
    this.#readers.set(topic, reader)
    const reading = (async () => {
      for await (const { value, headers, publisher } of subscription) {
        if (headers[replyTo] === this.#options.me)
          reader.waiting.get(headers[request] ?? '')?.({ value, headers, publisher })
      }
    })()
    reading
      .finally(() => this.#closeReader(topic, reader))
      .catch(this.#options.clock.tasks.reporting('read replies', operatingErrors))
    return reader
  }

  #closeReader(topic: TopicName, reader: ReplyReader): void {
    if (this.#readers.get(topic) !== reader) return
    this.#readers.delete(topic)
    reader.idle?.cancel()
    this.#options.clock.tasks.run('stop reading replies', reader.subscription.close(), operatingErrors)
  }

  #member(topic: TopicName): Member {
    const requests = passingTopicOf('$requests.', topic)
    return this.#options.groups.member(requests, groupName, { settings, asked: {}, from: 'latest' }, attributesOf)
  }

  #topic(topic: TopicName, kind: PassingKind): Topic<Uint8Array> {
    return this.#options.topics.own<Uint8Array>(passingTopicOf(kind, topic), bytes)
  }
}

const respondConcurrency = 32
/**
 * How long the subscription for replies stays open after the last request. Keeping it open saves the time to subscribe
 * again. The value is an estimate.
 */
const idleMs = 5 * 60_000

function timedOut(topic: TopicName, timeoutMs: number): GrapevineError<'RequestTimeout'> {
  const sentence = `no answer on ${topic} within ${timeoutMs} ms; a responder may or may not have processed the request`
  return new GrapevineError('RequestTimeout', sentence, { topic, timeoutMs })
}
