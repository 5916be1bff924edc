/** Converts between frames and messages in RabbitMQ's dialect, where the headers are the properties of AMQP 0-9-1. */
import { defaultPriority } from '../../base/message/jms.ts'
import type { Scope } from '../../broker/scope.ts'
import { topicExchange } from '../../broker/topic-exchange.ts'
import { deliveredProperties, exactHeaderOf, propertyOf } from '../amqp091/message.ts'
import { JmsError } from '../jms/errors.ts'
import type { JmsDelivery, JmsMessage } from '../jms/types.ts'
import { routingIn } from '../rabbitmq/addresses.ts'
import type { Frame } from './frames.ts'
import { integerHeader } from './message.ts'

export const replyPrefix = '/reply-queue/'

const textProperties = {
  'content-type': 'contentType',
  'content-encoding': 'contentEncoding',
  'correlation-id': 'correlationId',
  'amqp-message-id': 'messageId',
  expiration: 'expiration',
  type: 'type',
  'user-id': 'userId',
  'app-id': 'appId',
} as const
const ofFrames = 'destination receipt transaction content-length message-id subscription ack redelivered'.split(' ')
const reserved = new Set([
  ...ofFrames,
  ...Object.keys(textProperties),
  'persistent',
  'priority',
  'timestamp',
  'reply-to',
])

/** Throws `JmsError`. */
export function rabbitMessageOf(frame: Frame, replyTo: string | undefined, now: number): JmsMessage {
  const { headers, body } = frame
  const texts: Partial<Record<(typeof textProperties)[keyof typeof textProperties], string>> = {}
  for (const [header, property] of Object.entries(textProperties)) texts[property] = headers.get(header)
  const own = [...headers].filter(([name]) => !reserved.has(name))
  if (
    [...Object.values(texts), replyTo, ...own.map(([name]) => name)].some((text = '') => Buffer.byteLength(text) > 255)
  )
    throw new JmsError('invalid-message', 'a standard header, or the name of a header, is longer than 255 bytes')
  const [priority, timestamp, lifeMs] = ['priority', 'timestamp', 'expiration'].map((name) =>
    integerHeader(frame, name),
  )
  const rank = priority && Math.min(priority, 255)
  const isPersistent = headers.get('persistent') === 'true'
  const deliveryMode = isPersistent ? 2 : headers.has('persistent') ? 1 : undefined
  const table = Object.assign(Object.create(null), Object.fromEntries(own))
  return {
    kind: 'bytes',
    body,
    properties: new Map(own.map(([name, text]) => [name, { text, type: undefined }])),
    isPersistent,
    priority: Math.min(priority ?? defaultPriority, 9),
    rank: rank ?? 0,
    timestamp: Math.floor(now),
    expiration: lifeMs === undefined ? 0 : Math.ceil(now + lifeMs),
    id: texts.messageId,
    correlationId: texts.correlationId,
    replyTo: replyTo === undefined ? undefined : { kind: 'queue', name: replyTo },
    type: texts.type,
    contentType: texts.contentType,
    contentEncoding: texts.contentEncoding,
    native: exactHeaderOf({ ...texts, replyTo, deliveryMode, priority: rank, timestamp, headers: table }),
  }
}

/** Returns the headers and the body of a MESSAGE frame, without the headers that identify the delivery. */
export function rabbitContentOf(
  scope: Scope,
  { message, destination, attempt, streamOffset }: JmsDelivery,
): { headers: Map<string, string>; body: Uint8Array } {
  const { native = {}, body = new Uint8Array() } = message
  const properties = deliveredProperties(native)
  const { deliveryMode, priority, timestamp, replyTo } = properties
  const isAddress = /^\/(exchange|topic|queue|amq\/queue|reply-queue)\//.test(replyTo ?? '')
  const fields = {
    destination: addressOf(routingIn(scope, native, destination.route?.key ?? '')),
    redelivered: attempt > 1,
    'content-length': body.length,
    persistent: deliveryMode === 2 || undefined,
    priority,
    timestamp,
    'reply-to': replyTo === undefined || isAddress ? replyTo : replyPrefix + replyTo,
    'x-stream-offset': streamOffset,
    ...Object.fromEntries(Object.entries(textProperties).map(([header, property]) => [header, properties[property]])),
  }
  const headers = new Map<string, string>()
  for (const [name, value] of Object.entries(fields)) if (value !== undefined) headers.set(name, String(value))
  for (const [name, value] of Object.entries(properties.headers ?? {}))
    if (!headers.has(name) && !ofFrames.includes(name) && typeof value !== 'object')
      headers.set(name, propertyOf(value).text)
  return { headers, body }
}

function addressOf({ exchange, key }: { exchange: string; key: string }): string {
  const [name, route] = [exchange, key].map((text) => text.replaceAll('/', '%2F'))
  if (exchange === '') return `/queue/${route}`
  if (exchange === topicExchange) return `/topic/${route}`
  return key === '' ? `/exchange/${name}` : `/exchange/${name}/${route}`
}
