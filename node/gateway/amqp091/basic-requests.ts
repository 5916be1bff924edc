/** Handles the `basic.*` methods that consume, get and settle messages. */

import type { StreamStart } from '../../broker/consumer.ts'
import { brokerErrors } from '../../broker/errors.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import { checkOptions } from './arguments.ts'
import type { Channel } from './channel.ts'
import { ackPatiently, type Settle, sourceOf } from './deliveries.ts'
import { AmqpError } from './errors.ts'
import { refuseInvalid } from './invalid.ts'
import type { Fields } from './methods.ts'
import { consumerArguments } from './options.ts'
import { replyTo, settingsOf, typeOf } from './queues.ts'
import type { Requests } from './requests.ts'
import { refuseStream, streamStartOf } from './streams.ts'

export const basicRequests: Requests<'basic'> = {
  'basic.qos'(channel, { prefetchSize, prefetchCount, global }) {
    if (prefetchSize > 0) throw new AmqpError('NOT_IMPLEMENTED', `prefetch_size!=0 (${prefetchSize})`)
    if (global) channel.sharedPrefetch = prefetchCount
    else channel.prefetch = prefetchCount
    channel.send('basic.qos-ok')
    channel.onRoom()
  },

  async 'basic.consume'(channel, { queue: name, consumerTag, noAck, exclusive, nowait, arguments: given }) {
    const queue = await channel.queue(name)
    const tag = consumerTag === '' ? `amq.ctag-${crypto.randomUUID()}` : consumerTag
    if (channel.consumers.has(tag)) throw new AmqpError('NOT_ALLOWED', `attempt to reuse consumer tag '${tag}'`)
    checkOptions(consumerArguments, given, `queue '${queue.name}'`, channel.session.scope)
    const priority = Number(consumerArguments.read(given, 'x-priority') ?? 0)
    const timeoutMs = consumerArguments.read(given, 'x-consumer-timeout')
    const from = checkConsumer(channel, queue, { noAck, arguments: given })
    await channel.consume({ tag, queue, noAck, isExclusive: exclusive, priority, timeoutMs, from }, nowait)
  },

  async 'basic.cancel'(channel, { consumerTag, nowait }) {
    await channel.cancel(consumerTag)
    if (!nowait) channel.send('basic.cancel-ok', { consumerTag })
  },

  async 'basic.get'(channel, { queue: name, noAck }) {
    const queue = await channel.queue(name)
    refuseStream(queue, 'basic.get')
    if (!noAck && !channel.session.budget.takesUnsettled())
      throw new AmqpError('PRECONDITION_FAILED', 'this connection has too many unacknowledged messages')
    await channel.publisher.stored()
    queue.touch()
    const record = await queue.take(channel.session.client)
    if (record === undefined) {
      channel.send('basic.get-empty')
      return
    }
    // `ready()` fails if the queue has just been deleted. We already have the message, so deliver it anyway.
    const messageCount =
      (await queue.ready().catch(channel.session.scope.clock.tasks.reporting('count a queue', brokerErrors))) ?? 0
    channel.deliveries.answer(record, { source: sourceOf(queue), noAck, messageCount })
  },

  'basic.ack': (channel, { deliveryTag, multiple }) => settle(channel, { deliveryTag, multiple }, ackPatiently),

  'basic.nack': (channel, { deliveryTag, multiple, requeue }) =>
    settle(channel, { deliveryTag, multiple }, requeue ? putBack : reject),

  'basic.reject': (channel, { deliveryTag, requeue }) =>
    settle(channel, { deliveryTag, multiple: false }, requeue ? putBack : reject),

  'basic.recover'(channel, { requeue }) {
    recover(channel, requeue)
    channel.send('basic.recover-ok')
  },

  'basic.recover-async': (channel, { requeue }) => recover(channel, requeue),
}

/** Checks that a consumer suits the type of its queue, and returns where it starts in a stream. Throws `AmqpError`. */
function checkConsumer(
  { session: { scope }, prefetch, sharedPrefetch, consumers }: Channel,
  queue: BrokerQueue,
  { noAck, arguments: given }: Pick<Fields<'basic.consume'>, 'noAck' | 'arguments'>,
): StreamStart | undefined {
  if (queue.name.startsWith(replyTo)) {
    if (!noAck) refuseInvalid('a consumer of direct replies that acknowledges')
    if (consumers.values().some(({ source }) => source.name === queue.name))
      refuseInvalid('a second consumer of direct replies on a channel')
  }
  if (!queue.isStream) {
    if (sharedPrefetch > 0 && typeOf(settingsOf(queue)) === 'quorum')
      refuseInvalid('a global prefetch limit for a quorum queue', 'NOT_IMPLEMENTED')
    if (given['x-stream-offset'] === undefined) return undefined
    refuseInvalid('x-stream-offset for a queue that is not a stream')
  }
  if (noAck) refuseStream(queue, 'automatic acknowledgement')
  if (prefetch === 0)
    throw new AmqpError('PRECONDITION_FAILED', `consumer prefetch count is not set for stream queue '${queue.name}'`)
  if (sharedPrefetch > 0) refuseStream(queue, 'global qos')
  return streamStartOf(given['x-stream-offset'], scope.clock.now())
}

const putBack: Settle = (record) => record.nack()
const reject: Settle = (record) => record.reject()

function settle(channel: Channel, which: { deliveryTag: number; multiple: boolean }, act: Settle): void {
  const taken = channel.deliveries.take(which.deliveryTag, which.multiple)
  if (channel.transaction === undefined) channel.settle(taken, act)
  else channel.transaction.settle(taken, act)
}

function recover(channel: Channel, requeue: boolean): void {
  if (!requeue) throw new AmqpError('NOT_IMPLEMENTED', 'requeue=false')
  channel.deliveries.returnAll()
}
