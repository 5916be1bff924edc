/** Publishes and gets messages for the management API, which represents their properties as JSON. */
import { isUtf8 } from 'node:buffer'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { routingHeaders } from '../../base/message/headers.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import type { Delivery } from '../../broker/consumer.ts'
import type { Scope } from '../../broker/scope.ts'
import { ByteReader, ByteWriter } from '../amqp091/bytes.ts'
import { propertyFields, readProperties, writeProperties } from '../amqp091/codec.ts'
import { routingKeyOf } from '../amqp091/deliveries.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { PropertiesWriter } from '../amqp091/message.ts'
import type { Properties } from '../amqp091/methods.ts'
import { Publisher } from '../amqp091/publisher.ts'
import { existingQueue } from '../amqp091/queues.ts'
import { refuseStream } from '../amqp091/streams.ts'

const text = z.string().optional()
const count = z.coerce.number().int().nonnegative()
const octet = count.max(255).optional()

export const publishBody = z.object({
  properties: z
    .object({
      content_type: text,
      content_encoding: text,
      headers: z.record(z.string(), z.json()).optional(),
      delivery_mode: octet,
      priority: octet,
      correlation_id: text,
      reply_to: text,
      expiration: text,
      message_id: text,
      timestamp: count.optional(),
      type: text,
      user_id: text,
      app_id: text,
    })
    .default({}),
  routing_key: z.string(),
  payload: z.string(),
  payload_encoding: z.enum(['string', 'base64']).default('string'),
})

export const getBody = z.object({
  count: count.default(1),
  ackmode: z
    .enum(['ack_requeue_true', 'ack_requeue_false', 'reject_requeue_true', 'reject_requeue_false'])
    .default('ack_requeue_true'),
  encoding: z.enum(['auto', 'base64']).default('auto'),
  truncate: count.optional(),
})

/** Pairs each property name with its JSON name, for example `contentType` with `content_type`. */
const jsonNames = propertyFields.map(
  ([name]) => [name, name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)] as const,
)

/** Publishes one message, and resolves with whether it was routed to a queue. Rejects with `AmqpError`. */
export async function publish(
  scope: Scope,
  exchange: string,
  { properties: given, routing_key: routingKey, payload, payload_encoding: encoding }: z.output<typeof publishBody>,
): Promise<boolean> {
  let [queues, failed] = [0, 0]
  const outcome = {
    isConfirmed: true,
    onRouted(routed: number) {
      queues = routed
      return 0
    },
    onStored() {},
    onFailed: () => void failed++,
  }
  const properties = new ByteWriter()
  const known = jsonNames.map(([name, inJson]) => [name, given[inJson as keyof typeof given]])
  writeProperties(properties, Object.fromEntries(known) as Properties)
  const body = Buffer.from(payload, encoding === 'base64' ? 'base64' : 'utf8')
  const publisher = new Publisher({ scope, hold() {}, onUnroutable() {} }, outcome)
  const fields = { ticket: 0, exchange, routingKey, mandatory: false, immediate: false }
  await publisher.publish(fields, { properties: properties.take(), body })
  await publisher.stored()
  if (failed > 0) throw new AmqpError('PRECONDITION_FAILED', 'a queue rejected the message: check whether it is full')
  return queues > 0
}

/** Gets messages from a queue, and settles them according to `ackmode`. Rejects with `AmqpError`. */
export async function get(
  scope: Scope,
  name: string,
  { count: max, ackmode, encoding, truncate }: z.output<typeof getBody>,
) {
  const queue = await existingQueue(scope, name)
  refuseStream(queue, 'getting a message')
  queue.touch()
  const taken: Delivery[] = []
  try {
    for (let bytes = 0; taken.length < max && bytes < limits.rabbitmqGetBytesMax; ) {
      const record = await queue.take()
      if (record === undefined) break
      taken.push(record)
      bytes += record.value.length
    }
    const ready = await queue.ready()
    const writer = new PropertiesWriter()
    return taken.map((record, at) => {
      const { headers, value } = unpackContent(record)
      const isText = encoding === 'auto' && isUtf8(value)
      return {
        payload_bytes: value.length,
        redelivered: record.attempt > 1,
        exchange: scope.exchanges.nameOf(headers[routingHeaders.exchange] ?? ''),
        routing_key: routingKeyOf(headers, name),
        message_count: ready + taken.length - 1 - at,
        properties: jsonOf(readProperties(new ByteReader(writer.of(headers)))),
        payload: Buffer.from(value.subarray(0, truncate)).toString(isText ? 'utf8' : 'base64'),
        payload_encoding: isText ? 'string' : 'base64',
      }
    })
  } finally {
    await Promise.all(taken.map((record) => settle(record, ackmode)))
  }
}

function settle(record: Delivery, ackmode: z.output<typeof getBody>['ackmode']): Promise<void> | void {
  if (ackmode.endsWith('requeue_true')) return record.nack()
  return ackmode === 'ack_requeue_false' ? record.ack() : record.reject()
}

function jsonOf(properties: Properties): object {
  const known = jsonNames.map(([name, inJson]) => [inJson, properties[name]])
  return JSON.parse(
    JSON.stringify(Object.fromEntries(known), (_, value) => (typeof value === 'bigint' ? `${value}` : value)),
  )
}
