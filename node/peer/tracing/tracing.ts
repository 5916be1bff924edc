/**
 * Creates OpenTelemetry spans that follow the semantic conventions for messaging, version 1.45. The trace context
 * travels in the record's headers (W3C `traceparent`). A `hop` span lasts from the sealing of a record's batch until
 * another peer has the batch on disk. Every hop is a child of the `send` span, because a forwarding peer cannot change
 * the headers in a signed batch.
 */

import {
  type Attributes,
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { NamespaceView } from '../../base/namespace.ts'
import { withOverrides } from '../../base/overrides.ts'
import type { Tracer } from '../../base/ports.ts'
import type {
  CodecName,
  Group,
  GroupRecord,
  Handler,
  Headers,
  Outgoing,
  Peer,
  PeerId,
  PlainMessage,
  Queue,
  QueueOptions,
  QueueRecord,
  RequestHandler,
  Subscription,
  Topic,
  TopicOptions,
} from '../../base/types.ts'
import { checkFunction } from '../../base/validate.ts'
import type { Batch } from '../../base/wire/head.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { OpenedRecord, recordsOf } from '../../messaging/topic/message.ts'

const tracer = trace.getTracer('grapevine')

export const hops: Tracer = {
  arrived(batch: Batch, from: PeerId, now: number): void {
    const records = recordsOf(batch)
    if (records === undefined) return
    const { head } = batch
    const count = Math.min(head.fields.count, limits.tracedPerBatchMax)
    for (let at = 0; at < count; at++) {
      const record = new OpenedRecord({ head, records, offset: 0 }, at)
      const parent = contextIn(record.headers)
      if (trace.getSpanContext(parent) === undefined) continue
      const attributes = { ...messageAttributes('hop', record), 'grapevine.from': from }
      // The publisher's clock may be ahead of ours, and the span must not start after it ends.
      const startTime = Math.min(record.time, now)
      tracer.startSpan(`hop ${record.topic}`, { attributes, startTime }, parent).end(now)
    }
  },
}

/** Adds tracing to a peer. Tracing is a wrapper, so that peers without tracing have no overhead. */
export function traced(peer: Peer): Peer {
  const wrapped: Peer = withOverrides(peer, {
    namespace: (name: string) => new NamespaceView(wrapped, name),
    topic: <T>(name: string, options?: TopicOptions<CodecName>) => tracedTopic(peer.topic(name, options) as Topic<T>),
    queue: <T>(name: string, options?: QueueOptions<CodecName>) => tracedQueue(peer.queue(name, options) as Queue<T>),
    request: <T>(topic: string, value: unknown, options = {}) =>
      sending(topic, SpanKind.CLIENT, options, (sent) => peer.request<T>(topic, value, sent)),
  })
  return wrapped
}

function tracedTopic<T>(topic: Topic<T>): Topic<T> {
  const { name } = topic
  return withOverrides(topic, {
    publish: (value, options = {}) =>
      sending(name, SpanKind.PRODUCER, options, (sent) => topic.publish(value, sent), idOf),
    publishMany: (values, options) =>
      sending(
        name,
        SpanKind.PRODUCER,
        {},
        ({ headers }) => topic.publishMany(withHeaders(values, headers), options),
        ({ published }) => ({ 'messaging.batch.message_count': published }),
      ),
    subscribe: (options) => tracedSubscription(topic.subscribe(options), options?.name),
    group: (...asked) => tracedGroup(topic.group(...asked)),
    respond: (handler, options) => topic.respond(tracedHandler(name, handler), options),
  })
}

function tracedQueue<T>(queue: Queue<T>): Queue<T> {
  return withOverrides(queue, {
    send: (value, options = {}) =>
      sending(queue.name, SpanKind.PRODUCER, options, (sent) => queue.send(value, sent), idOf),
    receive: async (...asked) => (await queue.receive(...asked)).map((record) => settling(record)),
    consume: (options) => mapRecords(queue.consume(options), (record) => settling(record)),
    work: (handler, options) => queue.work(tracedWork(queue.name, handler), options),
  })
}

function tracedGroup<T>(group: Group<T>): Group<T> {
  return withOverrides(group, {
    consume: (options) =>
      mapRecords(group.consume(options), (record) => settling(record, { 'messaging.consumer.group.name': group.name })),
    work: (handler, options) => group.work(tracedWork(group.topic, handler), options),
  })
}

function tracedWork<T>(name: string, handler: Handler<T>): Handler<T> {
  checkFunction('handler', handler)
  return (job) => inSpan(name, job.headers, SpanKind.CONSUMER, () => handler(job))
}

function tracedSubscription<T>(subscription: Subscription<T>, name: string | undefined): Subscription<T> {
  const attributes: Attributes = name === undefined ? {} : { 'messaging.destination.subscription.name': name }
  return withOverrides(subscription, {
    [Symbol.asyncIterator]() {
      const inner = subscription[Symbol.asyncIterator]()
      let span: Span | undefined
      return {
        async next() {
          span?.end()
          span = undefined
          const result = await inner.next()
          if (!result.done) span = processing(result.value, attributes)
          return result
        },
        async return() {
          span?.end()
          return (await inner.return?.()) ?? { done: true, value: undefined }
        },
      }
    },
  })
}

function tracedHandler<T>(name: string, handler: RequestHandler<T>): RequestHandler<T> {
  return (value, request) => inSpan(name, request.headers, SpanKind.SERVER, () => handler(value, request))
}

/** Runs a handler in an active `process` span. */
function inSpan(name: string, headers: Headers, kind: SpanKind, handle: () => unknown): Promise<unknown> {
  const parent = contextIn(headers)
  const span = tracer.startSpan(`process ${name}`, { kind, attributes: operationAttributes('process', name) }, parent)
  return endAfter(span, () => context.with(trace.setSpan(parent, span), async () => handle()))
}

function settling<R extends GroupRecord<unknown> | QueueRecord<unknown>>(record: R, attributes?: Attributes): R {
  const span = processing(record, { ...attributes, 'grapevine.attempt': record.attempt })
  const ends =
    <A extends unknown[]>(how: string, act: (...given: A) => Promise<void>) =>
    (...given: A) => {
      span.setAttribute('grapevine.settled', how)
      return endAfter(span, () => act.apply(record, given))
    }
  // The record inherits these methods from its class. Own properties override them for this record only.
  const own: Partial<QueueRecord<unknown>> = { ack: ends('ack', record.ack), nack: ends('nack', record.nack) }
  if ('release' in record) own.release = ends('release', record.release)
  return Object.assign(record, own)
}

function processing(message: PlainMessage<unknown>, attributes: Attributes): Span {
  const options = { kind: SpanKind.CONSUMER, attributes: { ...messageAttributes('process', message), ...attributes } }
  return tracer.startSpan(`process ${message.topic}`, options, contextIn(message.headers))
}

/**
 * Runs `act` in a new span, and injects the span's context into the headers. The parent is the active span or, if there
 * is none, the context that the headers already contain.
 */
function sending<O extends { headers?: Headers }, R>(
  topic: string,
  kind: SpanKind,
  options: O,
  act: (options: O & { headers: Headers }) => Promise<R>,
  learn?: (result: R) => Attributes,
): Promise<R> {
  const parent = trace.getSpan(context.active()) === undefined ? contextIn(options.headers ?? {}) : context.active()
  const span = tracer.startSpan(`send ${topic}`, { kind, attributes: operationAttributes('send', topic) }, parent)
  const headers = { ...options.headers }
  propagation.inject(trace.setSpan(parent, span), headers)
  return endAfter(span, async () => {
    const result = await act({ ...options, headers })
    if (learn !== undefined) span.setAttributes(learn(result))
    return result
  })
}

async function endAfter<R>(span: Span, act: () => Promise<R>): Promise<R> {
  try {
    return await act()
  } catch (error) {
    span.recordException(error instanceof Error ? error : reasonOf(error))
    span.setAttribute('error.type', typeOf(error))
    span.setStatus({
      code: SpanStatusCode.ERROR,
      message: error instanceof Error ? `${error.name}: ${reasonOf(error)}` : reasonOf(error),
    })
    throw error
  } finally {
    span.end()
  }
}

/** Maps records lazily. A generator would not do, because `return()` must take effect while `next()` is waiting. */
function mapRecords<T>(records: AsyncIterable<T>, act: (record: T) => T): AsyncIterable<T> {
  return {
    [Symbol.asyncIterator]() {
      const inner = records[Symbol.asyncIterator]()
      return {
        async next() {
          const result = await inner.next()
          return result.done ? result : { done: false, value: act(result.value) }
        },
        return: async () => (await inner.return?.()) ?? { done: true, value: undefined },
      }
    },
  }
}

async function* withHeaders<T>(
  values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
  headers: Headers,
): AsyncGenerator<Outgoing<T>> {
  for await (const value of values) yield { ...value, headers: { ...value.headers, ...headers } }
}

function contextIn(headers: Headers): Context {
  return propagation.extract(ROOT_CONTEXT, headers)
}

/** Hops get no `messaging.operation.type`, because the semantic conventions define no suitable type. */
function operationAttributes(operation: 'send' | 'hop' | 'process', topic: string): Attributes {
  return {
    'messaging.system': 'grapevine',
    'messaging.destination.name': topic,
    'messaging.operation.name': operation,
    ...(operation === 'hop' ? {} : { 'messaging.operation.type': operation }),
  }
}

function messageAttributes(operation: 'hop' | 'process', { topic, id }: { topic: string; id: string }): Attributes {
  return { ...operationAttributes(operation, topic), 'messaging.message.id': id }
}

/** Returns a low-cardinality value for `error.type`, so that failures can be counted by type. */
function typeOf(error: unknown): string {
  if (isError(error)) return error.code
  return error instanceof Error ? error.name : '_OTHER'
}

function idOf({ feed, index, copies }: { feed: string; index: number; copies: number }): Attributes {
  return { 'messaging.message.id': `${feed}/${index}`, 'grapevine.copies': copies }
}
