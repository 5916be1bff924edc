/** Handles the `queue.*` methods. */
import type { Declared } from '../../broker/queue-catalog.ts'
import type { Channel } from './channel.ts'
import { AmqpError, unlessMissing } from './errors.ts'
import { bindOptionsOf } from './exchanges.ts'
import { refuseInvalid } from './invalid.ts'
import type { Fields } from './methods.ts'
import { declareQueue, existingQueue, replyTo, settingsOf, typeOf } from './queues.ts'
import type { Requests } from './requests.ts'
import { refuseStream } from './streams.ts'

export const queueRequests: Requests<'queue'> = {
  async 'queue.declare'(channel, fields) {
    const { queue, isNew } = await declare(channel, fields)
    channel.lastQueue = queue.name
    if (fields.nowait) return
    await channel.publisher.stored()
    if (fields.passive) await channel.deliveries.settled()
    const { ready: messageCount, consumers: consumerCount } = isNew ? { ready: 0, consumers: 0 } : await queue.counts()
    channel.send('queue.declare-ok', { queue: queue.name, messageCount, consumerCount })
  },

  async 'queue.bind'(channel, { queue: name, exchange: source, routingKey, arguments: given, nowait }) {
    const queue = await channel.queue(name)
    // If both the queue name and the routing key are empty, the routing key defaults to the name of the queue.
    const binding = { source, routingKey: name === '' && routingKey === '' ? queue.name : routingKey, arguments: given }
    await queue.bind('bind', source, await bindOptionsOf(channel.session.scope, binding, queue))
    if (!nowait) channel.send('queue.bind-ok')
  },

  async 'queue.unbind'(channel, { queue: name, exchange: source, routingKey, arguments: given }) {
    await unlessMissing(async () => {
      const queue = await channel.queue(name)
      await queue.bind(
        'unbind',
        source,
        await bindOptionsOf(channel.session.scope, { source, routingKey, arguments: given }),
      )
    })
    channel.send('queue.unbind-ok')
  },

  async 'queue.purge'(channel, { queue: name, nowait }) {
    const queue = await channel.queue(name)
    refuseStream(queue, 'queue.purge')
    await channel.publisher.stored()
    const messageCount = await queue.purge(() => nowait || !channel.session.client.hasGivenUp)
    if (!nowait) channel.send('queue.purge-ok', { messageCount })
  },

  async 'queue.delete'(channel, { queue: name, ifUnused, ifEmpty, nowait }) {
    const messageCount = await unlessMissing(async () => {
      const queue = await channel.queue(name)
      if ((ifUnused || ifEmpty) && typeOf(settingsOf(queue)) === 'quorum')
        refuseInvalid('deleting a quorum queue with if-unused or if-empty', 'NOT_IMPLEMENTED')
      await channel.publisher.stored()
      await channel.deliveries.settled()
      return queue.delete({ ifUnused, ifEmpty })
    })
    if (!nowait) channel.send('queue.delete-ok', { messageCount: messageCount ?? 0 })
  },
}

async function declare(channel: Channel, fields: Fields<'queue.declare'>): Promise<Declared> {
  const { queue: name, passive, durable, exclusive, autoDelete, arguments: given } = fields
  const { scope } = channel.session
  if (passive) {
    // A direct reply-to queue is exclusive to the requester's connection, but any connection may declare it passively.
    // A responder can use a passive declaration to check whether the requester is still connected.
    const queue = await (name.startsWith(replyTo) && name !== replyTo
      ? existingQueue(scope, name)
      : channel.queue(name))
    queue.touch()
    return { queue, isNew: false }
  }
  if (name.startsWith('amq.') && (await scope.queues.find(name)) === undefined)
    throw new AmqpError('ACCESS_REFUSED', `queue name '${name}' contains reserved prefix 'amq.*'`)
  return declareQueue(scope, name, { durable, exclusive, autoDelete, arguments: given })
}
