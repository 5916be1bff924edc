/** Consumers that start on a backlog that is larger than what a connection may have unsent. */
import { limits } from '../../../node/base/limits.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, inMemory } from './endpoint.ts'

const test = suite('amqp')
const messageBytes = 4_000
const count = Math.ceil((4 * limits.clientUnsentBytesMax) / messageBytes)

for (const durable of [true, false])
  for (const noAck of [true, false]) {
    const kind = `${durable ? 'durable' : 'transient'} queue, ${noAck ? 'noAck' : 'large prefetch'}`
    test(`a consumer that sends no acknowledgement gets the whole backlog and later messages (${kind})`, async ({
      use,
    }) => {
      const endpoint = await endpointOf(use)
      const sender = await channelTo(use, endpoint)
      await sender.assertQueue('jobs', { durable, ...(!durable && inMemory) })
      for (let i = 0; i < count; i++) sender.sendToQueue('jobs', Buffer.alloc(messageBytes))
      await sender.waitForConfirms()
      const consumer = await channelTo(use, endpoint)
      if (!noAck) await consumer.prefetch(count + 1)
      let received = 0
      await consumer.consume('jobs', () => received++, { noAck })
      await until(() => received === count, 15_000, 'the backlog')
      sender.sendToQueue('jobs', Buffer.from('later'))
      await until(() => received === count + 1, 15_000, 'the later message')
    })
  }

test.run()
